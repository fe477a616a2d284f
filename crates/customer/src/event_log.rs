//! The events of a customer: by arrival for repeats and retention, by name and time for rules.
//!
//! Most decisions ask only whether an event is a repeat. So the events are in one of two places, the older ones on disk and the newest in
//! memory, and even those are read from their rows only when somebody looks. A decision that looks at an event on disk is given up, and
//! made again once all of them are in memory.
//!
//! ```text
//!  insert ──▶ in memory ──evict──▶ on disk
//!                 └──── retention ────┴────▶ removed
//! ```

pub(crate) mod at_rest;
mod in_memory;
pub(crate) mod on_disk;
mod retention;
pub(crate) mod seen;
mod summary;
pub(crate) mod tracked;

use std::cell::{Cell, OnceCell};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use baton_model::event::Event;
use baton_model::history::{EventHistory, HistorySource, InputNumber, StoredEvent};
use baton_model::text_id::{EventName, MessageId};
use baton_rules::{RuleState, Tracked as _};
use jiff::Timestamp;

use crate::Settings;
use at_rest::{EventAtRest, EventSource, MissingEvent};
use in_memory::{EventInMemory, EventsInMemory};
use on_disk::EventsOnDisk;
use seen::{Seen, SeenIds};
use summary::EventSummary;

/// The events that are kept.
#[derive(Debug, Clone, Default)]
pub(crate) struct EventLog {
    on_disk: EventsOnDisk,
    in_memory: EventsInMemory,
    /// What rules see, once one has looked.
    history: OnceCell<EventHistory>,
    /// Somebody looked for an event that is on disk.
    missed: Cell<bool>,
    /// Something other than the state of rules has needed older events, and may need them again.
    is_pinned: Cell<bool>,
    /// What rules keep of the events.
    pub rules: RuleState,
    /// Ids of events that were removed.
    pub seen: SeenIds,
}

/// What rules see of a past that is on disk. The decision is given up, whatever they make of it.
static NOTHING: LazyLock<EventHistory> = LazyLock::new(EventHistory::default);

/// So many of the newest events stay in memory when older ones are evicted: a repeat comes soon, if it comes.
const NEWEST: usize = 2;

/// As many may be in memory before older ones are evicted. With the next event they fill the smallest allocation of their queue.
const IN_MEMORY_MAX: usize = 3;

impl HistorySource for EventLog {
    fn events(&self) -> &EventHistory {
        self.is_pinned.set(true);
        self.history().unwrap_or(&NOTHING)
    }
}

impl EventLog {
    /// All events that rules see; `None` if some are on disk.
    fn history(&self) -> Option<&EventHistory> {
        if self.history.get().is_none() && (self.missed.get() || !self.on_disk.is_empty()) {
            self.missed.set(true);
            return None;
        }
        Some(self.history.get_or_init(|| {
            let mut history = EventHistory::default();
            // Also those that do not count: once all were read, nobody looks for rows to forget.
            for (summary, event) in self.in_memory.iter() {
                let event = event.read(|event| history.intern_name(&mut event.name));
                if summary.counts {
                    history.insert(Arc::clone(event));
                }
            }
            history
        }))
    }

    /// Notes that an event on disk is needed.
    fn miss(&self) {
        self.missed.set(true);
        self.is_pinned.set(true);
    }

    /// The log that rows tell of, in their order.
    pub fn of_rows(on_disk: EventsOnDisk, events: Vec<EventAtRest>, seen: Vec<Seen>, rules: RuleState) -> Self {
        let mut log = Self { on_disk, rules, ..Self::default() };
        for seen in seen {
            log.seen.insert(seen);
        }
        for event in events {
            log.push(event);
        }
        log
    }

    /// What is known of all events, the oldest first.
    fn summaries(&self) -> impl Iterator<Item = EventSummary> {
        let on_disk = self.on_disk.iter().map(|event| EventSummary::from(&event));
        on_disk.chain(self.in_memory.iter().map(|(summary, _)| *summary))
    }

