//! Tests what repeated orders, refunds and merges add to the value of a journey.

use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_stats::{AttributionModel, CounterDelta, CounterKind, ObservationHorizon, ParticipantStat};

use super::*;
use crate::{MergeBatch, MergeCause, MergeStep};

const KEYED: &str = "refund: {event: Refunded, value: event.properties.total, key: event.properties.order}";

const REVENUE_GOAL: &str = "{revenue: true, within: 7d}";

fn documents(revenue_fields: &str, goal: &str, step: &str) -> String {
    format!(
        "{{kind: Revenue, id: default, event: Bought, value: event.properties.total, currency: EUR, {revenue_fields}}}\n\
         ---\n\
         {{kind: Journey, id: offer, category: service, entry: {{event: Looked}}, goal: {goal}, steps: [{step}]}}"
    )
}

/// A journey that stays live during the test.
fn waiting(revenue_fields: &str) -> String {
    documents(revenue_fields, REVENUE_GOAL, "{id: wait, delay: {for: 30d}}")
}

/// A customer, with everything that their decisions have counted.
pub(super) struct Buyer {
    pub fixture: Fixture,
    events: Vec<(Arc<StoredEvent>, Fields)>,
    pub counted: Vec<CounterDelta>,
}

impl Buyer {
    pub fn new(id: &str, documents: &str) -> Self {
        let fixture = Fixture { customer: Customer::new(id.parse().unwrap()), ..Fixture::new() };
        let mut buyer = Self { fixture, events: Vec::new(), counted: Vec::new() };
        buyer.publish(documents);
        buyer
    }

    fn publish(&mut self, documents: &str) {
        let library = &mut self.fixture.library;
        library.insert(Arc::new(publish(documents, library.current().version.0 + 1)));
    }

    /// Applies a command. The provider accepts each message at once.
    pub fn apply(&mut self, command: CustomerCommand) {
        let decision = self.fixture.apply(command);
        self.counted.extend(decision.counted);
        for row in decision.history {
            if let crate::HistoryInput::Event { event, traits, .. } = row.input {
                self.events.push((event, traits));
            }
        }
        for change in decision.outbox {
            if let OutboxChange::Release(send) = change {
                self.apply(settle_as_accepted(send));
            }
        }
    }

    /// Sends events without timestamps, a minute apart. Each is written as `NAME [ORDER TOTAL [CURRENCY]]`.
    pub fn track(&mut self, events: &str) {
        for words in events.split(", ").filter(|words| !words.is_empty()) {
            let mut words = words.split(' ');
            let id = format!("{}-{}", self.fixture.customer.id(), self.events.len());
            let mut event = event(&id, EventKind::Track, words.next().unwrap());
            let fields = ["order", "total", "currency"].into_iter().zip(words);
            event.properties = fields.map(|(name, value)| (name.to_owned(), value.into())).collect();
            self.fixture.now += SignedDuration::from_mins(1);
            self.apply(CustomerCommand::Ingest(Box::new(event)));
        }
    }

    pub fn absorb(&mut self, mut other: Self) {
        let merge = |step| CustomerCommand::Merge(Box::new(step));
        let secondary = other.fixture.customer.id().clone();
        self.fixture.now += SignedDuration::from_hours(1);
        self.apply(merge(MergeStep::Claim {
            secondary: secondary.clone(),
            cause: MergeCause::Event { is_live: true },
        }));
        let claim = self.fixture.customer.sections().identity.claims[0].clone();
        other.apply(merge(MergeStep::Seal { into: self.fixture.customer.id().clone(), claim, is_forced: false }));
        let state = other.fixture.customer.sections().identity.handover().cloned();
        let batch = MergeBatch { secondary, is_first: true, events: other.events, rendered: Vec::new(), state };
        self.apply(merge(MergeStep::Absorb(batch)));
        self.counted.extend(other.counted);
    }

