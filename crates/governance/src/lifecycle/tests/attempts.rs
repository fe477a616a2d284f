//! Tests delivery attempts: their permits, outcomes and retries, and later delivery reports.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. `unknown` may have delivered the message.
//! `not_attempted` means that no provider was called. A `dead` message has used up its retries. A `held` message has
//! its retries suspended. `next` is when the next timer is due. `visit` prints the step's overall status. `epoch`
//! simulates a new shard leader. `unkeyed` makes a provider's idempotency keys expire, by default at once. `once` is an
//! at-most-once channel.

use baton_model::send::MessageStatus;

use crate::lifecycle::report;
use crate::testing::{Fixture, check_scenario};

#[test]
fn an_attempt_that_failed_is_followed_by_another_with_the_same_id() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:01Z settle a failed
        2024-03-01T10:02Z permit a
          granted 2
          a/email permitted
        2024-03-01T10:02Z settle a refused
          a/email failed provider -outbox
        2024-03-01T10:03Z settle a refused
        2024-03-01T10:03Z permit a
          gone
        2024-03-01T10:03Z visit a
          Failed { reason: Reason { code: Provider, cause: None, detail: \"550\" } }
        ",
    );
}

#[test]
fn a_rejection_after_an_unknown_outcome_ends_as_unknown() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:01Z settle a unknown
        2024-03-01T10:02Z permit a
          granted 2
          a/email permitted
        2024-03-01T10:02Z settle a refused
          a/email unknown -outbox
        2024-03-01T10:02Z visit a
          Accepted { at: 2024-03-01T10:02:00Z }
        2024-03-01T11:00Z report a delivered
          recorded
          a/email accepted
        2024-03-01T11:00Z report a delivered
          ignored
        2024-03-01T11:30Z report a opened
          recorded
        2024-03-01T11:30Z report a failed
          ignored
        ",
    );
}

#[test]
fn an_unused_permit_does_not_count_as_an_attempt() {
    check_scenario(
        "
        message a channels=once
        2024-03-01T10:00Z request a
          a/once released +outbox
        2024-03-01T10:00Z permit a
          granted 1 at_most_once
          a/once permitted
        2024-03-01T10:01Z settle a not_attempted
        2024-03-01T10:02Z permit a
          granted 1 at_most_once
          a/once permitted
        2024-03-01T10:03Z settle a not_attempted
        2024-03-03T10:01Z permit a
          refused max_defer
          a/once expired -outbox
        ",
    );
}

#[test]
fn an_at_most_once_channel_never_repeats_an_attempt() {
    check_scenario(
        "
        message a channels=once
        2024-03-01T10:00Z request a
          a/once released +outbox
        2024-03-01T10:00Z epoch 2
        2024-03-01T10:00Z permit a
          granted 1 at_most_once
          a/once permitted
        2024-03-01T10:00Z epoch 3
        2024-03-01T10:01Z permit a
          refused provider
          a/once unknown -outbox
        message b channels=once
        2024-03-01T10:00Z request b
          b/once released +outbox
        2024-03-01T10:00Z permit b
          granted 1 at_most_once
          b/once permitted
        2024-03-01T10:01Z settle b unknown
          b/once unknown -outbox
        message c channels=once
        2024-03-01T10:00Z request c
          c/once released +outbox
        2024-03-01T10:00Z permit c
          granted 1 at_most_once
          c/once permitted
        2024-03-01T10:01Z settle c failed
          c/once failed provider -outbox
        ",
    );
}

#[test]
fn without_an_idempotency_key_only_certain_failures_are_retried() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z unkeyed email
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1 at_most_once
          a/email permitted
        2024-03-01T10:01Z settle a failed
        2024-03-01T10:02Z permit a
          granted 2 at_most_once
          a/email permitted
        2024-03-01T10:02Z epoch 2
        2024-03-01T10:03Z permit a
          refused provider
          a/email unknown -outbox
        ",
    );
}

#[test]
fn other_messages_than_marketing_are_retried_without_an_idempotency_key() {
    for (message, format, guarantee) in [
        ("category=transactional", 11, "granted 1"),
        ("category=service", 11, "granted 1"),
        ("category=marketing", 11, "granted 1 at_most_once"),
        ("category=transactional channels=once", 11, "granted 1 at_most_once"),
        ("category=transactional", 10, "granted 1 at_most_once"),
    ] {
        let mut fixture = Fixture::default();
        fixture.run_line(&format!("message a {message}"));
        for input in [&format!("format {format}"), "unkeyed email", "request a"] {
            fixture.run_line(&format!("2024-03-01T10:00Z {input}"));
        }
        assert_eq!(fixture.run_line("2024-03-01T10:00Z permit a")[0], guarantee, "{message} in format {format}");
    }
}

