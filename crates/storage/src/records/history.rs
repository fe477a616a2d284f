//! The layout of a customer's *inputs*: the numbered events, timers, delivery outcomes and operator actions that form
//! their history.
//!
//! Key: kind 0x10, the customer, 0x00, 0x80 and the input's number, big endian. Value: layout version 1. A customer
//! keeps up to 10,000 events, and the other inputs between them.

use baton_customer::{EventArrival, EventContent, EventEntry, EventRow, HistoryInput, HistoryRow, ModelChoice};
use baton_governance::{AttemptOutcome, ProviderReply};
use baton_model::format::DataFormat;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::inbox::InboxMessage;
use baton_model::text_id::{EventName, MessageId, TextIdError};
use baton_model::value::{EncodedFields, Fields};
use bytes::Bytes;
use jiff::Timestamp;

use super::events::KindAndOrigin;
use super::key::CustomerPart;
use super::layout::{
    ByteReader, Layout, MalformedDataError, decode_row, decode_row_with, encode_row, layout_enum, layout_struct,
};

/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

/// Precedes the data format of an input that has one. No [`HistoryInput`] has this tag.
const FORMAT_MARK: u8 = 0;

impl Layout for HistoryRow {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { number, at, version, format, input } = self;
        (*number, (*at, *version)).put(out);
        if let Some(DataFormat(format)) = format {
            out.push(FORMAT_MARK);
            format.put(out);
        }
        input.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let (number, (at, version)) = Layout::take(input)?;
        Ok(Self { number, at, version, format: take_format(input)?, input: Layout::take(input)? })
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for HistoryRow {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        let ((number, at), (version, input)) = Generate::generate(choices);
        Self { number, at, version, format: Option::generate(choices).map(DataFormat), input }
    }
}

fn take_format(input: &mut ByteReader<'_>) -> Result<Option<DataFormat>, MalformedDataError> {
    if input.rest().first() != Some(&FORMAT_MARK) {
        return Ok(None);
    }
    input.byte()?;
    Ok(Some(DataFormat(Layout::take(input)?)))
}

layout_enum!(EventArrival { 0 => Normal, 1 => FromTheFuture, 2 => Late });
layout_struct!(ModelChoice { value, confidence });
layout_enum!(HistoryInput {
    1 => Event { event, traits, arrival },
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
    15 => Attempted { send, outcome, provider_reply, only_noted },
    16 => Resent { send, new_send, enrolment_data, by, reason },
    17 => JourneyEnded { journey, key, by, reason },
    18 => Overdue { send, drop },
    19 => Returned(kept),
    20 => Absorbed { event, traits },
    21 => Merge(step),
    22 => SuspectedBounce { send, reported_at, detail },
    23 => ChannelLeft { send, reported_at, detail },
    24 => MachineReport { send, status, caused, reported_at, detail },
});
layout_struct!(ProviderReply { provider, response } without { extra_parts });
layout_enum!(AttemptOutcome {
    1 => Accepted,
    2 => Refused(reason),
    3 => Failed(reason),
    4 => Unknown(reason),
    5 => Exhausted { reason, maybe_delivered },
    6 => RenderError(reason),
    7 => NotAttempted(reason),
    8 => Responded(response),
    9 => StoredInInbox(message),
    10 => ItemsFetched(items),
});
layout_struct!(InboxMessage { title, text, data });

/// Encodes the outcome of a delivery attempt for transfer to another node.
pub fn encode_outcome(outcome: &AttemptOutcome) -> Bytes {
    encode_row(VERSION, outcome)
}

/// Decodes the output of [`encode_outcome`].
pub fn decode_outcome(bytes: &[u8]) -> Result<AttemptOutcome, MalformedDataError> {
    decode_row(VERSION, bytes)
}

/// The metadata of an input. Its event, if it has one, is validated but still encoded.
#[derive(Debug, Clone)]
pub(crate) struct InputSummary {
    pub(crate) number: InputNumber,
    pub(crate) at: Timestamp,
    pub(crate) version: DefinitionsVersion,
    pub(crate) event: Option<EventEntry>,
}

/// The tags of [`HistoryInput`] whose inputs hold an event.
const EVENT: u8 = 1;
const SET_ASIDE: u8 = 10;
const EMITTED: u8 = 11;
const ABSORBED: u8 = 20;

