//! Tests that the outcome of a delivery attempt is never lost, so that an accepted message is not sent again. An
//! *epoch* is one activation of the shard by a leader, a *permit* is the decision that allows an attempt, and an
//! attempt is *settled* once its outcome is applied.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_customer::{CustomerCommand, WaitState};
use baton_journey::step::StepKind;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::profile::SendingPause;
use baton_model::text_id::{CustomerId, JourneyId, Owner};
use baton_ports::attempts::{RemoteAttempts, UnsettledAttempt};
use baton_ports::channel::ProviderOutcome;
use baton_ports::events::EventOutcome;
use baton_ports::replica::ReplicaLeadership;

use super::fixture::{DOCUMENTS, Fixture, compile, config, sleep_briefly};
use super::replica::BatchFault;
use crate::{ActorsConfig, ShardLimit};

/// The step after the first message in `DOCUMENTS`. One test replaces it with `SPLIT`.
const WAIT: &str = "{id: wait, delay: {for: 1d}}";
const SPLIT: &str = "{id: split, split: {experiment: e, variants: \
    [{id: a, weight: 0.5, then: later}, {id: b, weight: 0.5, then: later}]}}";

fn fast_retries() -> ActorsConfig {
    ActorsConfig { retry_wait: Duration::from_millis(1), ..config() }
}

/// Starts the delivery of a message to ana, and keeps the provider from responding.
fn start_blocked_attempt(fixture: &Fixture) {
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
}

/// Lets the provider respond, and checks that ana's message was attempted once and is recorded as accepted.
#[track_caller]
fn check_sent_once(fixture: &Fixture) {
    sleep_briefly();
    fixture.courier.responding(true);
    fixture.until_settled();
    sleep_briefly();
    assert_eq!(fixture.courier.log().len(), 1, "{:?}", fixture.courier.log());
    assert_eq!(send_states(fixture, "ana"), ["accepted"]);
}

fn send_states(fixture: &Fixture, customer: &str) -> Vec<&'static str> {
    let customer = fixture.stored_customer(customer).unwrap();
    customer.sections().ledger.sends().iter().map(|send| send.state.name()).collect()
}

fn command(fixture: &Fixture, command: CustomerCommand) {
    fixture.wait(fixture.shard.command(CustomerId::new("ana").unwrap(), command)).unwrap();
}

#[test]
fn an_attempt_outlives_its_epoch() {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    start_blocked_attempt(&fixture);
    fixture.change_leader();
    check_sent_once(&fixture);
}

#[test]
fn an_attempt_that_ends_without_a_leader_is_settled_by_the_next_epoch() {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    start_blocked_attempt(&fixture);
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    fixture.until("the shard stops leading", || !fixture.shard.status().leading);
    fixture.courier.responding(true);
    sleep_briefly();
    fixture.change_leader();
    check_sent_once(&fixture);
}

#[test]
fn an_outcome_whose_batch_was_lost_is_reported_again() {
    for fault in [BatchFault::NotAppended, BatchFault::AppliedUnconfirmed, BatchFault::LostUnconfirmed] {
        let fixture = Fixture::with(fast_retries(), DOCUMENTS);
        start_blocked_attempt(&fixture);
        fixture.replica.inject_faults([fault]);
        check_sent_once(&fixture);
    }
}

#[test]
fn a_busy_customer_receives_the_outcome_later() {
    let fixture = Fixture::with(ActorsConfig { customer_queue_max: 1, ..fast_retries() }, DOCUMENTS);
    start_blocked_attempt(&fixture);
    // The new epoch must load ana again. Blocking that read fills her mailbox.
    fixture.change_leader();
    sleep_briefly();
    fixture.replica.pause_reads();
    let waiting = fixture.spawn_ingest(&[("ana", "m2"), ("ana", "m3"), ("ana", "m4"), ("ana", "m5")]);
    fixture.until("her mailbox is full", || fixture.observer.refused(ShardLimit::CustomerQueue) > 0);
    let refused = fixture.observer.refused(ShardLimit::CustomerQueue);
    fixture.courier.responding(true);
    fixture.until("ana's full mailbox rejects the outcome", || {
        fixture.observer.refused(ShardLimit::CustomerQueue) > refused
    });
    fixture.replica.resume_reads();
    fixture.wait(waiting).unwrap();
    fixture.until_settled();
    sleep_briefly();
    let first = fixture.courier.log()[0].send_id;
    assert_eq!(fixture.courier.log().iter().filter(|delivery| delivery.send_id == first).count(), 1);
}

