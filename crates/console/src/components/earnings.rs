//! Shows the revenue that is attributed to journeys, the revenue that they cause, and their cost.

use baton_wire::pb::v1 as pb;
use baton_wire::summary::insight_notes;
use maud::{Html, html};

use super::scan::table_with_numbers;
use super::text::{decimal, number};
use crate::api::display_name;
use crate::page_url::PageUrl;

/// The width of the bars, in SVG units.
const WIDTH: f64 = 240.0;

/// An amount of money, without decimals once they stop mattering.
pub(crate) fn money(amount: f64) -> String {
    decimal(amount, if amount.abs() >= 100.0 || amount == 0.0 { 0 } else { 2 })
}

/// An amount with the sign of its currency, such as `€3,478`, or else with its code.
pub(crate) fn priced(amount: f64, currency: &str) -> String {
    match [("EUR", "€"), ("GBP", "£"), ("USD", "$")].into_iter().find(|(code, _)| *code == currency) {
        Some((_, sign)) if amount < 0.0 => format!("−{sign}{}", money(-amount)),
        Some((_, sign)) => format!("{sign}{}", money(amount)),
        None => baton_wire::summary::money(money(amount), currency),
    }
}

/// The heading of amounts of money.
pub(crate) fn in_currency(heading: &str, currency: &str) -> String {
    if currency.is_empty() { heading.to_owned() } else { format!("{heading} ({currency})") }
}

pub(crate) fn interval(estimate: pb::Estimate) -> String {
    format!("{} to {}", money(estimate.low), money(estimate.high))
}

pub(crate) fn cost(journey: &pb::JourneyInsight) -> f64 {
    journey.sending_cost + journey.step_cost
}

/// A row for each journey, with bars on a common scale.
pub(crate) fn by_journey(journeys: &[pb::JourneyInsight], documents: &[pb::Definition]) -> Html {
    let credited = |journey: &pb::JourneyInsight| journey.credited.unwrap_or_default();
    let ends = journeys
        .iter()
        .flat_map(|it| [Some(credited(it).value), it.caused_value.map(|it| it.low), it.caused_value.map(|it| it.high)]);
    let (least, most) = ends.flatten().fold((0.0, 1.0), |(least, most), end| (end.min(least), end.max(most)));
    let x = |amount: f64| ((amount - least) / (most - least) * WIDTH).round();
    let bar = |class: &str, to: f64| html! { rect class=(class) x=(x(to.min(0.0))) y="2" width=((x(to) - x(0.0)).abs()) height="16" rx="2" {} };
    let rows = html! { @for journey in journeys { tr {
        td {
                    @for (index, id) in journey.journey.split(" + ").enumerate() {
                        @if index > 0 { " + " }
                        a href=(PageUrl::journey(id)) { b { bdi { (display_name(documents, "Journey", id)) } } }
                    }
                    br; span.soft { (number(journey.sent)) " sent" }
                }
        td.scale { svg viewBox={ "-1 0 " (WIDTH + 2.0) " 28" } preserveAspectRatio="none" aria-hidden="true" {
            (bar("credited", credited(journey).value))
            @if let Some(caused) = journey.caused_value {
                (bar("caused", caused.estimate))
                path.interval d={ "M" (x(caused.low)) " 20v6m0-3H" (x(caused.high)) "m0-3v6" } {}
            }
        } }
        td.num { (money(credited(journey).value)) br; span.soft { (decimal(credited(journey).goals, 0)) " goals" } }
        td.num {
            @if let Some(caused) = journey.caused_value { b { (money(caused.estimate)) } br; span.soft { (interval(caused)) } }
            @else if let Some(goals) = journey.caused_goals {
                b { (decimal(goals.estimate, 0)) " goals" }
                br;
                span.soft { (decimal(goals.low, 0)) " to " (decimal(goals.high, 0)) }
            }
            @else { span.soft { "Not measured" } }
        }
        td.num { (money(cost(journey))) }
        td.num { (journey.net_value.map_or_else(|| "–".to_owned(), |net| money(net.estimate))) }
        td { (finding(journey, documents)) }
    } } };
    let currency = journeys.first().map_or("", |journey| &journey.currency);
    let [credited, caused, cost, net] =
        ["Credited value", "Caused value", "Cost", "Net value"].map(|it| in_currency(it, currency));
    html! {
        (table_with_numbers(&["Journey", "Value", &credited, &caused, &cost, &net, "Finding"], 2..6, &rows))
        @for journey in journeys { @for note in insight_notes(journey) { p.soft { bdi { (journey.journey) } ": " (note) } } }
    }
}

fn finding(journey: &pb::JourneyInsight, documents: &[pb::Definition]) -> Html {
    let (tone, words) = match journey.finding.as_str() {
        "no_holdout" if documents.iter().any(|published| published.id == journey.journey) => {
            return html! { a href=(PageUrl::editor("Journey", &journey.journey)) { "Add a hold-out" } };
        }
        "no_holdout" => ("off", "No hold-out"),
        "pays_off" => ("good", "Pays off"),
        "better" => ("good", "Causes goals"),
        "does_not_pay" => ("bad", "Does not pay"),
        "worse" => ("bad", "Prevents goals"),
        "unclear" => ("wait", "Unclear"),
        "too_early" => ("now", "Too early"),
        "shared_holdout" => ("off", "Shared hold-out"),
        "earlier_results" => ("off", "Earlier results"),
        "missing_values" => ("wait", "Missing values"),
        "missing_orders" => ("wait", "Missing orders"),
        _ => ("wait", "No verdict"),
    };
    html! { span class={ "pill " (tone) } { (words) } }
}

/// Renders headline numbers side by side, from `(label, value, remark)`.
pub(crate) fn tiles(tiles: &[(&str, String, String)]) -> Html {
    html! { dl.sheet.tiles { @for (label, value, remark) in tiles { div { dt { (label) } dd { b { (value) } span.soft { (remark) } } } } } }
}
