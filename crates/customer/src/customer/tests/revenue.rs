//! Tests what repeated orders, refunds and merges add to the value of a journey.

use baton_model::history::StoredEvent;
use baton_stats::{CounterDelta, CounterKind, ObservationHorizon, ParticipantStat};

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
struct Buyer {
    fixture: Fixture,
    events: Vec<(Arc<StoredEvent>, Fields)>,
    counted: Vec<CounterDelta>,
}

impl Buyer {
    fn new(id: &str, documents: &str) -> Self {
        let fixture = Fixture { customer: Customer::new(id.parse().unwrap()), ..Fixture::new() };
        let mut buyer = Self { fixture, events: Vec::new(), counted: Vec::new() };
        buyer.publish(documents);
        buyer
    }

    fn publish(&mut self, documents: &str) {
        let library = &mut self.fixture.library;
        library.insert(Arc::new(publish(documents, library.current().version.0 + 1)));
    }

    fn apply(&mut self, command: CustomerCommand) {
        let decision = self.fixture.apply(command);
        self.counted.extend(decision.counted);
        for row in decision.history {
            if let crate::HistoryInput::Event { event, traits, .. } = row.input {
                self.events.push((event, traits));
            }
        }
    }

    /// Sends events without timestamps, a minute apart. Each is written as `NAME [ORDER TOTAL [CURRENCY]]`.
    fn track(&mut self, events: &str) {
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

    fn absorb(&mut self, mut other: Self) {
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
fn a_refund_counts_for_thirty_days_or_the_return_period() {
    for (within, days, expected) in [("14d", 30, 70), ("14d", 45, 100), ("100d", 100, 70), ("100d", 110, 100)] {
        let refund = KEYED.replace('}', &format!(", within: {within}}}"));
        let mut buyer = Buyer::new("ana", &documents(&refund, REVENUE_GOAL, "{id: done, exit: done}"));
        buyer.track("Looked, Bought a 100");
        buyer.fixture.now += SignedDuration::from_hours(24 * days);
        buyer.track("Browsed, Refunded a 30");
        assert_eq!(buyer.goal_value(), expected, "after {days} days of {within}");
    }
}

#[test]
fn a_daily_journey_keeps_the_window_of_an_order_for_its_return_period() {
    let refund = KEYED.replace('}', ", within: 180d}");
    let mut buyer = Buyer::new("ana", &documents(&refund, REVENUE_GOAL, "{id: done, exit: done}"));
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
        buyer.fixture.now += SignedDuration::from_hours(24 * 40);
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
        (own_value, "Looked", "Looked, Bought b 10", "", 10),
        (own_value, "Looked", "Seen, Bought b 10", "", 10),
    ] {
        for step in ["{id: wait, delay: {for: 30d}}", "{id: done, exit: done}"] {
            let documents = documents(KEYED, goal, step);
            let mut buyer = Buyer::new("ana", &documents);
            let mut other = Buyer::new("ana-at-work", &documents);
            buyer.track(primary);
            other.track(secondary);
            buyer.absorb(other);
            buyer.track(afterwards);
            assert_eq!(buyer.goal_value(), expected, "{goal}, {step}: {primary} | {secondary} | {afterwards}");
        }
    }
}
