//! Renders the checks behind a decision, each with the values that it observed.

use baton_model::span::CalendarSpan;
use baton_wire::explain;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::text::{branch_label, prose, spaced};

/// Labels for checks whose names would mislead beside a tick: `(name, if passed, if refused)`. An empty label hides the
/// check.
const LABELS: [(&str, &str, &str); 11] = [
    ("look_ahead", "nothing more important is coming", "a more important message is coming"),
    ("holds", "not paused", "paused"),
    ("ended", "", "already finished"),
    ("erased", "", "erased"),
    ("reachability", "reachable", "not reachable"),
    ("suppression_list", "not on the suppression list", "on the suppression list"),
    ("suppress_while", "not suppressed by a policy", "suppressed by a policy"),
    ("min_gap", "minimum gap", "too soon after another message"),
    ("arbitration", "priority", "priority"),
    ("guard", "sending condition met", "sending condition not met"),
    ("max_defer", "within the deferral limit", "deferred for too long"),
];

pub(crate) fn list(checks: &[pb::Check]) -> Html {
    html! {
        @if !checks.is_empty() {
            ul.checks { @for check in checks.iter().filter(|check| !name(check).is_empty()) {
                li.refused[!check.passed] {
                    span.mark role="img" aria-label=(if check.passed { "passed" } else { "refused" }) { (if check.passed { "✓" } else { "✕" }) }
                    span.what { (name(check)) }
                    span.saw { (observed_values(check)) }
                }
            } }
        }
    }
}

/// Renders the first failed check in one line.
pub(crate) fn refusal(checks: &[pb::Check]) -> Option<Html> {
    checks.iter().find(|check| !check.passed).map(|check| html! { (name(check)) ": " (observed_values(check)) })
}

fn name(check: &pb::Check) -> String {
    let kind = check.name.split(' ').next().unwrap_or_default();
    match LABELS.into_iter().find(|(known, ..)| *known == kind) {
        Some((_, passed, refused)) => if check.passed { passed } else { refused }.to_owned(),
        None if kind == "case" => branch_label(&check.name),
        None => spaced(kind),
    }
}

fn observed_values(check: &pb::Check) -> Html {
    let detail = check.detail.parse::<CalendarSpan>().map_or_else(|_| check.detail.clone(), |span| span.in_words());
    let rules: Vec<String> = check.explain.iter().flat_map(explain::deciding).map(explain::words).collect();
    html! {
        @if let Some((_, policy)) = check.name.split_once(' ').filter(|(kind, _)| *kind != "case") { code { bdi { (policy) } } " " }
        (prose(&detail)) " " bdi { (rules.join("; ")) }
    }
}
