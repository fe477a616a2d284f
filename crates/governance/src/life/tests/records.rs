//! What is written down about a decision.

use std::fmt::Write as _;
use std::sync::Arc;

use baton_model::ids::{SendId, Visit};
use baton_model::send::{Category, OutboundMessage, SendState};

use crate::ledger::Ledger;
use crate::life::{decide, forget_surplus};
use crate::testing::{Stage, intent};

/// The checks of the first thing that the last line decides.
#[track_caller]
fn check(setup: &[&str], ask: &str, expected: &[&str]) {
    let mut stage = Stage::default();
    for line in setup {
        stage.play(line);
    }
    let decided = stage.with_world(|ledger, world, budget| decide(&[intent(ask)], ledger, world, budget).decided);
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
fn every_check_is_recorded_in_the_order_of_the_rows() {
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

    setup.extend(["message b", "2024-03-01T10:01Z ask a"]);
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
fn an_assumed_zone_is_on_record() {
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
fn a_customer_has_so_many_pending_sends_and_no_more() {
    let mut stage = Stage::default();
    stage.play("message a");
    for visit in 1..=Ledger::PENDING_MAX {
        let said = stage.play(&format!("2024-03-01T10:00Z ask a#{visit}"));
        assert!(said[0].contains("released"), "{said:?}");
    }
    let said = stage.play("2024-03-01T10:00Z ask a#101");
    assert_eq!(said, ["a#101 no_send pending_sends"]);
}

#[test]
fn offers_that_wait_take_no_place_of_a_receipt() {
    let mut stage = Stage::default();
    stage.play("message offer");
    stage.play("message receipt category=transactional");
    for visit in 1..=Ledger::PENDING_MAX {
        stage.play(&format!("2024-03-01T10:00Z ask offer#{visit}"));
    }
    assert_eq!(stage.play("2024-03-01T10:00Z ask offer#101"), ["offer#101 no_send pending_sends"]);
    let said = stage.play("2024-03-01T10:00Z ask receipt");
    assert!(said[0].contains("released"), "{said:?}");
}

/// A message that a provider takes at once.
fn send(stage: &mut Stage, at: &str, message: &str) {
    for verb in ["ask", "permit", "settle"] {
        let outcome = if verb == "settle" { "accepted" } else { "" };
        stage.play(&format!("{at} {verb} {message} {outcome}"));
    }
}

#[test]
fn what_nobody_counts_leaves_before_what_a_cap_counts() {
    let mut stage = Stage::default();
    for line in [
        "message offer",
        "message receipt category=transactional",
        r#"policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 30d"}}]}"#,
    ] {
        stage.play(line);
    }
    for (at, message) in
        [("2024-01-01T10:00Z", "offer"), ("2024-03-01T09:00Z", "offer#2"), ("2024-03-01T09:00Z", "receipt")]
    {
        send(&mut stage, at, message);
    }
    let is_awaited = |send: &OutboundMessage| send.kind.category == Category::Transactional && send.visit == Visit(1);
    let receipt = stage.ledger.sends().iter().find(is_awaited).unwrap();
    let state = SendState::Accepted { at: "2024-03-01T10:00Z".parse().unwrap(), after_exit: false };
    let later = (2..).take(Ledger::ENDED_MAX);
    let later = later.map(|visit| OutboundMessage {
        id: SendId(visit.into()),
        visit: Visit(visit),
        state: state.clone(),
        ..receipt.clone()
    });
    stage.ledger = Arc::new(Ledger::restore(stage.ledger.sends().iter().chain(later).collect(), []));

    stage.with_world(|ledger, world, _| forget_surplus(ledger, world, is_awaited));
    let said = stage.play("2024-03-02T10:00Z ask offer#3");
    assert!(said[0].contains("deferred frequency_cap"), "{said:?}");
    assert_eq!(ended_offers(&stage), [2], "no cap reaches back to the first offer");
    assert_eq!(stage.ledger.sends().ended().len(), Ledger::ENDED_MAX);
    assert!(stage.ledger.get(receipt.id).is_some());
}

fn ended_offers(stage: &Stage) -> Vec<u32> {
    let offers = stage.ledger.sends().ended().iter().filter(|send| send.kind.journey.as_str() == "offer");
    offers.map(|send| send.visit.0).collect()
}

#[test]
fn a_ledger_comes_back_as_it_was_and_forgets_what_is_old() {
    let mut stage = Stage::default();
    let lines = [
        "message a",
        "2024-03-01T10:00Z ask a",
        "2024-03-01T10:00Z permit a",
        "2024-03-01T10:00Z settle a accepted",
        "2024-03-02T10:00Z ask a#2",
        "2024-03-02T10:00Z permit a#2",
        "2024-03-02T10:00Z settle a#2 accepted",
        "2024-03-02T10:00Z ask a#3",
    ];
    for line in lines {
        stage.play(line);
    }
    let ledger = stage.ledger.as_ref().clone();
    let sends = ledger.sends().iter().collect();
    let cooldowns = ledger.cooldowns().iter().map(|(id, cooldown)| (id.clone(), *cooldown));
    let restored = Ledger::restore(sends, cooldowns);
    assert_eq!(restored, ledger);
}
