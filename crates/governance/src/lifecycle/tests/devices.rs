//! Tests push messages with `devices=all`. Each device gets its own send (unit of delivery), but frequency caps and
//! gaps count one message.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. `next` is when the next timer is due.
//! `cancel` exits the journey.

use crate::SendLedger;
use crate::testing::{Fixture, check_scenario};

/// Runs a scenario under one policy check, for a customer with the devices `phone` and `tablet`.
fn check_with(policy: &str, text: &str) {
    let policy = format!(r#"policy {{"id": "calm", "applies_to": "all", "checks": [{policy}]}}"#);
    check_scenario(&format!("        {policy}\n        2024-03-01T09:00Z devices phone tablet\n{text}"));
}

fn cap(limit: u32) -> String {
    format!(r#"{{"frequency_cap": {{"scope": "global", "limit": {limit}, "window": "rolling 24h"}}}}"#)
}

#[test]
fn device_sends_count_once_under_a_cap_whichever_is_accepted() {
    check_with(
        &cap(2),
        "
        message promo channels=push devices=all
        message second
        message third on_capped=drop
        2024-03-01T10:00Z request promo
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T10:00Z request second
          second/email released +outbox
        2024-03-01T10:00Z settle promo refused
          promo/push failed provider -outbox
        2024-03-01T10:00Z settle promo accepted
          promo/push accepted -outbox
        2024-03-01T10:00Z request third
          third/email dropped frequency_cap
        ",
    );
}

#[test]
fn device_sends_are_displaced_and_released_together() {
    check_with(
        &cap(1),
        "
        message promo channels=push devices=all priority=10
        message high priority=90
        2024-03-01T10:00Z request promo
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T10:30Z request high
          high/email released +outbox
          promo/push deferred outranked next 2024-03-03T10:00 -outbox
          promo/push deferred outranked next 2024-03-03T10:00 -outbox
        2024-03-01T11:00Z cancel high
          high/email cancelled exit_rule -outbox
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T11:00Z permit promo
          granted 1
          promo/push permitted
        2024-03-01T11:00Z request high#2
          high#2/email deferred frequency_cap next 2024-03-03T11:00
        ",
    );
}

#[test]
fn a_gap_does_not_separate_device_sends_and_a_removed_device_gets_nothing() {
    check_with(
        r#"{"min_gap": {"gap": "4h"}}"#,
        "
        message promo channels=push devices=all
        2024-03-01T10:00Z request promo
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T10:01Z devices phone watch
          promo/push cancelled unreachable -outbox
        ",
    );
}

#[test]
fn the_next_channel_is_tried_only_when_no_device_can_get_the_message() {
    check_with(
        &cap(1),
        "
        message promo channels=push,email devices=all on_failed=alternate
        2024-03-01T10:00Z request promo
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T10:00Z settle promo refused
          promo/push failed provider -outbox
        2024-03-01T10:00Z settle promo refused
          promo/push failed provider -outbox
          promo/email released +outbox
        ",
    );
}

#[test]
fn a_message_whose_devices_were_all_replaced_goes_to_the_new_one() {
    check_with(
        &cap(1),
        "
        message promo channels=push devices=all
        2024-03-01T10:00Z devices phone
        2024-03-01T10:00Z request promo
          promo/push released +outbox
        2024-03-01T10:01Z devices watch
        2024-03-01T10:01Z permit promo
          granted 1
          promo/push permitted
        ",
    );
}

#[test]
fn an_ignored_message_lowers_the_affinity_of_push_once() {
    check_with(
        &cap(9),
        "
        message promo channels=push devices=all
        message letter
        message either channels=push,email strategy=affinity
        2024-03-01T10:00Z request promo
          promo/push released +outbox
          promo/push released +outbox
        2024-03-01T10:00Z request letter
          letter/email released +outbox
        2024-03-01T10:00Z settle promo accepted
          promo/push accepted -outbox
        2024-03-01T10:00Z settle promo accepted
          promo/push accepted -outbox
        2024-03-01T10:00Z settle letter accepted
          letter/email accepted -outbox
        2024-03-01T11:00Z request either
          either/push released +outbox
        ",
    );
}

#[test]
fn device_sends_count_once_towards_the_limit_on_pending_messages() {
    let mut fixture = Fixture::default();
    fixture.run_line("message promo channels=push devices=all");
    fixture.run_line("2024-03-01T09:00Z devices phone tablet");
    for visit in 1..=SendLedger::PENDING_MAX {
        assert_eq!(fixture.run_line(&format!("2024-03-01T10:00Z request promo#{visit}")).len(), 2, "message {visit}");
    }
    assert_eq!(fixture.run_line("2024-03-01T10:00Z request promo#101"), ["promo#101 no_send pending_sends"]);
}
