//! Tests frequency caps: rolling and calendar windows, scopes, categories and changes of time zone.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. `unknown` may have delivered the message. A
//! `dead` message has used up its retries. `next` is when the next timer is due. `visit` prints the step's overall
//! status. `cancel` exits the journey. `once` is an at-most-once channel.

use crate::testing::check_scenario;

#[test]
fn a_rolling_cap_counts_from_the_acceptance() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h"}}]}
        message a
        message b
        2024-03-01T10:00Z request a b
          a/email released +outbox
          b/email deferred frequency_cap next 2024-03-03T10:00
        2024-03-01T12:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T12:01Z settle a accepted
          a/email accepted -outbox
        2024-03-01T12:01Z next
          2024-03-02T12:01
        2024-03-02T12:00Z wake
        2024-03-02T12:01Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn a_freed_reservation_goes_to_a_deferred_send() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 7d"}}]}
        message a priority=60
        message b
        message c
        2024-03-01T10:00Z request a b c
          a/email released +outbox
          b/email deferred frequency_cap next 2024-03-03T10:00
          c/email deferred frequency_cap next 2024-03-03T10:00
        2024-03-01T11:00Z cancel a
          a/email cancelled exit_rule -outbox
          b/email released +outbox
        2024-03-01T11:00Z permit b
          granted 1
          b/email permitted
        2024-03-01T11:00Z settle b refused
          b/email failed provider -outbox
          c/email released +outbox
        "#,
    );
}

#[test]
fn a_calendar_cap_ends_at_the_customers_midnight() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "calendar day"}}]}
        message a
        message b
        message c on_capped=drop
        2024-03-30T09:00Z zone Europe/Berlin
        2024-03-30T10:00Z request a
          a/email released +outbox
        2024-03-30T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-30T10:00Z settle a accepted
          a/email accepted -outbox
        2024-03-30T22:59Z request b c
          b/email deferred frequency_cap next 2024-03-30T23:00
          c/email dropped frequency_cap
        2024-03-30T23:00Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn changing_time_zone_does_not_reset_a_daily_cap() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "calendar day"}}]}
        message a
        message b
        2024-03-01T10:00Z zone America/Los_Angeles
        2024-03-01T20:00Z request a
          a/email released +outbox
        2024-03-01T20:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T20:00Z settle a accepted
          a/email accepted -outbox
        2024-03-01T21:00Z zone Asia/Tokyo
        2024-03-01T21:00Z request b
          b/email deferred frequency_cap next 2024-03-02T20:00
        2024-03-02T20:00Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn scopes_count_separately_and_every_cap_must_have_room() {
    check_scenario(
        r#"
        policy {"id": "caps", "checks": [{"frequency_cap": {"scope": "channel", "limit": 1, "window": "rolling 7d"}}, {"frequency_cap": {"scope": "global", "limit": 2, "window": "calendar week"}}]}
        policy {"id": "sms", "checks": [{"frequency_cap": {"scope": {"channel": "sms"}, "limit": 0, "window": "calendar month"}}]}
        message a policies=caps,sms channels=email
        message b policies=caps channels=sms
        message c policies=caps channels=email on_capped=drop
        message d policies=sms channels=sms on_capped=drop
        message e policies=caps channels=once on_capped=drop
        message f channels=email
        2024-03-01T10:00Z request a b c d e f
          a/email released +outbox
          b/sms released +outbox
          c/email dropped frequency_cap
          d/sms dropped frequency_cap
          e/once dropped frequency_cap
          f/email released +outbox
        "#,
    );
}

#[test]
fn service_counts_only_where_the_policy_says_so_and_transactional_never() {
    check_scenario(
        r#"
        policy {"id": "with", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 7d", "count": ["service"]}}]}
        policy {"id": "without", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 7d"}}]}
        message service category=service
        message receipt category=transactional
        message a policies=with on_capped=drop
        message b policies=without on_capped=drop
        2024-03-01T10:00Z request receipt
          receipt/email released +outbox
        2024-03-01T10:00Z request service
          service/email released +outbox
        2024-03-01T10:00Z request a
          a/email dropped frequency_cap
        2024-03-01T10:00Z request b
          b/email released +outbox
        "#,
    );
}

#[test]
fn a_message_to_all_channels_counts_once_per_channel_in_list_order() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 2, "window": "rolling 7d"}}, {"min_gap": {"gap": "4h", "together": true}}]}
        message blast strategy=all channels=sms,push,email,once
        2024-03-01T10:00Z request blast
          blast/sms released +outbox
          blast/push dropped unreachable
          blast/email released +outbox
          blast/once deferred frequency_cap next 2024-03-03T10:00
        2024-03-01T10:00Z visit blast
          Waiting
        2024-03-03T10:00Z wake
          blast/once expired
        "#,
    );
}

#[test]
fn a_dead_send_counts_only_if_it_may_have_been_delivered() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 7d"}}]}
        message a
        message b max_defer=10d
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a exhausted_unknown
          a/email dead next 2024-03-03T10:00 -outbox
        2024-03-01T10:00Z request b
          b/email deferred frequency_cap next 2024-03-08T10:00
        2024-03-03T10:00Z wake
          a/email unknown
        2024-03-08T10:00Z wake
          b/email released +outbox
        2024-03-08T10:00Z permit b
          granted 1
          b/email permitted
        2024-03-08T10:00Z settle b exhausted
          b/email dead next 2024-03-11T10:00 -outbox
        2024-03-08T11:00Z request a#2
          a#2/email released +outbox
        2024-03-08T12:00Z retry b
          b/email deferred operator next 2024-03-08T12:00
          b/email deferred frequency_cap next 2024-03-11T10:00
        "#,
    );
}
