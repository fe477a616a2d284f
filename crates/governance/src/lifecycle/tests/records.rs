//! Tests the checks that a decision records, and the size limits of the ledger, which stores a customer's sends (one
//! for each message and channel).
//!
//! `Fixture` is one in-memory customer, driven by lines of text. `message a` declares a journey with one message step,
//! `request a` triggers its message, and `request a#2` triggers it a second time. Every step is named `tell`, and
//! `holds` is the recorded name of the check for pauses.

use std::fmt::Write as _;
use std::sync::Arc;

use baton_model::ids::{SendId, Visit};
use baton_model::send::{Category, OutboundMessage, SendState};

use crate::ledger::SendLedger;
use crate::lifecycle::{decide, evict_surplus_sends};
use crate::testing::{Fixture, intent};

/// Runs the `setup` lines, requests the message of `journey`, and asserts the checks of the first decision.
#[track_caller]
fn check(setup: &[&str], journey: &str, expected: &[&str]) {
    let mut fixture = Fixture::default();
    for line in setup {
        fixture.run_line(line);
    }
    let decided =
        fixture.with_context(|ledger, context, budget| decide(&[intent(journey)], ledger, context, budget).decisions);
    let checks = decided[0].checks.iter().map(|check| {
        let mut line = format!("{} {}", if check.passed { "✓" } else { "✗" }, check.name);
        if !check.detail.is_empty() {
            write!(line, ": {}", check.detail).unwrap();
        }
        if check.explain.is_some() {
            line.push_str(" (rule)");
        }
        line
    });
    assert_eq!(checks.collect::<Vec<_>>(), expected);
}

const POLICIES: [&str; 4] = [
    r#"policy {"id": "caps", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 7d"}}]}"#,
    r#"policy {"id": "care", "applies_to": "all", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}}}]}"#,
    r#"policy {"id": "gap", "applies_to": "all", "checks": [{"spacing": {"channel": "email", "after": ["sms"], "gap": "1h"}}]}"#,
    r#"policy {"id": "night", "applies_to": "all", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00"}}]}"#,
];

#[test]
fn every_check_is_recorded_in_pipeline_order() {
    let mut setup = POLICIES.to_vec();
    setup.extend(["message a", "2024-03-01T10:00Z zone Europe/Berlin"]);
    let before_caps = [
        "✓ holds",
        "✓ ended",
        "✓ reachability: email",
        "✓ erased",
        "✓ suppression_list",
        "✓ consent: `marketing` granted (test)",
        "✓ subscription: `offers` subscribed by default",
        "✓ suppress_while care (rule)",
        "✓ spacing gap",
        "✓ quiet_hours night: time zone Europe/Berlin",
    ];
    let free = [&before_caps[..], &["✓ frequency_cap caps: 0 of 1 message in 7 days", "✓ arbitration"]].concat();
    check(&setup, "a", &free);

    setup.extend(["message b", "2024-03-01T10:01Z request a"]);
    let full = [
        &before_caps[..],
        &[
            "✗ frequency_cap caps: 1 of 1 message in 7 days: a/tell",
            "✗ arbitration: no lower-priority message is waiting to be sent",
        ],
    ]
    .concat();
    check(&setup, "b", &full);
}

#[test]
fn a_refusal_is_the_last_check_and_names_its_rule() {
    let mut setup = POLICIES.to_vec();
    setup.extend(["message a", "2024-03-01T10:00Z ticket open"]);
    let refused = [
        "✓ holds",
        "✓ ended",
        "✓ reachability: email",
        "✓ erased",
        "✓ suppression_list",
        "✓ consent: `marketing` granted (test)",
        "✓ subscription: `offers` subscribed by default",
        "✗ suppress_while care: `care` (rule)",
    ];
    check(&setup, "a", &refused);
    setup.push("2024-03-01T10:00Z pause cluster");
    check(&setup, "a", &["✗ holds: cluster paused by eve: incident"]);
}

#[test]
fn an_assumed_time_zone_is_recorded() {
    let setup =
        [POLICIES[3], "message a", "2024-03-01T22:00Z zone UTC assumed", "2024-03-01T22:00Z trait locale de-DE"];
    let refused = [
        "✓ holds",
        "✓ ended",
        "✓ reachability: email",
        "✓ erased",
        "✓ suppression_list",
        "✓ consent: `marketing` granted (test)",
        "✓ subscription: `offers` subscribed by default",
        "✗ quiet_hours night: `night` 21:00–08:00, assumed time zone UTC, and 2 time zones of the customer's country",
    ];
    check(&setup, "a", &refused);
}

