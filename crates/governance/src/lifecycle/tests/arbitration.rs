//! Tests how priority decides which message gets the last reservation under a frequency cap. A displaced message is
//! deferred as `outranked`.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `permit` starts a delivery attempt. `settle` reports an attempt's outcome. `next` is when the next timer is
//! due. `cancel` exits the journey. `epoch` simulates a new shard leader. `once` is an at-most-once channel.

use crate::testing::check_scenario;

const CAP: &str = r#"policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h"}}]}"#;

/// Runs a scenario under a cap of one message in 24 hours.
fn check_capped(text: &str) {
    check_scenario(&format!("        {CAP}\n{text}"));
}

#[test]
fn the_higher_priority_comes_first_within_a_round() {
    check_capped(
        "
        message low priority=10 on_capped=drop
        message high priority=90
        2024-03-01T10:00Z request low high
          high/email released +outbox
          low/email dropped frequency_cap
        ",
    );
}

#[test]
fn a_displaced_send_is_released_again_when_the_cap_has_room() {
    check_capped(
        "
        message low priority=10
        message high priority=90
        message same priority=90
        2024-03-01T10:00Z request low
          low/email released +outbox
        2024-03-01T10:30Z request high
          high/email released +outbox
          low/email deferred outranked next 2024-03-03T10:00 -outbox
        2024-03-01T10:30Z request same
          same/email deferred frequency_cap next 2024-03-03T10:30
        2024-03-01T11:00Z cancel high
          high/email cancelled exit_rule -outbox
          same/email released +outbox
        2024-03-01T12:00Z cancel same
          same/email cancelled exit_rule -outbox
          low/email released +outbox
        ",
    );
}

#[test]
fn an_attempted_send_cannot_be_displaced() {
    check_capped(
        "
        message low priority=10
        message high priority=90
        2024-03-01T10:00Z request low
          low/email released +outbox
        2024-03-01T10:00Z permit low
          granted 1
          low/email permitted
        2024-03-01T10:30Z request high
          high/email deferred frequency_cap next 2024-03-03T10:30
        2024-03-01T10:31Z settle low accepted
          low/email accepted -outbox
        2024-03-01T10:31Z next
          2024-03-02T10:31
        ",
    );
}

#[test]
fn a_send_released_by_an_earlier_leader_can_be_displaced() {
    check_capped(
        "
        message low priority=10
        message high priority=90
        2024-03-01T10:00Z request low
          low/email released +outbox
        2024-03-01T10:00Z epoch 2
        2024-03-01T10:30Z request high
          high/email released +outbox
          low/email deferred outranked next 2024-03-03T10:00 -outbox
        2024-03-01T10:40Z permit low
          gone
        ",
    );
}

#[test]
fn no_more_sends_are_displaced_than_needed() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "channel", "limit": 1, "window": "rolling 24h"}}, {"frequency_cap": {"scope": "global", "limit": 2, "window": "rolling 24h"}}]}
        message a priority=10 channels=email on_capped=drop
        message b priority=20 channels=sms
        message high priority=90 channels=sms
        2024-03-01T10:00Z request a b
          b/sms released +outbox
          a/email released +outbox
        2024-03-01T10:30Z request high
          high/sms released +outbox
          b/sms deferred outranked next 2024-03-03T10:00 -outbox
        "#,
    );
}

#[test]
fn no_send_is_displaced_unless_every_cap_then_has_room() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h"}}]}
        policy {"id": "sms", "applies_to": "all", "checks": [{"frequency_cap": {"scope": {"channel": "sms"}, "limit": 0, "window": "rolling 24h"}}]}
        message low priority=10
        message high priority=90 channels=sms
        2024-03-01T10:00Z request low
          low/email released +outbox
        2024-03-01T10:30Z request high
          high/sms deferred frequency_cap next 2024-03-03T10:30
        "#,
    );
}

#[test]
fn look_ahead_reserves_room_for_a_higher_priority_that_is_due_soon() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h", "look_ahead": "2h"}}]}
        policy {"id": "night", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00"}}]}
        message high priority=90 policies=night
        message low priority=10
        2024-03-01T05:00Z request high
          high/email deferred quiet_hours next 2024-03-01T08:00
        2024-03-01T06:00Z request low
          low/email deferred outranked next 2024-03-01T08:00
        2024-03-01T08:00Z wake
          high/email released +outbox
        2024-03-01T08:00Z next
          2024-03-03T06:00
        2024-03-01T09:00Z cancel high
          high/email cancelled exit_rule -outbox
          low/email released +outbox
        "#,
    );
}

#[test]
fn a_send_blocked_by_a_gap_is_rechecked_when_its_blocker_is_displaced() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 2, "window": "rolling 24h"}}]}
        policy {"id": "matrix", "applies_to": "all", "checks": [{"spacing": {"channel": "sms", "after": ["email"], "gap": "1h"}}]}
        message low priority=10
        message far priority=95 channels=once
        message mid priority=60 channels=sms
        message high priority=50 channels=once
        2024-03-01T10:00Z request low far
          far/once released +outbox
          low/email released +outbox
        2024-03-01T10:01Z request mid high
          mid/sms deferred spacing next 2024-03-03T10:01
          high/once released +outbox
          low/email deferred outranked next 2024-03-03T10:00 -outbox
          mid/sms released +outbox
          high/once deferred outranked next 2024-03-03T10:01 -outbox
        "#,
    );
}
