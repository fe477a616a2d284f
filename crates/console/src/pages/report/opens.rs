//! Divides the recipients of a broadcast into those who opened it, those for whom only a machine did, and the rest.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::{RateKind, open_rate};
use maud::{Html, html};

use super::ReportView;
use crate::components::campaigns::percentage;
use crate::components::text::{number, to_f64};

/// Renders nothing if opens were not tracked, or were counted before data format 10, which tells people from
/// machines.
pub(super) fn render(view: &ReportView<'_>) -> Html {
    let rates = &view.report.rates;
    let Some((people, machines)) = RateKind::OpenedByPeople.find(rates).zip(RateKind::OpenedByMachines.find(rates))
    else {
        return html! {};
    };
    let count = unopened(rates);
    let rest = pb::Rate {
        count,
        value: to_f64(count) / to_f64(people.base.max(1)),
        usual: people.usual.zip(machines.usual).map(|(people, machines)| (1.0 - people - machines).max(0.0)),
        ..Default::default()
    };
    let groups = [
        ("people", if people.count == 1 { "person" } else { "people" }, people, 0.0),
        ("machines", "by machines only", machines, people.value),
        ("unopened", "did not open", &rest, people.value + machines.value),
    ];
    let arrived = if RateKind::Delivered.find(rates).is_some() { "delivered" } else { "that did not bounce" };
    html! { section.fields {
        div.apart { h2 { "Who opened" } small { "Of " (number(people.base)) " " (arrived) } }
        svg.shares aria-hidden="true" { @for (class, _, rate, start) in groups {
            rect class=(class) x=(format!("{:.1}%", start * 100.0))
                width=(format!("{:.1}%", rate.value * 100.0)) height="100%" {}
        } }
        div.openers { @for (class, label, rate, _) in groups { p {
            i class=(class) {} b { (number(rate.count)) } " " (label)
            small {
                (percentage(rate, rate.value)) @if let Some(usual) = rate.usual {
                    ", usually " (percentage(rate, usual))
                }
            }
        } } }
        small {
            "Apple Mail and security scanners open emails by themselves, whether or not they are read. "
            "Recipients who have not agreed to tracking count as not having opened."
        }
    } }
}

/// The messages that arrived, and that neither a person nor a machine has opened.
pub(super) fn unopened(rates: &[pb::Rate]) -> u64 {
    let machines = RateKind::OpenedByMachines.find(rates).map_or(0, |rate| rate.count);
    open_rate(rates).map_or(0, |opened| opened.base.saturating_sub(opened.count + machines))
}
