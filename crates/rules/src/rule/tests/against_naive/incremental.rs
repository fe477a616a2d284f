//! Tests the incremental [`RuleState`] under random changes: late events, expiring windows, retention, new rules,
//! changed traits, abandoned decisions and restarts. After each change, every rule must have the naive evaluator's
//! value, and the same explanation and next change as a scan of the history.

use std::cell::Cell;
use std::sync::Arc;

use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};

use super::*;
use crate::testing::stored_event;
use crate::{CustomerFacts, EventSelectors, RuleHistory, RuleState, TrackedHistory};

#[derive(Debug, Clone)]
enum Change {
    /// An event with its name, age in quarters of an hour (negative for the future) and value.
    Event(&'static str, i64, Option<i64>),
    /// An event, with its name and age, whose decision is abandoned.
    AbandonedEvent(&'static str, i64),
    Wait(i64),
    /// Publishes the rules whose bits are set.
    Publish(u8),
    /// Retention removes so many of the events that arrived first.
    Retain(u64),
    /// Sets the trait and the context that filters compare with.
    Limit(i64),
    Restart,
}

/// An in-memory history with rule state. `reads` counts how often the whole history is read.
#[derive(Debug, Default)]
struct FakeHistory {
    history: EventHistory,
    state: RuleState,
    reads: Cell<usize>,
}

impl HistorySource for FakeHistory {
    fn events(&self) -> &EventHistory {
        panic!("an incremental rule must not scan the history")
    }
}

impl RuleHistory for FakeHistory {
    fn tracked(&self) -> Option<&dyn TrackedHistory> {
        Some(self)
    }
}

impl TrackedHistory for FakeHistory {
    fn state(&self) -> &RuleState {
        &self.state
    }

    fn newest(&self) -> InputNumber {
        self.history.all().map(|event| event.number).max().unwrap_or_default()
    }

    fn after(&self, number: InputNumber) -> Option<Vec<&StoredEvent>> {
        let mut events: Vec<_> = self.history.all().filter(|event| event.number > number).map(|it| &**it).collect();
        events.sort_by_key(|event| event.number);
        Some(events)
    }

    fn all(&self) -> Option<&EventHistory> {
        self.reads.set(self.reads.get() + 1);
        Some(&self.history)
    }
}

/// Rules whose filters read more than the event.
const DYNAMIC: [&str; 3] = [
    r#"{"did": {"event": "A", "where": "event.properties.v > customer.traits.limit", "times": {"at_least": 2}}}"#,
    r#"{"did": {"event": "B", "where": "event.properties['v'] == context.limit", "within": "1d"}}"#,
    r#"{"aggregate": {"event": "A", "fn": "sum", "property": "v", "is": {"gt": 4},
        "where": {"not": "event.properties.v == customer.traits.limit"}}}"#,
];

/// One customer with their history and the rules that can be published.
struct Fixture {
    customer: TestCustomer,
    log: FakeHistory,
    plans: Vec<TestRule>,
    /// The compiled `plans`, followed by the `DYNAMIC` rules.
    rules: Vec<Rule>,
    published: (u8, Arc<EventSelectors>),
    events: Vec<(u64, TestEvent)>,
    numbers: std::ops::Range<u64>,
    now: i64,
}

impl Fixture {
    fn new(plans: Vec<TestRule>, zone: &TimeZone) -> Self {
        let customer = customer(&[], zone);
        let sources = plans.iter().map(TestRule::json).chain(DYNAMIC.map(str::to_owned));
        let compile = |(index, json): (usize, String)| {
            let site = if index % 3 == 2 { RuleSite::STEP } else { RuleSite::WAIT };
            Rule::compile(&document(&json), site, &customer.names()).unwrap()
        };
        let rules = sources.enumerate().map(compile).collect();
        let log = FakeHistory::default();
        let published = (0, Arc::default());
        Self { customer, log, plans, rules, published, events: Vec::new(), numbers: 1..1, now: 0 }
    }

    fn at(&self) -> Timestamp {
        instant(START) + quarters(self.now)
    }

    fn is_published(&self, index: usize) -> bool {
        self.published.0 & (1 << index) != 0
    }

    fn change(&mut self, change: &Change) {
        match *change {
            Change::Event(name, age, value) => {
                let event = self.event(name, age, value);
                self.log.history.insert(event);
                self.events.push((self.numbers.end, (name, self.now - age, value)));
                self.numbers.end += 1;
            }
            Change::AbandonedEvent(name, age) => {
                let event = self.event(name, age, Some(5));
                self.log.history.insert(Arc::clone(&event));
                self.decide(false);
                self.log.history.remove(&event);
                self.log.state.roll_back(event.number);
            }
            Change::Wait(time) => self.now += time,
            Change::Publish(bits) => {
                self.published.0 = bits;
                let mut selectors = EventSelectors::default();
                self.rules
                    .iter()
                    .enumerate()
                    .filter(|(index, _)| self.is_published(*index))
                    .for_each(|(_, rule)| selectors.add(rule));
                self.published.1 = Arc::new(selectors);
            }
            Change::Retain(count) => {
                self.numbers.start = (self.numbers.start + count).min(self.numbers.end);
                let first = InputNumber(self.numbers.start);
                let old: Vec<_> = self.log.history.all().filter(|event| event.number < first).cloned().collect();
                for event in &old {
                    self.log.history.remove(event);
                }
                self.events.retain(|(number, _)| *number >= first.0);
                self.log.state.remove_before(first);
            }
            Change::Limit(limit) => drop(self.customer.profile.traits.insert("limit".to_owned(), Value::Int(limit))),
            Change::Restart => {
                self.log.state.trim(self.at());
                self.log.state = RuleState::restore(self.log.state.stored(), InputNumber(self.numbers.start));
            }
        }
        self.decide(true);
    }

