//! Builds tracks (the cached events that match a rule's selector) from the history, newest event first, as far back as
//! a rule needs.
//!
//! The work is done in slices. When a slice is used up, the decision is abandoned so that other customers can run, and
//! the next attempt continues the work. Results are therefore exact from the first decision under new documents. A
//! command that exceeds its total limit is decided without the unfinished rules, and later decisions continue the work.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::aliases::EventAliases;
use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use jiff::Timestamp;

use super::{RuleState, STATE_BYTES_MAX, TrackedHistory, Tracks};
use crate::budget::{EvaluationBudget, NoValueReason};
use crate::facts::CustomerFacts;
use crate::rule::occurrences::EventSelection;
use crate::rule::selector::EventSelector;
use crate::rule::track::{EventTrack, TrackRange};

/// The steps of one slice.
const SLICE_STEPS: u64 = EvaluationBudget::STEPS_MAX;

/// The most steps for one track in one command: 500 for each event of the longest history. The event at which they run
/// out counts as too expensive, so the work is not repeated.
const TRACK_STEPS_MAX: u64 = 5_000_000;

/// The most steps of all attempts at one command, which is how long new documents can delay a customer's event: a few
/// seconds.
const COMMAND_STEPS_MAX: u64 = 20_000_000;

/// The steps that a track may still take after the command's limit, so that a rule about recent events has a value.
const RESERVE_STEPS: u64 = 5_000;

/// A track of at most this many bytes may grow even if the state is full.
const SMALL_TRACK_BYTES: usize = 16 * 1024;

/// Accounts for the steps spent on building tracks for the current command.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent fact about the attempts")]
pub(super) struct BuildProgress {
    /// The steps of this attempt.
    slice: u64,
    /// The steps of all attempts, in all and by track.
    total: u64,
    by_track: BTreeMap<u64, u64>,
    is_sliced: bool,
    /// The command will be attempted again. Turns that decide nothing may come in between.
    continues: bool,
    pub(super) is_unfinished: bool,
    pub(super) has_read_history: bool,
}

impl BuildProgress {
    #[inline]
    pub(super) fn begin(&mut self) {
        if self.is_sliced {
            self.continues = self.is_unfinished;
        }
        if self.has_read_history && !self.continues {
            *self = Self::default();
        }
        self.slice = 0;
        self.is_sliced = false;
        self.is_unfinished = false;
    }

    /// The budget for the next event of a track.
    fn grant(&mut self, key: u64) -> Result<EvaluationBudget, NoValueReason> {
        let spent = self.by_track.get(&key).copied().unwrap_or(0);
        if self.total >= COMMAND_STEPS_MAX {
            return if spent < RESERVE_STEPS {
                Ok(EvaluationBudget::default())
            } else {
                Err(NoValueReason::StateNotBuilt)
            };
        }
        if self.is_sliced && self.slice >= SLICE_STEPS {
            self.is_unfinished = true;
            return Err(NoValueReason::StateNotBuilt);
        }
        Ok(EvaluationBudget::new(TRACK_STEPS_MAX.saturating_sub(spent).min(EvaluationBudget::STEPS_MAX)))
    }

    fn charge(&mut self, key: u64, steps: u64) {
        self.slice += steps;
        self.total += steps;
        *self.by_track.entry(key).or_default() += steps;
    }
}

impl RuleState {
    /// Limits the decision that has begun to one slice of work on tracks.
    pub fn limit_to_slice(&mut self) {
        self.0.get_mut().work.is_sliced = true;
    }

    /// Whether the slice was too short. The decision must then be given up and made again.
    pub fn is_unfinished(&self) -> bool {
        self.0.borrow().work.is_unfinished
    }

