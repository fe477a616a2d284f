//! The `did` condition, which counts a customer's events.

use std::fmt;
use std::ops::RangeInclusive;

use super::condition::RuleEvaluator;
use super::occurrences::EventSelection;
use crate::outcome::{RuleOutcome, earlier};
use crate::trace::EvaluationTrace;

/// The operand under which an explanation has the number of events.
pub(super) const TIMES_OPERAND: &str = "times";

/// The number of selected events must be in a range.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct DidCondition {
    pub(super) selection: EventSelection,
    pub(super) times: RangeInclusive<usize>,
    /// The name under which journeys read the number of events.
    pub(super) name: Option<Box<str>>,
}

impl RuleEvaluator<'_, '_> {
    /// Evaluates whether the number of matching events is in the required range.
    pub(super) fn did<T: EvaluationTrace>(&mut self, did: &DidCondition, trace: &mut T) -> RuleOutcome {
        let track = self.track(&did.selection);
        let Some(occurrences) = self.occurrences(&did.selection, track.as_deref()) else {
            return RuleOutcome::steady(false);
        };
        let times = &occurrences.times;
        let window = &did.selection.window;
        let members = window.members(times, self.scope.at, self.facts.zone);
        let value = did.times.contains(&members.len());
        trace.operand(TIMES_OPERAND, || match members.len() {
            more if more >= did.selection.newest_max => format!("{} or more", did.selection.newest_max).as_str().into(),
            times => i64::try_from(times).unwrap_or(i64::MAX).into(),
        });
        for event in occurrences.events[members.clone()].iter().rev() {
            event.record(trace);
        }
        if T::IS_RECORDING {
            self.explain_rejected(&did.selection, track.as_deref(), &occurrences, trace);
        }
        let flip = self.next_flip(window, times, members, |_, members| did.times.contains(&members.len()) != value);
        RuleOutcome { value, next_flip: earlier(flip, occurrences.filter_flip) }
    }
}

impl fmt::Display for DidCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.selection.event())?;
        write_times(f, &self.times)?;
        write!(f, "{}", self.selection.window)
    }
}

pub(super) fn write_times(f: &mut fmt::Formatter<'_>, times: &RangeInclusive<usize>) -> fmt::Result {
    match (*times.start(), *times.end()) {
        (1, usize::MAX) => Ok(()),
        (least, usize::MAX) => write!(f, " at least {least} times"),
        (0, most) => write!(f, " at most {most} times"),
        (least, most) if least == most => write!(f, " exactly {least} times"),
        (least, most) => write!(f, " {least} to {most} times"),
    }
}
