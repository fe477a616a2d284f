//! `sequence`: whether events came one after the other.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use baton_model::history::InputNumber;
use jiff::Timestamp;

use super::condition::Evaluation;
use super::occurrences::{Occurrence, Selection};
use super::track::Track;
use crate::outcome::{Outcome, earlier};
use crate::trace::Trace;
use crate::window::Window;

/// An event of each step must have come after one of the step before it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Sequence {
    /// Which events are of each step. All have the window of the whole.
    pub(super) steps: Vec<Selection>,
    pub(super) window: Window,
    /// All events of the window, if the sequence is strict: nothing else may come in between.
    pub(super) everything: Option<Selection>,
}

/// Events that matter for a sequence, oldest first, with when they happened and of which steps they may be: bit *n* for step *n*.
#[derive(Default)]
struct Seen<'f> {
    events: Vec<Occurrence<'f>>,
    times: Vec<Timestamp>,
    steps: Vec<u32>,
    /// When a filter changes by itself what it says of one of them.
    filter_flip: Option<Timestamp>,
}

impl Sequence {
    /// The places of the newest events that are the whole sequence, the last step first; `None` if there are none.
    fn find(&self, steps: &[u32]) -> Option<Vec<usize>> {
        let count = self.steps.len();
        let is_of = |place: usize, step: usize| steps[place] & (1 << step) != 0;
        if self.everything.is_some() {
            let whole = |end: &usize| (0..count).all(|step| is_of(end + 1 - count + step, step));
            let end = (count - 1..steps.len()).rev().find(whole)?;
            return Some((end + 1 - count..=end).rev().collect());
        }
        let mut found = Vec::with_capacity(count);
        for place in (0..steps.len()).rev() {
            if is_of(place, count - 1 - found.len()) {
                found.push(place);
            }
            if found.len() == count {
                return Some(found);
            }
        }
        None
    }
}

impl<'f> Evaluation<'_, 'f> {
    /// Whether the events came in their order.
    pub(super) fn sequence<T: Trace>(&mut self, sequence: &Sequence, trace: &mut T) -> Outcome {
        let tracks: Vec<_> = sequence.steps.iter().chain(&sequence.everything).map(|step| self.track(step)).collect();
        let Some(seen) = self.seen(sequence, &tracks) else { return Outcome::steady(false) };
        let members = sequence.window.members(&seen.times, self.scope.at, self.facts.zone);
        let found = sequence.find(&seen.steps[members.clone()]);
        for place in found.iter().flatten() {
            seen.events[members.start + place].note(trace);
        }
        let value = found.is_some();
        let flip = self.next_flip(&sequence.window, &seen.times, members, |budget, members| {
            !budget.charge(members.len() as u64) || sequence.find(&seen.steps[members]).is_some() != value
        });
        Outcome { value, next_flip: earlier(flip, seen.filter_flip) }
    }

    /// `None` if the budget does not suffice. `tracks` are those of the steps, and then that of all events.
    fn seen<'e>(&mut self, sequence: &Sequence, tracks: &'e [Option<Arc<Track>>]) -> Option<Seen<'e>>
    where
        'f: 'e,
    {
        let mut all = BTreeMap::<(Timestamp, InputNumber), (Occurrence<'e>, u32)>::new();
        let mut filter_flip = None;
        for (step, (selection, track)) in sequence.steps.iter().chain(&sequence.everything).zip(tracks).enumerate() {
            let is_step = step < sequence.steps.len();
            let first = all.keys().next().copied();
            if !is_step && first.is_none() {
                break;
            }
            let occurrences = self.occurrences(selection, track.as_deref())?;
            self.budget.charge(occurrences.events.len() as u64).then_some(())?;
            filter_flip = earlier(filter_flip, occurrences.filter_flip);
            for (event, at) in occurrences.events.into_iter().zip(occurrences.times) {
                let place = (at, event.number());
                if is_step || Some(place) > first {
                    all.entry(place).or_insert((event, 0)).1 |= u32::from(is_step) << step;
                }
            }
        }
        let mut seen = Seen { filter_flip, ..Seen::default() };
        for ((at, _), (event, steps)) in all {
            seen.events.push(event);
            seen.times.push(at);
            seen.steps.push(steps);
        }
        Some(seen)
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let then = if self.everything.is_some() { ", next " } else { ", then " };
        for (place, step) in self.steps.iter().enumerate() {
            write!(f, "{}{}", if place == 0 { "" } else { then }, step.event())?;
        }
        write!(f, "{}", self.window)
    }
}
