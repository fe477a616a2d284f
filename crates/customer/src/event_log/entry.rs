//! Events as storage loads them: metadata, with contents that are decoded only on demand.

use std::sync::Arc;

use baton_model::history::{InputNumber, StoredEvent};
use jiff::Timestamp;

use crate::{HistoryInput, HistoryRow};

/// The metadata of a stored event, and optionally its contents. A customer has many events, and most decisions read
/// none of them.
#[derive(Debug, Clone)]
pub struct EventEntry {
    /// The event's row number in the customer's history.
    pub number: InputNumber,
    /// The hash of its message id, by [`EventEntry::hash`].
    pub message_id_hash: u64,
    /// When the event was received.
    pub received_at: Timestamp,
    /// The approximate size of its properties and context, in bytes.
    pub fields_weight: usize,
    /// If `false`, the event is kept only for deduplication.
    pub is_visible_to_rules: bool,
    /// The event's contents, if they are loaded.
    pub event: EventContent,
}

/// How far an event's contents are loaded.
#[derive(Debug, Clone)]
pub enum EventContent {
    /// Only on disk, until a decision asks for it with
    /// [`CommandResponse::EventsNeeded`](crate::CommandResponse::EventsNeeded).
    OnDisk,
    /// In memory, validated but not decoded.
    Row(EventRow),
    /// In memory, and decoded.
    Decoded(Arc<StoredEvent>),
}

/// An encoded event that has been validated, so that decoding cannot fail.
#[derive(Debug, Clone)]
pub struct EventRow {
    /// The bytes.
    pub bytes: Box<[u8]>,
    /// Decodes `bytes`.
    pub decode: fn(&[u8]) -> StoredEvent,
}

impl EventEntry {
    /// Hashes a message id. Deduplication compares these hashes before it reads any event.
    pub fn hash(message_id: &str) -> u64 {
        xxhash_rust::xxh3::xxh3_64(message_id.as_bytes())
    }

    /// The event that an input holds, if it holds one.
    pub fn from_input(input: &HistoryRow) -> Option<Self> {
        let (event, is_visible_to_rules) = match &input.input {
            HistoryInput::Event { event, .. }
            | HistoryInput::Emitted { event }
            | HistoryInput::Absorbed { event, .. } => (event, true),
            HistoryInput::SetAside { event: Some(event), .. } => (event, false),
            _ => return None,
        };
        Some(Self::from_event(Arc::clone(event), is_visible_to_rules))
    }

    /// Creates the entry of a decoded event.
    pub(crate) fn from_event(event: Arc<StoredEvent>, is_visible_to_rules: bool) -> Self {
        Self {
            number: event.number,
            message_id_hash: Self::hash(event.message_id.as_str()),
            received_at: event.received_at,
            fields_weight: event.properties.weight() + event.context.weight(),
            is_visible_to_rules,
            event: EventContent::Decoded(event),
        }
    }
}

/// An event that the customer's state refers to is missing from storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the event of input {} is missing from storage", number.0)]
pub struct MissingEventError {
    /// The event's row number in the customer's history.
    pub number: InputNumber,
}
