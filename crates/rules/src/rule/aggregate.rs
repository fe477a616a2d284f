//! `aggregate`: a value computed over events, compared with bounds.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use baton_model::explain::{OperandMismatch, RuleExplanation};
use baton_model::value::{Value, ValueKind, decimal_sum};
use jiff::Timestamp;

use super::condition::RuleEvaluator;
use super::occurrences::{EventSelection, READ_PER_STEP, SelectedEvent};
use super::track::EventTrack;
use crate::document::{AggregateBounds, AggregateFunction};
use crate::expression::{equal_values, lookup_steps};
use crate::number::RuleNumber;
use crate::outcome::{RuleOutcome, earlier};
use crate::trace::EvaluationTrace;

/// A value over the selected events must be within bounds.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct AggregateCondition {
    pub(super) selection: EventSelection,
    pub(super) function: AggregateFunction,
    pub(super) bounds: AggregateBounds,
    /// The name under which journeys read the result.
    pub(super) name: Option<Box<str>>,
}

impl RuleEvaluator<'_, '_> {
    /// Evaluates whether the aggregate is within its bounds. It is false if the aggregate has no value.
    pub(super) fn aggregate<T: EvaluationTrace>(
        &mut self,
        aggregate: &AggregateCondition,
        trace: &mut T,
    ) -> RuleOutcome {
        let track = self.track(&aggregate.selection);
        if let Some(outcome) = track.as_deref().and_then(|track| self.aggregate_columns(aggregate, track, trace)) {
            return outcome;
        }
        let Some(occurrences) = self.occurrences(&aggregate.selection, track.as_deref()) else {
            return RuleOutcome::steady(false);
        };
        let mut times: Vec<Timestamp> = Vec::with_capacity(occurrences.events.len());
        let mut values: Vec<Value> = Vec::with_capacity(occurrences.events.len());
        let mut events = Vec::new();
        let mut passed_over = Vec::new();
        for (event, at) in occurrences.events.iter().zip(&occurrences.times) {
            let steps = match event {
                SelectedEvent::Event(event) => lookup_steps(&event.properties),
                SelectedEvent::Match(known, _) => known.value.as_ref().map_or(0, |value| value.weight() as u64 / 64),
            };
            if !self.budget.charge(steps) {
                return RuleOutcome::steady(false);
            }
            if let Some(value) = aggregate.operand(*event) {
                times.push(*at);
                values.push(value);
                if T::IS_RECORDING {
                    events.push(*event);
                }
            } else if T::IS_RECORDING {
                passed_over.push(*event);
            }
        }
        let (outcome, members) = self.aggregate_values(aggregate, &times, &values, trace);
        if T::IS_RECORDING {
            events[members.clone()].iter().rev().for_each(|event| event.record(trace));
            aggregate.record_skipped(&passed_over, members.is_empty(), trace);
            self.explain_rejected(&aggregate.selection, track.as_deref(), &occurrences, trace);
        }
        RuleOutcome { next_flip: earlier(outcome.next_flip, occurrences.filter_flip), ..outcome }
    }

    /// The fast path, which reads the numeric columns of a track (the cached matching events). Returns `None` unless
    /// some matches are in range and all are numbers.
    fn aggregate_columns<T: EvaluationTrace>(
        &mut self,
        aggregate: &AggregateCondition,
        track: &EventTrack,
        trace: &mut T,
    ) -> Option<RuleOutcome> {
        let numbers = (!aggregate.selection.selector.is_dynamic).then(|| track.numbers())??;
        let reach = self.read_range(&aggregate.selection);
        let positions = Some(track.positions(reach.after, reach.until)).filter(|positions| !positions.is_empty())?;
        let times = &numbers.times[positions.clone()];
        let values = &numbers.values[positions.clone()];
        let (outcome, members) = self.aggregate_values(aggregate, times, values, trace);
        for member in members.rev().take(if T::IS_RECORDING { RuleExplanation::EVENTS_MAX } else { 0 }) {
            SelectedEvent::from_track(track, positions.start + member).record(trace);
        }
        Some(outcome)
    }

    /// Returns the outcome for these operands, which are oldest first, and the range of them that is in the window.
    fn aggregate_values<T: EvaluationTrace>(
        &mut self,
        aggregate: &AggregateCondition,
        times: &[Timestamp],
        values: &[Value],
        trace: &mut T,
    ) -> (RuleOutcome, Range<usize>) {
        let window = &aggregate.selection.window;
        let members = window.members(times, self.scope.at, self.facts.zone);
        if !self.budget.charge(aggregate.steps(&values[members.clone()])) {
            return (RuleOutcome::steady(false), members);
        }
        let result = aggregate.compute(&values[members.clone()]);
        let value = aggregate.bounds.contains(result.as_ref());
        trace.operand("events", || i64::try_from(members.len()).unwrap_or(i64::MAX).into());
        trace.operand(aggregate.function.name(), || result.clone().unwrap_or_default());
        if T::IS_RECORDING {
            aggregate.record_result_mismatch(result.as_ref(), trace);
        }
        let next_flip = self.next_flip(window, times, members.clone(), |budget, members| {
            let values = &values[members];
            !budget.charge(aggregate.steps(values))
                || aggregate.bounds.contains(aggregate.compute(values).as_ref()) != value
        });
        (RuleOutcome { value, next_flip }, members)
    }
}

impl AggregateCondition {
    /// The path of the property; empty only for `count`.
    fn path(&self) -> &[String] {
        &self.selection.selector.property
    }

    fn property(&self, event: SelectedEvent<'_>) -> Option<Value> {
        match event {
            SelectedEvent::Event(event) => event.properties.at(self.path().iter().map(String::as_str)),
            SelectedEvent::Match(known, _) => known.value.clone(),
        }
    }

