//! The incremental state of one customer's rules. A *selector* describes the events that a rule reads, and its
//! [`EventTrack`] stores the matches.
//!
//! The state is a cache of the history. Each new event is added once. A track that is new, or lacks older events, is
//! built from the history when a rule reads it (`state/build.rs`).

mod build;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};
use baton_model::text_id::JourneyId;
use jiff::Timestamp;

use self::build::BuildProgress;
use super::expired::ExpiredMatches;
use super::occurrences::EventSelection;
use super::selector::EventSelectors;
use super::track::EventTrack;
use crate::budget::EvaluationBudget;
use crate::decision_budget::DecisionBudget;
use crate::facts::CustomerFacts;

/// The most bytes of all tracks of a customer. Beyond it the largest are dropped and cannot be built again, so their
/// rules have no value.
const STATE_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The most events that are added at once. A state that is further behind is built again, which can be spread over
/// several attempts.
const CATCH_UP_MAX: usize = 256;

/// The history as rules read it.
pub trait RuleHistory: HistorySource {
    /// The history with the incremental state of rules. Without one, each evaluation scans the events.
    fn tracked(&self) -> Option<&dyn TrackedHistory> {
        None
    }
}

impl RuleHistory for EventHistory {}

/// A history that has a [`RuleState`], and whose older events may be on disk.
pub trait TrackedHistory {
    /// The state.
    fn state(&self) -> &RuleState;

    /// The matches that have outlived the history, if any are kept.
    fn expired(&self) -> Option<&ExpiredMatches> {
        None
    }

    /// The number of the newest event; 0 if there is none.
    fn newest(&self) -> InputNumber;

    /// The events with higher numbers, in order; `None` if some are on disk.
    fn after(&self, number: InputNumber) -> Option<Vec<&StoredEvent>>;

    /// All events; `None` if some are on disk. The decision is then repeated with all events in memory.
    fn all(&self) -> Option<&EventHistory>;
}

/// The state in the form in which it is stored.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoredRuleState {
    /// The tracks account for the events up to this number.
    pub through: InputNumber,
    /// The tracks differ from those on disk.
    pub is_unsaved: bool,
    /// The keys of the selectors that no event has affected yet, and that of the aliases of events if there are any.
    pub untouched: Vec<u64>,
    /// The other tracks, by key.
    pub tracks: Vec<(u64, Arc<EventTrack>)>,
}

/// How much of the state a decision has to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleStateWrite {
    /// Nothing.
    Nothing,
    /// Only [`StoredRuleState::through`], because the tracks are unchanged.
    Position,
    /// Everything.
    Tracks,
}

/// The state of one customer's rules.
#[derive(Debug, Clone, Default)]
pub struct RuleState(RefCell<Tracks>);

#[derive(Debug, Clone, Default)]
struct Tracks {
    /// The selectors of the current documents, or `None` before the first decision.
    current: Option<Arc<EventSelectors>>,
    /// The selectors that only older versions of journeys use.
    pinned: EventSelectors,
    /// [`StoredRuleState::untouched`], until the first decision.
    restored: Vec<u64>,
    /// A selector that has no entry here has a complete, empty track.
    by_key: BTreeMap<u64, Arc<EventTrack>>,
    through: InputNumber,
    is_unsaved: bool,
    /// The history was read or tracks were removed, which should be saved before the next checkpoint.
    is_urgent: bool,
    work: BuildProgress,
}

impl RuleState {
    /// The state of a customer whose history begins with input `first`.
    pub fn restore(stored: StoredRuleState, first: InputNumber) -> Self {
        let StoredRuleState { through, is_unsaved, untouched, tracks } = stored;
        let by_key = tracks.into_iter().collect();
        let mut state =
            Self(RefCell::new(Tracks { restored: untouched, by_key, through, is_unsaved, ..Tracks::default() }));
        state.remove_before(first);
        state
    }

