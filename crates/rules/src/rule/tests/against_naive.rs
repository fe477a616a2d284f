//! Compares random rules over random events with a naive scan of the events. The values must agree, and must not change
//! before the reported *flip* (the time of the next possible change). A rule that is evaluated only once must have the
//! same value and no flip.

use baton_model::ids::SendId;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::span::CalendarSpan;
use baton_model::time::zone;
use baton_model::value::Value;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use super::{Rule, compile, document, send};
use crate::budget::EvaluationBudget;
use crate::facts::RuleScope;
use crate::site::RuleSite;
use crate::testing::{TestCustomer, fields, instant};

mod incremental;

/// The evening before clocks are set forward in Europe.
const START: &str = "2026-03-28T20:00:00Z";

/// An event's name, its time in quarters of an hour after [`START`], and `event.properties.v`. The name [`MESSAGE`]
/// denotes a message that was accepted at that time instead.
type TestEvent = (&'static str, i64, Option<i64>);

const MESSAGE: &str = "M";

/// A rule whose meaning is written down twice: as a document, and as a loop over the events.
#[derive(Debug, Clone)]
enum TestRule {
    All(Vec<TestRule>),
    Any(Vec<TestRule>),
    Not(Box<TestRule>),
    /// `customer.traits.n > ..`
    Trait(i64),
    /// `now >= START + quarters`
    After(i64),
    /// `now - customer.traits.t < quarters`, where `t` is `START`
    Since(i64),
    Did {
        name: &'static str,
        window: TestWindow,
        filter: TestFilter,
        least: u32,
        most: Option<u32>,
    },
    Aggregate {
        name: &'static str,
        span: Option<&'static str>,
        filter: TestFilter,
        function: &'static str,
        bound: f64,
    },
    /// `message: {within: ..}`
    Message(Option<&'static str>),
    Sequence {
        steps: Vec<(&'static str, TestFilter)>,
        span: Option<&'static str>,
        strict: bool,
    },
}

#[derive(Debug, Clone, Copy)]
enum TestWindow {
    Ever,
    Within(&'static str),
    /// From so many quarters after [`START`] on.
    Since(i64),
    /// From there on, for so many quarters.
    Between(i64, i64),
}

#[derive(Debug, Clone, Copy)]
enum TestFilter {
    Everything,
    /// `event.properties.v > ..`
    Value(i64),
    /// Happened that many quarters ago or longer.
    Age(i64),
}

fn quarters(number: i64) -> SignedDuration {
    SignedDuration::from_mins(15 * number)
}

impl TestWindow {
    fn within(span: Option<&'static str>) -> Self {
        span.map_or(Self::Ever, Self::Within)
    }

    fn json(self) -> String {
        let at = |quarter: i64| instant(START) + quarters(quarter);
        match self {
            Self::Ever => String::new(),
            Self::Within(span) => format!(r#", "within": "{span}""#),
            Self::Since(first) => format!(r#", "since": "{}""#, at(first)),
            Self::Between(first, length) => format!(r#", "between": ["{}", "{}"]"#, at(first), at(first + length)),
        }
    }

    /// Whether an event at `time`, in quarters of an hour, is in the window at `at`.
    fn contains(self, time: i64, at: Timestamp, zone: &TimeZone) -> bool {
        let happened = instant(START) + quarters(time);
        happened <= at
            && match self {
                Self::Ever => true,
                Self::Within(span) => happened > span.parse::<CalendarSpan>().unwrap().before(at, zone),
                Self::Since(first) => time >= first,
                Self::Between(first, length) => time >= first && time < first + length,
            }
    }
}

impl TestFilter {
    fn json(self) -> String {
        match self {
            Self::Everything => String::new(),
            Self::Value(bound) => format!(r#", "where": "event.properties.v > {bound}""#),
            Self::Age(age) => format!(r#", "where": "now - event.timestamp >= duration('{}m')""#, 15 * age),
        }
    }

    fn passes(self, event: TestEvent, at: Timestamp) -> bool {
        let (_, time, value) = event;
        match self {
            Self::Everything => true,
            Self::Value(bound) => value.is_some_and(|value| value > bound),
            Self::Age(age) => at.duration_since(instant(START) + quarters(time)) >= quarters(age),
        }
    }
}

impl TestRule {
    fn json(&self) -> String {
        let list = |parts: &[Self]| parts.iter().map(Self::json).collect::<Vec<_>>().join(", ");
        match self {
            Self::All(parts) => format!(r#"{{"all": [{}]}}"#, list(parts)),
            Self::Any(parts) => format!(r#"{{"any": [{}]}}"#, list(parts)),
            Self::Not(part) => format!(r#"{{"not": {}}}"#, part.json()),
            Self::Trait(bound) => format!(r#""customer.traits.n > {bound}""#),
            Self::After(time) => format!(r#""timestamp('{}') <= now""#, instant(START) + quarters(*time)),
            Self::Since(age) => format!(r#""now - customer.traits.t < duration('{}m')""#, 15 * age),
            Self::Did { name, window, filter, least, most } => {
                let most = most.map_or(String::new(), |most| format!(r#", "at_most": {}"#, least + most));
                let times = format!(r#""times": {{"at_least": {least}{most}}}"#);
                format!(r#"{{"did": {{"event": "{name}", {times}{}{}}}}}"#, window.json(), filter.json())
            }
            Self::Aggregate { name, span, filter, function, bound } => format!(
                r#"{{"aggregate": {{"event": "{name}", "fn": "{function}", "property": "v", "is": {{"gte": {bound}}}{}{}}}}}"#,
                TestWindow::within(*span).json(),
                filter.json()
            ),
            Self::Message(span) => {
                format!(r#"{{"message": {{"status": "accepted"{}}}}}"#, TestWindow::within(*span).json())
            }
            Self::Sequence { steps, span, strict } => {
                let step = |(name, filter): &(&str, TestFilter)| format!(r#"{{"event": "{name}"{}}}"#, filter.json());
                let steps = steps.iter().map(step).collect::<Vec<_>>().join(", ");
                let window = TestWindow::within(*span).json();
                format!(r#"{{"sequence": {{"steps": [{steps}], "strict": {strict}{window}}}}}"#)
            }
        }
    }

    /// The value, found by going through all the events, oldest first.
    fn naive(&self, events: &[TestEvent], at: Timestamp, zone: &TimeZone) -> bool {
        let selected = |wanted: &str, window: TestWindow, filter: TestFilter| -> Vec<TestEvent> {
            let named = events.iter().filter(|event| event.0 == wanted);
            let selected = named.filter(|event| window.contains(event.1, at, zone) && filter.passes(**event, at));
            selected.copied().collect()
        };
        match self {
            Self::All(parts) => parts.iter().all(|part| part.naive(events, at, zone)),
            Self::Any(parts) => parts.iter().any(|part| part.naive(events, at, zone)),
            Self::Not(part) => !part.naive(events, at, zone),
            Self::Trait(bound) => 3 > *bound,
            Self::After(time) => at >= instant(START) + quarters(*time),
            Self::Since(age) => at < instant(START) + quarters(*age),
            Self::Did { name, window, filter, least, most } => {
                let count = selected(name, *window, *filter).len();
                count >= *least as usize && most.is_none_or(|most| count <= (least + most) as usize)
            }
            Self::Aggregate { name, span, filter, function, bound } => {
                let values: Vec<i64> =
                    selected(name, TestWindow::within(*span), *filter).iter().filter_map(|event| event.2).collect();
                aggregate(function, &values).is_some_and(|value| value >= *bound)
            }
            Self::Message(span) => !selected(MESSAGE, TestWindow::within(*span), TestFilter::Everything).is_empty(),
            Self::Sequence { steps, span, strict } => {
                let window = TestWindow::within(*span);
                let there = events.iter().filter(|event| event.0 != MESSAGE && window.contains(event.1, at, zone));
                let there: Vec<TestEvent> = there.copied().collect();
                (0..there.len()).any(|first| starts_sequence(&there[first..], steps, *strict, at))
            }
        }
    }
}

/// Whether the first event matches the first step, and later events match the remaining steps.
fn starts_sequence(events: &[TestEvent], steps: &[(&str, TestFilter)], strict: bool, at: Timestamp) -> bool {
    let Some(((name, filter), steps)) = steps.split_first() else { return true };
    let Some((first, events)) = events.split_first() else { return false };
    let is_next = |skipped: usize| starts_sequence(&events[skipped..], steps, strict, at);
    let others = if strict { 0 } else { events.len() };
    first.0 == *name && filter.passes(*first, at) && (steps.is_empty() || (0..=others).any(is_next))
}

#[expect(clippy::cast_precision_loss, reason = "the numbers are small")]
fn aggregate(function: &str, values: &[i64]) -> Option<f64> {
    let mut different = values.to_vec();
    different.sort_unstable();
    different.dedup();
    match function {
        "count" => Some(values.len() as f64),
        "sum" => Some(values.iter().sum::<i64>() as f64),
        "avg" => (!values.is_empty()).then(|| values.iter().sum::<i64>() as f64 / values.len() as f64),
        "min" => different.first().map(|value| *value as f64),
        "max" => different.last().map(|value| *value as f64),
        "distinct" => Some(different.len() as f64),
        "first" => values.first().map(|value| *value as f64),
        _ => values.last().map(|value| *value as f64),
    }
}

fn test_rules() -> impl Strategy<Value = TestRule> {
    let name = || prop::sample::select(vec!["A", "B"]);
    let span = || prop::option::of(prop::sample::select(vec!["6h", "24h", "1d", "1d 6h", "1w", "P1M"]));
    let filter = || {
        prop_oneof![
            2 => Just(TestFilter::Everything),
            1 => (-1..4_i64).prop_map(TestFilter::Value),
            1 => (0..60_i64).prop_map(TestFilter::Age),
        ]
    };
    let window = || {
        prop_oneof![
            3 => span().prop_map(TestWindow::within),
            1 => (-200..200_i64).prop_map(TestWindow::Since),
            1 => (-200..200_i64, 1..200_i64).prop_map(|(first, length)| TestWindow::Between(first, length)),
        ]
    };
    let functions = vec!["count", "sum", "avg", "min", "max", "distinct", "first", "last"];
    let leaf = prop_oneof![
        1 => (1..6_i64).prop_map(TestRule::Trait),
        1 => (-100..300_i64).prop_map(TestRule::After),
        1 => (-100..300_i64).prop_map(TestRule::Since),
        4 => (name(), window(), filter(), 1..4_u32, prop::option::of(0..2_u32))
            .prop_map(|(name, window, filter, least, most)| TestRule::Did { name, window, filter, least, most }),
        1 => span().prop_map(TestRule::Message),
        3 => (prop::collection::vec((name(), filter()), 2..4), span(), any::<bool>())
            .prop_map(|(steps, span, strict)| TestRule::Sequence { steps, span, strict }),
        3 => (name(), span(), filter(), prop::sample::select(functions), -2..8_i32)
            .prop_map(|(name, span, filter, function, bound)| TestRule::Aggregate {
                name, span, filter, function, bound: f64::from(bound)
            }),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(TestRule::All),
            prop::collection::vec(inner.clone(), 0..4).prop_map(TestRule::Any),
            inner.prop_map(|part| TestRule::Not(Box::new(part))),
        ]
    })
}

fn customer(events: &[TestEvent], zone: &TimeZone) -> TestCustomer {
    let mut customer = TestCustomer::new();
    customer.zone = zone.clone();
    customer.profile.traits = fields(r#"{"n": 3}"#);
    customer.profile.traits.insert("t".to_owned(), Value::from(START));
    for (number, (name, time, value)) in (1..).zip(events) {
        let at = instant(START) + quarters(*time);
        if *name == MESSAGE {
            let state = SendState::Accepted { at, after_exit: false };
            customer.sends.insert(OutboundMessage { id: SendId(number), state, ..send() });
            continue;
        }
        let properties = value.map_or("{}".to_owned(), |value| format!(r#"{{"v": {value}}}"#));
        customer.add_event(name, at, &properties);
    }
    customer
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(120))]

    #[test]
    fn rules_agree_with_a_scan_of_all_events(
        plan in test_rules(),
        // Some of the events are later than the instant of evaluation.
        events in prop::collection::vec(
            (prop::sample::select(vec!["A", "B", MESSAGE]), -200..200_i64, prop::option::of(-3..6_i64)), 0..8),
        at in 0..150_i64,
        zone_name in prop::sample::select(vec!["UTC", "Europe/Berlin", "America/New_York"]),
    ) {
        // The naive evaluator defines no order for simultaneous events.
        let mut events = events;
        events.sort_by_key(|event| event.1);
        events.dedup_by_key(|event| event.1);
        let zone = zone(zone_name).unwrap();
        let customer = customer(&events, &zone);
        let rule = compile(&plan.json(), &customer).unwrap();
        let once = Rule::compile(&document(&plan.json()), RuleSite::STEP, &customer.names()).unwrap();
        let facts = customer.facts();
        let mut instant = instant(START) + quarters(at);
        // Follow the flips as an actor would, and look at every quarter of an hour between them.
        for _ in 0..6 {
            let outcome = rule.evaluate(&facts, &RuleScope::at(instant), &mut EvaluationBudget::default());
            prop_assert_eq!(outcome.value, plan.naive(&events, instant, &zone), "{} at {}", plan.json(), instant);
            let explain = rule.explain(&facts, &RuleScope::at(instant), &mut EvaluationBudget::default());
            prop_assert_eq!((explain.value, explain.next_flip), (outcome.value, outcome.next_flip));
            let once = once.evaluate(&facts, &RuleScope::at(instant), &mut EvaluationBudget::default());
            prop_assert_eq!((once.value, once.next_flip), (outcome.value, None), "{} at {}", plan.json(), instant);
            let end = outcome.next_flip.unwrap_or(instant + quarters(96 * 35)).min(instant + quarters(96 * 35));
            prop_assert!(end > instant, "{} flips at {} and not later", plan.json(), instant);
            let mut later = instant + quarters(1);
            while later < end {
                let value = plan.naive(&events, later, &zone);
                prop_assert_eq!(value, outcome.value, "{} changed at {}, named {}", plan.json(), later, end);
                later += quarters(1);
            }
            let Some(flip) = outcome.next_flip else { break };
            instant = flip;
        }
    }
}
