//! `sequence`: whether events came one after the other.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use baton_model::history::InputNumber;
use jiff::Timestamp;

use super::condition::RuleEvaluator;
use super::occurrences::{EventSelection, SelectedEvent};
use super::track::EventTrack;
use crate::outcome::{RuleOutcome, earlier};
use crate::trace::EvaluationTrace;
use crate::window::EventWindow;

/// Requires one event for each step, in the order of the steps.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SequenceCondition {
    /// The events that match each step. All use the window of the sequence.
    pub(super) steps: Vec<EventSelection>,
    pub(super) window: EventWindow,
    /// All events of the window, if the sequence is strict: nothing else may come in between.
    pub(super) all_events: Option<EventSelection>,
}

/// The events relevant to a sequence, oldest first, with their times. Bit *n* of an event's `steps` is set if it
/// matches step *n*.
#[derive(Default)]
struct SequenceEvents<'f> {
    events: Vec<SelectedEvent<'f>>,
    times: Vec<Timestamp>,
    steps: Vec<u32>,
    /// When time alone can next change a filter's result for one of the events.
    filter_flip: Option<Timestamp>,
}

impl SequenceCondition {
    /// Returns the indices of the newest events that form the whole sequence, last step first, or `None` if there are
    /// none.
    fn find(&self, steps: &[u32]) -> Option<Vec<usize>> {
        let count = self.steps.len();
        let is_of = |index: usize, step: usize| steps[index] & (1 << step) != 0;
        if self.all_events.is_some() {
            let whole = |end: &usize| (0..count).all(|step| is_of(end + 1 - count + step, step));
            let end = (count - 1..steps.len()).rev().find(whole)?;
            return Some((end + 1 - count..=end).rev().collect());
        }
        let mut found = Vec::with_capacity(count);
        for index in (0..steps.len()).rev() {
            if is_of(index, count - 1 - found.len()) {
                found.push(index);
            }
            if found.len() == count {
                return Some(found);
            }
        }
        None
    }
}

impl<'f> RuleEvaluator<'_, 'f> {
    /// Whether the events came in their order.
    pub(super) fn sequence<T: EvaluationTrace>(&mut self, sequence: &SequenceCondition, trace: &mut T) -> RuleOutcome {
        let tracks: Vec<_> = sequence.steps.iter().chain(&sequence.all_events).map(|step| self.track(step)).collect();
        let Some(candidates) = self.sequence_events(sequence, &tracks) else { return RuleOutcome::steady(false) };
        let members = sequence.window.members(&candidates.times, self.scope.at, self.facts.zone);
        let found = sequence.find(&candidates.steps[members.clone()]);
        for index in found.iter().flatten() {
            candidates.events[members.start + index].record(trace);
        }
        let value = found.is_some();
        let flip = self.next_flip(&sequence.window, &candidates.times, members, |budget, members| {
            !budget.charge(members.len() as u64) || sequence.find(&candidates.steps[members]).is_some() != value
        });
        RuleOutcome { value, next_flip: earlier(flip, candidates.filter_flip) }
    }

    /// Collects the relevant events, or returns `None` if the budget runs out. `tracks` has the cached matches of each
    /// step, followed by the track of all events.
    fn sequence_events<'e>(
        &mut self,
        sequence: &SequenceCondition,
        tracks: &'e [Option<Arc<EventTrack>>],
    ) -> Option<SequenceEvents<'e>>
    where
        'f: 'e,
    {
        let mut all = BTreeMap::<(Timestamp, InputNumber), (SelectedEvent<'e>, u32)>::new();
        let mut filter_flip = None;
        for (step, (selection, track)) in sequence.steps.iter().chain(&sequence.all_events).zip(tracks).enumerate() {
            let is_step = step < sequence.steps.len();
            let first = all.keys().next().copied();
            if !is_step && first.is_none() {
                break;
            }
            let occurrences = self.occurrences(selection, track.as_deref())?;
            self.budget.charge(occurrences.events.len() as u64).then_some(())?;
            filter_flip = earlier(filter_flip, occurrences.filter_flip);
            for (event, at) in occurrences.events.into_iter().zip(occurrences.times) {
                let index = (at, event.number());
                if is_step || Some(index) > first {
                    all.entry(index).or_insert((event, 0)).1 |= u32::from(is_step) << step;
                }
            }
        }
        let mut candidates = SequenceEvents { filter_flip, ..SequenceEvents::default() };
        for ((at, _), (event, steps)) in all {
            candidates.events.push(event);
            candidates.times.push(at);
            candidates.steps.push(steps);
        }
        Some(candidates)
    }
}

impl fmt::Display for SequenceCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let then = if self.all_events.is_some() { ", next " } else { ", then " };
        for (index, step) in self.steps.iter().enumerate() {
            write!(f, "{}{}", if index == 0 { "" } else { then }, step.event())?;
        }
        write!(f, "{}", self.window)
    }
}