    /// The form in which it is stored.
    pub fn stored(&self) -> StoredRuleState {
        let all = self.0.borrow();
        let untouched = all.keys().into_iter().filter(|key| !all.by_key.contains_key(key));
        let untouched = untouched.chain(all.aliases_key()).collect();
        let known = all.by_key.iter().filter(|(_, track)| !track.is_unknown());
        let tracks = known.map(|(key, track)| (*key, Arc::clone(track))).collect();
        StoredRuleState { through: all.through, is_unsaved: all.is_unsaved, untouched, tracks }
    }

    /// Begins a decision under the `current` documents and the journeys that enrolments are `pinned` to. Tracks that
    /// none of them reads are removed.
    ///
    /// `is_short` says that the whole history is in memory and has few events: new tracks are then built at once.
    #[inline]
    pub fn begin<'s>(
        &mut self,
        current: &Arc<EventSelectors>,
        pinned: impl Iterator<Item = (&'s EventSelectors, &'s JourneyId)> + Clone,
        is_short: bool,
    ) {
        let all = self.0.get_mut();
        all.work.begin();
        let is_pinned = |key: &u64| pinned.clone().any(|(old, journey)| old.for_journey(journey, *key).is_some());
        if !all.current.as_ref().is_some_and(|known| Arc::ptr_eq(known, current))
            || !all.pinned.by_key.keys().all(is_pinned)
        {
            all.adopt(current, &pinned.collect::<Vec<_>>(), is_short);
        }
    }

    /// Ends a decision: adds its events. If the history had to be read, builds other new tracks too, so that it need
    /// not be read again.
    pub fn finish(&self, facts: &CustomerFacts<'_>, history: &dyn TrackedHistory) {
        let all = &mut *self.0.borrow_mut();
        if all.catch_up(facts, history) && all.work.has_read_history && !all.work.is_unfinished {
            all.build_others(facts, history);
        }
    }

    /// Whether the events up to `newest` have been added, so that the state no longer needs them in memory.
    pub fn has_processed(&self, newest: InputNumber) -> bool {
        self.0.borrow().through >= newest
    }

    /// Removes the events from `first` on, because their decision was abandoned.
    pub fn roll_back(&mut self, first: InputNumber) {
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

    /// Returns the selections whose matches outlive the history.
    pub(super) fn lasting_selections(&self) -> Vec<EventSelection> {
        let all = self.0.borrow();
        let selections =
            all.current.iter().flat_map(|current| current.by_key.values()).chain(all.pinned.by_key.values());
        selections.flatten().filter(|selection| selection.is_lasting).cloned().collect()
    }

    /// Whether it should be saved before the next checkpoint.
    pub fn is_urgent(&self) -> bool {
        self.0.borrow().is_urgent
    }

    /// Removes the matches that no rule can need after `at`, and enforces the size limit.
    pub fn trim(&mut self, at: Timestamp) {
        let all = self.0.get_mut();
        for (key, selections) in all.current.iter().flat_map(|current| &current.by_key).chain(&all.pinned.by_key) {
            if let Some(track) = all.by_key.get_mut(key) {
                Arc::make_mut(track).trim(selections, at);
            }
        }
        while all.size_bytes() > STATE_BYTES_MAX
            && let Some(largest) =
                all.by_key.values_mut().filter(|it| !it.is_unknown()).max_by_key(|it| it.size_bytes())
        {
            *largest = Arc::new(EventTrack::unknown());
            all.is_unsaved = true;
        }
    }

    /// Returns what the caller must write to bring the stored state up to date.
    pub fn save(&mut self) -> RuleStateWrite {
        let all = self.0.get_mut();
        all.is_urgent = false;
        if std::mem::take(&mut all.is_unsaved) {
            RuleStateWrite::Tracks
        } else if all.covers_no_events() {
            RuleStateWrite::Nothing
        } else {
            RuleStateWrite::Position
        }
    }

    /// Its approximate size in memory, in bytes.
    pub fn memory(&self) -> usize {
        self.0.borrow().size_bytes()
    }
}

