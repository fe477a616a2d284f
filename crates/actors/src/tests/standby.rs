//! A replica that comes to lead has cached whom events came for while another one did.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::events::EventAnswer;
use baton_ports::replica::Leadership;

use super::world::{DOCUMENTS, World, config};
use crate::ActorsConfig;
use crate::memory::Share;

#[test]
fn the_next_leader_reads_nobody_again_and_knows_what_was_decided_elsewhere() {
    let world = World::new();
    let leader = World::new();
    for each in [&world, &leader] {
        each.ingest(&[("ana", "m1"), ("ben", "m1")]);
        each.until_settled();
    }
    world.replica.stands_by();
    let known = leader.replica.batches().len();
    leader.ingest(&[("ana", "m2"), ("ana", "m3"), ("eve", "m1")]);
    leader.until_settled();
    world.until("the replica is the preferred successor", || !world.shard.status().leading);
    world.replica.hold_reads();
    for batch in &leader.replica.batches()[known..] {
        world.replica.write(&batch.writes);
    }
    world.until("two of them are to be read", || world.shard.status().customers_to_read == 2);
    world.replica.release_reads();
    world.until("two of them are cached", || world.observer.standby_count() == 2);
    assert_eq!(world.shard.status().customers_to_read, 0);

    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("the shard decides", || world.shard.status().leading);
    let read = world.observer.read_count();
    let answers = world.ingest(&[("ana", "m4"), ("eve", "m2")]);
    assert!(answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))), "{answers:?}");
    assert_eq!(world.observer.read_count(), read);
    assert_eq!(world.ingest(&[("ana", "m3"), ("eve", "m1")]), [EventAnswer::Duplicate, EventAnswer::Duplicate]);
    let read = world.observer.read_count();
    world.ingest(&[("ben", "m2")]);
    assert_eq!(world.observer.read_count(), read + 1, "nothing came for him meanwhile");
}

#[test]
fn a_customer_who_is_half_restored_is_not_cached() {
    let world = World::new();
    let leader = World::new();
    leader.ingest(&[("ana", "m1"), ("ben", "m1")]);
    leader.until_settled();
    let known = leader.replica.batches();
    leader.ingest(&[("eve", "m1")]);
    leader.until_settled();
    world.replica.stands_by();
    world.until("the replica is the preferred successor", || !world.shard.status().leading);
    world.replica.hold_reads();
    for row in known.iter().flat_map(|batch| &batch.writes) {
        world.replica.write(&[row.clone(), baton_storage::records::restored_write("backup")]);
    }
    for batch in &leader.replica.batches()[known.len()..] {
        world.replica.write(&batch.writes);
    }
    world.until("only eve is to be read", || world.shard.status().customers_to_read == 1);
}

#[test]
fn nobody_is_read_ahead_while_active_customers_take_all_the_memory() {
    const MEMORY: usize = 1 << 20;
    let world = World::within(MEMORY, config(), DOCUMENTS);
    let leader = World::new();
    leader.ingest(&[("ana", "m1"), ("ben", "m1")]);
    leader.until_settled();
    let known = leader.replica.batches();
    let mut others = Share::new(Arc::clone(&world.memory));
    others.note(MEMORY);
    world.replica.stands_by();
    world.until("the replica is the preferred successor", || !world.shard.status().leading);
    world.replica.hold_reads();
    for batch in &known {
        world.replica.write(&batch.writes);
    }
    others.note(0);
    leader.ingest(&[("eve", "m1")]);
    leader.until_settled();
    let later = &leader.replica.batches()[known.len()..];
    world.until("somebody is to be read once there is room", || {
        for batch in later {
            world.replica.write(&batch.writes);
        }
        world.shard.status().customers_to_read > 0
    });
    assert_eq!(world.shard.status().customers_to_read, 1, "ana and ben came while there was none");
}

#[test]
fn nobody_is_read_any_more_once_there_is_no_room() {
    const MEMORY: usize = 1 << 30;
    let world = World::within(MEMORY, config(), DOCUMENTS);
    let leader = World::new();
    let customers: Vec<String> = (0..100).map(|number| format!("customer-{number}")).collect();
    let events: Vec<(&str, &str)> = customers.iter().map(|customer| (customer.as_str(), "m1")).collect();
    leader.ingest(&events);
    leader.until_settled();
    world.replica.stands_by();
    world.until("the replica is the preferred successor", || !world.shard.status().leading);
    world.replica.hold_reads();
    leader.replica.batches().iter().for_each(|batch| world.replica.write(&batch.writes));
    world.until("all are to be read", || world.shard.status().customers_to_read == events.len());
    let mut others = Share::new(Arc::clone(&world.memory));
    others.note(MEMORY);
    world.until("nobody is", || world.shard.status().customers_to_read == 0);
}

