//! Bounds refuse whom they must and nobody else, and customers come and go unnoticed.

use std::time::Duration;

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventAnswer, IngestEvent, RetryReason, WhenParked};
use baton_ports::replica::Leadership;
use futures::FutureExt;
use tokio::task::JoinHandle;

use super::world::{DOCUMENTS, World, config, named, sign_up};
use crate::shard::retry;
use crate::{ActorsConfig, Bound};

#[test]
fn a_full_customer_refuses_that_customer_only() {
    let world = World::with(ActorsConfig { customer_queue_max: 4, ..config() }, DOCUMENTS);
    let ids: Vec<String> = (0..20).map(|number| format!("m{number}")).collect();
    let mut events: Vec<(&str, &str)> = ids.iter().map(|id| ("hot", id.as_str())).collect();
    events.push(("calm", "m1"));
    let answers = world.ingest(&events);
    let accepted = answers.iter().take_while(|answer| matches!(answer, EventAnswer::Accepted(_))).count();
    assert!((4..=5).contains(&accepted), "{answers:?}");
    assert_eq!(answers[accepted], retry(RetryReason::CustomerBusy));
    assert!(answers[accepted + 1..20].iter().all(|answer| *answer == retry(RetryReason::Predecessor)));
    assert!(matches!(answers[20], EventAnswer::Accepted(_)));
    assert_eq!(world.observer.refused(Bound::CustomerQueue), 1);
    // In order and whole when sent again.
    let mut sent = accepted;
    while sent < 20 {
        let again = world.ingest(&events[sent..20]);
        sent += again.iter().filter(|answer| matches!(answer, EventAnswer::Accepted(_))).count();
    }
}

#[test]
fn a_customer_takes_as_many_at_once_as_may_wait_from_the_first_call_on() {
    let world = World::new();
    let ids: Vec<String> = (0..40).map(|number| format!("m{number}")).collect();
    let events: Vec<(&str, &str)> = ids.iter().map(|id| ("ana", id.as_str())).collect();
    let answers = world.ingest(&events);
    assert!(answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))), "{answers:?}");
}

#[test]
fn a_wake_that_finds_its_customer_full_fires_later_and_stops_nobody() {
    let world = World::with(ActorsConfig { customer_queue_max: 1, ..config() }, DOCUMENTS);
    world.ingest(&[("ana", "m1")]);
    world.until_attempts(1);
    world.until_settled();
    let old = world.shard.status().epoch;
    world.replica.tell(Leadership::Leading { term: old.0 + 1 });
    world.until_epoch_after(old);
    world.clock.step_to("2024-01-09T08:58:00Z");
    // Two rounds of housekeeping: her timer is near and has been read.
    std::thread::sleep(Duration::from_millis(1_100));
    world.ingest(&[("bob", "m1")]);
    world.until_settled();
    // Now bob is here; ana is being read, and her mailbox is full.
    world.replica.hold_reads();
    let waiting = world.call(&[("ana", "m2"), ("ana", "m3"), ("ana", "m4"), ("ana", "m5"), ("ana", "m6")]);
    world.until("ana is full", || world.observer.refused(Bound::CustomerQueue) == 1);
    world.clock.step_to("2024-01-09T09:00:00.001Z");
    world.until("her wake is refused", || world.observer.refused(Bound::CustomerQueue) >= 2);
    assert!(matches!(world.ingest(&[("bob", "m2")])[..], [EventAnswer::Accepted(_)]), "the shard goes on");
    world.replica.release_reads();
    world.wait(waiting).unwrap();
    world.until("the timer fires", || {
        let ledger = world.stored("ana").map(|ana| format!("{:?}", ana.sections().ledger)).unwrap_or_default();
        ledger.contains("later")
    });
}

#[test]
fn a_full_shard_refuses_the_call() {
    let world = World::with(ActorsConfig { shard_queue_max: 2, ..config() }, DOCUMENTS);
    world.replica.hold();
    let taken = world.call(&[("ana", "m1"), ("bob", "m1")]);
    // On a slow machine each of them has a batch of its own.
    world.until("they are proposed", || world.replica.proposals() >= 2);
    assert_eq!(world.ingest(&[("cid", "m1")]), [retry(RetryReason::ShardBusy)]);
    world.replica.release();
    assert!(world.wait(taken).unwrap().iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))));
}

/// A shard that decides about one command at a time, and has one that does not end before the replica is released.
fn busy(turn_wait_max: Duration) -> (World, JoinHandle<Vec<EventAnswer>>) {
    busy_with(&ActorsConfig { turn_wait_max, passing_calls_max: 0, ..config() })
}

