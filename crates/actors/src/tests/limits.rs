//! Tests that a shard's limits reject only the work that exceeds them, and that evicting a customer from memory changes
//! no result.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::replica::ReplicaLeadership;
use futures::FutureExt;
use tokio::task::JoinHandle;

use super::fixture::{DOCUMENTS, Fixture, config, named_event, sign_up};
use crate::shard::retry;
use crate::{ActorsConfig, ShardLimit};

#[test]
fn a_full_customer_queue_affects_only_that_customer() {
    let fixture = Fixture::with(ActorsConfig { customer_queue_max: 4, ..config() }, DOCUMENTS);
    let ids: Vec<String> = (0..20).map(|number| format!("m{number}")).collect();
    let mut events: Vec<(&str, &str)> = ids.iter().map(|id| ("hot", id.as_str())).collect();
    events.push(("calm", "m1"));
    let results = fixture.ingest(&events);
    let accepted = results.iter().take_while(|result| matches!(result, EventOutcome::Accepted(_))).count();
    assert!((4..=5).contains(&accepted), "{results:?}");
    assert_eq!(results[accepted], retry(RetryReason::CustomerBusy));
    assert!(results[accepted + 1..20].iter().all(|result| *result == retry(RetryReason::Predecessor)));
    assert!(matches!(results[20], EventOutcome::Accepted(_)));
    assert_eq!(fixture.observer.refused(ShardLimit::CustomerQueue), 1);
    // All remaining events are accepted when they are sent again in order.
    let mut sent = accepted;
    while sent < 20 {
        let retried = fixture.ingest(&events[sent..20]);
        sent += retried.iter().filter(|result| matches!(result, EventOutcome::Accepted(_))).count();
    }
}

#[test]
fn a_new_customer_accepts_many_events_in_the_first_call() {
    let fixture = Fixture::new();
    let ids: Vec<String> = (0..40).map(|number| format!("m{number}")).collect();
    let events: Vec<(&str, &str)> = ids.iter().map(|id| ("ana", id.as_str())).collect();
    let results = fixture.ingest(&events);
    assert!(results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{results:?}");
}

#[test]
fn a_timer_of_a_busy_customer_fires_later_and_blocks_no_others() {
    let fixture = Fixture::with(ActorsConfig { customer_queue_max: 1, ..config() }, DOCUMENTS);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    let old = fixture.shard.status().epoch;
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: old.0 + 1 });
    fixture.until_epoch_after(old);
    fixture.clock.step_to("2024-01-09T08:58:00Z");
    // After two housekeeping ticks, ana's timer has been read into memory.
    std::thread::sleep(Duration::from_millis(1_100));
    fixture.ingest(&[("bob", "m1")]);
    fixture.until_settled();
    // Only bob is in memory. Blocking reads keeps ana loading, so her mailbox fills up.
    fixture.replica.pause_reads();
    let waiting = fixture.spawn_ingest(&[("ana", "m2"), ("ana", "m3"), ("ana", "m4"), ("ana", "m5"), ("ana", "m6")]);
    fixture.until("ana's mailbox is full", || fixture.observer.refused(ShardLimit::CustomerQueue) == 1);
    fixture.clock.step_to("2024-01-09T09:00:00.001Z");
    fixture.until("her timer's command is rejected", || fixture.observer.refused(ShardLimit::CustomerQueue) >= 2);
    assert!(matches!(fixture.ingest(&[("bob", "m2")])[..], [EventOutcome::Accepted(_)]), "other customers continue");
    fixture.replica.resume_reads();
    fixture.wait(waiting).unwrap();
    fixture.until("the timer fires", || {
        let ledger = fixture.stored_customer("ana").map_or_default(|ana| format!("{:?}", ana.sections().ledger));
        ledger.contains("later")
    });
}

#[test]
fn a_full_shard_refuses_the_call() {
    let fixture = Fixture::with(ActorsConfig { shard_queue_max: 2, ..config() }, DOCUMENTS);
    fixture.replica.pause_applying();
    let accepted = fixture.spawn_ingest(&[("ana", "m1"), ("bob", "m1")]);
    // On a slow machine, each event gets its own batch.
    fixture.until("a batch is proposed", || fixture.replica.proposals() >= 2);
    assert_eq!(fixture.ingest(&[("cid", "m1")]), [retry(RetryReason::ShardBusy)]);
    fixture.replica.resume_applying();
    assert!(fixture.wait(accepted).unwrap().iter().all(|result| matches!(result, EventOutcome::Accepted(_))));
}

/// Returns a shard that allows one command in flight, and a call that occupies it until the replica resumes applying.
fn busy_shard(call_wait_max: Duration) -> (Fixture, JoinHandle<Vec<EventOutcome>>) {
    busy_shard_with(&ActorsConfig { call_wait_max, overtaking_calls_max: 0, ..config() })
}

fn busy_shard_with(config: &ActorsConfig) -> (Fixture, JoinHandle<Vec<EventOutcome>>) {
    let fixture = Fixture::with(ActorsConfig { commands_in_flight_max: 1, ..config.clone() }, DOCUMENTS);
    fixture.replica.pause_applying();
    let accepted = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("ana's event is proposed", || fixture.replica.proposals() == 2);
    (fixture, accepted)
}

