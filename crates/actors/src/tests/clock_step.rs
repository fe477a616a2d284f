//! Tests of stepping the test clock: everything that becomes due happens at its due time, identically on every run. An
//! *epoch* is one activation of the shard by a leader.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_model::ids::SendId;
use baton_ports::channel::ProviderOutcome;
use baton_ports::events::{EventOutcome, RetryReason};
use baton_ports::replica::ReplicaLeadership;
use baton_storage::records;
use jiff::Timestamp;

use super::fixture::{DOCUMENTS, Fixture, START, config};
use super::replica::BatchFault;
use crate::ActorsConfig;
use crate::shard::retry;

/// Starts a clock step. The task returns whether the shard reached `to`.
fn advance(fixture: &Fixture, to: &str) -> tokio::task::JoinHandle<bool> {
    let shard = fixture.shard.clone();
    let to = to.parse::<Timestamp>().unwrap();
    fixture.spawn(async move { shard.advance_clock(to).await })
}

fn sign_up_many(fixture: &Fixture, count: usize) {
    let customers: Vec<String> = (0..count).map(|number| format!("c{number:03}")).collect();
    let events: Vec<(&str, &str)> = customers.iter().map(|customer| (customer.as_str(), "m1")).collect();
    fixture.ingest(&events);
}

#[test]
fn timers_fire_at_their_due_time_during_a_step() {
    let fixture = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_settled();
    let begun = START.parse().unwrap();
    let to = "2024-03-01T00:00:00Z";
    let armed = records::timers_between(&fixture.replica.rows(), begun, to.parse().unwrap(), 1).unwrap();
    assert!(fixture.wait(advance(&fixture, to)).unwrap());
    assert_eq!(fixture.courier.log().len(), 2);
    let second = fixture.replica.batches().into_iter().find(|batch| batch.at > begun).unwrap();
    assert_eq!(second.at, armed[0].0, "the batch has the timer's due time, not the step's target");
}

#[test]
fn events_are_refused_while_the_clock_is_stepped() {
    let fixture = Fixture::new();
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    let step = advance(&fixture, "2024-03-01T00:00:00Z");
    fixture.until("the clock step begins", || fixture.ingest(&[("bob", "m1")]) == [retry(RetryReason::ClockStepping)]);
    assert!(!fixture.wait(advance(&fixture, "2024-03-01T00:00:00Z")).unwrap(), "a second clock step is rejected");
    fixture.courier.responding(true);
    assert!(fixture.wait(step).unwrap());
    assert!(matches!(fixture.ingest(&[("cid", "m1")])[..], [EventOutcome::Accepted(_)]));
}

#[test]
fn simultaneous_sends_above_the_attempt_limit_are_all_delivered() {
    let fixture =
        Fixture::with(ActorsConfig { attempts_in_flight_max: 4, wakes_in_flight_max: 3, ..config() }, DOCUMENTS);
    sign_up_many(&fixture, 30);
    assert!(fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
    assert_eq!(fixture.courier.log().len(), 60);
}

#[test]
fn simultaneous_timers_above_the_memory_limit_all_fire() {
    let fixture = Fixture::with(ActorsConfig { near_timers_max: 4, ..config() }, DOCUMENTS);
    sign_up_many(&fixture, 30);
    assert!(fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
    assert_eq!(fixture.courier.log().len(), 60);
}

#[test]
fn two_runs_leave_the_same_rows_whatever_the_attempts_did() {
    let run = |outcomes: Vec<ProviderOutcome>| {
        let fixture = Fixture::new();
        sign_up_many(&fixture, 10);
        fixture.until_settled();
        fixture.courier.next_outcomes(outcomes);
        assert!(fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
        let mut sends: Vec<SendId> = fixture.courier.log().iter().map(|delivery| delivery.send_id).collect();
        sends.sort_unstable();
        sends.dedup();
        let instants: Vec<Timestamp> = fixture.replica.batches().iter().map(|batch| batch.at).collect();
        let decided: Vec<usize> = (0..10).map(|number| fixture.input_count(&format!("c{number:03}"))).collect();
        (sends, instants.last().copied(), decided, fixture.courier.log().len())
    };
    let without_retries = run(Vec::new());
    let busy = || ProviderOutcome::RetryLater { reason: "busy".to_owned(), after: Some(Duration::from_millis(5)) };
    let with_retries = run(vec![busy(), busy(), busy()]);
    assert_eq!((&without_retries.0, &without_retries.1), (&with_retries.0, &with_retries.1));
    assert_eq!((without_retries.3, with_retries.3), (20, 23));
    assert_eq!(without_retries, run(Vec::new()));
}

#[test]
fn a_step_fails_when_its_epoch_ends_and_can_be_retried() {
    let fixture = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    fixture.replica.inject_faults([BatchFault::NotAppended]);
    let old = fixture.shard.status().epoch;
    assert!(!fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
    fixture.until_epoch_after(old);
    assert!(fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
    assert_eq!(fixture.courier.log().len(), 2);

    fixture.courier.responding(false);
    fixture.ingest(&[("bob", "m1")]);
    fixture.until_attempts(3);
    let step = advance(&fixture, "2024-01-12T00:00:00Z");
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    assert!(!fixture.wait(step).unwrap());
}

#[test]
fn an_at_most_once_message_waits_for_a_throttled_provider() {
    let once = DOCUMENTS.replace("type: webhook", "type: webhook\nat_most_once: true");
    let fixture = Fixture::with(config(), &once);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_settled();
    let throttled =
        || ProviderOutcome::NotAttempted { reason: "the provider's rate is used up".to_owned(), after: None };
    fixture.courier.next_outcomes([throttled(), throttled()]);
    assert!(fixture.wait(advance(&fixture, "2024-01-10T00:00:00Z")).unwrap());
    let ana = fixture.stored_customer("ana").unwrap();
    let states: Vec<&str> = ana.sections().ledger.sends().iter().map(|send| send.state.name()).collect();
    assert_eq!(states, ["accepted", "accepted"]);
}

#[test]
fn a_throttled_attempt_from_before_a_step_is_retried_during_it() {
    let once = DOCUMENTS.replace("type: webhook", "type: webhook\nat_most_once: true");
    let fixture = Fixture::with(config(), &once);
    fixture.courier.next_outcomes([ProviderOutcome::NotAttempted { reason: "busy".to_owned(), after: None }]);
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    let step = advance(&fixture, "2024-01-08T10:00:00Z");
    fixture.until("the clock step begins", || fixture.ingest(&[("bob", "m1")]) == [retry(RetryReason::ClockStepping)]);
    fixture.courier.responding(true);
    assert!(fixture.wait(step).unwrap());
    let ana = fixture.stored_customer("ana").unwrap();
    let states: Vec<&str> = ana.sections().ledger.sends().iter().map(|send| send.state.name()).collect();
    assert_eq!(states, ["accepted"]);
}
