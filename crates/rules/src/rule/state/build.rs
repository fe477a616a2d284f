//! Builds tracks from the history, newest event first, as far as a rule needs them.
//!
//! The work is done in slices. When a slice is used up the decision is given up, other customers get their turn, and the next attempt
//! continues. So results are exact from the first decision under new documents. A command that still needs more is decided without the
//! unfinished rules, and later decisions continue the work.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use jiff::Timestamp;

use super::{RuleState, Tracked, Tracks, WEIGHT_MAX};
use crate::budget::{Budget, Lack};
use crate::facts::Facts;
use crate::rule::occurrences::Selection;
use crate::rule::selector::Selector;
use crate::rule::track::{Reach, Track};

/// The steps of one slice.
const SLICE_STEPS: u64 = Budget::STEPS_MAX;

/// The most steps for one track in one command: 500 for each event of the longest history. The event at which they run out counts as too
/// expensive, so the work is not repeated.
const TRACK_STEPS_MAX: u64 = 5_000_000;

/// The most steps of all attempts at one command, which is how long new documents can delay a customer's event: a few seconds.
const COMMAND_STEPS_MAX: u64 = 20_000_000;

/// The steps that a track may still take after that, so that a rule about recent events has a value.
const LAST_STEPS: u64 = 5_000;

/// A track of at most this many bytes may grow even if the state is full.
const SMALL_TRACK_BYTES: usize = 16 * 1024;

/// The work for the current command.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent fact about the attempts")]
pub(super) struct Work {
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

impl Work {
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
    fn grant(&mut self, key: u64) -> Result<Budget, Lack> {
        let spent = self.by_track.get(&key).copied().unwrap_or(0);
        if self.total >= COMMAND_STEPS_MAX {
            return if spent < LAST_STEPS { Ok(Budget::default()) } else { Err(Lack::State) };
        }
        if self.is_sliced && self.slice >= SLICE_STEPS {
            self.is_unfinished = true;
            return Err(Lack::State);
        }
        Ok(Budget::new(TRACK_STEPS_MAX.saturating_sub(spent).min(Budget::STEPS_MAX)))
    }

    fn charge(&mut self, key: u64, steps: u64) {
        self.slice += steps;
        self.total += steps;
        *self.by_track.entry(key).or_default() += steps;
    }
}

impl RuleState {
    /// Limits the decision that has begun to one slice of work on tracks.
    pub fn slice(&mut self) {
        self.0.get_mut().work.is_sliced = true;
    }

    /// Whether the slice was too short. The decision must then be given up and made again.
    pub fn is_unfinished(&self) -> bool {
        self.0.borrow().work.is_unfinished
    }

    /// The track of a selection, with everything in `reach`.
    pub(in crate::rule) fn track(
        &self,
        selection: &Selection,
        reach: Reach,
        facts: &Facts<'_>,
        history: &dyn Tracked,
    ) -> Result<Arc<Track>, Lack> {
        let all = &mut *self.0.borrow_mut();
        let key = selection.selector.key;
        let is_wanted = all.current.as_ref().is_some_and(|current| current.by_key.contains_key(&key));
        if !is_wanted && !all.pinned.by_key.contains_key(&key) {
            all.pinned.insert(selection);
            all.by_key.insert(key, Arc::new(Track::unknown()));
        }
        if !all.catch_up(facts, history) {
            history.all();
            return Err(Lack::State);
        }
        let Some(track) = all.by_key.get(&key) else { return Ok(Arc::default()) };
        if track.missing(reach) == 0 {
            return Ok(Arc::clone(track));
        }
        let events = history.all().ok_or(Lack::State)?;
        all.build(&selection.selector, reach, facts, events)?;
        Ok(all.by_key.get(&key).cloned().unwrap_or_default())
    }
}

impl Tracks {
    /// Builds the tracks that no rule has read yet, with what is left of the slice.
    pub(super) fn build_others(&mut self, facts: &Facts<'_>, history: &dyn Tracked) {
        let (Some(current), Some(events)) = (self.current.clone(), history.all()) else { return };
        let Some(at) = events.all().map(|event| event.received_at).max() else { return };
        self.work.is_sliced = true;
        for selection in current.by_key.values().flatten() {
            if self.build(&selection.selector, Reach::widest(selection, at), facts, events).is_err() {
                break;
            }
        }
        self.work.is_unfinished = false;
    }

    /// Lowers the floor of a track until it has everything in `reach`.
    fn build(
        &mut self,
        selector: &Selector,
        reach: Reach,
        facts: &Facts<'_>,
        history: &EventHistory,
    ) -> Result<(), Lack> {
        let Some(mut missing) = self.by_key.get(&selector.key).map(|it| it.missing(reach)).filter(|it| *it > 0) else {
            return Ok(());
        };
        self.work.has_read_history = true;
        self.work.grant(selector.key)?;
        let weight = self.weight();
        let track = Arc::make_mut(self.by_key.entry(selector.key).or_default());
        let room = WEIGHT_MAX.saturating_sub(weight - track.weight()).max(SMALL_TRACK_BYTES);
        self.is_unsaved = true;
        self.is_urgent = true;
        for event in newest_first(history, selector, track.floor().map_or(Timestamp::MAX, |floor| floor.0)) {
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
            if track.weight() > room {
                return Err(Lack::Steps);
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
    selector: &'h Selector,
    until: Timestamp,
) -> Box<dyn Iterator<Item = &'h Arc<StoredEvent>> + 'h> {
    if let Some(name) = &selector.event {
        return Box::new(history.named_within(name, None, until).rev());
    }
    let mut events: Vec<_> = history.within(None, until).collect();
    events.sort_unstable_by_key(|event| (event.occurred_at, event.number));
    Box::new(events.into_iter().rev())
}