#[test]
fn queued_calls_start_in_order() {
    let (fixture, accepted) = busy_shard(Duration::from_mins(1));
    let mut waiting = [["bob", "cid"], ["dan", "bob"]].map(|customers| {
        let events = customers.iter().map(|customer| sign_up(customer, "m1")).collect();
        Box::pin(fixture.shard.ingest(events, ParkedEventPolicy::Retry))
    });
    assert!(waiting.iter_mut().all(|call| call.now_or_never().is_none()), "the first poll submits each call, in order");
    // Two housekeeping ticks.
    std::thread::sleep(Duration::from_millis(1_100));
    assert_eq!(fixture.shard.status().active_customers, 1, "the queued calls have not started");
    fixture.replica.resume_applying();
    let mut results = fixture.wait(accepted).unwrap();
    results.extend(waiting.into_iter().flat_map(|call| fixture.wait(call)));
    let [first, second, third, fourth, repeat] = &results[..] else { panic!("{results:?}") };
    let accepted = [first, second, third, fourth].map(|result| match result {
        EventOutcome::Accepted(accepted) => accepted.position.seq,
        other => panic!("{other:?}"),
    });
    assert!(accepted.is_sorted(), "{accepted:?}");
    assert_eq!(*repeat, EventOutcome::Duplicate(None));
}

#[test]
fn small_calls_overtake_a_large_one_unless_they_share_a_customer() {
    let (fixture, _in_flight) =
        busy_shard_with(&ActorsConfig { call_wait_max: Duration::from_mins(1), overtaking_calls_max: 1, ..config() });
    let mut calls = [&["a", "b", "c", "d", "e"][..], &["e"], &["f"], &["g"]].map(|customers| {
        Box::pin(
            fixture
                .shard
                .ingest(customers.iter().map(|customer| sign_up(customer, "m1")).collect(), ParkedEventPolicy::Retry),
        )
    });
    assert!(calls.iter_mut().all(|call| call.now_or_never().is_none()), "the first poll submits each call, in order");
    fixture.until("one call has overtaken the queue", || fixture.shard.status().active_customers >= 2);
    assert_eq!(fixture.shard.status().active_customers, 2);
    fixture.replica.resume_applying();
    let [large, same_customer, overtaking, _] = calls.map(|call| fixture.wait(call).remove(0));
    let (EventOutcome::Accepted(large), EventOutcome::Accepted(overtaking)) = (large, overtaking) else {
        panic!("both calls should be accepted")
    };
    assert!(overtaking.position.seq < large.position.seq);
    assert_eq!(same_customer, EventOutcome::Duplicate(None));
}

#[test]
fn a_call_that_is_queued_for_too_long_is_rejected() {
    let (fixture, accepted) = busy_shard(Duration::from_millis(50));
    assert_eq!(fixture.ingest(&[("bob", "m1")]), [retry(RetryReason::ShardBusy)]);
    assert_eq!(fixture.observer.refused(ShardLimit::ShardQueue), 1);
    fixture.replica.resume_applying();
    assert!(matches!(fixture.wait(accepted).unwrap()[..], [EventOutcome::Accepted(_)]));
    assert!(matches!(fixture.ingest(&[("bob", "m1")])[..], [EventOutcome::Accepted(_)]));
}

#[test]
fn queued_calls_get_retry_when_leadership_is_lost() {
    let (fixture, _in_flight) = busy_shard(Duration::from_mins(1));
    let mut waiting = Box::pin(fixture.shard.ingest(vec![sign_up("bob", "m1")], ParkedEventPolicy::Retry));
    assert_eq!((&mut waiting).now_or_never(), None);
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    let results = fixture.wait(waiting);
    assert!(matches!(results[..], [EventOutcome::Retry { reason: RetryReason::NoLeader, .. }]), "{results:?}");
}

#[test]
fn an_abandoned_call_is_not_started() {
    let fixture = Fixture::new();
    fixture.arbiters.next().spawn_fn(|| std::thread::sleep(Duration::from_millis(100)));
    let given_up = fixture.shard.ingest(vec![sign_up("ana", "m1")], ParkedEventPolicy::Retry).now_or_never();
    assert!(given_up.is_none());
    assert!(
        matches!(fixture.ingest(&[("ana", "m1")])[..], [EventOutcome::Accepted(_)]),
        "the first call was not decided"
    );
}

#[test]
fn only_idle_customers_are_evicted_and_they_reload_unchanged() {
    let fixture = Fixture::with(ActorsConfig { idle_max: Duration::ZERO, ..config() }, DOCUMENTS);
    fixture.replica.pause_applying();
    let call = fixture.spawn_ingest(&[("ana", "m1")]);
    // Two housekeeping ticks.
    std::thread::sleep(Duration::from_millis(1_100));
    assert_eq!(fixture.shard.status().active_customers, 1, "ana's decision is in flight");
    fixture.replica.resume_applying();
    fixture.wait(call).unwrap();
    fixture.until("ana is evicted", || fixture.shard.status().active_customers == 0);
    assert_eq!(fixture.ingest(&[("ana", "m1")]), [EventOutcome::Duplicate(None)]);
    assert_eq!(fixture.courier.log().len(), 1);
}