/// The tags of [`HistoryInput`] whose inputs hold the outcome of a delivery attempt.
const OUTCOME: u8 = 4;
const OUTCOME_NOTED: u8 = 14;
const ATTEMPTED: u8 = 15;

/// The message of a delivery attempt, the outcome, and the provider with its reply.
type AttemptResult = (SendId, AttemptOutcome, ProviderReply);

/// Decodes the time of an input and, if the input ends a delivery attempt, that attempt's result. Other inputs are not
/// decoded further.
pub(crate) fn read_attempt(bytes: &[u8]) -> Result<(Timestamp, Option<AttemptResult>), MalformedDataError> {
    decode_row_with(VERSION, bytes, |input| {
        let _number = InputNumber::take(input)?;
        let at = Timestamp::take(input)?;
        let _version = DefinitionsVersion::take(input)?;
        take_format(input)?;
        if !matches!(input.rest().first(), Some(&(OUTCOME | OUTCOME_NOTED | ATTEMPTED))) {
            input.bytes(input.rest().len())?;
            return Ok((at, None));
        }
        let ended = match HistoryInput::take(input)? {
            HistoryInput::Outcome { send, outcome } | HistoryInput::OutcomeNoted { send, outcome } => {
                Some((send, outcome, ProviderReply::default()))
            }
            HistoryInput::Attempted { send, outcome, provider_reply: reply, .. } => Some((send, outcome, reply)),
            _ => None,
        };
        Ok((at, ended))
    })
}

/// Returns whether a customer's row records an event that has just arrived, and is not imported history.
pub fn is_live_event(part: CustomerPart, value: &[u8]) -> bool {
    matches!(part, CustomerPart::Input(_))
        && decode_row::<HistoryRow>(VERSION, value)
            .is_ok_and(|row| matches!(row.input, HistoryInput::Event { event, .. } if !event.historical))
}

/// Validates a whole input and returns its summary. An event's bytes are copied, but not decoded.
pub(crate) fn summarise_input(bytes: &[u8]) -> Result<InputSummary, MalformedDataError> {
    decode_row_with(VERSION, bytes, |input| {
        let number = Layout::take(input)?;
        let at = Layout::take(input)?;
        let version = Layout::take(input)?;
        take_format(input)?;
        let event = match input.rest().first() {
            Some(&tag @ (EVENT | EMITTED | ABSORBED)) => {
                input.byte()?;
                let event = summarise_event(input, true)?;
                if tag != EMITTED {
                    Fields::take(input)?;
                }
                if tag == EVENT {
                    EventArrival::take(input)?;
                }
                Some(event)
            }
            Some(&SET_ASIDE) => {
                input.byte()?;
                let event = if input.bool()? { Some(summarise_event(input, false)?) } else { None };
                input.text()?;
                event
            }
            _ => {
                HistoryInput::take(input)?;
                None
            }
        };
        Ok(InputSummary { number, at, version, event })
    })
}

/// Validates an encoded event and extracts its metadata. The fields must be read in the order of the layout of
/// [`StoredEvent`].
fn summarise_event(input: &mut ByteReader<'_>, is_visible_to_rules: bool) -> Result<EventEntry, MalformedDataError> {
    let bytes = input.rest();
    let number = Layout::take(input)?;
    let message_id_hash = EventEntry::hash(validate(input.text()?, MessageId::check)?);
    let has_client_timestamp = input.bool()?;
    if has_client_timestamp {
        input.text()?;
    }
    KindAndOrigin::take(input)?;
    validate(input.text()?, EventName::check)?;
    let _occurred_at = Timestamp::take(input)?;
    let received_at = Timestamp::take(input)?;
    let _historical = input.bool()?;
    let fields_weight = EncodedFields::skip(input)? + EncodedFields::skip(input)?;
    let bytes = bytes[..bytes.len() - input.rest().len()].into();
    let decode =
        |row: &[u8]| StoredEvent::take(&mut ByteReader::new(row)).expect("`summarise_event` has validated these bytes");
    let event = EventContent::Row(EventRow { bytes, decode });
    Ok(EventEntry { number, message_id_hash, received_at, fields_weight, is_visible_to_rules, event })
}

fn validate(text: &str, check: fn(&str) -> Result<(), TextIdError>) -> Result<&str, MalformedDataError> {
    check(text).map(|()| text).map_err(|error| MalformedDataError::InvalidText { reason: error.to_string() })
}
