//! Formats the output of `baton broadcast report`. Empty tables are omitted.

use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::{RateKind, open_rate};
use baton_wire::summary;

use crate::table::non_empty_table;
use crate::verbs::amounts::money;
use crate::verbs::journey::stats::experiments;

pub(super) fn text(report: &pb::BroadcastReport) -> String {
    let figures = report.figures.clone().unwrap_or_default();
    let count = |count: &pb::Count| [count.name.clone(), count.count.to_string()];
    let parts = [
        Some(super::text(report.broadcast.as_slice())),
        non_empty_table(
            ["RESULT", "COUNT", "OF", "RATE", "USUALLY", "COMPARISON"],
            report.rates.iter().map(|rate| rate_row(rate, &report.currency)),
        ),
        comparison_note(report),
        non_empty_table(["LINK", "CLICKED"], figures.links.iter().map(count)),
        non_empty_table(
            ["MAILBOX PROVIDER", "SENT", "OPENED", "MACHINES", "CLICKED", "BOUNCED", "COMPLAINED"],
            report.mailbox_providers.iter().map(provider_row),
        ),
        non_empty_table(["NOT SENT", "COUNT"], figures.still_not_sent.iter().map(count)),
        experiments::text(&report.experiments),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

/// Formats a rate as a percentage, or as a dash if it is not measured.
pub(super) fn cell(rate: Option<&pb::Rate>) -> String {
    match rate {
        Some(rate) if rate.is_alarming => format!("{} (high)", percent(rate.value)),
        Some(rate) => percent(rate.value),
        None => "-".to_owned(),
    }
}

fn rate_row(rate: &pb::Rate, currency: &str) -> [String; 6] {
    let amount = |amount| summary::money(money(amount), currency);
    let value = |value| if rate.amount.is_some() { amount(value) } else { percent(value) };
    [
        rate.name.replace('_', " "),
        rate.amount.map_or_else(|| rate.count.to_string(), amount),
        rate.base.to_string(),
        value(rate.value),
        rate.usual.map_or_else(|| "-".to_owned(), value),
        rate.comparison.clone(),
    ]
}

fn provider_row(provider: &pb::MailboxProviderRates) -> [String; 7] {
    let rate = |kind: RateKind| cell(kind.find(&provider.rates));
    [
        provider.name.clone(),
        provider.sent.to_string(),
        cell(open_rate(&provider.rates)),
        rate(RateKind::OpenedByMachines),
        rate(RateKind::Clicked),
        rate(RateKind::Bounced),
        rate(RateKind::Complained),
    ]
}

fn comparison_note(report: &pb::BroadcastReport) -> Option<String> {
    report.rates.iter().find_map(|rate| rate.usual)?;
    let usual = format!("usual rates are those of the {} before it", counted(report.compared_broadcasts, "broadcast"));
    let pending = format!("; comparisons follow {} after its last entry", counted(report.window_days, "day"));
    Some(if report.is_window_closed { usual } else { usual + &pending })
}

fn percent(share: f64) -> String {
    format!("{:.2}%", share * 100.0)
}