    /// Returns the value that an event contributes, or `None` if the event is skipped.
    fn operand(&self, event: SelectedEvent<'_>) -> Option<Value> {
        if self.path().is_empty() {
            // The event itself counts.
            return Some(Value::Null);
        }
        let value = self.property(event)?;
        let numbers = matches!(
            self.function,
            AggregateFunction::Sum | AggregateFunction::Avg | AggregateFunction::Min | AggregateFunction::Max
        );
        if numbers { value.to_amount() } else { Some(value) }
    }

    /// Records the newest non-numeric value among the skipped `events`. If all events were skipped and none has the
    /// property, records it as missing.
    fn record_skipped<T: EvaluationTrace>(&self, events: &[SelectedEvent<'_>], all_skipped: bool, trace: &mut T) {
        if events.is_empty() {
            return;
        }
        let name = format!("event.properties.{}", self.path().join("."));
        match events.iter().rev().find_map(|event| self.property(*event)) {
            Some(value) => {
                let mismatch = OperandMismatch::Kind { is: value.kind(), meant: ValueKind::Number };
                trace.mismatch(&name, || value, mismatch);
            }
            None if all_skipped => trace.mismatch(&name, || Value::Null, OperandMismatch::Missing),
            None => {}
        }
    }

    /// Records a result whose type differs from that of its bounds. `first` and `last` can return any type.
    fn record_result_mismatch<T: EvaluationTrace>(&self, result: Option<&Value>, trace: &mut T) {
        let meant = self.bounds.eq.as_ref().map_or(ValueKind::Number, Value::kind);
        if let Some(result) = result.filter(|result| result.kind() != meant) {
            let is = result.kind();
            trace.mismatch(self.function.name(), || result.clone(), OperandMismatch::Kind { is, meant });
        }
    }

    /// Returns the cost of computing the aggregate once.
    fn steps(&self, values: &[Value]) -> u64 {
        if self.function == AggregateFunction::Distinct {
            return values.iter().map(|value| 4 + value.weight() as u64 / 64).sum();
        }
        values.len().div_ceil(READ_PER_STEP) as u64
    }

    /// The value over these operands, oldest first.
    #[expect(clippy::cast_precision_loss, reason = "a mean over 10,000 events is exact enough in floating point")]
    fn compute(&self, values: &[Value]) -> Option<Value> {
        let count = |count: usize| Some(Value::Int(i64::try_from(count).unwrap_or(i64::MAX)));
        let furthest = |direction: Ordering| {
            let further = |one: RuleNumber, other: RuleNumber| {
                if other.partial_cmp(&one) == Some(direction) { other } else { one }
            };
            values.iter().filter_map(RuleNumber::from_value).reduce(further).map(Value::from)
        };
        match self.function {
            AggregateFunction::Count => count(values.len()),
            AggregateFunction::Distinct => count(values.iter().map(canonical).collect::<BTreeSet<_>>().len()),
            AggregateFunction::Sum => Some(sum(values)),
            AggregateFunction::Avg if values.is_empty() => None,
            AggregateFunction::Avg => Some(Value::Double(float_sum(values) / values.len() as f64)),
            AggregateFunction::Min => furthest(Ordering::Less),
            AggregateFunction::Max => furthest(Ordering::Greater),
            AggregateFunction::First => values.first().cloned(),
            AggregateFunction::Last => values.last().cloned(),
        }
    }
}

/// The sum of numbers: exact if all are whole and it fits 64 bits, else in floating point.
fn sum(values: &[Value]) -> Value {
    let add = |sum: i64, value: &Value| if let Value::Int(number) = value { sum.checked_add(*number) } else { None };
    values.iter().try_fold(0, add).map_or_else(|| Value::Double(float_sum(values)), Value::Int)
}

fn float_sum(values: &[Value]) -> f64 {
    decimal_sum(values.iter().filter_map(Value::as_number))
}

/// Returns a string that two values share exactly if they are equal. `1` equals `1.0`.
fn canonical(value: &Value) -> String {
    let whole = |number: f64| (number.fract() == 0.0).then(|| format!("{number:.0}"));
    match value {
        Value::Double(number) => whole(*number).unwrap_or_else(|| value.to_string()),
        other => other.to_string(),
    }
}

impl AggregateBounds {
    /// Whether a value is within all bounds.
    pub(super) fn contains(&self, value: Option<&Value>) -> bool {
        let Some(value) = value else {
            return false;
        };
        let number = RuleNumber::from_value(value);
        let within = |bound: Option<RuleNumber>, holds: fn(&RuleNumber, &RuleNumber) -> bool| {
            bound.is_none_or(|bound| number.is_some_and(|number| holds(&number, &bound)))
        };
        within(self.gt, RuleNumber::gt)
            && within(self.gte, RuleNumber::ge)
            && within(self.lt, RuleNumber::lt)
            && within(self.lte, RuleNumber::le)
            && self.eq.as_ref().is_none_or(|bound| equal_values(value, bound))
    }
}

impl fmt::Display for AggregateCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.function.name(), self.selection.event())?;
        for field in self.path() {
            write!(f, ".{field}")?;
        }
        write!(f, "{}", self.selection.window)?;
        let numbers = [(">", self.bounds.gt), (">=", self.bounds.gte), ("<", self.bounds.lt), ("<=", self.bounds.lte)];
        for (sign, bound) in numbers {
            if let Some(bound) = bound {
                write!(f, " {sign} {bound}")?;
            }
        }
        match &self.bounds.eq {
            Some(bound) => write!(f, " == {bound}"),
            None => Ok(()),
        }
    }
}