    fn event(&self, name: &str, age: i64, value: Option<i64>) -> Arc<StoredEvent> {
        let properties = value.map_or("{}".to_owned(), |value| format!(r#"{{"v": {value}, "other": 1}}"#));
        let event = stored_event(name, self.numbers.end, self.at() - quarters(age), &properties);
        Arc::new(StoredEvent { received_at: self.at(), ..event })
    }

    fn decide(&mut self, checks: bool) {
        self.log.state.begin(&self.published.1, std::iter::empty(), self.log.history.len() < 3);
        let context = self.customer.profile.traits.clone().into();
        let scope = RuleScope { event: None, context: Some(&context), vars: None, at: self.at() };
        let facts = CustomerFacts { history: &self.log, ..self.customer.facts() };
        let mut events: Vec<_> = self.events.iter().map(|(_, event)| *event).collect();
        events.sort_by_key(|event| event.1);
        for (index, rule) in self.rules.iter().enumerate().filter(|(index, _)| self.is_published(*index)) {
            let mut explain = rule.explain(&facts, &scope, &mut EvaluationBudget::default());
            if !checks {
                continue;
            }
            if let Some(plan) = self.plans.get(index) {
                assert_eq!(explain.value, plan.naive(&events, scope.at, facts.zone), "{}", plan.json());
            }
            let mut scanned = rule.explain(
                &CustomerFacts { history: &self.log.history, ..facts },
                &scope,
                &mut EvaluationBudget::default(),
            );
            [&mut explain, &mut scanned].into_iter().for_each(without_examples);
            assert_eq!(explain, scanned);
        }
        self.log.state.finish(&facts, &self.log);
    }
}

/// Removes the example of a refused event, which a track may have lost.
fn without_examples(explain: &mut baton_model::explain::RuleExplanation) {
    explain.parts.retain(|part| !part.rule.starts_with("where"));
    explain.parts.iter_mut().for_each(without_examples);
}

fn changes() -> impl Strategy<Value = Change> {
    let name = || prop::sample::select(vec!["A", "B", "C"]);
    let age = || prop_oneof![3 => Just(0), 2 => 0..200_i64, 1 => 0..4_000_i64, 1 => -20..0_i64];
    prop_oneof![
        10 => (name(), age(), prop::option::weighted(0.9, -3..6_i64))
            .prop_map(|(name, age, value)| Change::Event(name, age, value)),
        1 => (name(), age()).prop_map(|(name, age)| Change::AbandonedEvent(name, age)),
        4 => prop_oneof![1..100_i64, 100..1_500_i64].prop_map(Change::Wait),
        2 => any::<u8>().prop_map(Change::Publish),
        1 => (1..5_u64).prop_map(Change::Retain),
        1 => (-1..5_i64).prop_map(Change::Limit),
        3 => Just(Change::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn incremental_state_agrees_with_the_naive_evaluator(
        plans in prop::collection::vec(test_rules(), 5),
        first in any::<u8>(),
        changes in prop::collection::vec(changes(), 0..56),
        zone_name in prop::sample::select(vec!["UTC", "Europe/Berlin", "America/New_York"]),
    ) {
        let mut fixture = Fixture::new(plans, &zone(zone_name).unwrap());
        fixture.change(&Change::Publish(first));
        for change in &changes {
            // Explanations name only the newest matches of a track.
            if fixture.events.len() < 32 {
                fixture.change(change);
            }
        }
    }

    #[test]
    fn published_rules_do_not_read_the_history(
        plans in prop::collection::vec(test_rules(), 5),
        changes in prop::collection::vec(changes(), 0..50),
    ) {
        let mut fixture = Fixture::new(plans, &zone("Europe/Berlin").unwrap());
        fixture.change(&Change::Publish(u8::MAX));
        for change in changes.iter().filter(|change| !matches!(change, Change::Publish(_) | Change::Retain(_))) {
            if fixture.events.len() < 32 {
                fixture.change(change);
            }
        }
        prop_assert_eq!(fixture.log.reads.get(), 0);
    }
}

#[test]
fn rules_share_tracks_that_keep_only_what_they_need() {
    let did = |least, span| TestRule::Did {
        name: "A",
        window: TestWindow::within(span),
        filter: TestFilter::Value(0),
        least,
        most: None,
    };
    let mut fixture = Fixture::new(vec![did(2, None), did(3, Some("6h"))], &TimeZone::UTC);
    fixture.change(&Change::Publish(0b11));
    for _ in 0..20 {
        fixture.change(&Change::Event("A", 0, Some(1)));
    }
    let mut kept = |change: Change| {
        fixture.change(&change);
        fixture.change(&Change::Restart);
        fixture.log.state.stored().tracks.iter().map(|(_, track)| track.matches().len()).collect::<Vec<_>>()
    };
    assert_eq!(kept(Change::Wait(1)), [3]);
    assert_eq!(kept(Change::Wait(1_000)), [2]);
    assert_eq!(kept(Change::Publish(0)), [0; 0]);
}