    /// The events of those numbers as they are when they are on disk.
    pub fn at_rest(&self, inputs: Range<u64>) -> impl Iterator<Item = EventAtRest> {
        let Range { start, end } = inputs;
        let events = self.on_disk.iter_from(start).chain(self.in_memory.at_rest());
        events.skip_while(move |event| event.number.0 < start).take_while(move |event| event.number.0 < end)
    }

    /// The numbers among which all events on disk are.
    pub fn on_disk(&self) -> Range<u64> {
        self.on_disk.iter().next().map_or(0..0, |first| first.number.0..self.on_disk.newest().0 + 1)
    }

    /// Takes the rows of all events on disk into memory, in their order.
    pub fn take_rows(&mut self, events: Vec<EventAtRest>) -> Result<(), MissingEvent> {
        let mut events = events.into_iter();
        let mut all = EventsInMemory::with_capacity(self.on_disk.len() + self.in_memory.len());
        for known in self.on_disk.iter() {
            let event = events.find(|event| event.number >= known.number).filter(|event| event.number == known.number);
            let event = event.and_then(|event| EventInMemory::of(event.event));
            let event = event.ok_or(MissingEvent { number: known.number })?;
            all.push(EventSummary::from(&known), known.message, event);
        }
        all.append(&mut self.in_memory);
        self.in_memory = all;
        self.on_disk = EventsOnDisk::default();
        Ok(())
    }

    /// Evicts older events from memory; all must be on disk by now. Once a decision has looked back they stay: the next one may look as
    /// well.
    pub fn evict_older(&mut self) {
        if self.is_pinned.get() || self.in_memory.len() <= IN_MEMORY_MAX {
            return;
        }
        if self.rules.has_seen(self.on_disk.newest()) && !self.rules.has_seen(self.newest()) {
            // The customer was just loaded, and the state of rules still needs these events.
            return;
        }
        self.history.take();
        self.evict(self.in_memory.len() - NEWEST);
    }

    /// Evicts that many of the oldest events in memory.
    fn evict(&mut self, count: usize) {
        self.on_disk.extend(self.in_memory.drain_oldest(count));
    }

    /// Whether somebody looked, since the last call, for an event that is on disk.
    pub fn take_missed(&self) -> bool {
        self.missed.take()
    }

    /// What the events take in memory, roughly.
    pub fn memory(&self) -> usize {
        // Whoever made the history has read all events.
        self.in_memory.memory(self.history.get().is_some()) + self.on_disk.memory() + self.rules.memory()
    }

    /// Adds an event.
    pub fn insert(&mut self, event: Arc<StoredEvent>) {
        if let Some(history) = self.history.get_mut() {
            // All events were read, so nobody needs their rows.
            self.in_memory.forget_rows();
            history.insert(Arc::clone(&event));
        }
        self.push(EventAtRest::of(event, true));
    }

    /// Adds an event that no rule sees: it only makes a retry a repeat.
    pub fn insert_unseen(&mut self, event: Arc<StoredEvent>) {
        self.push(EventAtRest::of(event, false));
    }

    /// Adds an event that is newer than all.
    fn push(&mut self, event: EventAtRest) {
        let summary = EventSummary::from(&event);
        let newest = self.in_memory.iter().next_back();
        debug_assert!(newest.is_none_or(|(newest, _)| newest.number < summary.number), "{summary:?} comes late");
        if let EventSource::OnDisk = event.event {
            // Whatever is older than an event on disk is there as well.
            self.evict(self.in_memory.len());
            self.on_disk.push(&event);
        } else if let Some(content) = EventInMemory::of(event.event) {
            self.in_memory.push(summary, event.message, content);
        }
    }

    /// Makes `name` the one that another event of that name has, if the whole history is in memory, so that a long name is stored once.
    pub fn share_name(&self, name: &mut EventName) {
        if let Some(history) = self.history.get() {
            history.intern_name(name);
        }
    }

