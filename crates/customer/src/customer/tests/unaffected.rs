//! Journeys that cannot admit a customer write nothing for them: no refusal, and no timer.

use super::*;

fn journey(id: &str, fields: &str) -> String {
    format!("---\n{{kind: Journey, id: {id}, category: transactional, steps: [{{id: done, exit: done}}], {fields}}}\n")
}

/// A known customer, under these documents.
fn bench(documents: &str, format: DataFormat) -> Bench {
    let mut bench = Bench::new();
    bench.settings.format = format;
    bench.library.insert(Arc::new(publish(documents, 2)));
    bench.apply(sign_up("first"));
    bench
}

fn viewed(id: &str, shelf: &str) -> Command {
    let properties = [("shelf".to_owned(), Value::from(shelf)), ("price".to_owned(), Value::Int(5))];
    let properties = properties.into_iter().collect();
    Command::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, "Viewed") }))
}

fn entered(decision: &Decision) -> Vec<&str> {
    let entries = decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::Entered(_)));
    entries.filter_map(|record| Some(record.verdict.enrolled()?.journey.as_str())).collect()
}

fn has_schedule_timer(bench: &Bench) -> bool {
    bench.customer.sections().timers.armed.contains_key(&TimerKey::Invitations)
}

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
        let mut bench =
            bench(&journey("one", &format!("entry: {{event: Viewed, where: {filter}}}, {more}")), DataFormat::NEWEST);
        let decision = bench.apply(viewed("m-1", "tea"));
        let refusals =
            decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::EntryRefused { .. }));
        let derived = bench.customer.clone().explain_ignored(&decision.history[0], None, &bench.environment());
        assert_eq!((refusals.count(), derived.len(), entered(&decision).len()), expected, "{filter} {more}");
    }
}

#[test]
fn journeys_that_require_another_property_value_are_not_evaluated() {
    let decide = |count: usize| {
        let shelf = |n| {
            journey(&format!("j{n}"), &format!("entry: {{event: Viewed, where: event.properties.shelf == 's{n}'}}"))
        };
        bench(&(0..count).map(shelf).collect::<String>(), DataFormat::NEWEST).apply(viewed("m-1", "s0"))
    };
    let one = decide(1);
    let many = decide(200);
    assert_eq!(entered(&many), ["j0"]);
    assert_eq!((many.work, many.records), (one.work, one.records));
}

#[test]
fn journeys_are_entered_by_priority_however_they_are_indexed() {
    let documents = [
        journey("a", "priority: 10, entry: {event: Viewed, where: event.properties.shelf == 'tea'}"),
        journey("b", "priority: 20, entry: {event: Viewed}"),
        journey("c", "priority: 30, entry: {event: Viewed, where: event.properties.shelf == 'tea'}"),
    ];
    assert_eq!(entered(&bench(&documents.concat(), DataFormat::NEWEST).apply(viewed("m-1", "tea"))), ["c", "b", "a"]);
}

#[test]
fn only_a_candidate_of_a_schedule_has_its_timer() {
    let segment = "{kind: Segment, id: viewers, rule: {did: {event: Viewed, within: 1h}}}\n";
    for fields in [
        "entry: {schedule: {cron: '0 12 * * *', audience: {segment: viewers}}}",
        "entry: {schedule: {at: '2024-01-08T12:00', audience: {segment: viewers}}}",
        "entry: {schedule: {cron: '0 12 * * *'}}, audience: {segment: viewers}",
        "entry: {schedule: {cron: '0 12 * * *', audience: {did: {event: Viewed, within: 1h}}}}",
        "entry: {schedule: {cron: '0 12 * * *', audience: {all: [{segment: viewers}, event.name != '']}}}",
    ] {
        let documents = format!("{segment}{}", journey("news", fields));
        assert!(has_schedule_timer(&bench(&documents, DataFormat(7))), "an older leader would not arm it: {fields}");
        let mut bench = bench(&documents, DataFormat::NEWEST);
        assert!(!has_schedule_timer(&bench), "{fields}");
        bench.apply(viewed("m-1", "tea"));
        assert!(has_schedule_timer(&bench), "{fields}");
        bench.now += SignedDuration::from_hours(3);
        assert!(entered(&bench.apply(Command::Wake)).is_empty(), "{fields}");
        assert!(!has_schedule_timer(&bench), "{fields}");
    }
}

#[test]
fn a_schedule_that_has_ended_has_no_timer() {
    let documents = journey("news", "entry: {schedule: {cron: '0 12 * * *'}}, valid: {until: '2024-01-01T00:00'}");
    assert!(!has_schedule_timer(&bench(&documents, DataFormat::NEWEST)));
}

/// The publish does not reach the customer, who is no member yet, and the timer of the segment fires late.
#[test]
fn a_customer_who_joins_by_time_at_the_scheduled_instant_enters() {
    let segment = "{kind: Segment, id: late, rule: now >= timestamp('2024-01-08T12:00:00Z')}\n";
    let mut bench = bench(segment, DataFormat::NEWEST);
    let news = journey("news", "entry: {schedule: {at: '2024-01-08T12:00', audience: {segment: late}}}");
    bench.library.insert(Arc::new(publish(&format!("{segment}{news}"), 3)));
    bench.now += SignedDuration::from_hours(4);
    assert_eq!(entered(&bench.apply(Command::Wake)), ["news"]);
}

#[test]
fn an_overdue_timer_does_not_reach_a_scheduled_time_before_the_journey_was_published() {
    let segment = "{kind: Segment, id: late, rule: now >= timestamp('2024-01-08T10:00:00Z')}\n";
    let news = journey("news", "entry: {schedule: {cron: '0 12 * * *', audience: {segment: late}}}");
    for (published_at, entries) in [("2024-01-08T11:00:00Z", 1), ("2024-01-08T12:30:00Z", 0)] {
        let mut bench = bench(segment, DataFormat::NEWEST);
        let mut published = publish(&format!("{segment}{news}"), 3);
        published.scheduled_since.insert("news".parse().unwrap(), published_at.parse().unwrap());
        bench.library.insert(Arc::new(published));
        bench.now += SignedDuration::from_hours(4);
        assert_eq!(entered(&bench.apply(Command::Wake)).len(), entries, "{published_at}");
        assert!(has_schedule_timer(&bench));
    }
}

#[test]
fn a_customer_whom_the_shard_reaches_late_still_gets_a_recurring_issue() {
    let news = journey("news", "entry: {schedule: {cron: '0 12 * * *'}}");
    for (published_at, entries) in [("2024-01-08T11:00:00Z", 1), ("2024-01-08T12:30:00Z", 0)] {
        let mut bench = bench("", DataFormat::NEWEST);
        let mut published = publish(&news, 3);
        published.scheduled_since.insert("news".parse().unwrap(), published_at.parse().unwrap());
        bench.library.insert(Arc::new(published));
        bench.now += SignedDuration::from_hours(4);
        let at_once = entered(&bench.apply(Command::Adopt)).len();
        bench.now += SignedDuration::from_secs(1);
        assert_eq!(at_once + entered(&bench.apply(Command::Wake)).len(), entries, "{published_at}");
    }
}