    /// The track of a selection, with everything in `reach`.
    pub(in crate::rule) fn track(
        &self,
        selection: &EventSelection,
        reach: TrackRange,
        facts: &CustomerFacts<'_>,
        history: &dyn TrackedHistory,
    ) -> Result<Arc<EventTrack>, NoValueReason> {
        let all = &mut *self.0.borrow_mut();
        let key = selection.selector.key;
        let is_wanted = all.current.as_ref().is_some_and(|current| current.by_key.contains_key(&key));
        if !is_wanted && !all.pinned.by_key.contains_key(&key) {
            all.pinned.insert(selection);
            all.by_key.insert(key, Arc::new(EventTrack::unknown()));
        }
        if !all.catch_up(facts, history) {
            history.all();
            return Err(NoValueReason::StateNotBuilt);
        }
        let Some(track) = all.by_key.get(&key) else { return Ok(Arc::default()) };
        if track.missing(reach) == 0 {
            return Ok(Arc::clone(track));
        }
        let events = history.all().ok_or(NoValueReason::StateNotBuilt)?;
        all.build(&selection.selector, reach, facts, events)?;
        Ok(all.by_key.get(&key).cloned().unwrap_or_default())
    }
}

impl Tracks {
    /// Builds the tracks that no rule has read yet, with what is left of the slice.
    pub(super) fn build_others(&mut self, facts: &CustomerFacts<'_>, history: &dyn TrackedHistory) {
        let (Some(current), Some(events)) = (self.current.clone(), history.all()) else { return };
        let Some(at) = events.all().map(|event| event.received_at).max() else { return };
        self.work.is_sliced = true;
        for selection in current.by_key.values().flatten() {
            if self.build(&selection.selector, TrackRange::widest(selection, at), facts, events).is_err() {
                break;
            }
        }
        self.work.is_unfinished = false;
    }

    /// Adds older events to a track until it covers `reach`.
    fn build(
        &mut self,
        selector: &EventSelector,
        reach: TrackRange,
        facts: &CustomerFacts<'_>,
        history: &EventHistory,
    ) -> Result<(), NoValueReason> {
        let Some(mut missing) = self.by_key.get(&selector.key).map(|it| it.missing(reach)).filter(|it| *it > 0) else {
            return Ok(());
        };
        self.work.has_read_history = true;
        self.work.grant(selector.key)?;
        let weight = self.size_bytes();
        let track = Arc::make_mut(self.by_key.entry(selector.key).or_default());
        let room = STATE_BYTES_MAX.saturating_sub(weight - track.size_bytes()).max(SMALL_TRACK_BYTES);
        self.is_unsaved = true;
        self.is_urgent = true;
        let until = track.floor().map_or(Timestamp::MAX, |floor| floor.0);
        for event in newest_first(history, selector, &facts.taxonomy.aliases, until) {
            if track.covers((event.occurred_at, event.number)) {
                continue;
            }
            if reach.after.is_some_and(|after| event.occurred_at <= after) {
                track.lower_floor(Some((event.occurred_at, event.number)));
                return Ok(());
            }
            if missing == 0 {
                return Ok(());
            }
            if track.size_bytes() > room {
                return Err(NoValueReason::TooExpensive);
            }
            let mut budget = self.work.grant(selector.key)?;
            let may_match = track.add(selector, event, facts, &mut budget);
            self.work.charge(selector.key, budget.spent());
            track.lower_floor(Some((event.occurred_at, InputNumber(event.number.0.saturating_sub(1)))));
            if budget.is_exhausted() && event.occurred_at <= reach.until {
                return Ok(());
            }
            missing -= usize::from(may_match && event.occurred_at <= reach.at.min(reach.until));
        }
        track.lower_floor(None);
        Ok(())
    }
}

/// The events up to `until` that concern a selector.
fn newest_first<'h>(
    history: &'h EventHistory,
    selector: &EventSelector,
    aliases: &EventAliases,
    until: Timestamp,
) -> Box<dyn Iterator<Item = &'h Arc<StoredEvent>> + 'h> {
    if let Some(name) = &selector.event {
        return Box::new(history.newest_first(name, aliases, None, until));
    }
    let mut events: Vec<_> = history.within(None, until).collect();
    events.sort_unstable_by_key(|event| (event.occurred_at, event.number));
    Box::new(events.into_iter().rev())
}
