//! The metadata that is available for every event, whether or not its contents are in memory.

use baton_model::history::InputNumber;
use baton_model::time::from_millis;
use jiff::Timestamp;

use super::entry::{EventContent, EventEntry};

/// An event without its contents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EventSummary {
    pub number: InputNumber,
    /// In Unix milliseconds, the precision of a shard's clock.
    received_at: i64,
    pub fields_weight: u32,
    /// If `false`, the event is kept only for deduplication.
    pub is_visible_to_rules: bool,
}

/// The bytes that a decoded event needs besides its properties and context.
const EVENT_WEIGHT: usize = 300;

impl From<&EventEntry> for EventSummary {
    fn from(event: &EventEntry) -> Self {
        Self {
            number: event.number,
            received_at: event.received_at.as_millisecond(),
            fields_weight: u32::try_from(event.fields_weight).unwrap_or(u32::MAX),
            is_visible_to_rules: event.is_visible_to_rules,
        }
    }
}

impl EventSummary {
    /// Returns the entry that represents the event once its contents are only on disk.
    pub fn to_entry(self, message_id_hash: u64) -> EventEntry {
        EventEntry {
            number: self.number,
            message_id_hash,
            received_at: self.received_at(),
            fields_weight: self.fields_weight as usize,
            is_visible_to_rules: self.is_visible_to_rules,
            event: EventContent::OnDisk,
        }
    }

    /// Returns the approximate size of the decoded event in bytes.
    pub fn weight(&self) -> usize {
        EVENT_WEIGHT + self.fields_weight as usize
    }

    /// Returns when the event was received.
    pub fn received_at(&self) -> Timestamp {
        from_millis(self.received_at)
    }
}
