//! Tests pauses of a customer, journey or channel, and the cluster's kill switch. A message normally expires after its
//! `max_defer` of 48 hours.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `permit` starts a delivery attempt. `settle` reports an attempt's outcome. The outcome `refused` is
//! permanent, and `failed` is temporary. A `held` message has its retries suspended. `next` is when the next timer is
//! due.

use crate::testing::check_scenario;

#[test]
fn a_pause_defers_all_sends_and_restarts_max_defer() {
    check_scenario(
        "
        message a
        message b
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T11:00Z pause customer 2024-03-09T10:00Z
          a/email deferred paused next 2024-03-09T10:00 -outbox
        2024-03-01T12:00Z request b
          b/email deferred paused next 2024-03-09T10:00
        2024-03-05T12:00Z wake
        2024-03-09T10:00Z wake
          a/email released +outbox
          b/email released +outbox
        2024-03-11T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-11T10:01Z permit b
          refused max_defer
          b/email expired -outbox
        ",
    );
}

#[test]
fn an_indefinite_pause_lasts_until_resumed() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z pause channel email
        2024-03-01T10:00Z request a
          a/email deferred paused next 2024-03-02T10:00
        2024-06-01T10:00Z resume
          a/email released +outbox
        ",
    );
}

#[test]
fn pausing_a_journey_or_channel_does_not_affect_others() {
    check_scenario(
        "
        message a
        message b
        message c channels=sms
        2024-03-01T10:00Z pause journey a
        2024-03-01T10:00Z pause channel sms
        2024-03-01T10:00Z request a b c
          a/email deferred paused next 2024-03-02T10:00
          b/email released +outbox
          c/sms deferred paused next 2024-03-02T10:00
        ",
    );
}

#[test]
fn a_send_can_expire_under_a_kill_switch() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T11:00Z pause cluster
          a/email deferred kill_switch next 2024-03-02T11:00 -outbox
        2024-03-03T10:00Z wake
          a/email expired
        ",
    );
}

#[test]
fn an_attempted_send_keeps_its_cap_reservation_during_a_pause() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h"}}]}
        message a
        message b on_capped=drop
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:01Z pause customer
          a/email held paused -outbox
        2024-03-01T10:02Z settle a failed
        2024-03-01T10:03Z permit a
          refused paused
        2024-03-04T10:03Z resume
          a/email released +outbox
        2024-03-04T10:03Z request b
          b/email dropped frequency_cap
        2024-03-04T10:03Z permit a
          granted 2
          a/email permitted
        2024-03-04T10:04Z settle a accepted
          a/email accepted -outbox
        "#,
    );
}