#[test]
fn whoever_transfers_leadership_has_everybody_cached_should_it_come_back() {
    let world = World::new();
    let successor = World::new();
    for each in [&world, &successor] {
        each.ingest(&[("ana", "m1"), ("ben", "m1")]);
        each.until_settled();
    }
    let known = successor.replica.batches().len();
    successor.ingest(&[("ana", "m2")]);
    successor.until_settled();
    world.replica.hold_reads();
    let transfer = async {
        world.replica.stands_by();
        successor.replica.batches()[known..].iter().for_each(|batch| world.replica.write(&batch.writes));
    };
    world.transfer_leadership(transfer).unwrap();
    world.until("both are cached", || world.observer.standby_count() == 2);

    world.replica.release_reads();
    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("the shard decides", || world.shard.status().leading);
    let read = world.observer.read_count();
    let answers = world.ingest(&[("ana", "m3"), ("ben", "m2")]);
    assert!(answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))), "{answers:?}");
    assert_eq!(world.observer.read_count(), read);
    assert_eq!(world.ingest(&[("ana", "m2"), ("ben", "m1")]), [EventAnswer::Duplicate, EventAnswer::Duplicate]);
}

#[test]
fn whoever_is_asked_nothing_is_cached_also_if_leadership_goes_later_than_it_should() {
    let world = World::new();
    world.replica.is_to_lead();
    world.ingest(&[("ana", "m1"), ("ben", "m1")]);
    world.until_settled();
    world.transfer_leadership(async {}).unwrap();
    let is_accepted = || matches!(world.ingest(&[("ben", "m2")])[..], [EventAnswer::Accepted(_)]);
    world.until("the shard decides again", is_accepted);
    world.until_settled();
    world.replica.stands_by();
    world.until("ana is cached", || world.shard.status().standby_customers == 1);
    assert_eq!(world.shard.status().customers_to_read, 0, "no hand-off of ben is awaited");
}

#[test]
fn nobody_is_cached_about_whom_somebody_else_may_have_decided_before_the_transfer() {
    let world = World::new();
    let other = World::new();
    world.ingest(&[("ana", "m1")]);
    world.until_settled();
    other.ingest(&[("eve", "m1")]);
    other.until_settled();
    world.replica.is_overtaken();
    // If the shard has noticed by now, nothing is transferred.
    world.transfer_leadership(async { world.replica.stands_by() });
    world.replica.stands_by();
    world.until("leadership is lost", || !world.shard.status().leading);
    other.replica.batches().iter().for_each(|batch| world.replica.write(&batch.writes));
    world.until("somebody is cached", || world.observer.standby_count() > 0);
    assert_eq!(world.observer.standby_count(), 1, "only eve");
}

#[test]
fn whoever_decides_something_after_leadership_stayed_is_read_again_and_nobody_else() {
    let world = World::new();
    world.replica.is_to_lead();
    world.ingest(&[("ana", "m1"), ("ben", "m1")]);
    world.until_settled();
    world.transfer_leadership(async {}).unwrap();
    world.until("the shard decides again", || matches!(world.ingest(&[("ana", "m2")])[..], [EventAnswer::Accepted(_)]));
    world.replica.stands_by();
    world.until("ben is cached", || world.shard.status().standby_customers == 1);
    let read = world.observer.read_count();
    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("the shard leads", || world.shard.status().leading);
    world.ingest(&[("ana", "m3"), ("ben", "m2")]);
    assert_eq!(world.observer.read_count(), read + 1, "only ana is read");
}

#[test]
fn no_hand_off_is_awaited_of_who_was_evicted_during_the_transfer() {
    let world = World::with(ActorsConfig { active_customers_max: 1, ..config() }, DOCUMENTS);
    world.ingest(&[("ana", "m1"), ("ben", "m1")]);
    let transfer = async {
        while world.shard.status().active_customers != 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        world.replica.stands_by();
    };
    world.until_settled();
    world.transfer_leadership(transfer).unwrap();
    world.until("one is cached", || world.shard.status().standby_customers == 1);
    assert_eq!(world.shard.status().customers_to_read, 0);
}
