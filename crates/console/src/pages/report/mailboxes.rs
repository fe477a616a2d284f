//! The results of an email broadcast by mailbox provider.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::RateKind;
use maud::{Html, html};

use super::ReportView;
use crate::components::campaigns::percentage;
use crate::components::scan::table_with_numbers;
use crate::components::text::{count_with_noun, number};

const LABELS: [(&str, &str); 6] = [
    ("gmail", "Gmail"),
    ("outlook", "Outlook, Hotmail"),
    ("yahoo", "Yahoo, AOL"),
    ("icloud", "iCloud"),
    ("gmx", "GMX, Web.de"),
    ("other", "All others"),
];

const COLUMNS: [(RateKind, &str); 6] = [
    (RateKind::Opened, "Opened"),
    (RateKind::OpenedByPeople, "Opened"),
    (RateKind::OpenedByMachines, "Machines"),
    (RateKind::Clicked, "Clicked"),
    (RateKind::Bounced, "Bounced"),
    (RateKind::Complained, "Complaints"),
];

pub(super) fn render(view: &ReportView<'_>) -> Html {
    let pb::BroadcastReport { rates, mailbox_providers, .. } = view.report;
    if mailbox_providers.is_empty() {
        return html! {};
    }
    let columns: Vec<_> = COLUMNS.into_iter().filter(|(kind, _)| kind.find(rates).is_some()).collect();
    let cells = |label: &str, sent: u64, rates: &[pb::Rate]| {
        html! {
            th scope="row" { (label) }
            td.num { (number(sent)) }
            @for rate in columns.iter().filter_map(|(kind, _)| kind.find(rates)) { td.num {
                @if rate.is_alarming { span.pill.wait { (percentage(rate, rate.value)) span.unseen { ", high" } } }
                @else { (percentage(rate, rate.value)) }
            } }
        }
    };
    let rows = html! {
        @for provider in mailbox_providers { tr { (cells(label(provider), provider.sent, &provider.rates)) } }
        tr.total { (cells("Total", view.figures.sent, rates)) }
    };
    let heading: Vec<_> = ["Provider", "Sent"].into_iter().chain(columns.iter().map(|(_, label)| *label)).collect();
    html! { section #mailboxes.sheet.fields.results {
        div {
            h2 { "By mailbox provider" }
            @for provider in mailbox_providers {
                @if let Some(alarm) = alarm(provider) { p.soft { (alarm) } }
            }
        }
        (table_with_numbers(&heading, 1..heading.len(), &rows))
    } }
}

/// Says how many bounces and complaints a provider has, if it has too many of either.
fn alarm(provider: &pb::MailboxProviderRates) -> Option<String> {
    let part = |(kind, noun): (RateKind, &str)| {
        let rate = kind.find(&provider.rates).filter(|rate| rate.is_alarming)?;
        Some(count_with_noun(rate.count, noun))
    };
    let harms = [(RateKind::Bounced, "bounce"), (RateKind::Complained, "complaint")];
    let parts: Vec<_> = harms.into_iter().filter_map(part).collect();
    (!parts.is_empty()).then(|| format!("{}: above the safe rate, with {}.", label(provider), parts.join(" and ")))
}

fn label(provider: &pb::MailboxProviderRates) -> &str {
    LABELS.iter().find(|(name, _)| *name == provider.name).map_or(&provider.name, |(_, label)| label)
}
