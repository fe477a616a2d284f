//! The incremental state of one customer's rules: a [`Track`] for each selector of the documents in use.
//!
//! The state is a cache of the history. Each new event is added once. A track that is new, or lacks older events, is built from the
//! history when a rule reads it (`state/build.rs`).

mod build;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};
use baton_model::text_id::JourneyId;
use jiff::Timestamp;

use self::build::Work;
use super::selector::Selectors;
use super::track::Track;
use crate::budget::Budget;
use crate::decision_budget::DecisionBudget;
use crate::facts::Facts;

/// The most bytes of all tracks of a customer. Beyond it the largest are dropped and cannot be built again, so their rules have no value.
const WEIGHT_MAX: usize = 32 * 1024 * 1024;

/// The most events that are added at once. A state that is further behind is built again, which can be spread over several attempts.
const CATCH_UP_MAX: usize = 256;

/// The history as rules read it.
pub trait Recall: HistorySource {
    /// The history with the incremental state of rules. Without one, each evaluation scans the events.
    fn tracked(&self) -> Option<&dyn Tracked> {
        None
    }
}

impl Recall for EventHistory {}

/// A history that has a [`RuleState`], and whose older events may be on disk.
pub trait Tracked {
    /// The state.
    fn state(&self) -> &RuleState;

    /// The number of the newest event; 0 if there is none.
    fn newest(&self) -> InputNumber;

    /// The events with higher numbers, in order; `None` if some are on disk.
    fn after(&self, number: InputNumber) -> Option<Vec<&StoredEvent>>;

    /// All events; `None` if some are on disk. The decision is then repeated with all events in memory.
    fn all(&self) -> Option<&EventHistory>;
}

/// The state in the form in which it is stored.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoredRules {
    /// The tracks account for the events up to this number.
    pub through: InputNumber,
    /// The tracks differ from those on disk.
    pub is_unsaved: bool,
    /// The keys of the selectors that no event has concerned.
    pub untouched: Vec<u64>,
    /// The other tracks, by key.
    pub tracks: Vec<(u64, Arc<Track>)>,
}

/// What a decision has to write of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Save {
    /// Nothing.
    Nothing,
    /// Only [`StoredRules::through`], because the tracks are unchanged.
    Position,
    /// Everything.
    Tracks,
}

/// The state of one customer's rules.
#[derive(Debug, Clone, Default)]
pub struct RuleState(RefCell<Tracks>);

#[derive(Debug, Clone, Default)]
struct Tracks {
    /// What the current documents read; `None` before the first decision.
    current: Option<Arc<Selectors>>,
    /// What only older documents read.
    pinned: Selectors,
    /// [`StoredRules::untouched`], until the first decision.
    restored: Vec<u64>,
    /// A selector that has no entry here has a complete, empty track.
    by_key: BTreeMap<u64, Arc<Track>>,
    through: InputNumber,
    is_unsaved: bool,
    /// The history was read or tracks were removed, which should be saved before the next checkpoint.
    is_urgent: bool,
    work: Work,
}

impl RuleState {
    /// The state of a customer whose history begins with input `first`.
    pub fn restore(stored: StoredRules, first: InputNumber) -> Self {
        let StoredRules { through, is_unsaved, untouched, tracks } = stored;
        let by_key = tracks.into_iter().collect();
        let mut state =
            Self(RefCell::new(Tracks { restored: untouched, by_key, through, is_unsaved, ..Tracks::default() }));
        state.remove_before(first);
        state
    }

    /// The form in which it is stored.
    pub fn stored(&self) -> StoredRules {
        let all = self.0.borrow();
        let untouched = all.keys().into_iter().filter(|key| !all.by_key.contains_key(key)).collect();
        let known = all.by_key.iter().filter(|(_, track)| !track.is_unknown());
        let tracks = known.map(|(key, track)| (*key, Arc::clone(track))).collect();
        StoredRules { through: all.through, is_unsaved: all.is_unsaved, untouched, tracks }
    }

