//! Estimates the decoded size of an encoded `google.protobuf.Struct`, and rewrites it as JSON text.

use prost::Message;
use prost_types::value::Kind;

use crate::limits::FIELDS_DEPTH_MAX;
use crate::protobuf::{self, MalformedProtobufError, ProtobufRecord, records};

/// The numbers of the fields in `struct.proto`. `ENTRIES` are those of an object or a list.
const ENTRIES: u32 = 1;
const NAME: u32 = 1;
const VALUE: u32 = 2;
const OBJECT: u32 = 5;
const LIST: u32 = 6;

/// The size of the smallest node of an object's B-tree, and of each field in half-empty nodes.
const OBJECT_BYTES: usize = 640;
const FIELD_BYTES: usize = 112;

/// The size of a list's smallest vector, and of each item while the vector grows.
const LIST_BYTES: usize = 128;
const ITEM_BYTES: usize = 96;

/// The message depth below an event beyond which prost refuses the whole request.
const MESSAGES_DEEP_MAX: usize = 99;

/// The messages that an object is made of.
#[derive(Clone, Copy)]
enum Part {
    Object,
    Field,
    Value,
    List,
}

/// Estimates the object's decoded size without its strings. Returns `usize::MAX` if it is too deep to decode.
pub(super) fn decoded_bytes(object: &[u8]) -> Result<usize, MalformedProtobufError> {
    Ok(OBJECT_BYTES.saturating_add(bytes_inside(Part::Object, object, 1)?))
}

fn bytes_inside(part: Part, message: &[u8], depth: usize) -> Result<usize, MalformedProtobufError> {
    if depth > MESSAGES_DEEP_MAX {
        return Ok(usize::MAX);
    }
    let mut sum = 0_usize;
    for record in records(message) {
        let record = record?;
        let (inner, bytes) = match (part, record.number) {
            (Part::Object, ENTRIES) => (Part::Field, FIELD_BYTES),
            (Part::List, ENTRIES) => (Part::Value, ITEM_BYTES),
            (Part::Field, VALUE) => (Part::Value, 0),
            (Part::Value, OBJECT) => (Part::Object, OBJECT_BYTES),
            (Part::Value, LIST) => (Part::List, LIST_BYTES),
            _ => continue,
        };
        sum = sum.saturating_add(bytes).saturating_add(bytes_inside(inner, record.content, depth + 1)?);
    }
    Ok(sum)
}

/// Why an object cannot be written as JSON.
enum JsonWriteError<'a> {
    Malformed,
    /// A value without a kind, or a number that is not finite.
    NotJson {
        path: String,
        kind: &'a [u8],
    },
}

impl From<MalformedProtobufError> for JsonWriteError<'_> {
    fn from(_: MalformedProtobufError) -> Self {
        Self::Malformed
    }
}

impl JsonWriteError<'_> {
    fn under(self, step: impl FnOnce() -> String) -> Self {
        match self {
            Self::NotJson { path, kind } => Self::NotJson { path: step() + &path, kind },
            Self::Malformed => self,
        }
    }
}

/// Appends the object in field `number` of a message as the text field `text_number`.
///
/// An object with a value that JSON lacks is reduced to that value, named by its path, so that it is rejected with the
/// same error.
pub(super) fn append_as_text(
    message: &[u8],
    number: u32,
    text_number: u32,
    out: &mut Vec<u8>,
) -> Result<(), MalformedProtobufError> {
    let start = out.len();
    let fields = field_contents(message, number).flat_map(|object| field_contents(object, ENTRIES));
    match protobuf::append(text_number, out, |out| write_object(fields, FIELDS_DEPTH_MAX, out)) {
        Ok(()) => Ok(()),
        Err(JsonWriteError::Malformed) => Err(MalformedProtobufError),
        Err(JsonWriteError::NotJson { path, kind }) => {
            out.truncate(start);
            let mut field = Vec::new();
            protobuf::append_bytes(NAME, path.strip_prefix('.').unwrap_or(&path).as_bytes(), &mut field);
            protobuf::append_bytes(VALUE, kind, &mut field);
            protobuf::append(number, out, |out| {
                protobuf::append_bytes(ENTRIES, &field, out);
                Ok(())
            })
        }
    }
}

/// The contents of a field's records, in a message whose records have been measured and so are known to be whole.
fn field_contents(message: &[u8], number: u32) -> impl Iterator<Item = &[u8]> {
    records(message).flatten().filter(move |record| record.number == number).map(|record| record.content)
}

fn write_object<'a>(
    fields: impl Iterator<Item = &'a [u8]>,
    depth_left: usize,
    out: &mut Vec<u8>,
) -> Result<(), JsonWriteError<'a>> {
    out.push(b'{');
    for (index, field) in fields.enumerate() {
        out.extend((index > 0).then_some(b','));
        let name = str::from_utf8(protobuf::last(field, NAME)?).map_err(|_| MalformedProtobufError)?;
        serde_json::to_writer(&mut *out, name).map_err(|_| MalformedProtobufError)?;
        out.push(b':');
        write_value(protobuf::last(field, VALUE)?, depth_left, out)
            .map_err(|fault| fault.under(|| format!(".{name}")))?;
    }
    out.push(b'}');
    Ok(())
}

fn write_value<'a>(value: &'a [u8], depth_left: usize, out: &mut Vec<u8>) -> Result<(), JsonWriteError<'a>> {
    let kind = records(value).flatten().filter(|record| record.number <= LIST).last();
    match (kind, depth_left.checked_sub(1)) {
        // This much is enough for the text to be rejected as too deep.
        (Some(ProtobufRecord { number: OBJECT | LIST, .. }), None) => out.extend(b"[]"),
        (Some(ProtobufRecord { number: OBJECT, content, .. }), Some(depth_left)) => {
            write_object(field_contents(content, ENTRIES), depth_left, out)?;
        }
        (Some(ProtobufRecord { number: LIST, content, .. }), Some(depth_left)) => {
            out.push(b'[');
            for (index, item) in field_contents(content, ENTRIES).enumerate() {
                out.extend((index > 0).then_some(b','));
                write_value(item, depth_left, out).map_err(|fault| fault.under(|| format!("[{index}]")))?;
            }
            out.push(b']');
        }
        (scalar, _) => write_scalar(scalar.map_or(&[], |record| record.whole), out)?,
    }
    Ok(())
}

fn write_scalar<'a>(kind: &'a [u8], out: &mut Vec<u8>) -> Result<(), JsonWriteError<'a>> {
    let written = match prost_types::Value::decode(kind).map_err(|_| MalformedProtobufError)?.kind {
        Some(Kind::NullValue(_)) => serde_json::to_writer(out, &()),
        Some(Kind::BoolValue(value)) => serde_json::to_writer(out, &value),
        Some(Kind::NumberValue(number)) if number.is_finite() => serde_json::to_writer(out, &number),
        Some(Kind::StringValue(text)) => serde_json::to_writer(out, &text),
        _ => return Err(JsonWriteError::NotJson { path: String::new(), kind }),
    };
    written.map_err(|_| JsonWriteError::Malformed)
}
