//! Tests profile updates that arrive after newer ones, where the result depends on stored data: traits that an earlier
//! release stored without timestamps, and events that are only on disk.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_model::profile::Profile;

use super::*;
use crate::{CustomerSections, EventEntry, SectionSet, StoredCustomer, StoredSections};

/// Replaces the customer with one loaded from storage, whose trait `plan` is `free` and has no timestamp. Their last
/// decision was at the fixture's current time.
fn restore_with_untimed_trait(fixture: &mut Fixture) {
    fixture.apply(CustomerCommand::Ingest(Box::new(event("m1", EventKind::Track, "Seen"))));
    let CustomerSections { head, marks, timers, .. } = fixture.customer.sections();
    let profile = Profile { traits: traits("plan", "free"), ..Profile::default() };
    let sections =
        StoredSections { head: *head, profile, marks: marks.clone(), timers: timers.clone(), ..Default::default() };
    fixture.customer =
        Customer::restore(fixture.customer.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
}

fn traits(name: &str, value: &str) -> Fields {
    Fields::from_iter([(name.to_owned(), value.into())])
}

fn identify(id: &str, at: Timestamp, traits: Fields) -> CustomerCommand {
    let event = Event { traits, timestamp: Some(at), ..event(id, EventKind::Identify, "identify") };
    CustomerCommand::Ingest(Box::new(event))
}

fn plan(fixture: &Fixture) -> Option<&str> {
    fixture.customer.sections().profile.text_trait("plan")
}

#[test]
fn traits_without_a_timestamp_date_from_the_last_stored_decision() {
    let mut fixture = Fixture::new();
    restore_with_untimed_trait(&mut fixture);
    let stored_at = fixture.now;
    fixture.now += SignedDuration::from_hours(1);
    fixture.library.insert(Arc::new(publish(JOURNEY, 2)));
    assert_nothing_written(&fixture.apply(CustomerCommand::Adopt));
    let first = fixture.apply(CustomerCommand::Ingest(Box::new(event("m2", EventKind::Track, "Seen"))));
    assert!(first.sections.contains(SectionSet::PROFILE), "the trait's timestamp is stored");
    let second = fixture.apply(CustomerCommand::Ingest(Box::new(event("m3", EventKind::Track, "Seen"))));
    assert!(!second.sections.contains(SectionSet::PROFILE));

    fixture.apply(identify("m4", stored_at - SignedDuration::from_secs(1), traits("plan", "trial")));
    assert_eq!(plan(&fixture), Some("free"));
    fixture.apply(identify("m5", stored_at + SignedDuration::from_secs(1), traits("plan", "pro")));
    assert_eq!(plan(&fixture), Some("pro"));
}

/// Returns a command that ingests an event with the timestamp `at` and the time zone `zone` in its context.
fn event_in_zone(id: &str, at: Timestamp, zone: &str) -> CustomerCommand {
    let context = properties([("timezone", zone.into())]);
    CustomerCommand::Ingest(Box::new(Event { context, timestamp: Some(at), ..event(id, EventKind::Track, "Seen") }))
}

#[test]
fn a_late_time_zone_is_checked_against_the_events_on_disk() {
    let mut fixture = Fixture::new();
    let start = fixture.now;
    let mut events = Vec::new();
    for minute in 0..9 {
        fixture.now = start + SignedDuration::from_mins(minute);
        // Only the third event has a valid time zone.
        let zone = if minute == 2 { "Asia/Tokyo" } else { "Mars/Olympus" };
        let decision = fixture.apply(event_in_zone(&format!("m{minute}"), fixture.now, zone));
        events.extend(decision.history.iter().filter_map(EventEntry::from_input));
    }
    fixture.customer.evict_older_events();
    let on_disk = fixture.customer.events_on_disk();
    assert!(on_disk.contains(&3), "{on_disk:?}");

    let late = || event_in_zone("late", start + SignedDuration::from_secs(90), "Europe/Prague");
    assert_eq!(fixture.apply(late()).response, CommandResponse::EventsNeeded);
    events.retain(|event| on_disk.contains(&event.number.0));
    fixture.customer.load_events(events).unwrap();
    assert_eq!(fixture.apply(late()).response, CommandResponse::Ingest(IngestVerdict::Accepted));
    assert_eq!(fixture.customer.sections().profile.zone_name(), Some("Asia/Tokyo"));

    fixture.customer.evict_older_events();
    let newest = event_in_zone("new", fixture.now, "Europe/Prague");
    assert_eq!(
        fixture.apply(newest).response,
        CommandResponse::Ingest(IngestVerdict::Accepted),
        "the newest event needs no events from disk"
    );
    assert_eq!(fixture.customer.sections().profile.zone_name(), Some("Europe/Prague"));
}