    #[expect(clippy::cast_possible_truncation, reason = "the amounts are small whole numbers")]
    fn sum(&self, is_wanted: impl Fn(&CounterKind) -> bool) -> i64 {
        let wanted = self.counted.iter().filter(|delta| delta.key.variant.is_none() && is_wanted(&delta.key.measure));
        wanted.map(|delta| delta.amount.value).sum::<f64>().round() as i64
    }

    fn goal_value(&self) -> i64 {
        self.sum(|measure| *measure == CounterKind::Goal)
    }
}

#[test]
fn an_order_counts_once_for_its_key() {
    let own_key = "key: event.properties.order, refund: {event: Refunded, value: event.properties.total}";
    let only_euros = "key: event.properties.order, where: event.properties.currency == 'EUR'";
    let by_total = &format!("key: event.properties.total, {KEYED}");
    for (revenue_fields, events, expected) in [
        ("margin: 1", "Looked, Bought a 100, Bought a 100", 200),
        (KEYED, "Looked, Bought a 100, Bought b 10, Bought a 100", 110),
        (KEYED, "Bought a 100, Looked, Bought a 100", 0),
        (KEYED, "Looked, Bought a 100, Bought a 200, Refunded a 50", 50),
        (KEYED, "Looked, Refunded a 30, Bought a 100, Bought a 100", 70),
        (own_key, "Looked, Bought a 100, Bought a 100, Bought b 10, Refunded a 100", 10),
        (by_total, "Looked, Bought a 100, Refunded a 30, Bought a 50", 120),
        (only_euros, "Looked, Bought a 1 USD, Bought a 100 EUR", 100),
    ] {
        let mut buyer = Buyer::new("ana", &waiting(revenue_fields));
        buyer.track(events);
        assert_eq!(buyer.goal_value(), expected, "{revenue_fields}: {events}");
    }
}

#[test]
fn an_order_in_two_windows_of_a_journey_counts_once() {
    let mut buyer = Buyer::new("ana", &documents(KEYED, REVENUE_GOAL, "{id: done, exit: done}"));
    buyer.track("Looked, Looked, Bought a 100, Refunded a 30");
    assert_eq!(buyer.goal_value(), 70);
}

#[test]
fn a_refund_counts_for_as_long_as_its_order_is_kept() {
    for (days, expected, kept) in [(45, 70, 1), (399, 70, 1), (401, 100, 0)] {
        let mut buyer = Buyer::new("ana", &documents(KEYED, REVENUE_GOAL, "{id: done, exit: done}"));
        buyer.track("Looked, Bought a 100");
        buyer.fixture.now += SignedDuration::from_hours(24 * days);
        buyer.track("Browsed, Refunded a 30");
        let log = &buyer.fixture.customer.sections().enrolments.analytics.conversions;
        assert_eq!((buyer.goal_value(), log.conversions.len()), (expected, kept), "after {days} days");
    }
}

#[test]
fn an_order_does_not_read_the_history() {
    let mut buyer = Buyer::new("ana", &waiting(KEYED));
    buyer.track("Looked, Bought a 100, Seen, Seen, Seen, Seen, Seen");
    buyer.fixture.customer = {
        let customer = &buyer.fixture.customer;
        let sections = crate::StoredSections {
            head: *customer.sections().head,
            enrolments: customer.sections().enrolments.clone(),
            ..Default::default()
        };
        let events = customer.event_entries(0..u64::MAX).collect();
        Customer::restore(customer.id().clone(), crate::StoredCustomer { sections, events, ..Default::default() })
    };
    buyer.track("Bought b 10, Bought a 100, Refunded a 30");
    assert_eq!(buyer.goal_value(), 80);
}

