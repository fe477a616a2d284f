//! Tests the stored state of a customer's rules, in which a *track* caches the events that match a rule. It must avoid
//! reads of the history, be written only at *checkpoints* (every eighth event or other history row), and expire with
//! its events.
//!
//! `Fixture` applies each command to an in-memory customer and to reloaded copies, and asserts that they agree.

use super::*;
use crate::records::rules;
use crate::records::state::read_section;

const SEGMENTS: [&str; 5] = [
    "{aggregate: {event: Paid, property: total, fn: sum, within: 30d, is: {gte: 12}}}",
    "{did: {event: Paid, where: event.properties.total > 2, times: {at_least: 3}, within: 7d}}",
    "{did: {event: Viewed, where: event.properties.total == customer.traits.total, times: {at_most: 2}}}",
    "{sequence: {steps: [{event: Viewed}, {event: Paid}], strict: true, within: 1d}}",
    "{not: {did: {event: Viewed, where: event.properties.total > 3}}}",
];

impl Fixture {
    /// Publishes the rules of `SEGMENTS` whose index is set in the mask `bits`.
    fn publish(&mut self, bits: u8) {
        let chosen = SEGMENTS.iter().enumerate().filter(|(index, _)| bits & (1 << index) != 0);
        let segments = chosen.map(|(index, rule)| format!("{{kind: Segment, id: s{index}, rule: {rule}}}"));
        let all: Vec<_> = segments.chain(["{kind: Channel, id: app, type: webhook}".to_owned()]).collect();
        let documents = baton_journey::parse(&SourceText::new("test.yaml", &all.join("\n---\n"))).unwrap();
        let version = DefinitionsVersion(self.library.current().version.0 + 1);
        self.library.insert(Arc::new(baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()));
    }

    fn event_with_total(&mut self, name: &str, total: i64) -> CustomerCommand {
        self.event(EventKind::Track, name, &[("total", total.into())])
    }

    /// Returns the number of matches in all stored tracks, or `None` if no rule state is stored.
    fn stored_matches(&self) -> Option<usize> {
        let stored = read_section(&*self.rows, self.customer.id(), rules::SECTION, rules::read).unwrap()?;
        Some(stored.tracks.iter().map(|(_, track)| track.matches().len()).sum())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(16) })]
    #[test]
    fn stored_rule_state_gives_the_same_decisions(bytes in vec(any::<u8>(), 600)) {
        let mut fixture = Fixture::new();
        let mut choices = Choices::new(&bytes);
        fixture.publish(bytes[0]);
        for byte in &bytes[..140] {
            let total = choices.one_of(&[1, 2, 3, 4]);
            let command = match choices.one_of(&[0, 1, 1, 1, 2, 2, 2, 3, 3, 4]) {
                0 => fixture.event(EventKind::Identify, "identify", &[("total", total.into())]),
                1 => fixture.event_with_total("Paid", total),
                2 => fixture.event_with_total("Viewed", total),
                3 => fixture.event_with_total("Other", total),
                _ => {
                    fixture.publish(*byte);
                    CustomerCommand::Adopt
                }
            };
            fixture.apply_and_check(command);
            fixture.advance_hours(choices.one_of(&[0, 0, 1, 1, 7, 60]));
            if choices.one_of(&[true, false, false, false]) {
                fixture.standby = CustomerRows::from_customer(&fixture.evicting);
            }
        }
    }
}

#[test]
fn reloaded_customer_decides_without_reading_older_events() {
    let mut fixture = Fixture::new();
    fixture.publish(u8::MAX);
    for number in 0..150 {
        let command = fixture.event_with_total(["Paid", "Viewed", "Other"][number % 3], 3);
        if let Some(mut loaded) = load_customer_lazily(fixture.rows.as_ref(), fixture.customer.id()).unwrap() {
            let library = &fixture.library;
            let settings = &fixture.settings;
            let environment =
                DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: fixture.at };
            assert_eq!(
                loaded.apply(command.clone(), &environment).response,
                CommandResponse::Ingest(IngestVerdict::Accepted)
            );
            assert!(number < 40 || !loaded.events_on_disk().is_empty());
        }
        fixture.apply_and_check(command);
    }
}

#[test]
fn changed_tracks_are_written_at_checkpoints_and_expire_with_their_events() {
    let mut fixture = Fixture::new();
    fixture.publish(1);
    let mut writes = |name: &str| {
        let mut counts = [0, 0];
        for _ in 0..64 {
            let command = fixture.event_with_total(name, 0);
            let sections = fixture.apply_and_check(command).sections;
            counts[0] += usize::from(sections.contains(SectionSet::RULES));
            counts[1] += usize::from(sections.contains(SectionSet::RULES_POSITION));
        }
        counts
    };
    // Each pair counts how often the tracks were written, and how often only the number of the last event that they
    // cover. While the track is large, only every fourth checkpoint is taken.
    assert_eq!([writes("Paid"), writes("Other"), writes("Other")], [[7, 0], [1, 4], [0, 8]]);
    assert_eq!(fixture.stored_matches(), Some(64));
    fixture.advance_hours(24 * 420);
    fixture.apply_and_check(CustomerCommand::Wake);
    assert_eq!(fixture.stored_matches(), Some(0));
}

#[test]
fn a_customer_who_was_stored_without_rule_state_gets_it_from_their_history() {
    // The customer is of format 7, and has 40 of these events.
    let mut fixture = Fixture::with_recorded_rows("section-rows-without-rules-1.txt");
    fixture.publish(1);
    assert_eq!(fixture.stored_matches(), None);
    for _ in 40..70 {
        let command = fixture.event_with_total("Paid", 0);
        fixture.apply_and_check(command);
    }
    assert_eq!(fixture.stored_matches(), Some(63));
}
