//! Tests how pending messages end when the customer exits the journey or is erased, the step is unpublished, or time
//! runs out.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. A `dead` message has used up its retries.
//! `next` is when the next timer is due. `cancel` exits the journey. `epoch` simulates a new shard leader. `once` is an
//! at-most-once channel.

use crate::testing::check_scenario;

#[test]
fn an_exit_cancels_sends_that_were_certainly_not_delivered() {
    check_scenario(
        "
        message a strategy=all channels=email,sms,once
        2024-03-01T10:00Z request a
          a/email released +outbox
          a/sms released +outbox
          a/once released +outbox
        2024-03-01T10:00Z permit a/sms
          granted 1
          a/sms permitted
        2024-03-01T10:00Z settle a/sms failed
        2024-03-01T10:00Z permit a/once
          granted 1 at_most_once
          a/once permitted
        2024-03-01T10:01Z cancel a
          a/sms cancelled exit_rule -outbox
          a/email cancelled exit_rule -outbox
          a/once unknown -outbox
        2024-03-01T10:02Z settle a/once accepted
          a/once accepted_after_exit
        2024-03-01T10:03Z settle a/email refused
        2024-03-01T10:04Z report a/sms delivered
          recorded
          a/sms accepted_after_exit
        ",
    );
}

#[test]
fn a_send_without_a_permit_is_cancelled_even_after_a_leader_change() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z epoch 2
        2024-03-01T10:01Z cancel a
          a/email cancelled exit_rule -outbox
        ",
    );
}

#[test]
fn erasure_ends_all_pending_sends() {
    check_scenario(
        "
        message a
        message b category=transactional
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a exhausted
          a/email dead next 2024-03-03T10:00 -outbox
        2024-03-01T10:00Z request b
          b/email released +outbox
        2024-03-01T10:01Z erase
          a/email cancelled erased
          b/email cancelled erased -outbox
        2024-03-01T10:01Z request b#2
          b#2/email dropped erased
        ",
    );
}

#[test]
fn an_unpublished_step_sends_nothing() {
    check_scenario(
        "
        message a
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:01Z unpublish a
          a/email dropped internal -outbox
        2024-03-01T10:01Z request a#2
          a#2 no_send internal
        ",
    );
}

#[test]
fn a_dead_send_expires_after_max_defer() {
    check_scenario(
        "
        message a channels=email,sms on_failed=alternate
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:00Z settle a exhausted
          a/email dead next 2024-03-03T10:00 -outbox
        2024-03-02T10:00Z wake
        2024-03-03T10:00Z wake
          a/email expired
          a/sms released +outbox
        ",
    );
}
