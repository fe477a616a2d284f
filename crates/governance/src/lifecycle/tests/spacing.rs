//! Tests the `min_gap` and `spacing` checks, which keep a minimum time between messages.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `permit` starts a delivery attempt. `settle` reports an attempt's outcome. `next` is when the next timer is
//! due.

use crate::testing::check_scenario;

#[test]
fn a_gap_starts_when_the_previous_message_is_accepted() {
    check_scenario(
        r#"
        policy {"id": "gap", "applies_to": "all", "checks": [{"min_gap": {"gap": "4h"}}]}
        message a
        message b
        message c category=service
        2024-03-01T10:00Z request a b c
          a/email released +outbox
          b/email deferred min_gap next 2024-03-03T10:00
          c/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T11:00Z settle a accepted
          a/email accepted -outbox
          b/email deferred min_gap next 2024-03-01T15:00
        2024-03-01T14:59Z wake
        2024-03-01T15:00Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn a_local_day_gap_ends_at_midnight() {
    check_scenario(
        r#"
        policy {"id": "gap", "applies_to": "all", "checks": [{"min_gap": {"gap": "local day", "scope": "channel"}}]}
        message a
        message b
        message c channels=sms
        2024-03-01T09:00Z zone Asia/Tokyo
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a accepted
          a/email accepted -outbox
        2024-03-01T10:00Z request b c
          b/email deferred min_gap next 2024-03-01T15:00
          c/sms released +outbox
        2024-03-01T15:00Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn spacing_applies_only_between_its_channels() {
    check_scenario(
        r#"
        policy {"id": "matrix", "applies_to": "all", "checks": [{"spacing": {"channel": "sms", "after": ["email"], "gap": "2h", "action": "drop"}}]}
        message a
        message b channels=sms
        message c
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z request b c
          b/sms dropped spacing
          c/email released +outbox
        "#,
    );
}

#[test]
fn a_gap_separates_the_channels_of_one_message_unless_together_is_set() {
    let check_with = |policy: &str, second: &str| {
        check_scenario(&format!(
            r#"
        policy {{"id": "gap", "applies_to": "all", "checks": [{policy}]}}
        message blast strategy=all channels=email,sms
        2024-03-01T10:00Z request blast
          blast/email released +outbox
          {second}
        "#
        ));
    };
    let released = "blast/sms released +outbox";
    check_with(r#"{"min_gap": {"gap": "4h"}}"#, "blast/sms deferred min_gap next 2024-03-03T10:00");
    check_with(r#"{"min_gap": {"gap": "4h", "together": true}}"#, released);
    check_with(r#"{"min_gap": {"gap": "4h", "scope": "channel"}}"#, released);
    check_with(r#"{"min_gap": {"gap": "4h", "action": "drop"}}"#, "blast/sms dropped min_gap");
    let deferred = "blast/sms deferred spacing next 2024-03-03T10:00";
    check_with(r#"{"spacing": {"channel": "sms", "after": ["email"], "gap": "4h"}}"#, deferred);
    check_with(r#"{"spacing": {"channel": "sms", "after": ["email"], "gap": "4h", "together": true}}"#, released);
    check_with(r#"{"spacing": {"channel": "email", "after": ["sms"], "gap": "4h"}}"#, released);
}

#[test]
fn the_next_channel_follows_when_the_gap_after_the_first_is_over() {
    check_scenario(
        r#"
        policy {"id": "gap", "applies_to": "all", "checks": [{"min_gap": {"gap": "4h"}}]}
        message blast strategy=all channels=email,sms,push
        2024-03-01T10:00Z request blast
          blast/email released +outbox
          blast/sms deferred min_gap next 2024-03-03T10:00
          blast/push dropped unreachable
        2024-03-01T10:00Z permit blast/email
          granted 1
          blast/email permitted
        2024-03-01T11:00Z settle blast/email accepted
          blast/email accepted -outbox
          blast/sms deferred min_gap next 2024-03-01T15:00
        2024-03-01T15:00Z wake
          blast/sms released +outbox
        "#,
    );
}