#[test]
fn an_upgrade_at_any_point_leaves_the_same_figures() {
    let events =
        ["Looked", "Bought a 100", "Refunded a 30", "Bought a 100", "Bought b 10", "Refunded a 90", "Refunded b 1"];
    let documents = format!(
        "{{kind: Channel, id: app, type: webhook}}\n---\n{{kind: Template, id: note, text: Hi}}\n---\n{}",
        documents(KEYED, REVENUE_GOAL, "{id: tell, message: {channel: app, template: note}}")
            .replace("goal:", "holdout: {share: 0.001}, goal:")
    );
    for upgrade in 0..=events.len() {
        let mut buyer = Buyer::new("ana", &documents);
        for (index, (event, expected)) in events.into_iter().zip([0, 100, 70, 70, 80, 10, 9]).enumerate() {
            buyer.fixture.settings.format = if index < upgrade { DataFormat(10) } else { DataFormat(11) };
            buyer.track(event);
            let sums = [
                buyer.goal_value(),
                buyer.sum(|it| *it == CounterKind::Credited(AttributionModel::LastTouch)),
                buyer.sum(|it| matches!(it, CounterKind::Converted { .. })),
                buyer.sum(|it| {
                    matches!(it, CounterKind::Participants(ObservationHorizon::FirstWindow, ParticipantStat::Totals(_)))
                }),
            ];
            assert_eq!(sums, [expected; 4], "event {index}, with the upgrade before event {upgrade}");
            let log = &buyer.fixture.customer.sections().enrolments.analytics.conversions;
            assert!(index >= upgrade || **log == crate::ConversionLog::default());
        }
    }
}

#[test]
fn a_refund_counts_after_many_further_entries() {
    let mut buyer = Buyer::new("ana", &documents(KEYED, REVENUE_GOAL, "{id: done, exit: done}"));
    buyer.track("Looked, Bought a 100");
    for _ in 0..120 {
        buyer.fixture.now += SignedDuration::from_hours(24);
        buyer.track("Looked");
    }
    buyer.track("Refunded a 30");
    assert_eq!(buyer.goal_value(), 70);
}

#[test]
fn a_refund_takes_back_what_its_order_added() {
    for (rates_of_order, expected) in [("{}", 100), ("{USD: 0.25}", 105)] {
        let mut buyer = Buyer::new("ana", &waiting(&format!("rates: {rates_of_order}, {KEYED}")));
        buyer.track("Looked, Bought a 100, Bought b 220 USD");
        buyer.publish(&waiting(&format!("rates: {{USD: 0.5}}, {KEYED}")));
        buyer.track("Refunded b 200");
        assert_eq!(buyer.goal_value(), expected, "{rates_of_order}");
    }
}

#[test]
fn a_refund_after_a_roll_out_corrects_a_continuous_observation() {
    let test = |winner: &str| {
        let variants = "[{id: a, weight: 0.5, then: done}, {id: b, weight: 0.5, then: done}]";
        let steps = format!(
            "{{id: which, split: {{experiment: test, {winner}variants: {variants}}}}}, {{id: done, exit: done}}"
        );
        documents(KEYED, REVENUE_GOAL, &steps)
    };
    let mut buyer = Buyer::new("ana", &test(""));
    buyer.track("Looked");
    buyer.fixture.now += SignedDuration::from_hours(60 * 24);
    buyer.track("Bought a 100");
    buyer.publish(&test("winner: b, "));
    buyer.track("Bought b 1000, Refunded a 30, Refunded b 5");
    let is_total = |measure: &CounterKind| {
        matches!(measure, CounterKind::Participants(ObservationHorizon::Continuous, ParticipantStat::Totals(_)))
    };
    assert_eq!(buyer.sum(is_total), 70);
}

