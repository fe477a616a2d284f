//! The state of rules in rows: it spares the history, is written rarely, and leaves with its events.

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

impl Life {
    /// Publishes the segments whose bits are set.
    fn publish(&mut self, bits: u8) {
        let chosen = SEGMENTS.iter().enumerate().filter(|(index, _)| bits & (1 << index) != 0);
        let segments = chosen.map(|(index, rule)| format!("{{kind: Segment, id: s{index}, rule: {rule}}}"));
        let all: Vec<_> = segments.chain(["{kind: Channel, id: app, type: webhook}".to_owned()]).collect();
        let documents = baton_journey::parse(&Source::new("test.yaml", &all.join("\n---\n"))).unwrap();
        let version = DefinitionsVersion(self.library.current().version.0 + 1);
        self.library.insert(Arc::new(baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()));
    }

    fn track(&mut self, name: &str, total: i64) -> CustomerCommand {
        self.event(EventKind::Track, name, &[("total", total.into())])
    }

    fn stored_matches(&self) -> Option<usize> {
        let stored = read_section(&*self.rows, self.customer.id(), rules::SECTION, rules::read).unwrap()?;
        Some(stored.tracks.iter().map(|(_, track)| track.matches().len()).sum())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(16) })]
    #[test]
    fn stored_rule_state_decides_as_that_in_memory(bytes in vec(any::<u8>(), 600)) {
        let (mut life, mut choices) = (Life::new(), Choices::new(&bytes));
        life.publish(bytes[0]);
        for byte in &bytes[..140] {
            let total = choices.one_of(&[1, 2, 3, 4]);
            let command = match choices.one_of(&[0, 1, 1, 1, 2, 2, 2, 3, 3, 4]) {
                0 => life.event(EventKind::Identify, "identify", &[("total", total.into())]),
                1 => life.track("Paid", total),
                2 => life.track("Viewed", total),
                3 => life.track("Other", total),
                _ => {
                    life.publish(*byte);
                    CustomerCommand::Adopt
                }
            };
            life.command(command);
            life.pass(choices.one_of(&[0, 0, 1, 1, 7, 60]));
            if choices.one_of(&[true, false, false, false]) {
                life.followed = CustomerRows::of(&life.leaving);
            }
        }
    }
}

#[test]
fn a_customer_from_rows_decides_without_reading_older_events() {
    let mut life = Life::new();
    life.publish(u8::MAX);
    for number in 0..150 {
        let command = life.track(["Paid", "Viewed", "Other"][number % 3], 3);
        if let Some(mut loaded) = load_customer_at_rest(life.rows.as_ref(), life.customer.id()).unwrap() {
            let library = &life.library;
            let settings = &life.settings;
            let environment =
                DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: life.at };
            assert_eq!(
                loaded.apply(command.clone(), &environment).response,
                CommandResponse::Ingest(IngestVerdict::Accepted)
            );
            assert!(number < 40 || !loaded.events_on_disk().is_empty());
        }
        life.command(command);
    }
}

#[test]
fn tracks_are_written_at_checkpoints_if_they_changed_and_leave_with_their_events() {
    let mut life = Life::new();
    life.publish(1);
    let mut writes = |name: &str| {
        let mut counts = [0, 0];
        for _ in 0..64 {
            let command = life.track(name, 0);
            let sections = life.command(command).sections;
            counts[0] += usize::from(sections.contains(SectionSet::RULES));
            counts[1] += usize::from(sections.contains(SectionSet::RULES_POSITION));
        }
        counts
    };
    // While the track is large, only every fourth checkpoint is taken.
    assert_eq!([writes("Paid"), writes("Other"), writes("Other")], [[7, 0], [1, 4], [0, 8]]);
    assert_eq!(life.stored_matches(), Some(64));
    life.pass(24 * 420);
    life.command(CustomerCommand::Wake);
    assert_eq!(life.stored_matches(), Some(0));
}

#[test]
fn nothing_is_stored_for_nodes_of_earlier_formats() {
    let mut life = Life::new();
    life.settings.format = DataFormat(DataFormat::RULE_STATE.0 - 1);
    life.publish(1);
    for number in 0..70 {
        if number == 40 {
            assert_eq!(life.stored_matches(), None);
            life.settings.format = DataFormat::RULE_STATE;
        }
        let command = life.track("Paid", 0);
        life.command(command);
    }
    assert_eq!(life.stored_matches(), Some(63));
}