#[test]
fn a_message_is_not_sent_again_because_the_next_step_panics() {
    let split = DOCUMENTS.replace(WAIT, SPLIT);
    let fixture = Fixture::with(fast_retries(), &split);
    let mut damaged = compile(&split, DefinitionsVersion(2));
    let journey = damaged.journeys.get_mut(&JourneyId::new("greetings").unwrap()).unwrap();
    let mut without_variants = journey.as_ref().clone();
    for step in &mut without_variants.steps {
        if let StepKind::Split(split) = &mut step.kind {
            split.variants.clear();
        }
    }
    *journey = without_variants.into();
    fixture.publish_compiled(damaged);
    start_blocked_attempt(&fixture);
    check_sent_once(&fixture);
    fixture.change_leader();
    check_sent_once(&fixture);
    fixture.publish(&split, DefinitionsVersion(3));
    fixture.ingest(&[("ana", "m2")]);
    let ana = fixture.stored_customer("ana").unwrap();
    let waiting = ana.sections().enrolments.live.values().map(|live| live.position.waiting.clone()).collect::<Vec<_>>();
    assert!(
        waiting.iter().all(|waiting| matches!(waiting, WaitState::Faulted { .. })),
        "the enrolment stays on the damaged version: {waiting:?}"
    );
}

#[test]
fn pausing_and_resuming_starts_no_second_attempt() {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    start_blocked_attempt(&fixture);
    let by = Owner::new("eve").unwrap();
    let since = "2024-01-08T09:00:00Z".parse().unwrap();
    command(
        &fixture,
        CustomerCommand::Pause(SendingPause { by: by.clone(), reason: "a talk".to_owned(), since, until: None }),
    );
    command(&fixture, CustomerCommand::Resume { by, reason: "it is over".to_owned() });
    check_sent_once(&fixture);
}

#[test]
fn a_permit_applied_after_its_epoch_does_not_count_as_an_attempt() {
    let once = DOCUMENTS.replace("type: webhook", "type: webhook\nat_most_once: true");
    for fault in [BatchFault::Healthy, BatchFault::AppliedUnconfirmed] {
        let fixture = Fixture::with(fast_retries(), &once);
        fixture.replica.pause_applying();
        let proposals = fixture.replica.proposals();
        let call = fixture.spawn_ingest(&[("ana", "m1")]);
        fixture.until("the message is released with its permit", || fixture.replica.proposals() > proposals);
        let old = fixture.shard.status().epoch;
        fixture.replica.inject_faults([fault]);
        fixture.replica.set_leadership(ReplicaLeadership::Leading { term: old.0 + 1 });
        sleep_briefly();
        fixture.replica.resume_applying();
        fixture.wait(call).unwrap();
        let attempts = fixture.until_attempts(1);
        fixture.until_settled();
        assert_eq!((attempts[0].attempt, send_states(&fixture, "ana")), (1, vec!["accepted"]), "{fault:?}");
    }
}

#[test]
fn a_delivery_pause_blocks_new_attempts_and_lets_running_ones_finish() {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    start_blocked_attempt(&fixture);
    let pause = fixture.wait(fixture.shard.pause_delivery(Duration::from_millis(20))).unwrap();
    assert!(!pause.all_settled, "the provider has not responded yet");
    assert!(
        matches!(fixture.ingest(&[("bob", "m1")])[..], [EventOutcome::Accepted(_)]),
        "events are accepted during the pause"
    );
    let shard = fixture.shard.clone();
    let second = fixture.spawn(async move { shard.pause_delivery(Duration::from_mins(1)).await.unwrap() });
    sleep_briefly();
    assert!(!second.is_finished());
    fixture.courier.responding(true);
    let second = fixture.wait(second).unwrap();
    assert!(second.all_settled);
    assert_eq!(send_states(&fixture, "ana"), ["accepted"]);
    drop(pause);
    sleep_briefly();
    assert_eq!(fixture.courier.log().len(), 1, "the second pause still blocks attempts");
    drop(second);
    fixture.until_attempts(2);
    fixture.until_settled();
}

