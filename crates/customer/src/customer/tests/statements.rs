//! Statements that come later than newer ones, where that depends on what is stored.

use baton_model::profile::Profile;

use super::*;
use crate::{EventAtRest, SectionSet, Sections, Stored, StoredSections};

/// A customer with some traits, who decided last at the bench's instant.
fn stored_before(bench: &mut Bench) {
    bench.apply(Command::Ingest(Box::new(event("m1", EventKind::Track, "Seen"))));
    let Sections { head, marks, timers, .. } = bench.customer.sections();
    let profile = Profile { traits: traits("plan", "free"), ..Profile::default() };
    let sections =
        StoredSections { head: *head, profile, marks: marks.clone(), timers: timers.clone(), ..Default::default() };
    bench.customer = Customer::restore(bench.customer.id().clone(), Stored { sections, ..Stored::default() });
}

fn traits(name: &str, value: &str) -> Fields {
    Fields::from_iter([(name.to_owned(), value.into())])
}

fn identify(id: &str, at: Timestamp, traits: Fields) -> Command {
    let event = Event { traits, timestamp: Some(at), ..event(id, EventKind::Identify, "identify") };
    Command::Ingest(Box::new(event))
}

fn plan(bench: &Bench) -> Option<&str> {
    bench.customer.sections().profile.text_trait("plan")
}

#[test]
fn traits_stored_without_a_time_were_stated_at_the_newest_decision_by_then() {
    let mut bench = Bench::new();
    stored_before(&mut bench);
    let stored_at = bench.now;
    bench.now += SignedDuration::from_hours(1);
    bench.library.insert(Arc::new(publish(JOURNEY, 2)));
    assert_nothing_written(&bench.apply(Command::Adopt));
    let first = bench.apply(Command::Ingest(Box::new(event("m2", EventKind::Track, "Seen"))));
    assert!(first.sections.contains(SectionSet::PROFILE), "the time is stored");
    let second = bench.apply(Command::Ingest(Box::new(event("m3", EventKind::Track, "Seen"))));
    assert!(!second.sections.contains(SectionSet::PROFILE));

    bench.apply(identify("m4", stored_at - SignedDuration::from_secs(1), traits("plan", "trial")));
    assert_eq!(plan(&bench), Some("free"));
    bench.apply(identify("m5", stored_at + SignedDuration::from_secs(1), traits("plan", "pro")));
    assert_eq!(plan(&bench), Some("pro"));
}

#[test]
fn nodes_that_have_no_place_for_times_get_no_rows_for_them() {
    let mut bench = Bench::new();
    stored_before(&mut bench);
    bench.settings.format = DataFormat::ENCODED_SENDS;
    let first = bench.apply(Command::Ingest(Box::new(event("m2", EventKind::Track, "Seen"))));
    assert!(!first.sections.contains(SectionSet::PROFILE));
    bench.apply(identify("m3", bench.now - SignedDuration::from_secs(1), traits("plan", "trial")));
    assert_eq!(plan(&bench), Some("free"));
}

/// An event from a place, as it comes now.
fn seen(id: &str, at: Timestamp, zone: &str) -> Command {
    let context = properties([("timezone", zone.into())]);
    Command::Ingest(Box::new(Event { context, timestamp: Some(at), ..event(id, EventKind::Track, "Seen") }))
}

#[test]
fn where_somebody_was_since_is_asked_of_the_events_on_disk() {
    let mut bench = Bench::new();
    let began = bench.now;
    let mut events = Vec::new();
    for minute in 0..9 {
        bench.now = began + SignedDuration::from_mins(minute);
        let zone = if minute == 2 { "Asia/Tokyo" } else { "Mars/Olympus" };
        let decision = bench.apply(seen(&format!("m{minute}"), bench.now, zone));
        events.extend(decision.history.iter().filter_map(EventAtRest::of_input));
    }
    bench.customer.evict_older_events();
    let on_disk = bench.customer.events_on_disk();
    assert!(on_disk.contains(&3), "{on_disk:?}");

    let late = || seen("late", began + SignedDuration::from_secs(90), "Europe/Prague");
    assert_eq!(bench.apply(late()).answer, Answer::EventsNeeded);
    events.retain(|event| on_disk.contains(&event.number.0));
    bench.customer.take_events(events).unwrap();
    assert_eq!(bench.apply(late()).answer, Answer::Ingest(IngestAnswer::Accepted));
    assert_eq!(bench.customer.sections().profile.zone_name(), Some("Asia/Tokyo"));

    bench.customer.evict_older_events();
    let newest = seen("new", bench.now, "Europe/Prague");
    assert_eq!(bench.apply(newest).answer, Answer::Ingest(IngestAnswer::Accepted), "nobody asks for a past");
    assert_eq!(bench.customer.sections().profile.zone_name(), Some("Europe/Prague"));
}
