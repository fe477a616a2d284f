//! A customer's life with a [`RuleState`]: late events, expiring windows, retention, new rules, changed traits, decisions that are given
//! up, and restarts. After every change each rule has the naive value, and the explanation and flip that a scan of the history gives.

use std::cell::Cell;
use std::sync::Arc;

use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};

use super::*;
use crate::testing::stored;
use crate::{Facts, Recall, RuleState, Selectors, Tracked};

#[derive(Debug, Clone)]
enum Change {
    /// An event of that name and value that happened so many quarters ago; if negative, in the future.
    Event(&'static str, i64, Option<i64>),
    /// The same in a decision that is given up.
    GivenUp(&'static str, i64),
    Wait(i64),
    /// Publishes the rules whose bits are set.
    Publish(u8),
    /// Retention removes so many of the events that arrived first.
    Retain(u64),
    /// Sets the trait and the context that filters compare with.
    Limit(i64),
    Restart,
}

/// The events with the state of rules.
#[derive(Debug, Default)]
struct Log {
    history: EventHistory,
    state: RuleState,
    reads: Cell<usize>,
}

impl HistorySource for Log {
    fn events(&self) -> &EventHistory {
        panic!("a rule scans the history")
    }
}

impl Recall for Log {
    fn tracked(&self) -> Option<&dyn Tracked> {
        Some(self)
    }
}

impl Tracked for Log {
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

struct Life {
    customer: Customer,
    log: Log,
    plans: Vec<Plan>,
    /// Those of the plans, then the dynamic ones.
    rules: Vec<Rule>,
    published: (u8, Arc<Selectors>),
    events: Vec<(u64, Seen)>,
    numbers: std::ops::Range<u64>,
    now: i64,
}

impl Life {
    fn new(plans: Vec<Plan>, zone: &TimeZone) -> Self {
        let customer = customer(&[], zone);
        let sources = plans.iter().map(Plan::json).chain(DYNAMIC.map(str::to_owned));
        let compile = |(index, json): (usize, String)| {
            let place = if index % 3 == 2 { RulePlace::STEP } else { RulePlace::WAIT };
            Rule::compile(&document(&json), place, &customer.names()).unwrap()
        };
        let rules = sources.enumerate().map(compile).collect();
        let log = Log::default();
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
            Change::GivenUp(name, age) => {
                let event = self.event(name, age, Some(5));
                self.log.history.insert(Arc::clone(&event));
                self.decide(false);
                self.log.history.remove(&event);
                self.log.state.take_back(event.number);
            }
            Change::Wait(time) => self.now += time,
            Change::Publish(bits) => {
                self.published.0 = bits;
                let mut selectors = Selectors::default();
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
        let event = stored(name, self.numbers.end, self.at() - quarters(age), &properties);
        Arc::new(StoredEvent { received_at: self.at(), ..event })
    }

    fn decide(&mut self, checks: bool) {
        self.log.state.begin(&self.published.1, std::iter::empty(), self.log.history.len() < 3);
        let context = self.customer.profile.traits.clone().into();
        let scope = Scope { event: None, context: Some(&context), vars: None, at: self.at() };
        let facts = Facts { history: &self.log, ..self.customer.facts() };
        let mut events: Vec<_> = self.events.iter().map(|(_, event)| *event).collect();
        events.sort_by_key(|event| event.1);
        for (index, rule) in self.rules.iter().enumerate().filter(|(index, _)| self.is_published(*index)) {
            let mut explain = rule.explain(&facts, &scope, &mut Budget::default());
            if !checks {
                continue;
            }
            if let Some(plan) = self.plans.get(index) {
                assert_eq!(explain.value, plan.naive(&events, scope.at, facts.zone), "{}", plan.json());
            }
            let mut scanned =
                rule.explain(&Facts { history: &self.log.history, ..facts }, &scope, &mut Budget::default());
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
        10 => (name(), age(), prop::option::weighted(0.9, -3..6_i64)).prop_map(|(name, age, value)| Change::Event(name, age, value)),
        1 => (name(), age()).prop_map(|(name, age)| Change::GivenUp(name, age)),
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
        plans in prop::collection::vec(plans(), 5),
        first in any::<u8>(),
        changes in prop::collection::vec(changes(), 0..56),
        zone_name in prop::sample::select(vec!["UTC", "Europe/Berlin", "America/New_York"]),
    ) {
        let mut life = Life::new(plans, &zone(zone_name).unwrap());
        life.change(&Change::Publish(first));
        for change in &changes {
            // Explanations name only the newest matches of a track.
            if life.events.len() < 32 {
                life.change(change);
            }
        }
    }

    #[test]
    fn published_rules_do_not_read_the_history(
        plans in prop::collection::vec(plans(), 5),
        changes in prop::collection::vec(changes(), 0..50),
    ) {
        let mut life = Life::new(plans, &zone("Europe/Berlin").unwrap());
        life.change(&Change::Publish(u8::MAX));
        for change in changes.iter().filter(|change| !matches!(change, Change::Publish(_) | Change::Retain(_))) {
            if life.events.len() < 32 {
                life.change(change);
            }
        }
        prop_assert_eq!(life.log.reads.get(), 0);
    }
}

#[test]
fn rules_share_tracks_that_keep_only_what_they_need() {
    let did = |least, span| Plan::Did {
        name: "A",
        window: Window::within(span),
        filter: Filter::Value(0),
        least,
        most: None,
    };
    let mut life = Life::new(vec![did(2, None), did(3, Some("6h"))], &TimeZone::UTC);
    life.change(&Change::Publish(0b11));
    for _ in 0..20 {
        life.change(&Change::Event("A", 0, Some(1)));
    }
    let mut kept = |change: Change| {
        life.change(&change);
        life.change(&Change::Restart);
        life.log.state.stored().tracks.iter().map(|(_, track)| track.matches().len()).collect::<Vec<_>>()
    };
    assert_eq!(kept(Change::Wait(1)), [3]);
    assert_eq!(kept(Change::Wait(1_000)), [2]);
    assert_eq!(kept(Change::Publish(0)), [0; 0]);
}
