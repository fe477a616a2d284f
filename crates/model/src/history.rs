//! A customer's past events, ordered by when they happened.
//!
//! Rules query the history in half-open windows `(t - w, t]` of event time. Events with the same time keep their order
//! of arrival.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;

use crate::aliases::EventAliases;
use crate::event::{EventKind, EventOrigin};
use crate::small_map::SmallMap;
use crate::text_id::{EventName, MessageId};
use crate::value::EncodedFields;

/// The sequence number of an input, such as an event, among all inputs of one customer. It starts at 1, has no gaps,
/// and is the key of a history row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct InputNumber(pub u64);

/// An event that was applied to a customer.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredEvent {
    /// The event's position among the customer's inputs.
    pub number: InputNumber,
    /// The client's id for the event.
    pub message_id: MessageId,
    /// `timestamp` as the client wrote it. Together with `message_id`, it identifies a late duplicate.
    pub client_timestamp: Option<String>,
    /// The type of call, such as track or identify.
    pub kind: EventKind,
    /// The name that rules match.
    pub name: EventName,
    /// When the event happened. Windows and aggregates use this time.
    pub occurred_at: Timestamp,
    /// When Baton accepted the event.
    pub received_at: Timestamp,
    /// Whether the event triggered nothing, because it was marked historical or was older than `trigger.max_age`.
    pub historical: bool,
    /// Where it came from. Read it with [`Self::origin()`], because it is `None` below data format 11.
    pub origin: Option<EventOrigin>,
    /// The details of the event, such as an order's total.
    pub properties: EncodedFields,
    /// The circumstances, such as device and locale.
    pub context: EncodedFields,
}

/// Gives rules access to a customer's events. An implementation can build the history from stored rows on first use,
/// because few rules need it.
pub trait HistorySource: fmt::Debug {
    /// Returns the customer's events.
    fn events(&self) -> &EventHistory;
}

impl HistorySource for EventHistory {
    fn events(&self) -> &EventHistory {
        self
    }
}

/// The events of one customer by name and time.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EventHistory {
    /// The events of each name, ordered by [`sort_key`]. Nearly every new event is the newest, and is appended.
    by_name: SmallMap<EventName, VecDeque<Arc<StoredEvent>>>,
    len: usize,
}

/// Orders events by when they happened, then by arrival.
fn sort_key(event: &StoredEvent) -> (Timestamp, InputNumber) {
    (event.occurred_at, event.number)
}

impl EventHistory {
    /// The maximum number of events per customer. The oldest are evicted first.
    pub const LEN_MAX: usize = 10_000;

    /// Adds an event, or replaces the one with the same name, time and number.
    pub fn insert(&mut self, event: Arc<StoredEvent>) {
        let Some(events) = self.by_name.get_mut(&event.name) else {
            self.by_name.insert(event.name.clone(), VecDeque::from([event]));
            self.len += 1;
            return;
        };
        if events.back().is_some_and(|newest| sort_key(newest) < sort_key(&event)) {
            events.push_back(event);
            self.len += 1;
            return;
        }
        match events.binary_search_by_key(&sort_key(&event), |known| sort_key(known)) {
            Ok(index) => events[index] = event,
            Err(index) => {
                events.insert(index, event);
                self.len += 1;
            }
        }
    }

    /// Removes an event.
    pub fn remove(&mut self, event: &StoredEvent) {
        let Some(events) = self.by_name.get_mut(&event.name) else {
            return;
        };
        if let Ok(index) = events.binary_search_by_key(&sort_key(event), |known| sort_key(known)) {
            events.remove(index);
            self.len -= 1;
        }
        if events.is_empty() {
            self.by_name.remove(&event.name);
        }
    }

    /// Makes `name` share its allocation with the stored events of that name.
    pub fn intern_name(&self, name: &mut EventName) {
        if let Some(known) = self.by_name.get(name).and_then(VecDeque::front) {
            name.clone_from(&known.name);
        }
    }

    /// Returns the events of that name that happened in `(after, until]`, oldest first; `after = None` is the beginning
    /// of time.
    pub fn named_within<'h>(
        &'h self,
        name: &EventName,
        after: Option<Timestamp>,
        until: Timestamp,
    ) -> impl DoubleEndedIterator<Item = &'h Arc<StoredEvent>> + use<'h> {
        let events = self.by_name.get(name);
        events.into_iter().flat_map(move |events| {
            let from = after.map_or(0, |after| events.partition_point(|event| event.occurred_at <= after));
            let newer = events.back().is_some_and(|newest| newest.occurred_at > until);
            let to = if newer { events.partition_point(|event| event.occurred_at <= until) } else { events.len() };
            events.range(from..to.max(from))
        })
    }

    /// Like [`Self::named_within`] for all names of one event, newest first.
    pub fn newest_first<'h>(
        &'h self,
        name: &EventName,
        aliases: &EventAliases,
        after: Option<Timestamp>,
        until: Timestamp,
    ) -> impl Iterator<Item = &'h Arc<StoredEvent>> + use<'h> {
        let within = |name| self.named_within(name, after, until).rev().peekable();
        let mut names = aliases.names(name);
        let mut stored = within(names.next().unwrap_or(name));
        // These arrived before their alias was published, so there are usually none.
        let mut early: Vec<_> = names.flat_map(within).collect();
        early.sort_unstable_by_key(|event| sort_key(event));
        std::iter::from_fn(move || {
            let newest_early = early.last().map(|event| sort_key(event));
            stored.next_if(|event| Some(sort_key(event)) > newest_early).or_else(|| early.pop())
        })
    }

    /// Like [`Self::named_within`] for all names, ordered by name and then oldest first.
    pub fn within(&self, after: Option<Timestamp>, until: Timestamp) -> impl Iterator<Item = &Arc<StoredEvent>> {
        self.by_name.keys().flat_map(move |name| self.named_within(name, after, until))
    }

    /// Returns all events, by name and then oldest first.
    pub fn all(&self) -> impl Iterator<Item = &Arc<StoredEvent>> {
        self.by_name.values().flatten()
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there are no events.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

#[cfg(test)]
mod tests;