#[test]
fn an_order_belongs_to_one_design_of_a_hold_out() {
    let design = |hours: i64| {
        documents(KEYED, REVENUE_GOAL, &format!("{{id: wait, delay: {{for: {hours}h}}}}"))
            .replace("goal:", "holdout: {share: 0.5}, goal:")
    };
    // Each phase publishes a design, lets days pass, and then sends events.
    for (phases, expected) in [
        (&[(1, 0, "Looked"), (2, 1, "Looked, Bought a 100")][..], &[0, 100][..]),
        (&[(1, 0, "Looked"), (2, 1, "Bought a 100, Looked, Bought b 10, Refunded a 30")], &[70, 10]),
        (&[(1, 0, "Looked"), (2, 90, "Seen, Bought a 100, Looked, Bought b 10, Refunded a 30")], &[70, 10]),
        (&[(1, 0, "Looked"), (2, 10, "Seen"), (3, 10, "Bought a 100, Looked, Bought b 10")], &[100, 10]),
        (&[(1, 0, "Looked"), (2, 1, "Looked, Bought a 100"), (1, 1, "Looked, Bought b 10")], &[10, 100]),
    ] {
        let mut buyer = Buyer::new("ana", &design(1));
        let mut totals = std::collections::BTreeMap::new();
        for (number, days, events) in phases {
            buyer.publish(&design(*number));
            buyer.fixture.now += SignedDuration::from_hours(24 * days);
            buyer.track(events);
        }
        for delta in &buyer.counted {
            if let CounterKind::Participants(ObservationHorizon::Continuous, statistic) = delta.key.measure {
                let is_total = matches!(statistic, ParticipantStat::Totals(_));
                *totals.entry(delta.subject.version).or_default() += if is_total { delta.amount.value } else { 0.0 };
            }
        }
        let expected: Vec<f64> = expected.iter().copied().map(f64::from).collect();
        assert_eq!(totals.into_values().collect::<Vec<f64>>(), expected, "{phases:?}");
    }
}

#[test]
fn a_journey_that_keeps_changing_leaves_few_participants() {
    let mut buyer = Buyer::new("ana", &waiting(KEYED));
    for hours in 1..=10 {
        let step = format!("{{id: wait, delay: {{for: {hours}h}}}}");
        buyer.publish(&documents(KEYED, REVENUE_GOAL, &step).replace("goal:", "holdout: {share: 0.5}, goal:"));
        buyer.fixture.now += SignedDuration::from_hours(24 * 410);
        buyer.track("Looked");
    }
    assert_eq!(buyer.fixture.customer.sections().enrolments.experiments.participants.len(), 2);
}

#[test]
fn a_merge_counts_each_order_once() {
    let own_value = "{event: Bought, value: event.properties.total, within: 7d}";
    for (goal, primary, secondary, afterwards, expected) in [
        (REVENUE_GOAL, "Looked, Bought a 100", "Looked, Bought b 10", "", 110),
        (REVENUE_GOAL, "Looked, Bought a 100", "Looked, Bought b 10", "Bought c 1, Bought b 10", 111),
        (REVENUE_GOAL, "Looked, Bought a 100", "Looked, Bought b 10, Refunded a 30", "Refunded b 5", 75),
        (REVENUE_GOAL, "Looked, Seen, Refunded b 5", "Looked, Bought b 10", "", 5),
        (REVENUE_GOAL, "Seen, Seen, Looked", "Looked, Bought b 10", "Refunded b 5", 5),
        (REVENUE_GOAL, "Looked", "Seen, Bought b 10", "", 10),
        (REVENUE_GOAL, "Seen, Bought a 100", "Looked, Bought a 100", "", 100),
        (REVENUE_GOAL, "Looked, Bought a 100", "Looked, Bought a 100", "Refunded a 30", 70),
        (own_value, "Looked", "Looked, Bought b 10", "", 10),
        (own_value, "Looked", "Seen, Bought b 10", "", 10),
    ] {
        let steps = ["{id: wait, delay: {for: 30d}}", "{id: done, exit: done}"];
        for (step, format) in steps.into_iter().flat_map(|step| [(step, 10), (step, 11)]) {
            let documents = documents(KEYED, goal, step);
            let mut buyer = Buyer::new("ana", &documents);
            let mut other = Buyer::new("ana-at-work", &documents);
            [buyer.fixture.settings.format, other.fixture.settings.format] = [DataFormat(format); 2];
            buyer.track(primary);
            other.track(secondary);
            buyer.absorb(other);
            buyer.track(afterwards);
            assert_eq!(
                buyer.goal_value(),
                expected,
                "{format}, {goal}, {step}: {primary} | {secondary} | {afterwards}"
            );
        }
    }
}

