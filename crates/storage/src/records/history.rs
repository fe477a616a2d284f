//! The inputs of a customer.
//!
//! Key: customer rows, 0x80 and the input's number, big endian. Up to 10,000 events and what lies between them. Layout
//! version 1.

use baton_customer::{EventContent, EventEntry, EventRow, HistoryInput as CustomerInput, HistoryRow, ModelChoice};
use baton_governance::{Asked, AttemptOutcome};
use baton_model::event::EventKind;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::inbox::InboxMessage;
use baton_model::text_id::{EventName, MessageId, TextIdError};
use baton_model::value::{EncodedFields, Fields};
use bytes::Bytes;
use jiff::Timestamp;

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct, read_row, read_row_by, row};

/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(HistoryRow { number, at, version, input });
layout_struct!(ModelChoice { value, confidence });
layout_enum!(CustomerInput {
    1 => Event { event, traits, from_the_future },
    2 => Timer { timer, due },
    3 => Permit { send, epoch },
    4 => Outcome { send, outcome },
    5 => Report { send, status, reported_at, detail },
    6 => Redelivered { send, retry, by },
    7 => Paused(pause),
    8 => Resumed { by, reason },
    9 => Adopted(version),
    10 => SetAside { event, dead_letter },
    11 => Emitted { event },
    12 => Unheld,
    13 => Approved { enrolment, approved, by, reason, choice },
    14 => OutcomeNoted { send, outcome },
    15 => Attempted { send, outcome, asked, only_noted },
    16 => Resent { send, again, carried, by, reason },
    17 => JourneyEnded { journey, key, by, reason },
    18 => Overdue { send, drop },
    19 => Returned(kept),
    20 => Absorbed { event, traits },
    21 => Merge(step),
});
layout_struct!(Asked { provider, answer } without { extra_parts });
layout_enum!(AttemptOutcome {
    1 => Accepted,
    2 => Refused(reason),
    3 => Failed(reason),
    4 => InDoubt(reason),
    5 => Exhausted { reason, in_doubt },
    6 => RenderError(reason),
    7 => NotAsked(reason),
    8 => Answered(answer),
    9 => Filed(message),
    10 => Prepared(items),
});
layout_struct!(InboxMessage { title, text, data });

/// An outcome by itself, as a node tells it to another one.
pub fn outcome(outcome: &AttemptOutcome) -> Bytes {
    row(VERSION, outcome)
}

/// Reads what [`outcome`] wrote.
pub fn read_outcome(bytes: &[u8]) -> Result<AttemptOutcome, MalformedDataError> {
    read_row(VERSION, bytes)
}

/// An input of which the event, if there is one, was only looked over.
#[derive(Debug, Clone)]
pub(crate) struct LookedOver {
    pub(crate) number: InputNumber,
    pub(crate) at: Timestamp,
    pub(crate) version: DefinitionsVersion,
    pub(crate) event: Option<EventEntry>,
}

/// The tags of [`CustomerInput`] whose inputs hold an event.
const EVENT: u8 = 1;
const SET_ASIDE: u8 = 10;
const EMITTED: u8 = 11;
const ABSORBED: u8 = 20;

/// The tags of [`CustomerInput`] whose inputs are ends of attempts.
const OUTCOME: u8 = 4;
const OUTCOME_NOTED: u8 = 14;
const ATTEMPTED: u8 = 15;

/// An attempt, how it ended, and who was asked.
type AttemptEnded = (SendId, AttemptOutcome, Asked);

/// When an input was taken, and the attempt of whose end it tells; anything else is passed over.
pub(crate) fn look_for_attempt(bytes: &[u8]) -> Result<(Timestamp, Option<AttemptEnded>), MalformedDataError> {
    read_row_by(VERSION, bytes, |input| {
        let _number = InputNumber::take(input)?;
        let at = Timestamp::take(input)?;
        let _version = DefinitionsVersion::take(input)?;
        if !matches!(input.rest().first(), Some(&(OUTCOME | OUTCOME_NOTED | ATTEMPTED))) {
            input.bytes(input.rest().len())?;
            return Ok((at, None));
        }
        let ended = match CustomerInput::take(input)? {
            CustomerInput::Outcome { send, outcome } | CustomerInput::OutcomeNoted { send, outcome } => {
                Some((send, outcome, Asked::default()))
            }
            CustomerInput::Attempted { send, outcome, asked, .. } => Some((send, outcome, asked)),
            _ => None,
        };
        Ok((at, ended))
    })
}

/// Looks over an input: checks all of it, and copies of an event only its row.
pub(crate) fn look_over(bytes: &[u8]) -> Result<LookedOver, MalformedDataError> {
    read_row_by(VERSION, bytes, |input| {
        let number = Layout::take(input)?;
        let at = Layout::take(input)?;
        let version = Layout::take(input)?;
        let event = match input.rest().first() {
            Some(&tag @ (EVENT | EMITTED | ABSORBED)) => {
                input.byte()?;
                let event = event_at_rest(input, true)?;
                if tag != EMITTED {
                    Fields::take(input)?;
                }
                if tag == EVENT {
                    input.bool()?;
                }
                Some(event)
            }
            Some(&SET_ASIDE) => {
                input.byte()?;
                let event = if input.bool()? { Some(event_at_rest(input, false)?) } else { None };
                input.text()?;
                event
            }
            _ => {
                CustomerInput::take(input)?;
                None
            }
        };
        Ok(LookedOver { number, at, version, event })
    })
}

/// Passes over an event, field after field as [`StoredEvent`] has them.
fn event_at_rest(input: &mut ByteReader<'_>, counts: bool) -> Result<EventEntry, MalformedDataError> {
    let bytes = input.rest();
    let number = Layout::take(input)?;
    let message = EventEntry::hash(valid(input.text()?, MessageId::check)?);
    let has_client_timestamp = input.bool()?;
    if has_client_timestamp {
        input.text()?;
    }
    EventKind::take(input)?;
    valid(input.text()?, EventName::check)?;
    let _occurred_at = Timestamp::take(input)?;
    let received_at = Timestamp::take(input)?;
    let _historical = input.bool()?;
    let fields_weight = EncodedFields::skip(input)? + EncodedFields::skip(input)?;
    let bytes = bytes[..bytes.len() - input.rest().len()].into();
    let read =
        |row: &[u8]| StoredEvent::take(&mut ByteReader::new(row)).expect("the row was checked when it was looked over");
    let event = EventContent::Row(EventRow { bytes, decode: read });
    Ok(EventEntry { number, message_id_hash: message, received_at, fields_weight, is_visible_to_rules: counts, event })
}

fn valid(text: &str, check: fn(&str) -> Result<(), TextIdError>) -> Result<&str, MalformedDataError> {
    check(text).map(|()| text).map_err(|error| MalformedDataError::InvalidText { reason: error.to_string() })
}
