//! Carries the origins of forwarded events in a header of the call, with one letter for each event. They are not fields
//! of `baton.v1.Event`, because a client must not set them.

use baton_model::event::EventOrigin;
use baton_ports::events::IngestEvent;
use tonic::metadata::{AsciiMetadataValue, MetadataMap};

use super::batch::ParsedEvent;

pub(super) const HEADER: &str = "baton-event-origins";

/// The letter of an event without an origin.
const FIRST_LETTER: u8 = b'a';

pub(super) fn encode(events: &[IngestEvent]) -> AsciiMetadataValue {
    let letter = |one: &IngestEvent| char::from(FIRST_LETTER + EventOrigin::to_number(one.event.origin));
    events.iter().map(letter).collect::<String>().parse().expect("letters are valid in a header")
}

/// Gives the events that another node has forwarded their origins. A node of the last release sends none.
pub(super) fn restore(metadata: &MetadataMap, events: &mut [ParsedEvent]) {
    let letters = metadata.get(HEADER).map_or_default(AsciiMetadataValue::as_encoded_bytes);
    for (index, parsed) in events.iter_mut().enumerate() {
        if let Ok(one) = parsed {
            let number = letters.get(index).and_then(|letter| letter.checked_sub(FIRST_LETTER));
            one.event.origin = number.and_then(EventOrigin::from_number);
        }
    }
}
