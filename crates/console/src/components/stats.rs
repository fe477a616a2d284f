//! Renders journey statistics: the headline numbers of a page, and counts by reason with example customers.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::text::{number, prose, spaced};
use crate::page_url::PageUrl;

/// Labels for the reason codes that are not self-explanatory.
const REASONS: [(&str, &str); 22] = [
    ("look_ahead", "a more important message is coming"),
    ("no_code", "no single-use code left"),
    ("budget", "over the budget"),
    ("rebuilding", "a policy waits for a score"),
    ("step_not_reached", "they do not reach this step"),
    ("consent", "no consent"),
    ("unreachable", "address missing or bounced"),
    ("frequency_cap", "frequency cap reached"),
    ("min_gap", "too soon after another message"),
    ("suppress_while", "suppressed by a policy"),
    ("max_defer", "deferred for too long"),
    ("guard", "sending condition not met"),
    ("exit_rule", "left the journey before sending"),
    ("provider", "rejected by the provider"),
    ("render", "the message lacks a value"),
    ("entry_where", "entry conditions not met"),
    ("already_live", "already in the journey"),
    ("reentry_never", "re-entry not allowed"),
    ("time_passed", "their local time has passed"),
    ("suppression_list", "on the suppression list"),
    ("shared_address", "another customer with the address gets it"),
    ("holdout", "in the hold-out"),
];

/// Returns the label for a reason code of decision records.
pub(crate) fn reason(word: &str) -> String {
    REASONS.into_iter().find(|(known, _)| *known == word).map_or_else(|| spaced(word), |(_, text)| text.to_owned())
}

pub(crate) fn total(counts: &[pb::Count]) -> u64 {
    counts.iter().map(|entry| entry.count).sum()
}

/// Values above their labels.
pub(crate) fn headline_row(values: &[(String, &str)]) -> Html {
    html! { ul.figures { @for (value, label) in values { li { b { (value) } " " span { (label) } } } } }
}

/// Renders a panel of labelled counts, or nothing if there are none. Each count expands to example customers.
pub(crate) fn counts(heading: &str, journey: &str, counts: impl IntoIterator<Item = (String, pb::Count)>) -> Html {
    let counts: Vec<_> = counts.into_iter().collect();
    html! { @if !counts.is_empty() { section.sheet {
        h2 { (heading) }
        @for (index, (label, entry)) in counts.iter().enumerate() {
            @let line = html! { bdi { (label) } span.num { (number(entry.count)) } };
            @if entry.customer_ids.is_empty() { p.count { (line) } }
            @else { details id={ (heading.replace([' ', ','], "")) (index) } { summary.count { (line) } (customers(journey, &entry.customer_ids)) } }
        }
    } } }
}

/// Pairs each count with the label of its reason.
pub(crate) fn reasons(counts: &[pb::Count]) -> impl Iterator<Item = (String, pb::Count)> {
    counts.iter().map(|entry| (reason(&entry.name), entry.clone()))
}

/// Renders links to the journey's decisions about these customers.
pub(crate) fn customers(journey: &str, ids: &[String]) -> Html {
    html! { ul.some { @for id in ids { li { a href=(PageUrl::new("why").with("customer", id).with("journey", journey)) { bdi { (id) } } } } } }
}

/// Adds up the counts that have the same name, and sorts them largest first.
pub(crate) fn sum_by_name<'c>(all: impl Iterator<Item = &'c pb::Count>) -> Vec<pb::Count> {
    let mut sums: Vec<pb::Count> = Vec::new();
    for entry in all {
        match sums.iter_mut().find(|known| known.name == entry.name) {
            Some(known) => known.count += entry.count,
            None => sums.push(entry.clone()),
        }
    }
    sums.sort_by_key(|entry| std::cmp::Reverse(entry.count));
    sums
}

/// Renders a notice if the statistics are unavailable or incomplete. The rest of the page works without them.
pub(crate) fn availability_notice(stats: &Result<pb::StatsResponse, Status>) -> Html {
    html! {
        @match stats {
            Err(status) => p.note.wait { "Statistics are currently unavailable: " (prose(status.message())) },
            Ok(stats) if stats.is_partial => p.note.now { "Waiting enrolments are still being counted." },
            Ok(_) => {},
        }
    }
}
