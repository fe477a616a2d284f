//! Tests when repeated failed decisions *park* a customer, which suspends their decisions, and what unparks them.

use std::sync::Arc;

use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::Owner;
use jiff::{SignedDuration, Timestamp};

use super::DecisionFailures;
use crate::{HistoryInput, HistoryRow};

/// Records `inputs`, and asserts since which second the customer is parked under the last input's version (`None`: not
/// parked).
///
/// Each input is a second, a version of the documents, and a kind: a decision `fails`, an operator `resumed` the
/// customer, or the customer `adopted` that version.
#[track_caller]
fn check(inputs: &[(i64, u64, &str)], parked_since: Option<i64>) {
    let start: Timestamp = "2024-01-08T09:00:00Z".parse().unwrap();
    let row = |(second, version, kind): (i64, u64, &str)| {
        let input = match kind {
            "fails" => HistoryInput::SetAside { event: None, dead_letter: format!("letter-{second}") },
            "resumed" => HistoryInput::Resumed { by: Owner::new("eve").unwrap(), reason: String::new() },
            "adopted" => HistoryInput::Adopted(DefinitionsVersion(version)),
            other => panic!("{other}"),
        };
        let at = start + SignedDuration::from_secs(second);
        HistoryRow { number: InputNumber(1), at, version: DefinitionsVersion(version), format: None, input }
    };
    let rows: Vec<HistoryRow> = inputs.iter().copied().map(row).collect();
    let mut failures = Arc::new(DecisionFailures::default());
    for row in &rows {
        DecisionFailures::observe_input(&mut failures, row);
    }
    let parked = failures.parked_under(rows.last().unwrap().version);
    let since = parked.map(|parked| parked.since.duration_since(start).as_secs());
    assert_eq!(since, parked_since, "{inputs:?}");
    assert_eq!(parked.map(|parked| parked.dead_letter.clone()), parked_since.map(|second| format!("letter-{second}")));
}

#[test]
fn the_third_failure_within_a_minute_parks_the_customer() {
    check(&[(0, 1, "fails"), (30, 1, "fails")], None);
    check(&[(0, 1, "fails"), (30, 1, "fails"), (60, 1, "fails")], Some(60));
    check(&[(0, 1, "fails"), (30, 1, "fails"), (61, 1, "fails")], None);
    check(&[(0, 1, "fails"), (30, 1, "fails"), (61, 1, "fails"), (80, 1, "fails")], Some(80));
    check(&[(0, 1, "fails"), (1, 1, "adopted"), (2, 1, "fails"), (3, 1, "fails")], Some(3));
}

#[test]
fn a_publish_or_a_resume_unparks_and_resets_the_failure_count() {
    let three_failures = [(0, 1, "fails"), (1, 1, "fails"), (2, 1, "fails")];
    let parked_then = |more: &[(i64, u64, &'static str)]| [&three_failures[..], more].concat();
    check(&parked_then(&[(3, 2, "adopted")]), None);
    check(&parked_then(&[(3, 2, "fails"), (4, 2, "fails")]), None);
    check(&parked_then(&[(3, 2, "fails"), (4, 2, "fails"), (5, 2, "fails")]), Some(5));
    check(&parked_then(&[(3, 1, "resumed")]), None);
    check(&parked_then(&[(3, 1, "resumed"), (4, 1, "fails"), (5, 1, "fails")]), None);
    check(&parked_then(&[(500, 1, "fails")]), Some(2));
}
