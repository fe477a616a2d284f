//! Tests quiet hours in the customer's time zone, and when that zone is unknown and only `assumed`.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. A `held` message has its retries suspended.
//! `next` is when the next timer is due.

use crate::testing::check_scenario;

#[test]
fn a_message_waits_for_the_morning() {
    check_scenario(
        r#"
        policy {"id": "night", "applies_to": "all", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00", "exempt": {"roles": ["urgent"]}}}, {"quiet_hours": {"from": "08:00", "to": "10:00", "days": ["sat", "sun"], "channels": ["sms"]}}]}
        message a
        message b channels=sms
        message c role=urgent
        2024-03-01T10:00Z zone Europe/Berlin
        2024-03-01T19:59Z request a
          a/email released +outbox
        2024-03-01T20:00Z permit a
          refused quiet_hours
          a/email deferred quiet_hours next 2024-03-02T07:00 -outbox
        2024-03-01T20:00Z request b c
          b/sms deferred quiet_hours next 2024-03-02T09:00
          c/email released +outbox
        2024-03-02T07:00Z wake
          a/email released +outbox
          b/sms deferred quiet_hours next 2024-03-02T09:00
        2024-03-02T09:00Z wake
          b/sms released +outbox
        "#,
    );
}

#[test]
fn retries_are_suspended_until_quiet_hours_end() {
    check_scenario(
        r#"
        policy {"id": "night", "applies_to": "all", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00"}}]}
        message a
        2024-03-01T20:50Z request a
          a/email released +outbox
        2024-03-01T20:50Z permit a
          granted 1
          a/email permitted
        2024-03-01T21:05Z settle a failed
        2024-03-01T21:10Z permit a
          refused quiet_hours
          a/email held quiet_hours next 2024-03-02T08:00 -outbox
        2024-03-02T08:00Z wake
          a/email released +outbox
        2024-03-02T08:00Z permit a
          granted 2
          a/email permitted
        "#,
    );
}

#[test]
fn quiet_hours_can_drop_a_message_or_let_it_expire() {
    check_scenario(
        r#"
        policy {"id": "drop", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00", "action": "drop"}}]}
        policy {"id": "never", "checks": [{"quiet_hours": {"from": "00:00", "to": "00:00"}}]}
        message a policies=drop
        message b policies=never
        2024-03-01T21:00Z request a b
          a/email dropped quiet_hours
          b/email deferred quiet_hours next 2024-03-03T21:00
        2024-03-03T21:00Z wake
          b/email expired
        "#,
    );
}

#[test]
fn with_an_assumed_zone_quiet_hours_apply_in_every_zone_of_the_country() {
    check_scenario(
        r#"
        policy {"id": "night", "applies_to": "all", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00"}}]}
        message a
        message b zone=Pacific/Honolulu
        2024-03-01T00:00Z zone UTC assumed
        2024-03-01T09:00Z request a
          a/email released +outbox
        2024-03-01T09:00Z trait locale en-AU
        2024-03-01T12:00Z request a#2 b
          a#2/email deferred quiet_hours next 2024-03-02T08:00
          b/email deferred quiet_hours next 2024-03-02T00:00
        2024-03-01T13:00Z zone Europe/London
          a#2/email released +outbox
          b/email released +outbox
        "#,
    );
}

#[test]
fn quiet_hours_can_be_limited_to_a_country() {
    check_scenario(
        r#"
        policy {"id": "fr", "applies_to": "all", "checks": [{"quiet_hours": {"from": "00:00", "to": "00:00", "days": ["sun"], "countries": ["fr"]}}]}
        message a
        2024-03-03T10:00Z trait locale en-GB
        2024-03-03T10:00Z request a
          a/email released +outbox
        2024-03-03T10:00Z trait locale fr-FR
        2024-03-03T10:00Z request a#2
          a#2/email deferred quiet_hours next 2024-03-04T00:00
        2024-03-03T10:00Z trait locale fr
        "#,
    );
}
