//! Tests that a send (an outbound message) gets a provider slot (capacity for one request) before its *permit*, the
//! committed decision that allows one attempt. A send is `released` while it waits, and `attempting` once it has a
//! permit.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_customer::CustomerCommand;
use baton_model::profile::SendingPause;
use baton_model::text_id::Owner;

use super::fixture::{DOCUMENTS, Fixture, SLOTS, START, config, named_event, sleep_briefly};

/// Returns a shard with an at-most-once channel whose provider has `slots` free slots.
fn with_slots(slots: usize, documents: &str) -> Fixture {
    let fixture = Fixture::with(config(), &documents.replace("type: webhook", "type: webhook\nat_most_once: true"));
    fixture.courier.slots.forget_permits(SLOTS - slots);
    fixture
}

/// Returns the stored state of the customer's first send.
fn send_state(fixture: &Fixture, customer: &str) -> &'static str {
    fixture.stored_customer(customer).unwrap().sections().ledger.sends().iter().next().unwrap().state.name()
}

#[test]
fn a_send_that_waits_for_a_slot_writes_nothing_and_survives_a_leader_change() {
    let fixture = with_slots(0, DOCUMENTS);
    fixture.ingest(&[("ana", "m1")]);
    sleep_briefly();
    fixture.change_leader();
    fixture.clock.step_to("2024-01-08T09:10:00Z");
    sleep_briefly();
    assert_eq!((send_state(&fixture, "ana"), fixture.input_count("ana")), ("released", 1));
    fixture.courier.slots.add_permits(1);
    assert_eq!(fixture.until_attempts(1)[0].attempt, 1);
    fixture.until_settled();
    assert_eq!(send_state(&fixture, "ana"), "accepted");
}

#[test]
fn no_more_sends_have_a_permit_than_the_provider_has_slots() {
    let fixture = with_slots(2, DOCUMENTS);
    let customers = ["a", "b", "c", "d", "e", "f"];
    fixture.courier.responding(false);
    fixture.ingest(&customers.map(|customer| (customer, "m1")));
    fixture.until_attempts(2);
    sleep_briefly();
    let mut states = customers.map(|customer| send_state(&fixture, customer));
    states.sort_unstable();
    assert_eq!(states, ["attempting", "attempting", "released", "released", "released", "released"]);
    fixture.courier.responding(true);
    fixture.until_attempts(customers.len());
    fixture.until_settled();
    assert_eq!(customers.map(|customer| send_state(&fixture, customer)), ["accepted"; 6]);
}

#[test]
fn an_outcome_and_the_next_permit_share_a_commit() {
    let fixture = with_slots(1, DOCUMENTS);
    let customers = ["a", "b", "c"];
    fixture.courier.responding(false);
    fixture.ingest(&customers.map(|customer| (customer, "m1")));
    fixture.until_attempts(1);
    sleep_briefly();
    fixture.replica.pause_applying();
    fixture.courier.responding(true);
    sleep_briefly();
    assert_eq!(fixture.courier.log().len(), 1, "no request before its permit is committed");
    fixture.replica.apply_buffered();
    fixture.until_attempts(2);
    let mut states = customers.map(|customer| send_state(&fixture, customer));
    states.sort_unstable();
    assert_eq!(states, ["accepted", "attempting", "released"]);
    fixture.replica.resume_applying();
}

#[test]
fn a_send_that_is_cancelled_while_it_waits_is_not_attempted_and_frees_its_slot() {
    let fixture = with_slots(0, &DOCUMENTS.replace("steps:", "exit: [{event: Left, reason: left}]\nsteps:"));
    fixture.ingest(&[("ana", "m1"), ("bob", "m1")]);
    fixture.ingest_all(vec![named_event("ana", "m2", "Left")]);
    fixture.courier.slots.add_permits(1);
    fixture.until_attempts(1);
    fixture.until_settled();
    assert_eq!(
        (send_state(&fixture, "ana"), send_state(&fixture, "bob"), fixture.courier.log().len()),
        ("cancelled", "accepted", 1)
    );
    fixture.until("the slot is free", || fixture.courier.slots.available_permits() == 1);
}

#[test]
fn a_customer_who_is_paused_while_a_send_waits_does_not_get_it() {
    let fixture = with_slots(0, DOCUMENTS);
    fixture.ingest(&[("ana", "m1")]);
    let pause = SendingPause {
        by: Owner::new("eve").unwrap(),
        reason: "a call".to_owned(),
        since: START.parse().unwrap(),
        until: None,
    };
    fixture.wait(fixture.shard.command("ana".parse().unwrap(), CustomerCommand::Pause(pause))).unwrap();
    fixture.courier.slots.add_permits(1);
    sleep_briefly();
    assert_eq!((send_state(&fixture, "ana"), fixture.courier.log().len()), ("deferred", 0));
}

#[test]
fn a_send_expires_although_no_slot_ever_becomes_free() {
    let fixture = with_slots(0, DOCUMENTS);
    fixture.ingest(&[("ana", "m1")]);
    sleep_briefly();
    fixture.clock.step_to("2024-03-08T09:00:00Z");
    fixture.until("it has expired", || send_state(&fixture, "ana") == "expired");
    assert!(fixture.courier.log().is_empty());
}

#[test]
fn a_send_queues_again_if_the_rate_falls_after_its_admission() {
    let fixture = with_slots(1, DOCUMENTS);
    *fixture.courier.next_pacing.lock().unwrap() = Some(Duration::from_hours(1));
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    assert_eq!((send_state(&fixture, "ana"), fixture.courier.log().len()), ("accepted", 1));
}

#[test]
fn a_new_leader_counts_the_sends_that_do_not_fit_in_memory() {
    let fixture = Fixture::with(crate::ActorsConfig { queued_sends_max: 2, ..config() }, DOCUMENTS);
    fixture.courier.slots.forget_permits(SLOTS);
    fixture.ingest(&["a", "b", "c", "d", "e", "f", "g"].map(|customer| (customer, "m1")));
    fixture.change_leader();
    fixture.until("all are counted", || fixture.shard.status().outbox == 7);
}
