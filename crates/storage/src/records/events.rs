//! The layouts of an event as it has arrived, and as a history has it. Both are parts of several kinds of rows.

use baton_model::event::{Event, EventKind, EventOrigin};
use baton_model::history::StoredEvent;

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum};

/// The number of bits that the tag of an [`EventKind`] needs.
const KIND_BITS: u8 = 3;

/// One byte with the kind in its low bits, and the origin in the others. Those are 0 below data format 11.
pub(super) struct KindAndOrigin(EventKind, Option<EventOrigin>);

layout_enum!(EventKind { 1 => Track, 2 => Identify, 3 => Page, 4 => Screen, 5 => Group, 6 => Alias });

impl Layout for KindAndOrigin {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        *out.last_mut().expect("the kind has just been appended") |= EventOrigin::to_number(self.1) << KIND_BITS;
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let byte = input.byte()?;
        let kind = EventKind::take(&mut ByteReader::new(&[byte % (1 << KIND_BITS)]))?;
        let tag = byte >> KIND_BITS;
        match EventOrigin::from_number(tag) {
            None if tag != 0 => Err(MalformedDataError::UnknownTag { kind: "EventOrigin", tag }),
            origin => Ok(Self(kind, origin)),
        }
    }
}

impl Layout for StoredEvent {
    fn put(&self, out: &mut Vec<u8>) {
        let Self {
            number,
            message_id,
            client_timestamp,
            kind,
            name,
            occurred_at,
            received_at,
            historical,
            properties,
            context,
            origin,
        } = self;
        number.put(out);
        message_id.put(out);
        client_timestamp.put(out);
        KindAndOrigin(*kind, *origin).put(out);
        name.put(out);
        occurred_at.put(out);
        received_at.put(out);
        historical.put(out);
        Layout::put(properties, out);
        Layout::put(context, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let number = Layout::take(input)?;
        let message_id = Layout::take(input)?;
        let client_timestamp = Layout::take(input)?;
        let KindAndOrigin(kind, origin) = Layout::take(input)?;
        Ok(Self {
            number,
            message_id,
            client_timestamp,
            kind,
            origin,
            name: Layout::take(input)?,
            occurred_at: Layout::take(input)?,
            received_at: Layout::take(input)?,
            historical: Layout::take(input)?,
            properties: Layout::take(input)?,
            context: Layout::take(input)?,
        })
    }
}

impl Layout for Event {
    fn put(&self, out: &mut Vec<u8>) {
        let Self {
            message_id,
            former_message_id,
            kind,
            name,
            client_timestamp,
            timestamp,
            sent_at,
            historical,
            properties,
            context,
            traits,
            origin,
        } = self;
        message_id.put(out);
        former_message_id.put(out);
        KindAndOrigin(*kind, *origin).put(out);
        name.put(out);
        client_timestamp.put(out);
        timestamp.put(out);
        sent_at.put(out);
        historical.put(out);
        Layout::put(properties, out);
        Layout::put(context, out);
        traits.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let message_id = Layout::take(input)?;
        let former_message_id = Layout::take(input)?;
        let KindAndOrigin(kind, origin) = Layout::take(input)?;
        Ok(Self {
            message_id,
            former_message_id,
            kind,
            origin,
            name: Layout::take(input)?,
            client_timestamp: Layout::take(input)?,
            timestamp: Layout::take(input)?,
            sent_at: Layout::take(input)?,
            historical: Layout::take(input)?,
            properties: Layout::take(input)?,
            context: Layout::take(input)?,
            traits: Layout::take(input)?,
        })
    }
}
