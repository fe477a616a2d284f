//! The newest events of a customer, in memory. Loaded events stay encoded until they are first read. A *weight* is an
//! approximate size in bytes.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::sync::Arc;

use baton_model::history::StoredEvent;

use super::entry::{EventContent, EventEntry, EventRow};
use super::summary::EventSummary;

/// How much less memory an event needs while it is not decoded.
const UNDECODED_SAVING_BYTES: usize = 120;

/// Events in arrival order.
#[derive(Debug, Clone, Default)]
pub(super) struct EventsInMemory {
    events: VecDeque<(EventSummary, EventInMemory)>,
    /// The hashes of their message ids, stored contiguously for fast scans.
    hashes: VecDeque<u64>,
    weight: usize,
    /// The part of `weight` that undecoded events do not use.
    saved: usize,
}

/// An event in memory.
#[derive(Debug, Clone)]
pub(super) enum EventInMemory {
    /// The encoded row, and the lazily decoded event.
    Row(Box<(EventRow, OnceCell<Arc<StoredEvent>>)>),
    Decoded(Arc<StoredEvent>),
}

impl EventsInMemory {
    /// Creates an empty queue with room for `capacity` events.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { events: VecDeque::with_capacity(capacity), hashes: VecDeque::with_capacity(capacity), ..Self::default() }
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// Iterates over the events, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &(EventSummary, EventInMemory)> {
        self.events.iter()
    }

    /// Returns the events' entries, without their contents.
    pub fn entries(&self) -> impl Iterator<Item = EventEntry> {
        self.events.iter().zip(&self.hashes).map(|((summary, _), message_id_hash)| summary.to_entry(*message_id_hash))
    }

    /// Returns the event at `index`, decoding it if necessary.
    pub fn get(&self, index: usize) -> Option<&Arc<StoredEvent>> {
        self.events.get(index).map(|(_, event)| event.read(|_| {}))
    }

    /// Returns the events whose message ids have this hash.
    pub fn with_hash(&self, hash: u64) -> impl Iterator<Item = &Arc<StoredEvent>> {
        // Usually no hash matches, which a scan of the hashes alone finds faster.
        let searched = if self.hashes.contains(&hash) { self.events.len() } else { 0 };
        let known = self.events.iter().zip(&self.hashes).take(searched).filter(move |(_, known)| **known == hash);
        known.map(|((_, event), _)| event.read(|_| {}))
    }

    /// Appends an event, which must be newer than all others.
    pub fn push(&mut self, summary: EventSummary, message_id_hash: u64, event: EventInMemory) {
        self.weight += summary.weight();
        self.saved += event.saved_bytes();
        self.events.push_back((summary, event));
        self.hashes.push_back(message_id_hash);
    }

    /// Moves all events of `newer` to the end.
    pub fn append(&mut self, newer: &mut Self) {
        self.events.append(&mut newer.events);
        self.hashes.append(&mut newer.hashes);
        self.weight += std::mem::take(&mut newer.weight);
        self.saved += std::mem::take(&mut newer.saved);
    }

    /// Removes the oldest `count` events, and returns their entries without contents.
    pub fn drain_oldest(&mut self, count: usize) -> impl Iterator<Item = EventEntry> {
        let Self { events, hashes, weight, saved } = self;
        events.drain(..count).zip(hashes.drain(..count)).map(move |((summary, event), message_id_hash)| {
            *weight -= summary.weight();
            *saved -= event.saved_bytes();
            summary.to_entry(message_id_hash)
        })
    }

    /// Removes the oldest event if it satisfies `predicate`.
    pub fn pop_oldest_if(
        &mut self,
        predicate: impl Fn(&EventSummary) -> bool,
    ) -> Option<(EventSummary, EventInMemory)> {
        let (summary, event) = self.events.pop_front_if(|(summary, _)| predicate(summary))?;
        self.hashes.pop_front();
        self.subtract_weight(summary, &event);
        Some((summary, event))
    }

    /// Removes the newest event if it satisfies `predicate`.
    pub fn pop_newest_if(
        &mut self,
        predicate: impl Fn(&EventSummary) -> bool,
    ) -> Option<(EventSummary, EventInMemory)> {
        let (summary, event) = self.events.pop_back_if(|(summary, _)| predicate(summary))?;
        self.hashes.pop_back();
        self.subtract_weight(summary, &event);
        Some((summary, event))
    }

    fn subtract_weight(&mut self, summary: EventSummary, event: &EventInMemory) {
        self.weight -= summary.weight();
        self.saved -= event.saved_bytes();
    }

    /// Frees the encoded rows of the events that have been decoded.
    pub fn drop_decoded_rows(&mut self) {
        if self.saved == 0 {
            return;
        }
        for (_, event) in &mut self.events {
            if let EventInMemory::Row(row) = event
                && let Some(read) = row.1.take()
            {
                *event = EventInMemory::Decoded(read);
                self.saved -= UNDECODED_SAVING_BYTES;
            }
        }
    }

    /// Returns the total weight of the events when decoded.
    pub fn weight(&self) -> usize {
        self.weight
    }

    /// Returns the approximate memory use in bytes.
    pub fn memory(&self, all_were_read: bool) -> usize {
        if all_were_read { self.weight } else { self.weight - self.saved }
    }
}

impl EventInMemory {
    /// Returns `None` if the contents are only on disk.
    pub fn from_content(event: EventContent) -> Option<Self> {
        match event {
            EventContent::OnDisk => None,
            EventContent::Row(row) => Some(Self::Row(Box::new((row, OnceCell::new())))),
            EventContent::Decoded(event) => Some(Self::Decoded(event)),
        }
    }

    fn saved_bytes(&self) -> usize {
        match self {
            Self::Row(_) => UNDECODED_SAVING_BYTES,
            Self::Decoded(_) => 0,
        }
    }

    /// Returns the event. If it has to be decoded first, `change` is applied before it is cached.
    pub fn read(&self, change: impl FnOnce(&mut StoredEvent)) -> &Arc<StoredEvent> {
        match self {
            Self::Row(row) => row.1.get_or_init(|| {
                let mut event = (row.0.decode)(&row.0.bytes);
                change(&mut event);
                Arc::new(event)
            }),
            Self::Decoded(event) => event,
        }
    }
}
