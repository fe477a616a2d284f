//! The encoding of a page of the [event index](super::event_index).
//!
//! Layout version 1 lists the events. Version 2, from format 8, has them as they lie in memory, and loads several times faster.

use baton_customer::{EventContent, EventEntry, EventsOnDisk};
use baton_model::format::DataFormat;
use baton_model::history::InputNumber;
use bytes::Bytes;
use jiff::Timestamp;

use super::layout::{MalformedDataError, layout_struct, read_row, read_row_by, row, row_by};

const FIRST_VERSION: u8 = 1;
const VERSION: u8 = 2;

/// The page of these events, for nodes that read that format.
pub(crate) fn write(events: impl Iterator<Item = EventEntry>, format: DataFormat) -> Bytes {
    let mut events = events.peekable();
    // An empty page is shorter in version 1.
    if format < DataFormat::RULE_STATE || events.peek().is_none() {
        return row(FIRST_VERSION, &EventPage { events: events.map(KnownEvent::from).collect() });
    }
    let mut page = EventsOnDisk::default();
    page.extend(events);
    row_by(VERSION, |out| page.encode(out))
}

/// Adds the events of a page to older ones.
pub(crate) fn read(bytes: &[u8], older: &mut EventsOnDisk) -> Result<(), MalformedDataError> {
    if bytes.first() != Some(&FIRST_VERSION) {
        return read_row_by(VERSION, bytes, |input| older.append(input));
    }
    let EventPage { events } = read_row(FIRST_VERSION, bytes)?;
    for event in events {
        older.push(&event.into());
    }
    Ok(())
}

/// The events among the inputs of a page, in version 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventPage {
    pub(crate) events: Vec<KnownEvent>,
}

/// One event; the fields are those of [`EventEntry`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KnownEvent {
    pub(crate) number: InputNumber,
    message: u64,
    received_at: Timestamp,
    fields_weight: u64,
    counts: bool,
}

layout_struct!(EventPage { events });
layout_struct!(KnownEvent { number, message, received_at, fields_weight, counts });

impl From<EventEntry> for KnownEvent {
    fn from(event: EventEntry) -> Self {
        let EventEntry {
            number,
            message_id_hash: message,
            received_at,
            fields_weight,
            is_visible_to_rules: counts,
            event: _,
        } = event;
        Self { number, message, received_at, fields_weight: fields_weight as u64, counts }
    }
}

impl From<KnownEvent> for EventEntry {
    fn from(event: KnownEvent) -> Self {
        let KnownEvent { number, message, received_at, fields_weight, counts } = event;
        let fields_weight = usize::try_from(fields_weight).unwrap_or(usize::MAX);
        Self {
            number,
            message_id_hash: message,
            received_at,
            fields_weight,
            is_visible_to_rules: counts,
            event: EventContent::OnDisk,
        }
    }
}
