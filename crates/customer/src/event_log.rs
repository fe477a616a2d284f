//! A customer's events: in arrival order for deduplication and retention, and by name and time for rules.
//!
//! Most decisions only check for duplicates. So older events are evicted from memory, and the newest are decoded only
//! on demand. A decision that needs an evicted event is aborted, and repeated once the events are loaded: all of them,
//! or only the next few if it reads backwards. Retention removes events from both memory and disk.

pub(crate) mod dedup;
pub(crate) mod entry;
mod in_memory;
pub(crate) mod on_disk;
mod retention;
pub(crate) mod rule_state;
mod summary;

use std::cell::{Cell, OnceCell};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use baton_model::event::Event;
use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};
use baton_model::text_id::{EventName, MessageId};
use baton_rules::{ExpiredMatches, RuleState, TrackedHistory as _};
use jiff::Timestamp;

use crate::DecisionSettings;
use dedup::{DedupEntry, DedupIndex};
use entry::{EventContent, EventEntry, MissingEventError};
use in_memory::{EventInMemory, EventsInMemory};
use on_disk::EventsOnDisk;
use summary::EventSummary;

/// The retained events of one customer.
#[derive(Debug, Clone, Default)]
pub(crate) struct EventLog {
    on_disk: EventsOnDisk,
    in_memory: EventsInMemory,
    /// The index that rules query, built on first use.
    history: OnceCell<EventHistory>,
    /// Set when a decision needed an event that is only on disk.
    missed: Cell<bool>,
    /// The input number from which the evicted events are needed. `None` stands for all of them.
    needed_from: Cell<Option<u64>>,
    /// Prevents eviction. Set when something other than the state of rules has needed older events, and may need them
    /// again.
    is_pinned: Cell<bool>,
    /// The incremental state that rules derive from the events.
    pub rules: RuleState,
    /// The customer's [expired matches](crate::Enrolments::expired_matches), as the current decision sees them.
    pub expired_matches: Arc<ExpiredMatches>,
    /// Ids of events that were removed.
    pub dedup_index: DedupIndex,
}

/// Returned to rules while events are only on disk. The decision is then aborted, so their result does not matter.
static EMPTY_HISTORY: LazyLock<EventHistory> = LazyLock::new(EventHistory::default);

/// How many of the newest events stay in memory after an eviction. Duplicates usually arrive soon after the original.
const KEPT_AFTER_EVICTION: usize = 2;

/// The most events in memory before an eviction. One more makes four, which is the smallest capacity that their queue
/// allocates.
const IN_MEMORY_MAX: usize = 3;

/// The fewest evicted events that are loaded for a reader who goes backwards. Each further load quadruples the events
/// in memory.
const LOADED_MIN: usize = 16;

impl HistorySource for EventLog {
    fn events(&self) -> &EventHistory {
        self.is_pinned.set(true);
        self.history().unwrap_or(&EMPTY_HISTORY)
    }
}

impl EventLog {
    /// All events that rules see; `None` if some are on disk.
    fn history(&self) -> Option<&EventHistory> {
        if self.history.get().is_none() && (self.missed.get() || !self.on_disk.is_empty()) {
            self.miss_from(0);
            return None;
        }
        Some(self.history.get_or_init(|| {
            let mut history = EventHistory::default();
            // Also decode the events that rules do not see, so that all raw rows can be dropped and later inserts need
            // not scan for them.
            for (summary, event) in self.in_memory.iter() {
                let event = event.read(|event| history.intern_name(&mut event.name));
                if summary.is_visible_to_rules {
                    history.insert(Arc::clone(event));
                }
            }
            history
        }))
    }

    /// Notes that an event on disk is needed.
    fn miss(&self) {
        self.miss_from(0);
        self.is_pinned.set(true);
    }

    /// Notes that the events on disk are needed from this input number on.
    fn miss_from(&self, number: u64) {
        self.missed.set(true);
        self.needed_from.set(Some(self.needed_from.get().map_or(number, |earlier| earlier.min(number))));
    }

    /// Builds the log from stored rows, which must be in input order.
    pub fn from_rows(
        on_disk: EventsOnDisk,
        events: Vec<EventEntry>,
        dedup_entries: Vec<DedupEntry>,
        rules: RuleState,
    ) -> Self {
        let mut log = Self { on_disk, rules, ..Self::default() };
        for entry in dedup_entries {
            log.dedup_index.insert(entry);
        }
        for event in events {
            log.push(event);
        }
        log
    }

    /// Returns the summaries of all events, oldest first.
    fn summaries(&self) -> impl Iterator<Item = EventSummary> {
        let on_disk = self.on_disk.iter().map(|event| EventSummary::from(&event));
        on_disk.chain(self.in_memory.iter().map(|(summary, _)| *summary))
    }