#[test]
fn imported_customers_leave_memory_soon_and_active_ones_stay() {
    let fixture = Fixture::with(config(), DOCUMENTS);
    let ingest = |customers: std::ops::Range<usize>, historical: bool| {
        let event = |number| {
            let mut viewed = named_event(&format!("customer-{number}"), &format!("m-{historical}"), "Viewed");
            viewed.event.historical = historical;
            viewed
        };
        fixture.ingest_all(customers.map(event).collect());
    };
    ingest(0..300, false);
    ingest(0..600, true);
    ingest(599..600, false);
    fixture.until("only active customers remain", || fixture.shard.status().active_customers == 301);
}

/// A journey that sends a message to customers who leave after exactly 100 payments.
const PAID_OFTEN: &str = "---\nkind: Journey\nid: thanks\ncategory: transactional\n\
    entry: {event: Left, where: {aggregate: {event: Paid, fn: count, is: {eq: 100}}}}\n\
    steps: [{id: mail, message: {channel: app, template: note}}]\n";

fn paid(number: usize) -> IngestEvent {
    named_event("ana", &format!("m{number}"), "Paid")
}

/// Only a customer's newest events stay in memory. Older ones are read when a decision needs them.
#[test]
fn a_rule_sees_the_whole_history_of_a_customer_in_memory() {
    let fixture = Fixture::with(config(), &format!("{DOCUMENTS}{PAID_OFTEN}"));
    for number in 0..100 {
        fixture.ingest_all(vec![paid(number)]);
    }
    assert_eq!(fixture.observer.read_count(), 1, "ana has stayed in memory");
    for known in [0, 50] {
        assert_eq!(fixture.ingest_all(vec![paid(known)]), [EventOutcome::Duplicate(None)]);
        assert_eq!(fixture.observer.read_count(), 2, "older events are read once and then kept");
    }
    let left = fixture.ingest_all(vec![named_event("ana", "last", "Left"), paid(1)]);
    assert!(matches!(left[..], [EventOutcome::Accepted(_), EventOutcome::Duplicate(_)]), "{left:?}");
    fixture.until_attempts(1);
    assert_eq!(fixture.observer.read_count(), 2);
}

/// A customer is reloaded without their older events, which are read when a decision needs them.
#[test]
fn a_rule_sees_the_whole_history_of_a_reloaded_customer() {
    let documents = format!("{DOCUMENTS}{PAID_OFTEN}");
    let fixture = Fixture::with(ActorsConfig { idle_max: Duration::ZERO, ..config() }, &documents);
    let until_evicted = || fixture.until("ana is evicted", || fixture.shard.status().active_customers == 0);
    for first in (0..100).step_by(20) {
        fixture.ingest_all((first..first + 20).map(paid).collect());
        until_evicted();
    }
    assert_eq!(fixture.ingest_all(vec![paid(0)]), [EventOutcome::Duplicate(None)]);
    until_evicted();
    let left = fixture.ingest_all(vec![named_event("ana", "last", "Left"), paid(1)]);
    assert!(matches!(left[..], [EventOutcome::Accepted(_), EventOutcome::Duplicate(_)]), "{left:?}");
    fixture.until_attempts(1);
}

#[test]
fn a_customer_who_cannot_be_read_is_refused_until_they_can_be() {
    let fixture = Fixture::new();
    // A shard stops deciding if it cannot read its own rows. So first wait until it has read its outbox and applied the
    // documents to all customers.
    fixture.ingest(&[("bob", "m1")]);
    fixture.until_attempts(1);
    fixture.until("all customers have adopted the documents", || !fixture.shard.status().adopting);
    fixture.replica.set_unreadable(true);
    assert_eq!(fixture.ingest(&[("ana", "m1")]), [retry(RetryReason::CustomerBusy)]);
    fixture.replica.set_unreadable(false);
    assert!(matches!(fixture.ingest(&[("ana", "m1")])[..], [EventOutcome::Accepted(_)]));
}

#[test]
fn customers_are_evicted_under_memory_pressure_and_reload_unchanged() {
    let memory_max = 10 * Customer::new(CustomerId::new("ana").unwrap()).memory();
    let fixture = Fixture::with_memory_limit(memory_max, config(), DOCUMENTS);
    let ids: Vec<String> = (0..40).map(|number| format!("customer-{number}")).collect();
    let events: Vec<(&str, &str)> = ids.iter().map(|id| (id.as_str(), "m1")).collect();
    fixture.ingest(&events);
    fixture.until("the status reports memory pressure", || fixture.shard.status().memory_pressure);
    fixture.until_settled();
    fixture.until("most are evicted", || (1..10).contains(&fixture.shard.status().active_customers));
    assert!(fixture.ingest(&events).iter().all(|result| *result == EventOutcome::Duplicate(None)));
}
