//! `aggregate`: a value computed over events, compared with bounds.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use baton_model::explain::{OperandMismatch, RuleExplanation};
use baton_model::value::{Value, ValueKind};
use jiff::Timestamp;

use super::condition::Evaluation;
use super::occurrences::{Occurrence, READ_PER_STEP, Selection};
use super::track::Track;
use crate::document::{Bounds, Function};
use crate::expression::{equal_values, passing};
use crate::number::Number;
use crate::outcome::{Outcome, earlier};
use crate::trace::Trace;

/// A value over the selected events must be within bounds.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Aggregate {
    pub(super) selection: Selection,
    pub(super) function: Function,
    pub(super) bounds: Bounds,
}

impl Evaluation<'_, '_> {
    /// Whether the value is within its bounds; of nothing that has none, it is not.
    pub(super) fn aggregate<T: Trace>(&mut self, aggregate: &Aggregate, trace: &mut T) -> Outcome {
        let track = self.track(&aggregate.selection);
        if let Some(outcome) = track.as_deref().and_then(|track| self.over_numbers(aggregate, track, trace)) {
            return outcome;
        }
        let Some(occurrences) = self.occurrences(&aggregate.selection, track.as_deref()) else {
            return Outcome::steady(false);
        };
        let mut times: Vec<Timestamp> = Vec::with_capacity(occurrences.events.len());
        let mut values: Vec<Value> = Vec::with_capacity(occurrences.events.len());
        let mut events = Vec::new();
        let mut passed_over = Vec::new();
        for (event, at) in occurrences.events.iter().zip(&occurrences.times) {
            let steps = match event {
                Occurrence::Event(event) => passing(&event.properties),
                Occurrence::Match(known, _) => known.value.as_ref().map_or(0, |value| value.weight() as u64 / 64),
            };
            if !self.budget.charge(steps) {
                return Outcome::steady(false);
            }
            if let Some(value) = aggregate.operand(*event) {
                times.push(*at);
                values.push(value);
                if T::KEEPS {
                    events.push(*event);
                }
            } else if T::KEEPS {
                passed_over.push(*event);
            }
        }
        let (outcome, members) = self.over(aggregate, &times, &values, trace);
        if T::KEEPS {
            events[members.clone()].iter().rev().for_each(|event| event.note(trace));
            aggregate.note_passed_over(&passed_over, members.is_empty(), trace);
            self.note_refused(&aggregate.selection, track.as_deref(), &occurrences, trace);
        }
        Outcome { next_flip: earlier(outcome.next_flip, occurrences.filter_flip), ..outcome }
    }

    /// The same from the columns of a track, if it has some matches in reach and all are numbers.
    fn over_numbers<T: Trace>(&mut self, aggregate: &Aggregate, track: &Track, trace: &mut T) -> Option<Outcome> {
        let numbers = (!aggregate.selection.selector.is_dynamic).then(|| track.numbers())??;
        let reach = self.reach(&aggregate.selection);
        let positions = Some(track.positions(reach.after, reach.until)).filter(|positions| !positions.is_empty())?;
        let times = &numbers.times[positions.clone()];
        let values = &numbers.values[positions.clone()];
        let (outcome, members) = self.over(aggregate, times, values, trace);
        for member in members.rev().take(if T::KEEPS { RuleExplanation::EVENTS_MAX } else { 0 }) {
            Occurrence::of(track, positions.start + member).note(trace);
        }
        Some(outcome)
    }

    /// The outcome over these operands, oldest first, and which of them are in the window.
    fn over<T: Trace>(
        &mut self,
        aggregate: &Aggregate,
        times: &[Timestamp],
        values: &[Value],
        trace: &mut T,
    ) -> (Outcome, Range<usize>) {
        let window = &aggregate.selection.window;
        let members = window.members(times, self.scope.at, self.facts.zone);
        if !self.budget.charge(aggregate.steps(&values[members.clone()])) {
            return (Outcome::steady(false), members);
        }
        let result = aggregate.compute(&values[members.clone()]);
        let value = aggregate.bounds.hold(result.as_ref());
        trace.operand("events", || i64::try_from(members.len()).unwrap_or(i64::MAX).into());
        trace.operand(aggregate.function.name(), || result.clone().unwrap_or_default());
        if T::KEEPS {
            aggregate.note_result(result.as_ref(), trace);
        }
        let next_flip = self.next_flip(window, times, members.clone(), |budget, members| {
            let values = &values[members];
            !budget.charge(aggregate.steps(values))
                || aggregate.bounds.hold(aggregate.compute(values).as_ref()) != value
        });
        (Outcome { value, next_flip }, members)
    }
}

impl Aggregate {
    /// The path of the property; empty only for `count`.
    fn path(&self) -> &[String] {
        &self.selection.selector.property
    }

