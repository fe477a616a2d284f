//! Documents that concern everybody reach customers to whom nothing happens, each once, also when the leader changes on the way.

use std::collections::BTreeMap;

use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_ports::replica::Leadership;
use baton_storage::records;

use super::world::{DOCUMENTS, World, named};

const EVERYBODY: &str = "
---
kind: Segment
id: known
rule: {did: {event: Signed Up}}
";

/// More than are asked at once.
const CUSTOMERS: usize = 600;

fn sign_up_all(world: &World) {
    let names: Vec<String> = (0..CUSTOMERS).map(|number| format!("c{number}")).collect();
    let events: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "m1")).collect();
    world.ingest(&events);
}

fn until_everybody_has_looked(world: &World, version: u64) {
    let everybody = || records::adoption(&world.replica.rows()).unwrap().everybody;
    world.until("everybody has looked", || everybody() == DefinitionsVersion(version));
}

fn size(world: &World) -> u64 {
    let sizes: BTreeMap<_, _> = records::segment_sizes(&world.replica.rows()).unwrap();
    sizes.get("known").copied().unwrap_or_default()
}

#[test]
fn a_new_segment_has_everybody_who_belongs_to_it_and_knows_how_many_they_are() {
    let world = World::new();
    sign_up_all(&world);
    world.publish(&format!("{DOCUMENTS}{EVERYBODY}"), DefinitionsVersion(2));
    until_everybody_has_looked(&world, 2);
    assert!(!world.shard.status().adopting);
    assert_eq!(size(&world), CUSTOMERS as u64);
    let members = records::members(&world.replica.rows(), &"known".parse().unwrap(), None, CUSTOMERS + 1).unwrap();
    assert_eq!(members.len(), CUSTOMERS);
    let behind = records::members(&world.replica.rows(), &"known".parse().unwrap(), Some(&members[9]), 2).unwrap();
    assert_eq!(behind, members[10..12]);

    world.ingest(&[("late", "m1")]);
    assert_eq!(size(&world), CUSTOMERS as u64 + 1);
    world.publish(DOCUMENTS, DefinitionsVersion(3));
    until_everybody_has_looked(&world, 3);
    assert_eq!(size(&world), 0, "the segment is gone");
}

#[test]
fn the_next_leader_continues_the_adoption() {
    let world = World::new();
    sign_up_all(&world);
    world.publish(&format!("{DOCUMENTS}{EVERYBODY}"), DefinitionsVersion(2));
    world.until("some have looked", || size(&world) > 0);
    let epoch = world.shard.status().epoch;
    world.replica.tell(Leadership::Leading { term: epoch.0 + 1 });
    world.until_epoch_after(epoch);
    until_everybody_has_looked(&world, 2);
    assert_eq!(size(&world), CUSTOMERS as u64);
}

#[test]
fn what_concerns_nobody_in_particular_waits_for_the_next_event() {
    let world = World::new();
    world.ingest(&[("ana", "m1")]);
    world.until_attempts(1);
    world.until_settled();
    let inputs = world.inputs("ana");
    world.publish(&DOCUMENTS.replace("{for: 1d}", "{for: 2d}"), DefinitionsVersion(2));
    world.ingest(&[("bob", "m1")]);
    assert_eq!(world.inputs("ana"), inputs);
    assert_eq!(records::adoption(&world.replica.rows()).unwrap().everybody, DefinitionsVersion(0));
}

#[test]
fn documents_that_are_taken_back_are_looked_at_all_the_same() {
    let world = World::new();
    sign_up_all(&world);
    world.publish(&format!("{DOCUMENTS}{EVERYBODY}"), DefinitionsVersion(2));
    world.until("some have looked", || size(&world) > 0);
    world.publish(DOCUMENTS, DefinitionsVersion(3));
    until_everybody_has_looked(&world, 3);
    assert_eq!(size(&world), 0, "nobody stays in a segment that is gone");
}

/// Two segments with 60 members together, and then a schedule for both. Returns how many decisions were made before it.
fn schedule_for_members(world: &World) -> usize {
    let segments = format!(
        "{DOCUMENTS}---\n{{kind: Segment, id: a, rule: {{did: {{event: A}}}}}}\n---\n{{kind: Segment, id: b, rule: {{did: {{event: B}}}}}}\n"
    );
    world.publish(&segments, DefinitionsVersion(2));
    until_everybody_has_looked(world, 2);
    for (name, step) in [("Other", 1), ("A", 15), ("B", 20)] {
        world.ingest_all((0..CUSTOMERS).step_by(step).map(|number| named(&format!("c{number}"), name, name)).collect());
    }
    let decided = world.observer.decided_count();
    let news = "{kind: Journey, id: news, category: transactional, steps: [{id: done, exit: done}],
        entry: {schedule: {cron: '0 12 * * *', audience: {any: [{segment: a}, {segment: b}]}}}}";
    world.publish(&format!("{segments}---\n{news}"), DefinitionsVersion(3));
    decided
}

fn invited(world: &World) -> usize {
    let timers = records::timers(&world.replica.rows()).map(Result::unwrap);
    timers.filter(|(.., timer)| *timer == baton_customer::TimerKey::Invitations).count()
}

#[test]
fn a_schedule_for_segments_reaches_only_their_members() {
    let world = World::new();
    let before = schedule_for_members(&world);
    until_everybody_has_looked(&world, 3);
    assert_eq!((invited(&world), world.observer.decided_count() - before), (60, 60));
}

#[test]
fn the_next_leader_reaches_the_remaining_members() {
    let world = World::new();
    schedule_for_members(&world);
    world.until("some are invited", || invited(&world) > 0);
    world.change_leader();
    until_everybody_has_looked(&world, 3);
    assert_eq!(invited(&world), 60);
}

#[test]
fn a_schedule_reaches_all_customers_while_an_older_node_may_lead() {
    let world = World::new();
    world.set_format(DataFormat(7));
    schedule_for_members(&world);
    until_everybody_has_looked(&world, 3);
    assert_eq!(invited(&world), CUSTOMERS);
}
