//! A fast path that decodes an `IngestRequest` straight into events, without the generated messages and their maps.
//!
//! It handles what encoders write for valid objects. For anything else, such as an unknown field, a message in two
//! parts or a value that JSON cannot represent, it gives up, and [`request::decode`](crate::request::decode) produces
//! the result or the error. Baton's encoding of an object is smaller than protobuf's, so the request need not be
//! measured first. `docs/reference/benchmarks.md` has what it saves.

use baton_model::value::{EncodedFields, FieldsEncoder, Value};
use prost::encoding::{WireType, decode_key, decode_varint};

use super::{CustomerEvent, EventError, RawEvent, encode_object};
use crate::fields;
use crate::limits::{BATCH_EVENTS_MAX, FIELDS_DEPTH_MAX, OBJECT_BYTES_MAX};

/// A decoded `baton.v1.IngestRequest`.
#[derive(Debug, PartialEq, Default)]
pub struct DirectRequest {
    /// The workspace.
    pub workspace: u32,
    /// Each event, or why it is invalid.
    pub events: Vec<Result<CustomerEvent, EventError>>,
    /// Whether to store the events of a parked customer, whose decisions are suspended.
    pub store_if_parked: bool,
}

/// The value of a protobuf field, by its wire type.
enum Field<'a> {
    Varint(u64),
    Double(f64),
    Bytes(&'a [u8]),
}

/// Converts protobuf `Struct`s to Baton's encoding, with buffers that all objects of a request share.
struct ObjectEncoder<'a> {
    encoder: FieldsEncoder,
    /// The names and protobuf values of the objects that are being converted, outermost first.
    entries: Vec<(&'a str, &'a [u8])>,
}

impl DirectRequest {
    /// `None` if the request needs the general decoder.
    pub fn decode(mut message: &[u8], has_visitors: bool) -> Option<Self> {
        let mut request = Self::default();
        let mut objects = ObjectEncoder { encoder: FieldsEncoder::new(1), entries: Vec::new() };
        while !message.is_empty() {
            match next_field(&mut message)? {
                (1, Field::Varint(workspace)) => request.workspace = workspace.try_into().ok()?,
                (2, Field::Bytes(event))
                    if request.events.len() < BATCH_EVENTS_MAX && event.len() <= OBJECT_BYTES_MAX =>
                {
                    request.events.push(raw_event(event, &mut objects)?.validate(has_visitors));
                }
                (3, Field::Varint(flag)) => request.store_if_parked = flag != 0,
                _ => return None,
            }
        }
        Some(request)
    }
}

/// Decodes one event. The field numbers are those of `baton.v1.Event`.
fn raw_event<'a>(mut message: &'a [u8], objects: &mut ObjectEncoder<'a>) -> Option<RawEvent<'a>> {
    let mut texts = [""; 16];
    let mut structs = [const { None }; 10];
    let mut kind = 0;
    let mut historical = false;
    while !message.is_empty() {
        match next_field(&mut message)? {
            (number @ (1 | 2 | 4..=6 | 11..=15), Field::Bytes(text)) => texts[number] = str::from_utf8(text).ok()?,
            (number @ 7..=9, Field::Bytes(object)) if structs[number].is_none() => {
                structs[number] = Some(objects.encode(object)?);
            }
            (3, Field::Varint(number)) => kind = number.try_into().ok()?,
            (10, Field::Varint(flag)) => historical = flag != 0,
            _ => return None,
        }
    }
    let mut object = |name, number: usize, text: &str| {
        structs[number].take().filter(|_| text.is_empty()).map_or_else(|| encode_object(name, None, text), Ok)
    };
    Some(RawEvent {
        customer_id: texts[1],
        message_id: texts[2],
        kind,
        name: texts[4],
        timestamp: texts[5],
        sent_at: texts[6],
        properties: object("properties", 7, texts[11]),
        context: object("context", 8, texts[12]),
        traits: object("traits", 9, texts[13]),
        historical,
        former_message_id: texts[14],
        anonymous_id: texts[15],
    })
}

/// The field numbers are those of `google/protobuf/struct.proto`.
impl<'a> ObjectEncoder<'a> {
    fn encode(&mut self, object: &'a [u8]) -> Option<EncodedFields> {
        self.object(object, FieldsEncoder::restart, FIELDS_DEPTH_MAX)?;
        Some(self.encoder.finish())
    }

    fn object(&mut self, mut object: &'a [u8], begin: fn(&mut FieldsEncoder, usize), depth_left: usize) -> Option<()> {
        let first = self.entries.len();
        while !object.is_empty() {
            let mut entry = next_bytes(&mut object, 1)?;
            let name = str::from_utf8(next_bytes(&mut entry, 1)?).ok()?;
            let value = next_bytes(&mut entry, 2).filter(|_| entry.is_empty())?;
            self.entries.push((name, value));
        }
        let entries = &mut self.entries[first..];
        entries.sort_unstable_by_key(|(name, _)| *name);
        if entries.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }
        begin(&mut self.encoder, entries.len());
        for index in first..self.entries.len() {
            let (name, value) = self.entries[index];
            self.encoder.name(name);
            self.value(value, depth_left)?;
        }
        self.entries.truncate(first);
        Some(())
    }

    fn value(&mut self, mut value: &'a [u8], depth_left: usize) -> Option<()> {
        match next_field(&mut value).filter(|_| value.is_empty())? {
            (1, Field::Varint(_)) => self.encoder.value(&Value::Null),
            (2, Field::Double(number)) => self.encoder.value(&fields::number(number)?),
            (3, Field::Bytes(text)) => self.encoder.text(str::from_utf8(text).ok()?),
            (4, Field::Varint(flag)) => self.encoder.value(&Value::Bool(flag != 0)),
            (5, Field::Bytes(object)) => self.object(object, FieldsEncoder::map, depth_left.checked_sub(1)?)?,
            (6, Field::Bytes(mut list)) => {
                let depth_left = depth_left.checked_sub(1)?;
                self.encoder.list(crate::protobuf::records(list).count());
                while !list.is_empty() {
                    self.value(next_bytes(&mut list, 1)?, depth_left)?;
                }
            }
            _ => return None,
        }
        Some(())
    }
}

/// Takes a field and its number from the front of a message.
fn next_field<'a>(message: &mut &'a [u8]) -> Option<(usize, Field<'a>)> {
    let (number, wire_type) = decode_key(message).ok()?;
    let field = match wire_type {
        WireType::Varint => Field::Varint(decode_varint(message).ok()?),
        WireType::SixtyFourBit => Field::Double(f64::from_le_bytes(message.split_off(..8)?.try_into().ok()?)),
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(message).ok()?).ok()?;
            Field::Bytes(message.split_off(..length)?)
        }
        WireType::ThirtyTwoBit | WireType::StartGroup | WireType::EndGroup => return None,
    };
    Some((number as usize, field))
}

fn next_bytes<'a>(message: &mut &'a [u8], expected: usize) -> Option<&'a [u8]> {
    match next_field(message)? {
        (number, Field::Bytes(bytes)) if number == expected => Some(bytes),
        _ => None,
    }
}
