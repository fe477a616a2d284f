//! The encoding of a page of a customer's [event index](super::event_index), which has the metadata of events without
//! their contents.
//!
//! Layout version 1 is a list of entries. Version 2, from data format 8, is the in-memory representation, and loads
//! several times faster.

use baton_customer::{EventContent, EventEntry, EventsOnDisk};
use baton_model::history::InputNumber;
use bytes::Bytes;
use jiff::Timestamp;

use super::layout::{MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with, layout_struct};

const FIRST_VERSION: u8 = 1;
const VERSION: u8 = 2;

/// Encodes a page of `events`.
pub(crate) fn write(events: impl Iterator<Item = EventEntry>) -> Bytes {
    let mut events = events.peekable();
    // An empty page is shorter in version 1.
    if events.peek().is_none() {
        return encode_row(FIRST_VERSION, &EventPage { events: Vec::new() });
    }
    let mut page = EventsOnDisk::default();
    page.extend(events);
    encode_row_with(VERSION, |out| page.encode(out))
}

/// Decodes a page and appends its events to `older`.
pub(crate) fn read(bytes: &[u8], older: &mut EventsOnDisk) -> Result<(), MalformedDataError> {
    if bytes.first() != Some(&FIRST_VERSION) {
        return decode_row_with(VERSION, bytes, |input| older.append(input));
    }
    let EventPage { events } = decode_row(FIRST_VERSION, bytes)?;
    for event in events {
        older.push(&event.into());
    }
    Ok(())
}

/// A page in layout version 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventPage {
    pub(crate) events: Vec<EventPageEntry>,
}

/// The stored fields of an [`EventEntry`]. `fields_weight` is the size of the
/// properties and context. An event that is not visible to rules only serves deduplication.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventPageEntry {
    pub(crate) number: InputNumber,
    message_id_hash: u64,
    received_at: Timestamp,
    fields_weight: u64,
    is_visible_to_rules: bool,
}

layout_struct!(EventPage { events });
layout_struct!(EventPageEntry { number, message_id_hash, received_at, fields_weight, is_visible_to_rules });

impl From<EventPageEntry> for EventEntry {
    fn from(event: EventPageEntry) -> Self {
        let EventPageEntry { number, message_id_hash, received_at, fields_weight, is_visible_to_rules } = event;
        let fields_weight = usize::try_from(fields_weight).unwrap_or(usize::MAX);
        Self { number, message_id_hash, received_at, fields_weight, is_visible_to_rules, event: EventContent::OnDisk }
    }
}
