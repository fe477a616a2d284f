//! The eight results at the top of a report, each beside its usual value.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::RateKind;
use maud::{Html, html};

use super::{ReportView, people};
use crate::components::campaigns::percentage;
use crate::components::earnings::priced;
use crate::components::text::{count_with_noun, number};

pub(super) fn render(view: &ReportView<'_>) -> Html {
    html! { @if !view.report.rates.is_empty() {
        section.sheet.rates aria-label="Results" {
            (opened(view))
            (clicked(view))
            (orders(view))
            (revenue(view))
            (delivered(view))
            (bounced(view))
            (of_people(view, RateKind::Unsubscribed, "Unsubscribed"))
            (of_people(view, RateKind::Complained, "Spam complaints"))
        }
    } }
}

fn opened(view: &ReportView<'_>) -> Html {
    match RateKind::OpenedByPeople.find(&view.report.rates) {
        Some(rate) => share("Opened", rate, &format!("{}, without machines", people(rate.count))),
        None => of_people(view, RateKind::Opened, "Opened"),
    }
}

fn clicked(view: &ReportView<'_>) -> Html {
    let rates = &view.report.rates;
    match RateKind::Clicked.find(rates).zip(RateKind::ClickedByMachines.find(rates)) {
        Some((rate, machines)) => {
            share("Clicked", rate, &format!("{}, without {} by machines", people(rate.count), machines.count))
        }
        None => of_people(view, RateKind::Clicked, "Clicked"),
    }
}

fn of_people(view: &ReportView<'_>, kind: RateKind, label: &str) -> Html {
    kind.find(&view.report.rates)
        .map_or_else(|| missing(label, "Not tracked"), |rate| share(label, rate, &people(rate.count)))
}

fn orders(view: &ReportView<'_>) -> Html {
    let pb::BroadcastReport { rates, window_days, is_window_closed, .. } = view.report;
    let so_far = if *is_window_closed { "" } else { ", so far" };
    let window = format!("within {}{so_far}", count_with_noun((*window_days).into(), "day"));
    match (RateKind::Orders.find(rates), RateKind::Goals.find(rates)) {
        (Some(rate), _) => share("Orders", rate, &format!("{} {window}", count_with_noun(rate.count, "order"))),
        (None, Some(rate)) => share("Reached the goal", rate, &format!("{}{so_far}", people(rate.count))),
        (None, None) => missing("Orders", "No goal"),
    }
}

fn revenue(view: &ReportView<'_>) -> Html {
    let Some(rate) = RateKind::Revenue.find(&view.report.rates) else { return missing("Revenue", "Not measured") };
    let amount = |amount| priced(amount, &view.report.currency);
    let usual = rate.usual.map_or_default(|usual| format!(", usually {}", amount(usual)));
    let remark = format!("{} per {}{usual}", amount(rate.value), view.noun);
    tile("Revenue", rate, &amount(rate.amount.unwrap_or_default()), "credited", &remark)
}

fn delivered(view: &ReportView<'_>) -> Html {
    html! { @for (kind, label) in [(RateKind::Delivered, "Delivered"), (RateKind::NotBounced, "Not bounced")] {
        @if let Some(rate) = kind.find(&view.report.rates) {
            (share(label, rate, &format!("{} of {}", number(rate.count), count_with_noun(rate.base, view.noun))))
        }
    } }
}

fn bounced(view: &ReportView<'_>) -> Html {
    let lost = match view.figures.undelivered {
        0 => String::new(),
        count => format!("; {} more did not arrive", number(count)),
    };
    html! { @if let Some(rate) = RateKind::Bounced.find(&view.report.rates) {
        (share("Bounced", rate, &format!("{}{lost}", count_with_noun(rate.count, view.noun))))
    } }
}

fn share(label: &str, rate: &pb::Rate, remark: &str) -> Html {
    let usual = rate.usual.map_or_default(|usual| format!("usually {}", percentage(rate, usual)));
    tile(label, rate, &percentage(rate, rate.value), &usual, remark)
}

fn tile(label: &str, rate: &pb::Rate, value: &str, beside: &str, remark: &str) -> Html {
    html! { div {
        p.apart { span.soft { (label) } (comparison(rate)) }
        p { b { (value) } " " span.soft { (beside) } }
        small { (remark) }
    } }
}

fn missing(label: &str, why: &str) -> Html {
    html! { div { p.apart { span.soft { (label) } } p.unmeasured { (why) } } }
}

/// Renders how the rate compares with the usual one. Its colour says whether that direction is welcome.
fn comparison(rate: &pb::Rate) -> Html {
    let harms = [RateKind::Bounced, RateKind::Unsubscribed, RateKind::Complained];
    let is_higher = rate.comparison == "higher";
    let is_welcome = is_higher != harms.iter().any(|kind| kind.name() == rate.name);
    html! { @if !rate.comparison.is_empty() {
        span.pill.good[is_welcome].wait[!is_welcome] {
            span aria-hidden="true" { (if is_higher { "↑ " } else { "↓ " }) }
            (if is_higher { "Higher" } else { "Lower" })
        }
    } }
}