fn busy_with(config: &ActorsConfig) -> (World, JoinHandle<Vec<EventAnswer>>) {
    let world = World::with(ActorsConfig { commands_in_flight_max: 1, ..config.clone() }, DOCUMENTS);
    world.replica.hold();
    let taken = world.call(&[("ana", "m1")]);
    world.until("she is proposed", || world.replica.proposals() == 2);
    (world, taken)
}

#[test]
fn calls_wait_for_their_turn_and_are_taken_in_order() {
    let (world, taken) = busy(Duration::from_mins(1));
    let mut waiting = [["bob", "cid"], ["dan", "bob"]].map(|customers| {
        let events = customers.iter().map(|customer| sign_up(customer, "m1")).collect();
        Box::pin(world.shard.ingest(events, WhenParked::Retry))
    });
    assert!(waiting.iter_mut().all(|call| call.now_or_never().is_none()), "they are in flight in this order");
    // Two housekeeping ticks.
    std::thread::sleep(Duration::from_millis(1_100));
    assert_eq!(world.shard.status().active_customers, 1, "nobody else has begun");
    world.replica.release();
    let mut answers = world.wait(taken).unwrap();
    answers.extend(waiting.into_iter().flat_map(|call| world.wait(call)));
    let [first, second, third, fourth, repeat] = &answers[..] else { panic!("{answers:?}") };
    let taken = [first, second, third, fourth].map(|answer| match answer {
        EventAnswer::Accepted(taken) => taken.position.seq,
        other => panic!("{other:?}"),
    });
    assert!(taken.is_sorted(), "{taken:?}");
    assert_eq!(*repeat, EventAnswer::Duplicate);
}

#[test]
fn a_few_small_calls_pass_a_large_one_but_not_one_about_their_customer() {
    let (world, _taken) =
        busy_with(&ActorsConfig { turn_wait_max: Duration::from_mins(1), passing_calls_max: 1, ..config() });
    let mut calls = [&["a", "b", "c", "d", "e"][..], &["e"], &["f"], &["g"]].map(|customers| {
        Box::pin(
            world.shard.ingest(customers.iter().map(|customer| sign_up(customer, "m1")).collect(), WhenParked::Retry),
        )
    });
    assert!(calls.iter_mut().all(|call| call.now_or_never().is_none()), "they are in flight in this order");
    world.until("one has passed", || world.shard.status().active_customers >= 2);
    assert_eq!(world.shard.status().active_customers, 2);
    world.replica.release();
    let [large, same_customer, passed, _] = calls.map(|call| world.wait(call).remove(0));
    let (EventAnswer::Accepted(large), EventAnswer::Accepted(passed)) = (large, passed) else {
        panic!("both are taken")
    };
    assert!(passed.position.seq < large.position.seq);
    assert_eq!(same_customer, EventAnswer::Duplicate);
}

#[test]
fn whoever_waits_for_too_long_is_refused_and_others_are_taken_later() {
    let (world, taken) = busy(Duration::from_millis(50));
    assert_eq!(world.ingest(&[("bob", "m1")]), [retry(RetryReason::ShardBusy)]);
    assert_eq!(world.observer.refused(Bound::ShardQueue), 1);
    world.replica.release();
    assert!(matches!(world.wait(taken).unwrap()[..], [EventAnswer::Accepted(_)]));
    assert!(matches!(world.ingest(&[("bob", "m1")])[..], [EventAnswer::Accepted(_)]));
}

#[test]
fn whoever_waits_is_sent_away_when_leadership_is_lost() {
    let (world, _taken) = busy(Duration::from_mins(1));
    let mut waiting = Box::pin(world.shard.ingest(vec![sign_up("bob", "m1")], WhenParked::Retry));
    assert_eq!((&mut waiting).now_or_never(), None);
    world.replica.tell(Leadership::Following { leader: None });
    let answers = world.wait(waiting);
    assert!(matches!(answers[..], [EventAnswer::Retry { reason: RetryReason::NoLeader, .. }]), "{answers:?}");
}

#[test]
fn what_nobody_waits_for_any_more_is_not_begun() {
    let world = World::new();
    world.arbiters.next().spawn_fn(|| std::thread::sleep(Duration::from_millis(100)));
    let given_up = world.shard.ingest(vec![sign_up("ana", "m1")], WhenParked::Retry).now_or_never();
    assert!(given_up.is_none());
    assert!(matches!(world.ingest(&[("ana", "m1")])[..], [EventAnswer::Accepted(_)]), "the first call was not decided");
}

