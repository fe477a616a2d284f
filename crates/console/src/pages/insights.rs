//! What journeys and channels earn and cost, with the open proposals and the budgets.

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::proposals::summary;
use super::{ConsolePage, NavSection};
use crate::components::clock::TimeFormatter;
use crate::components::earnings::{by_journey, cost, in_currency, interval, money, tiles};
use crate::components::forms::{PageContext, filter_select, id_options};
use crate::components::scan::table_with_numbers;
use crate::components::text::{count_with_noun, number, to_f64};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The periods to choose from, by their days. The first is the default.
const PERIODS: [(&str, &str); 4] =
    [("91", "Last 13 weeks"), ("28", "Last 4 weeks"), ("364", "Last 52 weeks"), ("0", "All time")];

/// The attribution models to choose from. The first is the default.
const ATTRIBUTION_MODELS: [(&str, &str); 3] =
    [("last", "Last touch"), ("first", "First touch"), ("equal", "Equal shares")];

/// The most open proposals that are shown.
const PROPOSALS_MAX: usize = 5;

/// The most weeks of the chart.
const WEEKS_MAX: u32 = 52;

/// The page does not wait longer for the proposals.
const PROPOSALS_WAIT: Duration = Duration::from_secs(2);

const WEEK_SECONDS: i64 = 7 * 86_400;

/// Builds the API request from the page's query parameters.
pub(crate) fn request(page: &PageUrl) -> pb::GetInsightsRequest {
    let attribution = match page.get("credit") {
        "first" => pb::Attribution::FirstTouch,
        "equal" => pb::Attribution::EqualShares,
        _ => pb::Attribution::LastTouch,
    };
    let days = page.get("days").parse().or_else(|_| PERIODS[0].0.parse()).unwrap_or(0);

    pb::GetInsightsRequest {
        workspace: 0,
        days: if page.get("from").is_empty() { days } else { 0 },
        attribution: attribution.into(),
        segment: page.get_owned("segment"),
        first_day: page.get_owned("from"),
        last_day: page.get_owned("until"),
        month: String::new(),
    }
}

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let documents = visitor.api.documents("Journey").await?;
    let api = &visitor.api;
    let request = request(page);
    let mut client = api.insights();
    let days = request.days;
    let (insights, segments, proposals) =
        futures::join!(client.get_insights(request), api.ids("Segment"), api.open_proposals(PROPOSALS_WAIT));
    let insights = insights?.into_inner();
    let segments = segments?;
    let proposals = proposals.unwrap_or_default();
    let select = |name: &str, label: &str, options: &[(&str, &str)]| {
        html! {
            label {
                (label)
                select name=(name) {
                    @for (value, text) in options { option value=(value) selected[*value == page.get(name)] { (text) } }
                }
            }
        }
    };
    let export = page.fields().fold(PageUrl::new("insights.csv"), |export, (name, value)| export.with(name, value));
    let body = html! {
        form.filters action=(PageUrl::new("insights")) {
            (select("days", "Period", &PERIODS))
            label { "Or from" input type="date" name="from" value=(page.get("from")); }
            label { "Until" input type="date" name="until" value=(page.get("until")); }
            (select("credit", "Credit", &ATTRIBUTION_MODELS))
            (filter_select(page, "segment", "Customers", id_options(&segments)))
            button { "Show" } a.button href=(export) download { "Export CSV" }
        }
        @if insights.journeys.is_empty() {
            div.sheet.empty {
                h2 { "No customer entered a journey in this period" }
                @if !page.get("segment").is_empty() { p { "A segment is counted only in the journeys that list it under " code { "compare" } "." } }
            }
        } @else {
            (totals(&insights))
            section.sheet {
                div.apart { h2 { "By journey" } p.key.soft { span.credited { "Credited" } span.caused { "Caused" } span { "⊢⊣ 95 % interval" } } }
                (by_journey(&[insights.shared_holdouts.as_slice(), &insights.journeys].concat(), &documents))
            }
        }
        div.halves {
            section.sheet {
                div.apart { h2 { "Open proposals" } a href=(PageUrl::new("proposals")) { "All proposals" } }
                @for proposal in proposals.iter().take(PROPOSALS_MAX) { (summary(proposal)) }
                @if proposals.is_empty() { p.soft { "None. The daily review adds one when it finds something." } }
            }
            section.sheet {
                h2 { (in_currency("Budgets", &insights.currency)) }
                @for used in &insights.budgets { (budget(used, &insights)) }
                @if insights.budgets.is_empty() { p.soft { "No journey has a " code { "budget" } "." } }
            }
            @if !insights.channels.is_empty() { section.sheet { h2 { "By channel" } (channels(&insights.channels, &insights.currency)) } }
            @if !insights.months.is_empty() { section.sheet { h2 { "By month" } (months(page, &insights)) } }
            @if !insights.days.is_empty() && page.get("until").is_empty() {
                section.sheet { h2 { "Credited value by week" } (weeks(&insights, days)) }
            }
        }
    };
    let about = "Credited value followed a message. Caused value is the lift over a hold-out.";
    Ok(ConsolePage::new(NavSection::Insights, "Insights", body).subtitle(about))
}