impl Tracks {
    /// The keys of all tracks, also the empty ones.
    fn keys(&self) -> BTreeSet<u64> {
        let wanted = self.current.iter().flat_map(|current| current.by_key.keys()).chain(self.pinned.by_key.keys());
        wanted.chain(&self.restored).chain(self.by_key.keys()).copied().collect()
    }

    fn aliases_key(&self) -> Option<u64> {
        self.current.as_ref()?.aliases_key
    }

    /// Whether no track accounts for any event.
    fn covers_no_events(&self) -> bool {
        let wanted = self.current.as_ref().map_or(0, |current| current.by_key.len()) + self.pinned.by_key.len();
        wanted == self.by_key.len() && self.by_key.values().all(|track| track.is_unknown())
    }

    fn size_bytes(&self) -> usize {
        self.by_key.values().map(|track| track.size_bytes()).sum()
    }

    fn adopt(&mut self, current: &Arc<EventSelectors>, pinned: &[(&EventSelectors, &JourneyId)], is_short: bool) {
        let mut known = self.keys();
        known.extend(self.aliases_key());
        let has_new_aliases = current.aliases_key.is_some_and(|key| !known.remove(&key));
        self.current = Some(Arc::clone(current));
        self.pinned = EventSelectors::default();
        self.restored = Vec::new();
        for key in known.iter().filter(|key| !current.by_key.contains_key(key)) {
            pinned
                .iter()
                .filter_map(|(old, journey)| old.for_journey(journey, *key))
                .flatten()
                .for_each(|it| self.pinned.insert(it));
            if !self.pinned.by_key.contains_key(key) && self.by_key.remove(key).is_none_or(|it| !it.is_unknown()) {
                self.is_unsaved = true;
                self.is_urgent = true;
            }
        }
        let outdated = self.pinned.by_key.keys().filter(|_| has_new_aliases);
        let mut new =
            current.by_key.keys().filter(|key| has_new_aliases || !known.contains(key)).chain(outdated).peekable();
        self.is_unsaved |= has_new_aliases;
        if is_short && new.peek().is_some() {
            self.by_key = BTreeMap::new();
            self.through = InputNumber(0);
            self.is_unsaved = true;
        } else if new.peek().is_some() {
            let unknown = Arc::new(EventTrack::unknown());
            self.by_key.extend(new.map(|key| (*key, Arc::clone(&unknown))));
        }
    }

    /// Adds the events that came since the last time; false if some of them are on disk.
    fn catch_up(&mut self, facts: &CustomerFacts<'_>, history: &dyn TrackedHistory) -> bool {
        let newest = history.newest();
        if self.through >= newest {
            return true;
        }
        if !self.covers_no_events() {
            let Some(events) = history.after(self.through) else { return false };
            if events.len() > CATCH_UP_MAX {
                let unknown = Arc::new(EventTrack::unknown());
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

    fn add(&mut self, event: &StoredEvent, facts: &CustomerFacts<'_>, spent: &mut u64) {
        let aliases = &facts.taxonomy.aliases;
        let current = self.current.iter().flat_map(|current| current.for_event(&event.name, aliases));
        for selector in current.chain(self.pinned.for_event(&event.name, aliases)) {
            let track = self.by_key.entry(selector.key).or_default();
            if !track.covers((event.occurred_at, event.number)) {
                continue;
            }
            let mut budget = DecisionBudget::budget_after(*spent);
            let is_reduced = budget.left() < EvaluationBudget::STEPS_MAX;
            Arc::make_mut(track).add(selector, event, facts, &mut budget);
            if is_reduced && budget.is_exhausted() {
                // Other filters may have used up the budget, so this failure is not cached.
                *track = Arc::new(EventTrack::unknown());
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