#[test]
fn customers_are_evicted_when_nothing_is_in_flight_and_come_back_as_they_were() {
    let world = World::with(ActorsConfig { idle_max: Duration::ZERO, ..config() }, DOCUMENTS);
    world.replica.hold();
    let call = world.call(&[("ana", "m1")]);
    // Two housekeeping ticks.
    std::thread::sleep(Duration::from_millis(1_100));
    assert_eq!(world.shard.status().active_customers, 1, "its decision is in flight");
    world.replica.release();
    world.wait(call).unwrap();
    world.until("it is evicted", || world.shard.status().active_customers == 0);
    assert_eq!(world.ingest(&[("ana", "m1")]), [EventAnswer::Duplicate]);
    assert_eq!(world.courier.log().len(), 1);
}

/// A message to whoever leaves after 100 payments.
const PAID_OFTEN: &str = "---\nkind: Journey\nid: thanks\ncategory: transactional\n\
    entry: {event: Left, where: {aggregate: {event: Paid, fn: count, is: {eq: 100}}}}\n\
    steps: [{id: mail, message: {channel: app, template: note}}]\n";

fn paid(number: usize) -> IngestEvent {
    named("ana", &format!("m{number}"), "Paid")
}

/// Whoever stays keeps the newest events, and the others are read once somebody asks about them.
#[test]
fn a_rule_finds_the_whole_past_of_whoever_stays() {
    let world = World::with(config(), &format!("{DOCUMENTS}{PAID_OFTEN}"));
    for number in 0..100 {
        world.ingest_all(vec![paid(number)]);
    }
    assert_eq!(world.observer.read_count(), 1, "she has stayed");
    for known in [0, 50] {
        assert_eq!(world.ingest_all(vec![paid(known)]), [EventAnswer::Duplicate]);
        assert_eq!(world.observer.read_count(), 2, "older events are read once, and stay then");
    }
    let left = world.ingest_all(vec![named("ana", "last", "Left"), paid(1)]);
    assert!(matches!(left[..], [EventAnswer::Accepted(_), EventAnswer::Duplicate]), "{left:?}");
    world.until_attempts(1);
    assert_eq!(world.observer.read_count(), 2);
}

/// Whoever comes back is read without their past, which is read once somebody asks about it.
#[test]
fn a_rule_finds_the_whole_past_of_whoever_comes_back() {
    let documents = format!("{DOCUMENTS}{PAID_OFTEN}");
    let world = World::with(ActorsConfig { idle_max: Duration::ZERO, ..config() }, &documents);
    let is_evicted = || world.until("it is evicted", || world.shard.status().active_customers == 0);
    for first in (0..100).step_by(20) {
        world.ingest_all((first..first + 20).map(paid).collect());
        is_evicted();
    }
    assert_eq!(world.ingest_all(vec![paid(0)]), [EventAnswer::Duplicate]);
    is_evicted();
    let left = world.ingest_all(vec![named("ana", "last", "Left"), paid(1)]);
    assert!(matches!(left[..], [EventAnswer::Accepted(_), EventAnswer::Duplicate]), "{left:?}");
    world.until_attempts(1);
}

#[test]
fn a_customer_who_cannot_be_read_is_refused_until_they_can_be() {
    let world = World::new();
    // An epoch ends if the shard cannot read its own rows: it has read them once it attempts messages and has asked everybody to look.
    world.ingest(&[("bob", "m1")]);
    world.until_attempts(1);
    world.until("everybody has looked", || !world.shard.status().adopting);
    world.replica.unreadable(true);
    assert_eq!(world.ingest(&[("ana", "m1")]), [retry(RetryReason::CustomerBusy)]);
    world.replica.unreadable(false);
    assert!(matches!(world.ingest(&[("ana", "m1")])[..], [EventAnswer::Accepted(_)]));
}

#[test]
fn customers_are_evicted_when_they_take_more_memory_than_there_is_and_come_back_as_they_were() {
    let few = 10 * Customer::new(CustomerId::new("ana").unwrap()).memory();
    let world = World::within(few, config(), DOCUMENTS);
    let ids: Vec<String> = (0..40).map(|number| format!("customer-{number}")).collect();
    let events: Vec<(&str, &str)> = ids.iter().map(|id| (id.as_str(), "m1")).collect();
    world.ingest(&events);
    world.until("it is said that they are too many", || world.shard.status().crowded);
    world.until_settled();
    world.until("most are evicted", || (1..10).contains(&world.shard.status().active_customers));
    assert!(world.ingest(&events).iter().all(|answer| *answer == EventAnswer::Duplicate));
}
