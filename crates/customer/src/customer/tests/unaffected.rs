//! Tests that a journey which cannot admit a customer stores neither a refusal nor a schedule timer for them, and that
//! this optimisation loses no entries.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use super::*;

/// Returns a journey that ends immediately, with the extra YAML `fields`.
fn journey(id: &str, fields: &str) -> String {
    format!("---\n{{kind: Journey, id: {id}, category: transactional, steps: [{{id: done, exit: done}}], {fields}}}\n")
}

/// Publishes `documents`, and creates the customer with one event.
fn new_fixture(documents: &str) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(documents, 2)));
    fixture.apply(sign_up("first"));
    fixture
}

fn viewed(id: &str, shelf: &str) -> CustomerCommand {
    let properties = [("shelf".to_owned(), Value::from(shelf)), ("price".to_owned(), Value::Int(5))];
    let properties = properties.into_iter().collect();
    CustomerCommand::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, "Viewed") }))
}

fn entered_journeys(decision: &Decision) -> Vec<&str> {
    let entries = decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::Entered(_)));
    entries.filter_map(|record| Some(record.verdict.enrolled()?.journey.as_str())).collect()
}

fn has_schedule_timer(fixture: &Fixture) -> bool {
    fixture.customer.sections().timers.armed.contains_key(&TimerKey::Invitations)
}

/// Each expectation counts the stored refusals, the refusals derived on demand for an explanation, and the entries.
#[test]
fn a_refusal_is_stored_only_if_the_event_and_the_document_do_not_imply_it() {
    let ignored = (0, 1, 0);
    let stored = (1, 0, 0);
    let enters = (0, 0, 1);
    for (filter, more, expected) in [
        ("event.properties.shelf == 'tea'", "", enters),
        ("event.properties.shelf == 'jam'", "", ignored),
        ("event.properties.aisle == 'tea'", "", ignored),
        ("event.properties.price > 9", "", ignored),
        ("event.properties.shelf == 'jam' || event.properties.price == 5", "", enters),
        ("{not: event.properties.shelf == 'jam'}", "", enters),
        ("{any: [event.properties.shelf == 'jam', event.properties.price > 9]}", "", ignored),
        ("customer.id == 'ana' && event.properties.price > 9", "", ignored),
        ("{all: [{did: {event: Signed Up}}, event.properties.price > 9]}", "", ignored),
        ("customer.id == 'ben' && event.properties.price == 5", "", stored),
        ("customer.id == 'ana' || event.properties.price > 9", "", enters),
        ("{any: [{did: {event: Paid}}, event.properties.price > 9]}", "", stored),
        ("event.timestamp > now", "", stored),
        ("event.properties.price == 5", "audience: customer.id == 'ben'", stored),
        ("event.properties.price == 5", "valid: {from: '2025-01-01T00:00'}", stored),
        ("event.properties.price == 5", "valid: {until: '2024-01-01T00:00'}", ignored),
    ] {
        let mut fixture = new_fixture(&journey("one", &format!("entry: {{event: Viewed, where: {filter}}}, {more}")));
        let decision = fixture.apply(viewed("m-1", "tea"));
        let refusals =
            decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::EntryRefused { .. }));
        let derived = fixture.customer.clone().explain_ignored(&decision.history[0], None, &fixture.environment());
        assert_eq!((refusals.count(), derived.len(), entered_journeys(&decision).len()), expected, "{filter} {more}");
    }
}

#[test]
fn journeys_that_require_another_property_value_are_not_evaluated() {
    let decide = |count: usize| {
        let shelf = |n| {
            journey(&format!("j{n}"), &format!("entry: {{event: Viewed, where: event.properties.shelf == 's{n}'}}"))
        };
        new_fixture(&(0..count).map(shelf).collect::<String>()).apply(viewed("m-1", "s0"))
    };
    let one = decide(1);
    let many = decide(200);
    assert_eq!(entered_journeys(&many), ["j0"]);
    assert_eq!((many.work, many.records), (one.work, one.records));
}

#[test]
fn journeys_are_entered_by_priority_however_they_are_indexed() {
    let documents = [
        journey("a", "priority: 10, entry: {event: Viewed, where: event.properties.shelf == 'tea'}"),
        journey("b", "priority: 20, entry: {event: Viewed}"),
        journey("c", "priority: 30, entry: {event: Viewed, where: event.properties.shelf == 'tea'}"),
    ];
    assert_eq!(entered_journeys(&new_fixture(&documents.concat()).apply(viewed("m-1", "tea"))), ["c", "b", "a"]);
}

