//! The newest events of a customer, in memory: each as its row until somebody looks at it.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::sync::Arc;

use baton_model::history::StoredEvent;

use super::at_rest::{EventAtRest, EventRow, EventSource};
use super::summary::EventSummary;

/// What an event saves while it is only a row.
const ROW_SAVES: usize = 120;

/// Events in the order in which they were taken.
#[derive(Debug, Clone, Default)]
pub(super) struct EventsInMemory {
    events: VecDeque<(EventSummary, EventInMemory)>,
    /// The hashes of their message ids: close together, so that thousands are compared in no time.
    hashes: VecDeque<u64>,
    weight: usize,
    /// What of that they do not take, because nobody has looked at them.
    saved: usize,
}

/// An event in memory.
#[derive(Debug, Clone)]
pub(super) enum EventInMemory {
    /// As its row, and as what was read from that once somebody looked.
    Row(Box<(EventRow, OnceCell<Arc<StoredEvent>>)>),
    Read(Arc<StoredEvent>),
}

impl EventsInMemory {
    /// None yet, and room for that many.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { events: VecDeque::with_capacity(capacity), hashes: VecDeque::with_capacity(capacity), ..Self::default() }
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// All of them, the oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &(EventSummary, EventInMemory)> {
        self.events.iter()
    }

    /// The same as they are when they are on disk.
    pub fn at_rest(&self) -> impl Iterator<Item = EventAtRest> {
        self.events.iter().zip(&self.hashes).map(|((summary, _), message)| summary.on_disk(*message))
    }

    /// The event at that place.
    pub fn get(&self, place: usize) -> Option<&Arc<StoredEvent>> {
        self.events.get(place).map(|(_, event)| event.read(|_| {}))
    }

    /// Those whose message ids have that hash.
    pub fn with_hash(&self, hash: u64) -> impl Iterator<Item = &Arc<StoredEvent>> {
        let searched = if self.hashes.contains(&hash) { self.events.len() } else { 0 };
        let known = self.events.iter().zip(&self.hashes).take(searched).filter(move |(_, known)| **known == hash);
        known.map(|((_, event), _)| event.read(|_| {}))
    }

    /// Adds an event that is newer than all. `message` is the hash of its message id.
    pub fn push(&mut self, summary: EventSummary, message: u64, event: EventInMemory) {
        self.weight += summary.weight();
        self.saved += event.saves();
        self.events.push_back((summary, event));
        self.hashes.push_back(message);
    }

    /// Adds newer events, and leaves none there.
    pub fn append(&mut self, newer: &mut Self) {
        self.events.append(&mut newer.events);
        self.hashes.append(&mut newer.hashes);
        self.weight += std::mem::take(&mut newer.weight);
        self.saved += std::mem::take(&mut newer.saved);
    }

    /// Removes that many of the oldest, and gives them as they are on disk.
    pub fn drain_oldest(&mut self, count: usize) -> impl Iterator<Item = EventAtRest> {
        let Self { events, hashes, weight, saved } = self;
        events.drain(..count).zip(hashes.drain(..count)).map(move |((summary, event), message)| {
            *weight -= summary.weight();
            *saved -= event.saves();
            summary.on_disk(message)
        })
    }

    /// Removes the oldest, if it is one of those.
    pub fn pop_oldest_if(&mut self, is: impl Fn(&EventSummary) -> bool) -> Option<(EventSummary, EventInMemory)> {
        let oldest = self.events.pop_front_if(|(summary, _)| is(summary))?;
        self.hashes.pop_front();
        self.count_out(&oldest);
        Some(oldest)
    }

    /// Removes the newest, if it is one of those.
    pub fn pop_newest_if(&mut self, is: impl Fn(&EventSummary) -> bool) -> Option<(EventSummary, EventInMemory)> {
        let newest = self.events.pop_back_if(|(summary, _)| is(summary))?;
        self.hashes.pop_back();
        self.count_out(&newest);
        Some(newest)
    }

    fn count_out(&mut self, (summary, event): &(EventSummary, EventInMemory)) {
        self.weight -= summary.weight();
        self.saved -= event.saves();
    }

    /// Replaces the rows of events that were read by these.
    pub fn forget_rows(&mut self) {
        if self.saved == 0 {
            return;
        }
        for (_, event) in &mut self.events {
            if let EventInMemory::Row(row) = event
                && let Some(read) = row.1.take()
            {
                *event = EventInMemory::Read(read);
                self.saved -= ROW_SAVES;
            }
        }
    }

    /// What they weigh once all were read.
    pub fn weight(&self) -> usize {
        self.weight
    }

    /// What they take in memory, roughly.
    pub fn memory(&self, all_were_read: bool) -> usize {
        if all_were_read { self.weight } else { self.weight - self.saved }
    }
}

impl EventInMemory {
    /// The event from there, unless it is on disk.
    pub fn of(event: EventSource) -> Option<Self> {
        match event {
            EventSource::OnDisk => None,
            EventSource::Row(row) => Some(Self::Row(Box::new((row, OnceCell::new())))),
            EventSource::Read(event) => Some(Self::Read(event)),
        }
    }

    /// What of the weight of its event it does not take before that was read.
    fn saves(&self) -> usize {
        match self {
            Self::Row(_) => ROW_SAVES,
            Self::Read(_) => 0,
        }
    }

    /// The event; reads its row if nobody has. An event that is read now goes through `change` first.
    pub fn read(&self, change: impl FnOnce(&mut StoredEvent)) -> &Arc<StoredEvent> {
        match self {
            Self::Row(row) => row.1.get_or_init(|| {
                let mut event = (row.0.read)(&row.0.bytes);
                change(&mut event);
                Arc::new(event)
            }),
            Self::Read(event) => event,
        }
    }
}
