//! Tests `suppress_while`, which blocks messages while a rule is true and for an optional cool-down (`resume`)
//! afterwards.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `permit` starts a delivery attempt. A `held` message has its retries suspended. `next` is when the next timer
//! is due.

use crate::testing::check_scenario;

#[test]
fn a_ticket_opened_after_release_defers_the_message() {
    check_scenario(
        r#"
        message b
        policy {"id": "care", "applies_to": "all", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}, "exempt": {"journeys": ["b"]}}}]}
        message a
        2024-03-01T10:00Z request a b
          b/email released +outbox
          a/email released +outbox
        2024-03-01T10:01Z ticket open
          a/email deferred suppress_while next 2024-03-03T10:00 -outbox
        2024-03-01T12:00Z ticket resolved
          a/email released +outbox
        2024-03-01T12:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T12:01Z ticket open
          a/email held suppress_while next 2024-03-03T10:00 -outbox
        2024-03-03T10:00Z wake
          a/email unknown
        "#,
    );
}

#[test]
fn the_action_of_the_policy_overrides_that_of_the_step() {
    check_scenario(
        r#"
        policy {"id": "drop", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}, "action": "drop"}}]}
        policy {"id": "open", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}}}]}
        message a policies=drop on_suppressed=defer
        message b policies=open on_suppressed=drop
        message c policies=open,drop
        message d policies=open
        2024-03-01T10:00Z ticket open
        2024-03-01T10:00Z request a b c d
          a/email dropped suppress_while
          b/email dropped suppress_while
          c/email dropped suppress_while
          d/email deferred suppress_while next 2024-03-03T10:00
        "#,
    );
}

#[test]
fn suppression_lasts_for_the_cool_down() {
    check_scenario(
        r#"
        policy {"id": "care", "applies_to": "all", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}, "resume": "24h"}}]}
        message a
        2024-03-01T10:00Z ticket open
        2024-03-01T12:00Z ticket resolved
        2024-03-02T10:00Z request a
          a/email deferred suppress_while next 2024-03-02T12:00
        2024-03-02T12:00Z wake
          a/email released +outbox
        "#,
    );
}

#[test]
fn a_rule_that_turns_false_over_time_releases_its_deferred_sends() {
    check_scenario(
        r#"
        policy {"id": "calm", "checks": [{"suppress_while": {"when": {"did": {"event": "Complaint", "within": "2h"}}, "resume": "3h"}}]}
        message b policies=calm
        2024-03-01T10:00Z event Complaint
        2024-03-01T10:00Z next
          2024-03-01T12:00
        2024-03-01T10:00Z request b
          b/email deferred suppress_while next 2024-03-01T15:00
        2024-03-01T12:00Z wake
          b/email deferred suppress_while next 2024-03-01T15:00
        2024-03-01T15:00Z wake
          b/email released +outbox
        "#,
    );
}

#[test]
fn suppression_lasts_until_the_last_event_leaves_the_window() {
    check_scenario(
        r#"
        policy {"id": "fresh", "applies_to": "all", "checks": [{"suppress_while": {"when": {"did": {"event": "Bought", "within": "24h"}}}}]}
        message a
        2024-03-01T10:00Z event Bought
        2024-03-01T18:00Z event Bought
        2024-03-01T20:00Z request a
          a/email deferred suppress_while next 2024-03-02T18:00
        2024-03-02T12:00Z event Bought
        2024-03-02T12:00Z next
          2024-03-03T12:00
        2024-03-03T12:00Z wake
          a/email released +outbox
        "#,
    );
}