#[test]
fn an_attempt_that_fails_after_its_epoch_is_retried() {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    fixture.courier.next_outcomes([ProviderOutcome::RetryLater { reason: "busy".to_owned(), after: None }]);
    start_blocked_attempt(&fixture);
    fixture.change_leader();
    fixture.courier.responding(true);
    let attempts = fixture.until_attempts(2);
    assert_eq!((attempts[0].send_id, attempts[1].attempt), (attempts[1].send_id, 2));
    fixture.until_settled();
    assert_eq!(send_states(&fixture, "ana"), ["accepted"]);
}

/// Returns a follower whose previous leader was delivering a message to ana, and that leader's unsettled attempts. The
/// other replicas report the attempt as in flight twice, and then as finished.
fn with_remote_attempt() -> (Fixture, Vec<UnsettledAttempt>) {
    let fixture = Fixture::with(fast_retries(), DOCUMENTS);
    let old_leader = Fixture::with(fast_retries(), DOCUMENTS);
    start_blocked_attempt(&old_leader);
    for each in [&fixture, &old_leader] {
        each.replica.set_leadership(ReplicaLeadership::Following { leader: None });
        each.until("the shard stops leading", || !each.shard.status().leading);
    }
    for batch in old_leader.replica.batches() {
        fixture.replica.write(&batch.writes);
    }
    let epoch = Epoch(old_leader.shard.status().epoch.0 + 1);
    let unsettled = old_leader.wait(old_leader.shard.unsettled_attempts(epoch)).unwrap();
    old_leader.courier.responding(true);
    old_leader.until("the old leader's attempt has finished", || {
        old_leader
            .wait(old_leader.shard.unsettled_attempts(epoch))
            .unwrap()
            .iter()
            .all(|unsettled| unsettled.end.is_some())
    });
    let ended = old_leader.wait(old_leader.shard.unsettled_attempts(epoch)).unwrap();
    let elsewhere = |attempts| RemoteAttempts { attempts, is_complete: true };
    fixture.other_replicas.respond_with([elsewhere(unsettled.clone()), elsewhere(unsettled.clone()), elsewhere(ended)]);
    (fixture, unsettled)
}

#[test]
fn a_remote_attempt_is_awaited_and_not_repeated() {
    let (fixture, unsettled) = with_remote_attempt();
    assert!(matches!(unsettled[..], [UnsettledAttempt { end: None, .. }]), "{unsettled:?}");
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("the new leader has polled the outcome", || fixture.other_replicas.query_count() >= 4);
    fixture.until_settled();
    assert!(fixture.courier.log().is_empty());
    assert_eq!(send_states(&fixture, "ana"), ["accepted"]);
    fixture.ingest(&[("bob", "m1")]);
    fixture.until_attempts(1);
}

#[test]
fn a_lost_remote_attempt_is_repeated() {
    let (fixture, unsettled) = with_remote_attempt();
    let gone = RemoteAttempts { attempts: Vec::new(), is_complete: true };
    fixture.other_replicas.respond_with([RemoteAttempts { attempts: unsettled, is_complete: true }, gone]);
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    let attempts = fixture.until_attempts(1);
    assert_eq!(attempts[0].attempt, 2, "the lost attempt counts, because it may have been delivered");
    fixture.until_settled();
}

#[test]
fn delivery_waits_for_the_other_replicas_to_respond() {
    let (fixture, _) = with_remote_attempt();
    let silent = RemoteAttempts::default();
    let nothing = RemoteAttempts { attempts: Vec::new(), is_complete: true };
    fixture.other_replicas.respond_with([silent.clone(), silent, nothing]);
    let queries = fixture.other_replicas.query_count();
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("the other replicas are queried again", || fixture.other_replicas.query_count() > queries + 1);
    assert!(fixture.courier.log().is_empty());
    fixture.until_attempts(1);
    assert!(fixture.other_replicas.query_count() > queries + 2);
}