    /// Whether something holds for an event that happened after that instant. Looks only at those that came after it.
    pub fn any_later(&self, instant: Timestamp, holds: impl Fn(&StoredEvent) -> bool) -> bool {
        let came_later = |summary: &EventSummary| summary.received_at() > instant;
        let mut later = self.in_memory.iter().rev().take_while(|(summary, _)| came_later(summary));
        let holds = |event: &StoredEvent| event.occurred_at > instant && holds(event);
        if later.any(|(summary, event)| summary.counts && holds(event.read(|_| {}))) {
            return true;
        }
        let all = self.in_memory.iter().next().is_none_or(|(oldest, _)| came_later(oldest));
        if all && self.on_disk.newest_received_at().is_some_and(|received_at| received_at > instant) {
            self.miss();
        }
        false
    }

    /// Takes back the events from `number` on, which have just come.
    pub fn take_back(&mut self, number: InputNumber) {
        self.rules.take_back(number);
        while let Some((summary, event)) = self.in_memory.pop_newest_if(|newest| newest.number >= number) {
            self.forget(summary, &event);
        }
    }

    /// Rules do not see an event any more that was in memory.
    fn forget(&mut self, summary: EventSummary, event: &EventInMemory) {
        if let Some(history) = self.history.get_mut().filter(|_| summary.counts) {
            history.remove(event.read(|_| {}));
        }
    }

    /// Whether an event was taken before: one with that message id within `dedup_retention` of receive time, or one with that
    /// message id and that client timestamp for as long as history is kept. Its former message id counts as well.
    pub fn is_repeat(&self, event: &Event, at: Timestamp, settings: &Settings) -> bool {
        let mut ids = std::iter::once(&event.message_id).chain(&event.former_message_id);
        ids.any(|id| self.has_taken(id, event, at, settings))
    }

    /// Whether the log has an event with the same message id, timestamp, name and properties.
    pub fn has_same(&self, event: &StoredEvent) -> bool {
        let hash = EventAtRest::hash(event.message_id.as_str());
        if self.on_disk.has(hash) {
            self.miss();
        }
        let mut known = self.in_memory.with_hash(hash).filter(|known| known.message_id == event.message_id);
        known.any(|known| {
            known.client_timestamp == event.client_timestamp
                && known.name == event.name
                && known.properties == event.properties
        })
    }

    /// All events but unsigned ones, in the order in which they happened.
    pub fn trusted_events(&self) -> Vec<Arc<StoredEvent>> {
        if !self.on_disk.is_empty() {
            self.miss();
        }
        let counted = self.in_memory.iter().filter(|(summary, _)| summary.counts).map(|(_, event)| event.read(|_| {}));
        let mut events: Vec<_> = counted.filter(|event| !crate::unsigned::was_unsigned(event)).cloned().collect();
        events.sort_by_key(|event| event.occurred_at);
        events
    }

    /// Whether an event of that message id was the same.
    fn has_taken(&self, id: &MessageId, event: &Event, at: Timestamp, settings: &Settings) -> bool {
        let seen = self.seen.received_at(id);
        if seen.is_some_and(|received_at| at.duration_since(received_at) <= settings.dedup_retention) {
            return true;
        }
        let hash = EventAtRest::hash(id.as_str());
        if self.on_disk.has(hash) {
            self.miss();
            return false;
        }
        let mut known = self.in_memory.with_hash(hash).filter(|known| known.message_id == *id);
        known.any(|known| {
            let age = at.duration_since(known.received_at);
            let same_time = event.client_timestamp.is_some() && known.client_timestamp == event.client_timestamp;
            let is_same = same_time
                || baton_model::survey::is_answer_id(id)
                || id.as_str().starts_with(baton_model::confirmation::CONFIRMATION_ID_PREFIX);
            age <= settings.dedup_retention || (is_same && age <= settings.history_retention)
        })
    }
}