#[test]
fn only_customers_in_the_audience_have_a_schedule_timer() {
    let segment = "{kind: Segment, id: viewers, rule: {did: {event: Viewed, within: 1h}}}\n";
    for fields in [
        "entry: {schedule: {cron: '0 12 * * *', audience: {segment: viewers}}}",
        "entry: {schedule: {at: '2024-01-08T12:00', audience: {segment: viewers}}}",
        "entry: {schedule: {cron: '0 12 * * *'}}, audience: {segment: viewers}",
        "entry: {schedule: {cron: '0 12 * * *', audience: {did: {event: Viewed, within: 1h}}}}",
        "entry: {schedule: {cron: '0 12 * * *', audience: {all: [{segment: viewers}, event.name != '']}}}",
    ] {
        let documents = format!("{segment}{}", journey("news", fields));
        let mut fixture = new_fixture(&documents);
        assert!(!has_schedule_timer(&fixture), "{fields}");
        fixture.apply(viewed("m-1", "tea"));
        assert!(has_schedule_timer(&fixture), "{fields}");
        fixture.now += SignedDuration::from_hours(3);
        assert!(entered_journeys(&fixture.apply(CustomerCommand::Wake)).is_empty(), "{fields}");
        assert!(!has_schedule_timer(&fixture), "{fields}");
    }
}

#[test]
fn a_schedule_that_has_ended_has_no_timer() {
    let documents = journey("news", "entry: {schedule: {cron: '0 12 * * *'}}, valid: {until: '2024-01-01T00:00'}");
    assert!(!has_schedule_timer(&new_fixture(&documents)));
}

/// The customer is not yet in the segment, so the shard does not visit them after the publish. The segment's timer then
/// fires late.
#[test]
fn a_customer_who_joins_by_time_at_the_scheduled_instant_enters() {
    let segment = "{kind: Segment, id: late, rule: now >= timestamp('2024-01-08T12:00:00Z')}\n";
    let mut fixture = new_fixture(segment);
    let news = journey("news", "entry: {schedule: {at: '2024-01-08T12:00', audience: {segment: late}}}");
    fixture.library.insert(Arc::new(publish(&format!("{segment}{news}"), 3)));
    fixture.now += SignedDuration::from_hours(4);
    assert_eq!(entered_journeys(&fixture.apply(CustomerCommand::Wake)), ["news"]);
}

#[test]
fn a_late_timer_ignores_scheduled_times_before_the_publish() {
    let segment = "{kind: Segment, id: late, rule: now >= timestamp('2024-01-08T10:00:00Z')}\n";
    let news = journey("news", "entry: {schedule: {cron: '0 12 * * *', audience: {segment: late}}}");
    for (published_at, entries) in [("2024-01-08T11:00:00Z", 1), ("2024-01-08T12:30:00Z", 0)] {
        let mut fixture = new_fixture(segment);
        let mut published = publish(&format!("{segment}{news}"), 3);
        published.scheduled_since.insert("news".parse().unwrap(), published_at.parse().unwrap());
        fixture.library.insert(Arc::new(published));
        fixture.now += SignedDuration::from_hours(4);
        assert_eq!(entered_journeys(&fixture.apply(CustomerCommand::Wake)).len(), entries, "{published_at}");
        assert!(has_schedule_timer(&fixture));
    }
}

#[test]
fn a_customer_who_picks_up_a_publish_late_still_gets_the_scheduled_entry() {
    let news = journey("news", "entry: {schedule: {cron: '0 12 * * *'}}");
    for (published_at, entries) in [("2024-01-08T11:00:00Z", 1), ("2024-01-08T12:30:00Z", 0)] {
        let mut fixture = new_fixture("");
        let mut published = publish(&news, 3);
        published.scheduled_since.insert("news".parse().unwrap(), published_at.parse().unwrap());
        fixture.library.insert(Arc::new(published));
        fixture.now += SignedDuration::from_hours(4);
        let at_once = entered_journeys(&fixture.apply(CustomerCommand::Adopt)).len();
        fixture.now += SignedDuration::from_secs(1);
        assert_eq!(at_once + entered_journeys(&fixture.apply(CustomerCommand::Wake)).len(), entries, "{published_at}");
    }
}
