//! A send gets its provider slot first and its permit second.

use baton_customer::CustomerCommand;
use baton_model::profile::SendingPause;
use baton_model::text_id::Owner;

use super::world::{DOCUMENTS, SLOTS, START, World, a_while, config, named};

/// A shard whose provider has that many slots, on a channel that is at most once.
fn with_slots(slots: usize, documents: &str) -> World {
    let world = World::with(config(), &documents.replace("type: webhook", "type: webhook\nat_most_once: true"));
    world.courier.slots.forget_permits(SLOTS - slots);
    world
}

fn state(world: &World, customer: &str) -> &'static str {
    world.stored(customer).unwrap().sections().ledger.sends().iter().next().unwrap().state.name()
}

#[test]
fn a_send_that_waits_for_a_slot_writes_nothing_and_survives_a_leader_change() {
    let world = with_slots(0, DOCUMENTS);
    world.ingest(&[("ana", "m1")]);
    a_while();
    world.change_leader();
    world.clock.step_to("2024-01-08T09:10:00Z");
    a_while();
    assert_eq!((state(&world, "ana"), world.inputs("ana")), ("released", 1));
    world.courier.slots.add_permits(1);
    assert_eq!(world.until_attempts(1)[0].attempt, 1);
    world.until_settled();
    assert_eq!(state(&world, "ana"), "accepted");
}

#[test]
fn no_more_sends_have_a_permit_than_the_provider_has_slots() {
    let world = with_slots(2, DOCUMENTS);
    let customers = ["a", "b", "c", "d", "e", "f"];
    world.courier.open(false);
    world.ingest(&customers.map(|customer| (customer, "m1")));
    world.until_attempts(2);
    a_while();
    let mut states = customers.map(|customer| state(&world, customer));
    states.sort_unstable();
    assert_eq!(states, ["attempting", "attempting", "released", "released", "released", "released"]);
    world.courier.open(true);
    world.until_attempts(customers.len());
    world.until_settled();
    assert_eq!(customers.map(|customer| state(&world, customer)), ["accepted"; 6]);
}

#[test]
fn an_outcome_and_the_next_permit_share_a_commit() {
    let world = with_slots(1, DOCUMENTS);
    let customers = ["a", "b", "c"];
    world.courier.open(false);
    world.ingest(&customers.map(|customer| (customer, "m1")));
    world.until_attempts(1);
    a_while();
    world.replica.hold();
    world.courier.open(true);
    a_while();
    assert_eq!(world.courier.log().len(), 1, "no request before its permit is committed");
    world.replica.apply_held();
    world.until_attempts(2);
    let mut states = customers.map(|customer| state(&world, customer));
    states.sort_unstable();
    assert_eq!(states, ["accepted", "attempting", "released"]);
    world.replica.release();
}

#[test]
fn a_send_that_is_cancelled_while_it_waits_is_not_attempted_and_frees_its_slot() {
    let world = with_slots(0, &DOCUMENTS.replace("steps:", "exit: [{event: Left, reason: left}]\nsteps:"));
    world.ingest(&[("ana", "m1"), ("bob", "m1")]);
    world.ingest_all(vec![named("ana", "m2", "Left")]);
    world.courier.slots.add_permits(1);
    world.until_attempts(1);
    world.until_settled();
    assert_eq!((state(&world, "ana"), state(&world, "bob"), world.courier.log().len()), ("cancelled", "accepted", 1));
    world.until("the slot is free", || world.courier.slots.available_permits() == 1);
}

#[test]
fn a_customer_who_is_paused_while_a_send_waits_does_not_get_it() {
    let world = with_slots(0, DOCUMENTS);
    world.ingest(&[("ana", "m1")]);
    let pause = SendingPause {
        by: Owner::new("eve").unwrap(),
        reason: "a call".to_owned(),
        since: START.parse().unwrap(),
        until: None,
    };
    world.wait(world.shard.command("ana".parse().unwrap(), CustomerCommand::Pause(pause))).unwrap();
    world.courier.slots.add_permits(1);
    a_while();
    assert_eq!((state(&world, "ana"), world.courier.log().len()), ("deferred", 0));
}

#[test]
fn a_send_expires_although_no_slot_ever_becomes_free() {
    let world = with_slots(0, DOCUMENTS);
    world.ingest(&[("ana", "m1")]);
    a_while();
    world.clock.step_to("2024-03-08T09:00:00Z");
    world.until("it has expired", || state(&world, "ana") == "expired");
    assert!(world.courier.log().is_empty());
}