fn totals(pb::Insights { journeys, shared_holdouts, currency, .. }: &pb::Insights) -> Html {
    let money = |amount| baton_wire::summary::money(money(amount), currency);
    let sum = |of: fn(&pb::JourneyInsight) -> f64| journeys.iter().map(of).sum::<f64>();
    let measured: Vec<_> =
        journeys.iter().chain(shared_holdouts).filter_map(|it| it.caused_value.zip(it.net_value)).collect();
    let estimate: f64 = measured.iter().map(|(caused, _)| caused.estimate).sum();
    // Journeys share customers, so their errors are not independent. The sum of the margins allows for that.
    let margin: f64 = measured.iter().map(|(caused, _)| caused.high - caused.estimate).sum();
    let caused = pb::Estimate { estimate, low: estimate - margin, high: estimate + margin };
    let if_measured = |amount: f64| if measured.is_empty() { "–".to_owned() } else { money(amount) };
    let lift = if measured.is_empty() {
        "No hold-out has a verdict about value yet".to_owned()
    } else {
        format!("Lift over hold-outs; {}", interval(caused))
    };
    tiles(&[
        (
            "Credited value",
            money(sum(|it| it.credited.unwrap_or_default().value)),
            "Conversions that followed a message".to_owned(),
        ),
        ("Caused value", if_measured(estimate), lift),
        (
            "Cost",
            money(sum(cost)),
            format!("{} sending, {} in steps", money(sum(|it| it.sending_cost)), money(sum(|it| it.step_cost))),
        ),
        (
            "Net value",
            if_measured(measured.iter().map(|(_, net)| net.estimate).sum()),
            format!("After margin and cost, from {}", count_with_noun(measured.len() as u64, "hold-out")),
        ),
    ])
}

/// Renders a budget, with a forecast that assumes that spending continues at the same rate.
fn budget(budget: &pb::BudgetUse, insights: &pb::Insights) -> Html {
    let now = insights.time.unwrap_or_default().seconds;
    let start = budget.start_time.unwrap_or_default();
    let elapsed = to_f64((now - start.seconds).unsigned_abs().max(1));
    let projected =
        budget.end_time.map(|end| budget.used * to_f64((end.seconds - start.seconds).unsigned_abs()) / elapsed);
    let is_short = budget.waiting > 0 || projected.is_some_and(|projected| projected > budget.amount);
    html! { div.item {
        p.apart {
            a href=(PageUrl::journey(&budget.journey)) { bdi { (budget.journey) } }
            span { b { (money(budget.used)) } " of " (money(budget.amount)) span.soft { " · " (budget.period) } }
        }
        progress.full[is_short] value=(budget.used) max=(budget.amount.max(f64::MIN_POSITIVE))
            aria-label={ "Used part of the budget of " (budget.journey) } {}
        p.soft {
            @if budget.waiting > 0 { "Used up: " (count_with_noun(budget.waiting, "message")) " waiting" }
            @else if let Some(projected) = projected { "On course for about " (money(projected)) @if is_short { ", so messages would have to wait" } }
        }
    } }
}

fn channels(channels: &[pb::ChannelInsight], currency: &str) -> Html {
    let rows = html! { @for channel in channels { tr {
        td { bdi { (channel.channel) } }
        td.num { (number(channel.sent)) }
        td.num { (money(channel.credited.unwrap_or_default().value)) }
        td.num { (money(channel.cost)) }
    } } };
    html! {
        (table_with_numbers(&["Channel", "Sent", &in_currency("Credited value", currency), &in_currency("Cost", currency)], 1..4, &rows))
        p.soft.onward { "To find out what a channel causes, run an A/B test in which one variant leaves it out." }
    }
}

/// Renders the months, each with a link to its own statistics.
fn months(page: &PageUrl, insights: &pb::Insights) -> Html {
    let link = |month: &str| {
        let first: jiff::civil::Date = format!("{month}-01").parse().ok()?;
        let kept = PageUrl::new("insights").with("credit", page.get("credit")).with("segment", page.get("segment"));
        Some(kept.with("from", &first.to_string()).with("until", &first.last_of_month().to_string()))
    };
    let rows = html! {
        @for month in &insights.months {
            tr { td { a href=[link(&month.month)] { (month.month) } } td.num { (money(month.credited.unwrap_or_default().value)) } }
        }
    };
    table_with_numbers(&["Month", &in_currency("Credited value", &insights.currency)], 1..2, &rows)
}

/// Renders the chart of seven-day periods, the last of which ends now.
fn weeks(insights: &pb::Insights, days: u32) -> Html {
    let count = i64::from(if days == 0 { WEEKS_MAX } else { days.div_ceil(7).min(WEEKS_MAX) });
    let now = insights.time.unwrap_or_default();
    let clock = TimeFormatter::in_zone(&insights.zone);
    let week = |back: i64| {
        let days = insights
            .days
            .iter()
            .filter(|day| (now.seconds - day.start_time.unwrap_or_default().seconds) / WEEK_SECONDS == back);
        let last_day =
            clock.day(Some(baton_wire::pb::google::Timestamp { seconds: now.seconds - back * WEEK_SECONDS, nanos: 0 }));
        (last_day, days.map(|day| day.credited.unwrap_or_default().value).sum::<f64>())
    };
    let weeks: Vec<_> = (0..count).rev().map(week).collect();
    let most = weeks.iter().map(|(_, value)| *value).fold(1.0, f64::max);
    let rows = html! { @for (day, value) in &weeks { tr { td { (day) } td.num { (money(*value)) } } } };
    html! {
        svg.weeks viewBox={ "0 0 " (count * 10) " 100" } preserveAspectRatio="none" role="img"
            aria-label={ "Credited value in each of " (count) " weeks, at most " (money(most)) }
        {
            @for (index, (day, value)) in weeks.iter().enumerate() {
                @let height = (value / most * 100.0).round().max(1.0);
                rect.credited x=(index * 10 + 1) y=(100.0 - height) width="8" height=(height) {
                    title { "Week to " (day) ": " (money(*value)) }
                }
            }
        }
        details.before {
            summary { "As a table" }
            (table_with_numbers(&["Week to", &in_currency("Credited value", &insights.currency)], 1..2, &rows))
        }
    }
}