    fn property(&self, event: Occurrence<'_>) -> Option<Value> {
        match event {
            Occurrence::Event(event) => event.properties.at(self.path().iter().map(String::as_str)),
            Occurrence::Match(known, _) => known.value.clone(),
        }
    }

    /// What the function looks at in an event; `None` if the event is passed over.
    fn operand(&self, event: Occurrence<'_>) -> Option<Value> {
        if self.path().is_empty() {
            // The event itself counts.
            return Some(Value::Null);
        }
        let value = self.property(event)?;
        let numbers = matches!(self.function, Function::Sum | Function::Avg | Function::Min | Function::Max);
        if numbers && value.as_number().is_none() { None } else { Some(value) }
    }

    /// Notes the newest property that is no number, or if no event has a value that there is none.
    fn note_passed_over<T: Trace>(&self, events: &[Occurrence<'_>], are_all: bool, trace: &mut T) {
        if events.is_empty() {
            return;
        }
        let name = format!("event.properties.{}", self.path().join("."));
        match events.iter().rev().find_map(|event| self.property(*event)) {
            Some(value) => {
                let misfit = OperandMismatch::Kind { is: value.kind(), meant: ValueKind::Number };
                trace.misfit(&name, || value, misfit);
            }
            None if are_all => trace.misfit(&name, || Value::Null, OperandMismatch::Missing),
            None => {}
        }
    }

    /// Notes a result that is of another kind than its bounds: `first` and `last` may be anything.
    fn note_result<T: Trace>(&self, result: Option<&Value>, trace: &mut T) {
        let meant = self.bounds.eq.as_ref().map_or(ValueKind::Number, Value::kind);
        if let Some(result) = result.filter(|result| result.kind() != meant) {
            let is = result.kind();
            trace.misfit(self.function.name(), || result.clone(), OperandMismatch::Kind { is, meant });
        }
    }

    /// The steps of computing it once.
    fn steps(&self, values: &[Value]) -> u64 {
        if self.function == Function::Distinct {
            return values.iter().map(|value| 4 + value.weight() as u64 / 64).sum();
        }
        values.len().div_ceil(READ_PER_STEP) as u64
    }

    /// The value over these operands, oldest first.
    #[expect(clippy::cast_precision_loss, reason = "a mean over 10,000 events is exact enough in floating point")]
    fn compute(&self, values: &[Value]) -> Option<Value> {
        let count = |count: usize| Some(Value::Int(i64::try_from(count).unwrap_or(i64::MAX)));
        let furthest = |direction: Ordering| {
            let further =
                |one: Number, other: Number| if other.partial_cmp(&one) == Some(direction) { other } else { one };
            values.iter().filter_map(Number::of).reduce(further).map(Value::from)
        };
        match self.function {
            Function::Count => count(values.len()),
            Function::Distinct => count(values.iter().map(canonical).collect::<BTreeSet<_>>().len()),
            Function::Sum => Some(sum(values)),
            Function::Avg if values.is_empty() => None,
            Function::Avg => Some(Value::Double(rough_sum(values) / values.len() as f64)),
            Function::Min => furthest(Ordering::Less),
            Function::Max => furthest(Ordering::Greater),
            Function::First => values.first().cloned(),
            Function::Last => values.last().cloned(),
        }
    }
}

/// The sum of numbers: exact if all are whole and it fits 64 bits, else in floating point.
fn sum(values: &[Value]) -> Value {
    let add = |sum: i64, value: &Value| if let Value::Int(number) = value { sum.checked_add(*number) } else { None };
    values.iter().try_fold(0, add).map_or_else(|| Value::Double(rough_sum(values)), Value::Int)
}

fn rough_sum(values: &[Value]) -> f64 {
    values.iter().filter_map(Value::as_number).sum::<f64>() + 0.0
}

/// A text that two values share exactly if they are equal, where `1` is `1.0`.
fn canonical(value: &Value) -> String {
    let whole = |number: f64| (number.fract() == 0.0).then(|| format!("{number:.0}"));
    match value {
        Value::Double(number) => whole(*number).unwrap_or_else(|| value.to_string()),
        other => other.to_string(),
    }
}

impl Bounds {
    /// Whether a value is within all bounds.
    pub(super) fn hold(&self, value: Option<&Value>) -> bool {
        let Some(value) = value else {
            return false;
        };
        let number = Number::of(value);
        let within = |bound: Option<Number>, holds: fn(&Number, &Number) -> bool| {
            bound.is_none_or(|bound| number.is_some_and(|number| holds(&number, &bound)))
        };
        within(self.gt, Number::gt)
            && within(self.gte, Number::ge)
            && within(self.lt, Number::lt)
            && within(self.lte, Number::le)
            && self.eq.as_ref().is_none_or(|bound| equal_values(value, bound))
    }
}

impl fmt::Display for Aggregate {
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