#[test]
fn pending_sends_are_limited() {
    let mut fixture = Fixture::default();
    fixture.run_line("message a");
    for visit in 1..=SendLedger::PENDING_MAX {
        let output = fixture.run_line(&format!("2024-03-01T10:00Z request a#{visit}"));
        assert!(output[0].contains("released"), "{output:?}");
    }
    let output = fixture.run_line("2024-03-01T10:00Z request a#101");
    assert_eq!(output, ["a#101 no_send pending_sends"]);
}

#[test]
fn pending_marketing_sends_do_not_block_a_transactional_one() {
    let mut fixture = Fixture::default();
    fixture.run_line("message offer");
    fixture.run_line("message receipt category=transactional");
    for visit in 1..=SendLedger::PENDING_MAX {
        fixture.run_line(&format!("2024-03-01T10:00Z request offer#{visit}"));
    }
    assert_eq!(fixture.run_line("2024-03-01T10:00Z request offer#101"), ["offer#101 no_send pending_sends"]);
    let output = fixture.run_line("2024-03-01T10:00Z request receipt");
    assert!(output[0].contains("released"), "{output:?}");
}

/// Requests a message, permits its attempt, and has a provider accept it.
fn deliver(fixture: &mut Fixture, at: &str, message: &str) {
    for verb in ["request", "permit", "settle"] {
        let outcome = if verb == "settle" { "accepted" } else { "" };
        fixture.run_line(&format!("{at} {verb} {message} {outcome}"));
    }
}

#[test]
fn sends_that_a_cap_counts_are_evicted_last() {
    let mut fixture = Fixture::default();
    for line in [
        "message offer",
        "message receipt category=transactional",
        r#"policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 30d"}}]}"#,
    ] {
        fixture.run_line(line);
    }
    for (at, message) in
        [("2024-01-01T10:00Z", "offer"), ("2024-03-01T09:00Z", "offer#2"), ("2024-03-01T09:00Z", "receipt")]
    {
        deliver(&mut fixture, at, message);
    }
    let is_awaited = |send: &OutboundMessage| send.kind.category == Category::Transactional && send.visit == Visit(1);
    let receipt = fixture.ledger.sends().iter().find(is_awaited).unwrap();
    let state = SendState::Accepted { at: "2024-03-01T10:00Z".parse().unwrap(), after_exit: false };
    let later = (2..).take(SendLedger::ENDED_MAX);
    let later = later.map(|visit| OutboundMessage {
        id: SendId(visit.into()),
        visit: Visit(visit),
        state: state.clone(),
        ..receipt.clone()
    });
    fixture.ledger = Arc::new(SendLedger::restore(fixture.ledger.sends().iter().chain(later).collect(), []));

    fixture.with_context(|ledger, context, _| evict_surplus_sends(ledger, context, is_awaited));
    let output = fixture.run_line("2024-03-02T10:00Z request offer#3");
    assert!(output[0].contains("deferred frequency_cap"), "{output:?}");
    assert_eq!(ended_offers(&fixture), [2], "the first offer is outside the cap's window");
    assert_eq!(fixture.ledger.sends().ended().len(), SendLedger::ENDED_MAX);
    assert!(fixture.ledger.get(receipt.id).is_some());
}

/// Returns the visit numbers of the ended `offer` sends that are still in the ledger.
fn ended_offers(fixture: &Fixture) -> Vec<u32> {
    let offers = fixture.ledger.sends().ended().iter().filter(|send| send.kind.journey.as_str() == "offer");
    offers.map(|send| send.visit.0).collect()
}

#[test]
fn a_restored_ledger_equals_the_original() {
    let mut fixture = Fixture::default();
    let lines = [
        "message a",
        "2024-03-01T10:00Z request a",
        "2024-03-01T10:00Z permit a",
        "2024-03-01T10:00Z settle a accepted",
        "2024-03-02T10:00Z request a#2",
        "2024-03-02T10:00Z permit a#2",
        "2024-03-02T10:00Z settle a#2 accepted",
        "2024-03-02T10:00Z request a#3",
    ];
    for line in lines {
        fixture.run_line(line);
    }
    let ledger = fixture.ledger.as_ref().clone();
    let sends = ledger.sends().iter().collect();
    let cooldowns = ledger.cooldowns().iter().map(|(id, cooldown)| (id.clone(), *cooldown));
    let restored = SendLedger::restore(sends, cooldowns);
    assert_eq!(restored, ledger);
}
