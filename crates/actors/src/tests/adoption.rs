//! Tests of *adoption*, the scan that applies newly published documents to idle customers. It must reach each customer
//! once, even if the leader changes.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id).

use std::collections::BTreeMap;

use baton_model::ids::DefinitionsVersion;
use baton_ports::replica::ReplicaLeadership;
use baton_storage::records;

use super::fixture::{DOCUMENTS, Fixture, named_event};

const SEGMENT_OF_ALL: &str = "
---
kind: Segment
id: known
rule: {did: {event: Signed Up}}
";

/// More than one page of the scan.
const CUSTOMERS: usize = 600;

fn sign_up_all(fixture: &Fixture) {
    let names: Vec<String> = (0..CUSTOMERS).map(|number| format!("c{number}")).collect();
    let events: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "m1")).collect();
    fixture.ingest(&events);
}

fn until_adopted(fixture: &Fixture, version: u64) {
    let adopted_version = || records::adoption(&fixture.replica.rows()).unwrap().adopted_by_all;
    fixture.until("all customers have adopted the documents", || adopted_version() == DefinitionsVersion(version));
}

fn segment_size(fixture: &Fixture) -> u64 {
    let sizes: BTreeMap<_, _> = records::segment_sizes(&fixture.replica.rows()).unwrap();
    sizes.get("known").copied().unwrap_or_default()
}

#[test]
fn a_new_segment_includes_and_counts_existing_customers() {
    let fixture = Fixture::new();
    sign_up_all(&fixture);
    fixture.publish(&format!("{DOCUMENTS}{SEGMENT_OF_ALL}"), DefinitionsVersion(2));
    until_adopted(&fixture, 2);
    assert!(!fixture.shard.status().adopting);
    assert_eq!(segment_size(&fixture), CUSTOMERS as u64);
    let members = records::members(&fixture.replica.rows(), &"known".parse().unwrap(), None, CUSTOMERS + 1).unwrap();
    assert_eq!(members.len(), CUSTOMERS);
    let next_page = records::members(&fixture.replica.rows(), &"known".parse().unwrap(), Some(&members[9]), 2).unwrap();
    assert_eq!(next_page, members[10..12]);

    fixture.ingest(&[("late", "m1")]);
    assert_eq!(segment_size(&fixture), CUSTOMERS as u64 + 1);
    fixture.publish(DOCUMENTS, DefinitionsVersion(3));
    until_adopted(&fixture, 3);
    assert_eq!(segment_size(&fixture), 0, "the segment is gone");
}

#[test]
fn the_next_leader_continues_the_adoption() {
    let fixture = Fixture::new();
    sign_up_all(&fixture);
    fixture.publish(&format!("{DOCUMENTS}{SEGMENT_OF_ALL}"), DefinitionsVersion(2));
    fixture.until("some customers have adopted the documents", || segment_size(&fixture) > 0);
    let epoch = fixture.shard.status().epoch;
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: epoch.0 + 1 });
    fixture.until_epoch_after(epoch);
    until_adopted(&fixture, 2);
    assert_eq!(segment_size(&fixture), CUSTOMERS as u64);
}

#[test]
fn a_publish_that_affects_no_idle_customer_starts_no_scan() {
    let fixture = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    let inputs = fixture.input_count("ana");
    fixture.publish(&DOCUMENTS.replace("{for: 1d}", "{for: 2d}"), DefinitionsVersion(2));
    fixture.ingest(&[("bob", "m1")]);
    assert_eq!(fixture.input_count("ana"), inputs);
    assert_eq!(records::adoption(&fixture.replica.rows()).unwrap().adopted_by_all, DefinitionsVersion(0));
}

#[test]
fn a_publish_that_is_reverted_during_adoption_leaves_no_members() {
    let fixture = Fixture::new();
    sign_up_all(&fixture);
    fixture.publish(&format!("{DOCUMENTS}{SEGMENT_OF_ALL}"), DefinitionsVersion(2));
    fixture.until("some customers have adopted the documents", || segment_size(&fixture) > 0);
    fixture.publish(DOCUMENTS, DefinitionsVersion(3));
    until_adopted(&fixture, 3);
    assert_eq!(segment_size(&fixture), 0, "a deleted segment has no members");
}

/// Publishes two segments with 60 members in total, and then a scheduled journey for both. Returns the number of
/// decisions made before that journey was published.
fn schedule_for_members(fixture: &Fixture) -> usize {
    let segments = format!(
        "{DOCUMENTS}---\n{{kind: Segment, id: a, rule: {{did: {{event: A}}}}}}\n---\n{{kind: Segment, id: b, rule: {{did: {{event: B}}}}}}\n"
    );
    fixture.publish(&segments, DefinitionsVersion(2));
    until_adopted(fixture, 2);
    for (name, step) in [("Other", 1), ("A", 15), ("B", 20)] {
        fixture.ingest_all(
            (0..CUSTOMERS).step_by(step).map(|number| named_event(&format!("c{number}"), name, name)).collect(),
        );
    }
    let decided = fixture.observer.decided_count();
    let news = "{kind: Journey, id: news, category: transactional, steps: [{id: done, exit: done}],
        entry: {schedule: {cron: '0 12 * * *', audience: {any: [{segment: a}, {segment: b}]}}}}";
    fixture.publish(&format!("{segments}---\n{news}"), DefinitionsVersion(3));
    decided
}

/// Returns how many customers have a timer to enter a scheduled journey.
fn invitation_timers(fixture: &Fixture) -> usize {
    let timers = records::timers(&fixture.replica.rows()).map(Result::unwrap);
    timers.filter(|(.., timer)| *timer == baton_customer::TimerKey::Invitations).count()
}

#[test]
fn a_schedule_for_segments_reaches_only_their_members() {
    let fixture = Fixture::new();
    let before = schedule_for_members(&fixture);
    until_adopted(&fixture, 3);
    assert_eq!((invitation_timers(&fixture), fixture.observer.decided_count() - before), (60, 60));
}

#[test]
fn the_next_leader_reaches_the_remaining_members() {
    let fixture = Fixture::new();
    schedule_for_members(&fixture);
    fixture.until("some are invited", || invitation_timers(&fixture) > 0);
    fixture.change_leader();
    until_adopted(&fixture, 3);
    assert_eq!(invitation_timers(&fixture), 60);
}