#[test]
fn an_unknown_outcome_is_retried_only_until_the_idempotency_key_expires() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z unkeyed email 1h
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:01Z epoch 2
        2024-03-01T10:59Z permit a
          granted 2
          a/email permitted
        2024-03-01T10:59Z epoch 3
        2024-03-01T11:00Z permit a
          refused provider
          a/email unknown -outbox
        ",
    );
}

#[test]
fn the_guard_is_evaluated_before_each_attempt() {
    check_scenario(
        "
        message a guard=customer.traits.plan=='pro'
        2024-03-01T10:00Z trait plan pro
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z request a#2
          a#2/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z trait plan free
        2024-03-01T10:01Z permit a#2
          refused guard
          a#2/email guard_false -outbox
        2024-03-01T10:01Z permit a
          refused guard
          a/email unknown -outbox
        2024-03-01T10:02Z settle a accepted
          a/email accepted_after_exit
        ",
    );
}

#[test]
fn a_template_that_cannot_be_rendered_ends_the_send() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a render_error
          a/email render_error render -outbox
        ",
    );
}

#[test]
fn a_permit_is_refused_after_max_defer() {
    check_scenario(
        "
        message a max_defer=1h
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T11:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T11:00Z settle a failed
        2024-03-01T11:01Z permit a
          refused max_defer
          a/email expired -outbox
        ",
    );
}

#[test]
fn a_dead_send_waits_for_an_operator() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z request a#2
          a#2/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a exhausted
          a/email dead next 2024-03-03T10:00 -outbox
        2024-03-01T10:00Z settle a#2 exhausted
          a#2/email dead next 2024-03-03T10:00 -outbox
        2024-03-01T10:00Z visit a
          Waiting
        2024-03-01T11:00Z retry a
          a/email deferred operator next 2024-03-01T11:00
          a/email released +outbox
        2024-03-01T11:00Z drop a#2
          a#2/email dropped operator
        2024-03-01T11:00Z visit a#2
          Failed { reason: Reason { code: Operator, cause: None, detail: \"dropped by eve\" } }
        2024-03-01T11:00Z drop a
        ",
    );
}

#[test]
fn a_bounce_does_not_prove_acceptance_and_a_lost_address_suspends_attempts() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a failed
        2024-03-01T10:01Z untrait email
          a/email held unreachable next 2024-03-03T10:00 -outbox
        2024-03-01T10:02Z report a bounced
          recorded
        2024-03-01T10:02Z permit a
          refused unreachable
        2024-03-01T10:03Z trait email ada@example.com
          a/email released +outbox
        2024-03-01T10:04Z untrait email
          a/email held unreachable next 2024-03-03T10:00 -outbox
        2024-03-03T10:00Z wake
          a/email expired
        ",
    );
}

#[test]
fn an_at_most_once_send_never_becomes_a_dead_letter() {
    check_scenario(
        "
        message a channels=once
        message b channels=once
        2024-03-01T10:00Z request a b
          a/once released +outbox
          b/once released +outbox
        2024-03-01T10:00Z permit a
          granted 1 at_most_once
          a/once permitted
        2024-03-01T10:00Z settle a exhausted
          a/once failed provider -outbox
        2024-03-01T10:00Z permit b
          granted 1 at_most_once
          b/once permitted
        2024-03-01T10:00Z settle b exhausted_unknown
          b/once unknown -outbox
        ",
    );
}

#[test]
fn a_status_keeps_its_earliest_time_in_any_order_of_reports() {
    let mut fixture = Fixture::default();
    for line in [
        "message a",
        "2024-03-01T10:00Z request a",
        "2024-03-01T10:00Z permit a",
        "2024-03-01T10:00Z settle a accepted",
        "2024-03-01T12:00Z report a opened",
    ] {
        fixture.run_line(line);
    }
    let id = fixture.ledger.sends().iter().next().unwrap().id;
    let earlier = "2024-03-01T11:00Z".parse().unwrap();
    let reported =
        fixture.with_context(|ledger, context, _| report(id, MessageStatus::Opened, earlier, ledger, context));
    assert!(!reported.changed, "the open was already recorded");
    assert_eq!(fixture.ledger.get(id).unwrap().reached_at(MessageStatus::Opened), Some(earlier));
}