    /// Returns the entries of the events among `inputs`, without their contents.
    pub fn entries(&self, inputs: Range<u64>) -> impl Iterator<Item = EventEntry> {
        let Range { start, end } = inputs;
        let events = self.on_disk.iter_from(start).chain(self.in_memory.entries());
        events.skip_while(move |event| event.number.0 < start).take_while(move |event| event.number.0 < end)
    }

    /// Returns the range of input numbers that covers the evicted events that are needed.
    pub fn on_disk(&self) -> Range<u64> {
        self.needed_on_disk().next().map_or(0..0, |first| first.number.0..self.on_disk.newest().0 + 1)
    }

    fn needed_on_disk(&self) -> impl Iterator<Item = EventEntry> {
        self.on_disk.iter_from(self.needed_from.get().unwrap_or(0))
    }

    /// Loads the events of [`Self::on_disk`] from their rows, which must be in input order.
    pub fn load_rows(&mut self, events: Vec<EventEntry>) -> Result<(), MissingEventError> {
        let mut all = EventsInMemory::with_capacity(events.len() + self.in_memory.len());
        let mut events = events.into_iter();
        for known in self.needed_on_disk() {
            let event = events.find(|event| event.number >= known.number).filter(|event| event.number == known.number);
            let event = event.and_then(|event| EventInMemory::from_content(event.event));
            let event = event.ok_or(MissingEventError { number: known.number })?;
            all.push(EventSummary::from(&known), known.message_id_hash, event);
        }
        all.append(&mut self.in_memory);
        self.in_memory = all;
        self.on_disk.remove_from(self.needed_from.take().unwrap_or(0));
        Ok(())
    }

    /// Evicts older events, unless the log is pinned. All events must already be on disk.
    pub fn evict_older(&mut self) {
        if self.is_pinned.get() || self.in_memory.len() <= IN_MEMORY_MAX {
            return;
        }
        if self.rules.has_processed(self.on_disk.newest()) && !self.rules.has_processed(self.newest()) {
            // The customer was just loaded, and the state of rules still needs these events.
            return;
        }
        self.history.take();
        self.evict(self.in_memory.len() - KEPT_AFTER_EVICTION);
    }

    /// Evicts that many of the oldest events in memory.
    fn evict(&mut self, count: usize) {
        self.on_disk.extend(self.in_memory.drain_oldest(count));
    }

    /// Returns whether an evicted event was needed since the last call.
    pub fn take_missed(&self) -> bool {
        self.missed.take()
    }

    /// Returns the approximate memory use in bytes.
    pub fn memory(&self) -> usize {
        // Building the history decodes all events.
        self.in_memory.memory(self.history.get().is_some()) + self.on_disk.memory() + self.rules.memory()
    }

    /// Adds an event.
    pub fn insert(&mut self, event: Arc<StoredEvent>) {
        if let Some(history) = self.history.get_mut() {
            // All events are decoded, so their raw rows are no longer needed.
            self.in_memory.drop_decoded_rows();
            history.insert(Arc::clone(&event));
        }
        self.push(EventEntry::from_event(event, true));
    }

    /// Adds an event that rules do not see, only so that a retry of it is a duplicate.
    pub fn insert_for_dedup(&mut self, event: Arc<StoredEvent>) {
        self.push(EventEntry::from_event(event, false));
    }

    /// Appends an event, which must be newer than all others.
    fn push(&mut self, event: EventEntry) {
        let summary = EventSummary::from(&event);
        let newest = self.in_memory.iter().next_back();
        debug_assert!(newest.is_none_or(|(newest, _)| newest.number < summary.number), "{summary:?} is out of order");
        if let EventContent::OnDisk = event.event {
            // Evicted events are always the oldest, so evict everything before this one.
            self.evict(self.in_memory.len());
            self.on_disk.push(&event);
        } else if let Some(content) = EventInMemory::from_content(event.event) {
            self.in_memory.push(summary, event.message_id_hash, content);
        }
    }

    /// Makes `name` share its allocation with other events of that name, if the history has been built.
    pub fn share_name(&self, name: &mut EventName) {
        if let Some(history) = self.history.get() {
            history.intern_name(name);
        }
    }

    /// Iterates over the events that occurred after `instant`, last received first. Reads only the events received
    /// after `instant`, and asks for those on disk only if the caller gets that far.
    pub fn later_than(&self, instant: Timestamp) -> impl Iterator<Item = &Arc<StoredEvent>> {
        let in_memory = self.in_memory.iter().rev().take_while(move |(summary, _)| summary.received_at() > instant);
        let visible = in_memory.filter(|(summary, _)| summary.is_visible_to_rules).map(|(_, event)| event.read(|_| {}));
        let on_disk = std::iter::from_fn(move || {
            let are_all_later = self.in_memory.iter().next().is_none_or(|(oldest, _)| oldest.received_at() > instant);
            if are_all_later && self.on_disk.newest_received_at().is_some_and(|received_at| received_at > instant) {
                self.miss();
            }
            None
        });
        visible.filter(move |event| event.occurred_at > instant).chain(on_disk)
    }

