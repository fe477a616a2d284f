//! Events that were read from the record store and that no rule has looked at yet.

use std::sync::Arc;

use baton_model::history::{InputNumber, StoredEvent};
use jiff::Timestamp;

use crate::{HistoryRow, Input};

/// An event of which only what each decision needs was read: a customer who comes back has many, and most decisions look at
/// none.
#[derive(Debug, Clone)]
pub struct EventAtRest {
    /// Its place among the inputs.
    pub number: InputNumber,
    /// The hash of its message id, by [`EventAtRest::hash`].
    pub message: u64,
    /// When it was taken.
    pub received_at: Timestamp,
    /// What its properties and its context weigh.
    pub fields_weight: usize,
    /// Rules see it. Else it only makes a retry a repeat.
    pub counts: bool,
    /// The event itself.
    pub event: EventSource,
}

/// Where an event is.
#[derive(Debug, Clone)]
pub enum EventSource {
    /// Only on disk, until a decision asks for it with [`Answer::EventsNeeded`](crate::Answer::EventsNeeded).
    OnDisk,
    /// In memory, as bytes that were checked.
    Row(EventRow),
    /// In memory.
    Read(Arc<StoredEvent>),
}

/// An event as bytes that were checked.
#[derive(Debug, Clone)]
pub struct EventRow {
    /// The bytes.
    pub bytes: Box<[u8]>,
    /// Reads them.
    pub read: fn(&[u8]) -> StoredEvent,
}

impl EventAtRest {
    /// What message ids are compared by first.
    pub fn hash(message_id: &str) -> u64 {
        xxhash_rust::xxh3::xxh3_64(message_id.as_bytes())
    }

    /// The event that an input holds, if it holds one.
    pub fn of_input(input: &HistoryRow) -> Option<Self> {
        let (event, counts) = match &input.input {
            Input::Event { event, .. } | Input::Emitted { event } | Input::Absorbed { event, .. } => (event, true),
            Input::SetAside { event: Some(event), .. } => (event, false),
            _ => return None,
        };
        Some(Self::of(Arc::clone(event), counts))
    }

    /// An event that is in memory.
    pub(crate) fn of(event: Arc<StoredEvent>, counts: bool) -> Self {
        Self {
            number: event.number,
            message: Self::hash(event.message_id.as_str()),
            received_at: event.received_at,
            fields_weight: event.properties.weight() + event.context.weight(),
            counts,
            event: EventSource::Read(event),
        }
    }
}

/// An event is not where the customer's rows should have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the event of input {} is missing from storage", number.0)]
pub struct MissingEvent {
    /// Its place among the inputs.
    pub number: InputNumber,
}