    /// Begins a decision under the `current` documents and the journeys that enrolments are `pinned` to. Tracks that none of them reads are removed.
    ///
    /// `is_short` says that the whole history is in memory and has few events: new tracks are then built at once.
    #[inline]
    pub fn begin<'s>(
        &mut self,
        current: &Arc<Selectors>,
        pinned: impl Iterator<Item = (&'s Selectors, &'s JourneyId)> + Clone,
        is_short: bool,
    ) {
        let all = self.0.get_mut();
        all.work.begin();
        let is_pinned = |key: &u64| pinned.clone().any(|(old, journey)| old.of_journey(journey, *key).is_some());
        if !all.current.as_ref().is_some_and(|known| Arc::ptr_eq(known, current))
            || !all.pinned.by_key.keys().all(is_pinned)
        {
            all.adopt(current, &pinned.collect::<Vec<_>>(), is_short);
        }
    }

    /// Ends a decision: adds its events. If the history had to be read, builds other new tracks too, so that it need not be read again.
    pub fn finish(&self, facts: &Facts<'_>, history: &dyn Tracked) {
        let all = &mut *self.0.borrow_mut();
        if all.catch_up(facts, history) && all.work.has_read_history && !all.work.is_unfinished {
            all.build_others(facts, history);
        }
    }

    /// Whether events up to `newest` need not stay in memory for it.
    pub fn has_seen(&self, newest: InputNumber) -> bool {
        self.0.borrow().through >= newest
    }

    /// Takes back the events from `first` on, whose decision was given up.
    pub fn take_back(&mut self, first: InputNumber) {
        let all = self.0.get_mut();
        if all.through >= first {
            all.through = InputNumber(first.0.saturating_sub(1));
            all.remove(|number| number >= first);
        }
    }

    /// Removes the events below `first`, which the history no longer has.
    pub fn remove_before(&mut self, first: InputNumber) {
        self.0.get_mut().remove(|number| number < first);
    }

    /// Whether it should be saved before the next checkpoint.
    pub fn is_urgent(&self) -> bool {
        self.0.borrow().is_urgent
    }

    /// Removes what no rule can need after `at`, and enforces the bound.
    pub fn trim(&mut self, at: Timestamp) {
        let all = self.0.get_mut();
        for (key, selections) in all.current.iter().flat_map(|current| &current.by_key).chain(&all.pinned.by_key) {
            if let Some(track) = all.by_key.get_mut(key) {
                Arc::make_mut(track).trim(selections, at);
            }
        }
        while all.weight() > WEIGHT_MAX
            && let Some(largest) = all.by_key.values_mut().filter(|it| !it.is_unknown()).max_by_key(|it| it.weight())
        {
            *largest = Arc::new(Track::unknown());
            all.is_unsaved = true;
        }
    }

    /// What must be written for the stored state to be this one. The caller writes it.
    pub fn save(&mut self) -> Save {
        let all = self.0.get_mut();
        all.is_urgent = false;
        if std::mem::take(&mut all.is_unsaved) {
            Save::Tracks
        } else if all.knows_nothing() {
            Save::Nothing
        } else {
            Save::Position
        }
    }

    /// Its approximate size in memory, in bytes.
    pub fn memory(&self) -> usize {
        self.0.borrow().weight()
    }
}

impl Tracks {
    /// The keys of all tracks, also the empty ones.
    fn keys(&self) -> BTreeSet<u64> {
        let wanted = self.current.iter().flat_map(|current| current.by_key.keys()).chain(self.pinned.by_key.keys());
        wanted.chain(&self.restored).chain(self.by_key.keys()).copied().collect()
    }

    /// Whether no track accounts for any event.
    fn knows_nothing(&self) -> bool {
        let wanted = self.current.as_ref().map_or(0, |current| current.by_key.len()) + self.pinned.by_key.len();
        wanted == self.by_key.len() && self.by_key.values().all(|track| track.is_unknown())
    }

    fn weight(&self) -> usize {
        self.by_key.values().map(|track| track.weight()).sum()
    }

    fn adopt(&mut self, current: &Arc<Selectors>, pinned: &[(&Selectors, &JourneyId)], is_short: bool) {
        let known = self.keys();
        self.current = Some(Arc::clone(current));
        self.pinned = Selectors::default();
        self.restored = Vec::new();
        for key in known.iter().filter(|key| !current.by_key.contains_key(key)) {
            pinned
                .iter()
                .filter_map(|(old, journey)| old.of_journey(journey, *key))
                .flatten()
                .for_each(|it| self.pinned.insert(it));
            if !self.pinned.by_key.contains_key(key) && self.by_key.remove(key).is_none_or(|it| !it.is_unknown()) {
                self.is_unsaved = true;
                self.is_urgent = true;
            }
        }
        let mut new = current.by_key.keys().filter(|key| !known.contains(key)).peekable();
        if is_short && new.peek().is_some() {
            self.by_key = BTreeMap::new();
            self.through = InputNumber(0);
            self.is_unsaved = true;
        } else if new.peek().is_some() {
            let unknown = Arc::new(Track::unknown());
            self.by_key.extend(new.map(|key| (*key, Arc::clone(&unknown))));
        }
    }

    /// Adds the events that came since the last time; false if some of them are on disk.
    fn catch_up(&mut self, facts: &Facts<'_>, history: &dyn Tracked) -> bool {
        let newest = history.newest();
        if self.through >= newest {
            return true;
        }
        if !self.knows_nothing() {
            let Some(events) = history.after(self.through) else { return false };
            if events.len() > CATCH_UP_MAX {
                let unknown = Arc::new(Track::unknown());
                self.by_key = self.keys().into_iter().map(|key| (key, Arc::clone(&unknown))).collect();
                self.is_unsaved = true;
            } else {
                let mut spent = 0;
                for event in events {
                    self.add(event, facts, &mut spent);
                }
            }
        }
        self.through = newest;
        true
    }

    fn add(&mut self, event: &StoredEvent, facts: &Facts<'_>, spent: &mut u64) {
        let current = self.current.iter().flat_map(|current| current.of_event(&event.name));
        for selector in current.chain(self.pinned.of_event(&event.name)) {
            let track = self.by_key.entry(selector.key).or_default();
            if !track.covers((event.occurred_at, event.number)) {
                continue;
            }
            let mut budget = DecisionBudget::after(*spent);
            let is_reduced = budget.left() < Budget::STEPS_MAX;
            Arc::make_mut(track).add(selector, event, facts, &mut budget);
            if is_reduced && budget.is_exhausted() {
                // Other filters may be to blame, so this result is not kept.
                *track = Arc::new(Track::unknown());
            }
            *spent += budget.spent();
            self.is_unsaved = true;
        }
    }

    fn remove(&mut self, is_gone: impl Fn(InputNumber) -> bool) {
        for track in self.by_key.values_mut().filter(|track| !track.is_unknown()) {
            self.is_unsaved |= Arc::make_mut(track).remove(&is_gone);
        }
    }
}