#[test]
fn an_order_does_not_convert_the_enrolment_that_its_copy_has_started() {
    let documents = waiting(KEYED).replace("event: Looked", "event: Bought");
    let [mut buyer, mut other] = ["ana", "ana-at-work"].map(|id| Buyer::new(id, &documents));
    buyer.track("Bought a 100");
    other.track("Bought a 100");
    buyer.absorb(other);
    assert_eq!(buyer.goal_value(), 0);
}

#[test]
fn an_order_counts_even_if_it_arrives_before_its_entry_event() {
    let mut buyer = Buyer::new("ana", &waiting(KEYED));
    let timestamp = Some(buyer.fixture.now);
    buyer.track("Bought a 100");
    buyer.apply(CustomerCommand::Ingest(Box::new(Event { timestamp, ..event("late", EventKind::Track, "Looked") })));
    assert_eq!(buyer.goal_value(), 100);
}

#[test]
fn an_order_and_an_entry_event_with_one_timestamp_count_in_either_order() {
    for names in [["Looked", "Bought"], ["Bought", "Looked"]] {
        let mut buyer = Buyer::new("ana", &waiting(KEYED));
        let timestamp = Some(buyer.fixture.now - SignedDuration::from_hours(1));
        for name in names {
            let client_timestamp = timestamp.map(|at| at.to_string());
            let event = Event { timestamp, client_timestamp, ..event(name, EventKind::Track, name) };
            buyer.apply(CustomerCommand::Ingest(Box::new(event)));
        }
        let log = &buyer.fixture.customer.sections().enrolments.analytics.conversions;
        let goals = log.conversions.iter().flat_map(|conversion| &conversion.goals);
        assert_eq!(goals.filter(|goal| goal.role == crate::GoalRole::First).count(), 1, "{names:?}");
    }
}

#[test]
fn a_refund_does_not_take_back_an_order_that_format_10_has_not_counted() {
    let mut buyer = Buyer::new("ana", &waiting(KEYED));
    buyer.fixture.settings.format = DataFormat(10);
    let timestamp = Some(buyer.fixture.now);
    buyer.track("Bought a 100");
    buyer.apply(CustomerCommand::Ingest(Box::new(Event { timestamp, ..event("late", EventKind::Track, "Looked") })));
    buyer.track("Bought b 30");
    buyer.fixture.settings.format = DataFormat(11);
    buyer.track("Refunded a 100");
    assert_eq!(buyer.goal_value(), 30);
}

#[test]
fn refunds_from_before_their_definition_stay_uncounted() {
    let mut buyer = Buyer::new("ana", &waiting("margin: 1"));
    buyer.track("Looked, Bought a 100, Refunded a 30");
    buyer.publish(&waiting(KEYED));
    let mut other = Buyer::new("ana-at-work", &waiting("margin: 1"));
    other.track("Looked");
    buyer.absorb(other);
    assert_eq!(buyer.goal_value(), 100);
}

#[test]
fn the_log_of_a_frequent_buyer_does_not_grow_with_their_open_windows() {
    let documents = documents(KEYED, REVENUE_GOAL, "{id: done, exit: done}").replace("event: Looked", "event: Bought");
    let mut buyer = Buyer::new("ana", &documents);
    (0..100).for_each(|order| buyer.track(&format!("Bought o{order} 10")));
    let log = &buyer.fixture.customer.sections().enrolments.analytics.conversions;
    assert_eq!((buyer.goal_value(), log.conversions.iter().map(|it| it.goals.len()).sum::<usize>()), (990, 99));
}
