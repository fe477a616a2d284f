//! Tests of the warm standby: the *preferred successor*, a follower that is next in line to lead, caches the customers
//! that receive events. A leader that transfers leadership *hands off* its customers to its own cache.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id). A second fixture plays the other node, and the tests copy its batches.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::events::EventOutcome;
use baton_ports::replica::ReplicaLeadership;

use super::fixture::{DOCUMENTS, Fixture, config, named_event};
use crate::ActorsConfig;
use crate::memory::MemoryShare;

#[test]
fn the_next_leader_uses_up_to_date_cached_customers_without_reads() {
    let fixture = Fixture::new();
    let leader = Fixture::new();
    for each in [&fixture, &leader] {
        each.ingest(&[("ana", "m1"), ("ben", "m1")]);
        each.until_settled();
    }
    fixture.replica.become_standby();
    let earlier_batches = leader.replica.batches().len();
    leader.ingest(&[("ana", "m2"), ("ana", "m3"), ("eve", "m1")]);
    leader.until_settled();
    fixture.until("the replica is the preferred successor", || !fixture.shard.status().leading);
    fixture.replica.pause_reads();
    for batch in &leader.replica.batches()[earlier_batches..] {
        fixture.replica.write(&batch.writes);
    }
    fixture.until("two of them are to be read", || fixture.shard.status().customers_to_read == 2);
    fixture.replica.resume_reads();
    fixture.until("two of them are cached", || fixture.observer.standby_count() == 2);
    assert_eq!(fixture.shard.status().customers_to_read, 0);

    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("this node leads", || fixture.shard.status().leading);
    let read = fixture.observer.read_count();
    let results = fixture.ingest(&[("ana", "m4"), ("eve", "m2")]);
    assert!(results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{results:?}");
    assert_eq!(fixture.observer.read_count(), read);
    assert_eq!(
        fixture.ingest(&[("ana", "m3"), ("eve", "m1")]),
        [EventOutcome::Duplicate(None), EventOutcome::Duplicate(None)]
    );
    let read = fixture.observer.read_count();
    fixture.ingest(&[("ben", "m2")]);
    assert_eq!(fixture.observer.read_count(), read + 1, "ben had no new event, so he was not cached");
}

#[test]
fn imported_customers_are_not_cached() {
    let fixture = Fixture::new();
    let leader = Fixture::new();
    let mut imported = named_event("ana", "m1", "Viewed");
    imported.event.historical = true;
    leader.ingest_all(vec![imported, named_event("ben", "m1", "Viewed")]);
    leader.until_settled();
    fixture.replica.become_standby();
    fixture.until("the replica is the preferred successor", || !fixture.shard.status().leading);
    let rows: Vec<_> = leader.replica.batches().into_iter().flat_map(|batch| batch.writes).collect();
    fixture.until("a customer is cached", || {
        fixture.replica.write(&rows);
        fixture.shard.status().standby_customers > 0
    });
    let status = fixture.shard.status();
    assert_eq!((status.standby_customers, status.customers_to_read), (1, 0), "only ben");
}

#[test]
fn a_customer_who_is_half_restored_is_not_cached() {
    let fixture = Fixture::new();
    let leader = Fixture::new();
    leader.ingest(&[("ana", "m1"), ("ben", "m1")]);
    leader.until_settled();
    let earlier_batches = leader.replica.batches();
    leader.ingest(&[("eve", "m1")]);
    leader.until_settled();
    fixture.replica.become_standby();
    fixture.until("the replica is the preferred successor", || !fixture.shard.status().leading);
    fixture.replica.pause_reads();
    for row in earlier_batches.iter().flat_map(|batch| &batch.writes) {
        fixture.replica.write(&[row.clone(), baton_storage::records::restored_write("backup")]);
    }
    for batch in &leader.replica.batches()[earlier_batches.len()..] {
        fixture.replica.write(&batch.writes);
    }
    fixture.until("only eve is to be read", || fixture.shard.status().customers_to_read == 1);
}

#[test]
fn nothing_is_cached_while_active_customers_use_all_memory() {
    const MEMORY: usize = 1 << 20;
    let fixture = Fixture::with_memory_limit(MEMORY, config(), DOCUMENTS);
    let leader = Fixture::new();
    leader.ingest(&[("ana", "m1"), ("ben", "m1")]);
    leader.until_settled();
    let earlier_batches = leader.replica.batches();
    let mut other_shards = MemoryShare::new(Arc::clone(&fixture.memory));
    other_shards.report_usage(MEMORY);
    fixture.replica.become_standby();
    fixture.until("the replica is the preferred successor", || !fixture.shard.status().leading);
    fixture.replica.pause_reads();
    for batch in &earlier_batches {
        fixture.replica.write(&batch.writes);
    }
    other_shards.report_usage(0);
    leader.ingest(&[("eve", "m1")]);
    leader.until_settled();
    let later = &leader.replica.batches()[earlier_batches.len()..];
    fixture.until("a read is queued once there is memory", || {
        for batch in later {
            fixture.replica.write(&batch.writes);
        }
        fixture.shard.status().customers_to_read > 0
    });
    assert_eq!(fixture.shard.status().customers_to_read, 1, "ana and ben were skipped while memory was full");
}

#[test]
fn pending_reads_are_cancelled_when_memory_runs_out() {
    const MEMORY: usize = 1 << 30;
    let fixture = Fixture::with_memory_limit(MEMORY, config(), DOCUMENTS);
    let leader = Fixture::new();
    let customers: Vec<String> = (0..100).map(|number| format!("customer-{number}")).collect();
    let events: Vec<(&str, &str)> = customers.iter().map(|customer| (customer.as_str(), "m1")).collect();
    leader.ingest(&events);
    leader.until_settled();
    fixture.replica.become_standby();
    fixture.until("the replica is the preferred successor", || !fixture.shard.status().leading);
    fixture.replica.pause_reads();
    leader.replica.batches().iter().for_each(|batch| fixture.replica.write(&batch.writes));
    fixture.until("all are to be read", || fixture.shard.status().customers_to_read == events.len());
    let mut other_shards = MemoryShare::new(Arc::clone(&fixture.memory));
    other_shards.report_usage(MEMORY);
    fixture.until("the reads are cancelled", || fixture.shard.status().customers_to_read == 0);
}

#[test]
fn a_transfer_leaves_all_active_customers_cached() {
    let fixture = Fixture::new();
    let successor = Fixture::new();
    for each in [&fixture, &successor] {
        each.ingest(&[("ana", "m1"), ("ben", "m1")]);
        each.until_settled();
    }
    let earlier_batches = successor.replica.batches().len();
    successor.ingest(&[("ana", "m2")]);
    successor.until_settled();
    fixture.replica.pause_reads();
    let transfer = async {
        fixture.replica.become_standby();
        successor.replica.batches()[earlier_batches..].iter().for_each(|batch| fixture.replica.write(&batch.writes));
    };
    fixture.transfer_leadership(transfer).unwrap();
    fixture.until("both are cached", || fixture.observer.standby_count() == 2);

    fixture.replica.resume_reads();
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("this node leads", || fixture.shard.status().leading);
    let read = fixture.observer.read_count();
    let results = fixture.ingest(&[("ana", "m3"), ("ben", "m2")]);
    assert!(results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{results:?}");
    assert_eq!(fixture.observer.read_count(), read);
    assert_eq!(
        fixture.ingest(&[("ana", "m2"), ("ben", "m1")]),
        [EventOutcome::Duplicate(None), EventOutcome::Duplicate(None)]
    );
}

#[test]
fn idle_customers_are_cached_even_if_the_transfer_completes_late() {
    let fixture = Fixture::new();
    fixture.replica.become_leader_candidate();
    fixture.ingest(&[("ana", "m1"), ("ben", "m1")]);
    fixture.until_settled();
    fixture.transfer_leadership(async {}).unwrap();
    let is_accepted = || matches!(fixture.ingest(&[("ben", "m2")])[..], [EventOutcome::Accepted(_)]);
    fixture.until("the shard decides again", is_accepted);
    fixture.until_settled();
    fixture.replica.become_standby();
    fixture.until("ana is cached", || fixture.shard.status().standby_customers == 1);
    assert_eq!(fixture.shard.status().customers_to_read, 0, "no hand-off of ben is awaited");
}

#[test]
fn nothing_is_handed_off_if_another_leader_was_already_active() {
    let fixture = Fixture::new();
    let other = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_settled();
    other.ingest(&[("eve", "m1")]);
    other.until_settled();
    fixture.replica.activate_other_leader();
    // If the shard has already noticed the other leader, the transfer does not run.
    fixture.transfer_leadership(async { fixture.replica.become_standby() });
    fixture.replica.become_standby();
    fixture.until("leadership is lost", || !fixture.shard.status().leading);
    other.replica.batches().iter().for_each(|batch| fixture.replica.write(&batch.writes));
    fixture.until("a customer is cached", || fixture.observer.standby_count() > 0);
    assert_eq!(fixture.observer.standby_count(), 1, "only eve");
}

#[test]
fn only_customers_with_a_command_after_a_failed_transfer_are_reloaded() {
    let fixture = Fixture::new();
    fixture.replica.become_leader_candidate();
    fixture.ingest(&[("ana", "m1"), ("ben", "m1")]);
    fixture.until_settled();
    fixture.transfer_leadership(async {}).unwrap();
    fixture.until("the shard decides again", || {
        matches!(fixture.ingest(&[("ana", "m2")])[..], [EventOutcome::Accepted(_)])
    });
    fixture.replica.become_standby();
    fixture.until("ben is cached", || fixture.shard.status().standby_customers == 1);
    let read = fixture.observer.read_count();
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("the shard leads", || fixture.shard.status().leading);
    fixture.ingest(&[("ana", "m3"), ("ben", "m2")]);
    assert_eq!(fixture.observer.read_count(), read + 1, "only ana is read");
}

#[test]
fn eviction_during_a_transfer_cancels_the_hand_off() {
    let fixture = Fixture::with(ActorsConfig { active_customers_max: 1, ..config() }, DOCUMENTS);
    fixture.ingest(&[("ana", "m1"), ("ben", "m1")]);
    let transfer = async {
        while fixture.shard.status().active_customers != 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        fixture.replica.become_standby();
    };
    fixture.until_settled();
    fixture.transfer_leadership(transfer).unwrap();
    fixture.until("one is cached", || fixture.shard.status().standby_customers == 1);
    assert_eq!(fixture.shard.status().customers_to_read, 0);
}
