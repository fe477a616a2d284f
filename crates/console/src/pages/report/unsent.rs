//! The customers who did not get a broadcast, by cause. A message that was retried counts only with its last outcome.

use std::cmp::Reverse;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ReportView, people};
use crate::components::stats::{customers, reason};
use crate::components::text::{count_with_noun, number};
use crate::page_url::PageUrl;

/// The common causes, each with what it says about the customers and what can be done.
const CAUSES: [(&str, &str, &str); 14] = [
    ("frequency_cap", "Had reached your message limit", "A frequency cap applied."),
    ("max_defer", "Waited for too long", "A policy held the message back, or every attempt to send it had failed."),
    ("bounced_before", "Their address bounced before", "Baton no longer writes to it."),
    ("complained_before", "Reported an earlier message as spam", "Baton no longer writes to them."),
    ("suppression_list", "Are on the suppression list", ""),
    ("unreachable", "Have no address", "Add one under Customers."),
    ("consent", "Have not given consent", ""),
    ("unsubscribed", "Are not subscribed", ""),
    ("holdout", "Are in the hold-out", "They show what the broadcast adds."),
    ("time_passed", "Their local time had passed", ""),
    ("workflow_changed", "Were still waiting when it was cancelled", ""),
    ("address_rejected", "Their address bounced at once", "The provider rejected it."),
    ("provider", "Were refused by the provider", ""),
    ("render", "Lack a value that the message needs", ""),
];

/// The causes that are faults, rather than rules that applied.
const FAILURES: [&str; 3] = ["address_rejected", "provider", "render"];

/// The refused entries that do not leave anyone out, because the customer has had the broadcast or was not meant to.
const IRRELEVANT_REFUSALS: [&str; 3] = ["already_live", "reentry_never", "entry_where"];

pub(super) fn total(figures: &pb::Figures) -> u64 {
    causes(figures).map(|cause| cause.count).sum::<u64>() + figures.dead
}

pub(super) fn render(view: &ReportView<'_>) -> Html {
    let id = &view.broadcast.id;
    let mut causes: Vec<_> = causes(view.figures).collect();
    causes.sort_by_key(|cause| (is_failure(cause), Reverse(cause.count)));
    let unsent = total(view.figures);
    let pb::Figures { dead, unknown, .. } = *view.figures;
    let failed = dead + causes.iter().filter(|cause| is_failure(cause)).map(|cause| cause.count).sum::<u64>();
    html! { @if unsent + unknown > 0 { section #unsent.sheet.fields {
        div {
            h2 { @if unsent > 0 { "Not sent to " (people(unsent)) } @else { "Not known to be sent" } }
            @if failed > 0 && failed < unsent {
                p.soft {
                    "Baton left out " (people(unsent - failed)) ", and " (count_with_noun(failed, view.noun)) " failed."
                }
            }
        }
        @if !causes.is_empty() { div.causes { @for cause in causes { (row(id, cause)) } } }
        @if dead > 0 { p.count {
            a href=(PageUrl::new("dead").with("journey", id)) { "Every attempt failed: retry or drop them" }
            span.num.danger { (number(dead)) }
        } }
        @if unknown > 0 { p.count {
            a href=(PageUrl::new("messages").with("journey", id).with("state", "unknown")) {
                "May or may not have been sent"
            }
            span.num { (number(unknown)) }
        } }
    } } }
}

/// Renders a cause, which expands to example customers.
fn row(journey: &str, cause: &pb::Count) -> Html {
    let known = CAUSES.iter().find(|(name, ..)| *name == cause.name);
    let label = known.map_or_else(|| reason(&cause.name), |(_, label, _)| (*label).to_owned());
    let advice = known.map_or("", |(.., advice)| advice);
    html! { div {
        details id={ "unsent-" (cause.name) } {
            summary.count {
                span { (label) @if !advice.is_empty() { small { (advice) } } }
                b.num.danger[is_failure(cause)] { (number(cause.count)) }
            }
            (customers(journey, &cause.customer_ids))
        }
        @if cause.name == "render" {
            a.action href=(PageUrl::new("unrendered").with("journey", journey)) { "Fix and retry" }
        }
    } }
}

fn causes(figures: &pb::Figures) -> impl Iterator<Item = &pb::Count> {
    let refused = figures.refused.iter().filter(|refusal| !IRRELEVANT_REFUSALS.contains(&refusal.name.as_str()));
    figures.still_not_sent.iter().chain(refused)
}

fn is_failure(cause: &pb::Count) -> bool {
    FAILURES.contains(&cause.name.as_str())
}