    /// Iterates over the events, last received first. Asks for the next few on disk only if the caller gets that far.
    pub fn newest_first(&self) -> impl Iterator<Item = &StoredEvent> {
        let visible = self.in_memory.iter().rev().filter(|(summary, _)| summary.is_visible_to_rules);
        let on_disk = std::iter::from_fn(|| {
            if let Some(first) = self.on_disk.start_of_newest(LOADED_MIN.max(3 * self.in_memory.len())) {
                self.miss_from(first.0);
            }
            None
        });
        visible.map(|(_, event)| &**event.read(|_| {})).chain(on_disk)
    }

    /// Whether an event that occurred after `instant` satisfies `predicate`.
    pub fn any_later(&self, instant: Timestamp, predicate: impl Fn(&StoredEvent) -> bool) -> bool {
        self.later_than(instant).any(|event| predicate(event))
    }

    /// Removes the events from `number` on, which an aborted decision has added.
    pub fn roll_back(&mut self, number: InputNumber) {
        self.rules.roll_back(number);
        while let Some((summary, event)) = self.in_memory.pop_newest_if(|newest| newest.number >= number) {
            self.remove_from_history(summary, &event);
        }
    }

    fn remove_from_history(&mut self, summary: EventSummary, event: &EventInMemory) {
        if let Some(history) = self.history.get_mut().filter(|_| summary.is_visible_to_rules) {
            history.remove(event.read(|_| {}));
        }
    }

    /// Whether an event is a duplicate. An earlier event must have its message id (or its former one), and either have
    /// arrived within `dedup_retention`, or have the same client timestamp and be within `history_retention`. Survey
    /// answers and confirmations need no matching timestamp.
    pub fn is_duplicate(&self, event: &Event, at: Timestamp, settings: &DecisionSettings) -> bool {
        let mut ids = std::iter::once(&event.message_id).chain(&event.former_message_id);
        ids.any(|id| self.is_duplicate_by_id(id, event, at, settings))
    }

    /// Returns the newest event in memory that has this message id.
    pub fn newest_with_id(&self, id: &MessageId) -> Option<&Arc<StoredEvent>> {
        self.with_id(id).last()
    }

    /// Returns the loaded events that have this message id, oldest first.
    pub(crate) fn with_id(&self, id: &MessageId) -> impl Iterator<Item = &Arc<StoredEvent>> {
        self.in_memory.with_hash(EventEntry::hash(id.as_str())).filter(move |known| known.message_id == *id)
    }

    /// Whether the log has an event with the same message id, timestamp, name and properties.
    pub fn has_same(&self, event: &StoredEvent) -> bool {
        let hash = EventEntry::hash(event.message_id.as_str());
        if self.on_disk.contains_hash(hash) {
            self.miss();
        }
        let mut known = self.in_memory.with_hash(hash).filter(|known| known.message_id == event.message_id);
        known.any(|known| {
            known.client_timestamp == event.client_timestamp
                && known.name == event.name
                && known.properties == event.properties
        })
    }

    /// Returns the events in order of occurrence, except unsigned browser events, which anyone could have sent.
    pub fn trusted_events(&self) -> Vec<Arc<StoredEvent>> {
        if !self.on_disk.is_empty() {
            self.miss();
        }
        let visible = self
            .in_memory
            .iter()
            .filter(|(summary, _)| summary.is_visible_to_rules)
            .map(|(_, event)| event.read(|_| {}));
        let mut events: Vec<_> = visible.filter(|event| !event.is_unsigned()).cloned().collect();
        events.sort_by_key(|event| event.occurred_at);
        events
    }

    fn is_duplicate_by_id(&self, id: &MessageId, event: &Event, at: Timestamp, settings: &DecisionSettings) -> bool {
        let removed_event_time = self.dedup_index.received_at(id);
        if removed_event_time.is_some_and(|received_at| at.duration_since(received_at) <= settings.dedup_retention) {
            return true;
        }
        let hash = EventEntry::hash(id.as_str());
        if self.on_disk.contains_hash(hash) {
            self.miss();
            return false;
        }
        let mut known = self.in_memory.with_hash(hash).filter(|known| known.message_id == *id);
        known.any(|known| {
            let age = at.duration_since(known.received_at);
            let same_time = event.client_timestamp.is_some() && known.client_timestamp == event.client_timestamp;

            age <= settings.dedup_retention
                || ((same_time || known.origin().counts_once()) && age <= settings.history_retention)
        })
    }
}
