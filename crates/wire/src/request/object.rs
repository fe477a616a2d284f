//! An encoded `google.protobuf.Struct`: what it would take decoded, and its JSON text.

use prost::Message;
use prost_types::value::Kind;

use crate::limits::FIELDS_DEPTH_MAX;
use crate::protobuf::{self, Malformed, Record, records};

/// The numbers of the fields in `struct.proto`. `ENTRIES` are those of an object or a list.
const ENTRIES: u32 = 1;
const NAME: u32 = 1;
const VALUE: u32 = 2;
const OBJECT: u32 = 5;
const LIST: u32 = 6;

/// The smallest node of an object's B-tree, and each field in half-empty nodes.
const OBJECT_BYTES: usize = 640;
const FIELD_BYTES: usize = 112;

/// The smallest vector of a list, and each item while the vector grows.
const LIST_BYTES: usize = 128;
const ITEM_BYTES: usize = 96;

/// prost refuses a whole request with more messages inside each other than these and their event.
const MESSAGES_DEEP_MAX: usize = 99;

/// The messages that an object is made of.
#[derive(Clone, Copy)]
enum Part {
    Object,
    Field,
    Value,
    List,
}

/// What the object takes decoded, without its strings. `usize::MAX` if it is too deep to be decoded.
pub(super) fn decoded_bytes(object: &[u8]) -> Result<usize, Malformed> {
    Ok(OBJECT_BYTES.saturating_add(bytes_inside(Part::Object, object, 1)?))
}

fn bytes_inside(part: Part, message: &[u8], depth: usize) -> Result<usize, Malformed> {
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

/// Why an object has no text.
enum Fault<'a> {
    Malformed,
    /// A value without a kind, or a number that is not finite.
    NotJson {
        path: String,
        kind: &'a [u8],
    },
}

impl From<Malformed> for Fault<'_> {
    fn from(_: Malformed) -> Self {
        Self::Malformed
    }
}

impl Fault<'_> {
    fn under(self, step: impl FnOnce() -> String) -> Self {
        match self {
            Self::NotJson { path, kind } => Self::NotJson { path: step() + &path, kind },
            Self::Malformed => self,
        }
    }
}

/// Appends the object in field `number` of a message as the text field `text_number`.
///
/// An object with a value that JSON lacks is reduced to that value, named by its path, so that it is rejected with the same error.
pub(super) fn append_as_text(
    message: &[u8],
    number: u32,
    text_number: u32,
    out: &mut Vec<u8>,
) -> Result<(), Malformed> {
    let start = out.len();
    let fields = numbered(message, number).flat_map(|object| numbered(object, ENTRIES));
    match protobuf::append(text_number, out, |out| write_object(fields, FIELDS_DEPTH_MAX, out)) {
        Ok(()) => Ok(()),
        Err(Fault::Malformed) => Err(Malformed),
        Err(Fault::NotJson { path, kind }) => {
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
fn numbered(message: &[u8], number: u32) -> impl Iterator<Item = &[u8]> {
    records(message).flatten().filter(move |record| record.number == number).map(|record| record.content)
}

fn write_object<'a>(
    fields: impl Iterator<Item = &'a [u8]>,
    depth_left: usize,
    out: &mut Vec<u8>,
) -> Result<(), Fault<'a>> {
    out.push(b'{');
    for (index, field) in fields.enumerate() {
        out.extend((index > 0).then_some(b','));
        let name = str::from_utf8(protobuf::last(field, NAME)?).map_err(|_| Malformed)?;
        serde_json::to_writer(&mut *out, name).map_err(|_| Malformed)?;
        out.push(b':');
        write_value(protobuf::last(field, VALUE)?, depth_left, out)
            .map_err(|fault| fault.under(|| format!(".{name}")))?;
    }
    out.push(b'}');
    Ok(())
}

fn write_value<'a>(value: &'a [u8], depth_left: usize, out: &mut Vec<u8>) -> Result<(), Fault<'a>> {
    let kind = records(value).flatten().filter(|record| record.number <= LIST).last();
    match (kind, depth_left.checked_sub(1)) {
        // This much is enough for the text to be rejected as too deep.
        (Some(Record { number: OBJECT | LIST, .. }), None) => out.extend(b"[]"),
        (Some(Record { number: OBJECT, content, .. }), Some(depth_left)) => {
            write_object(numbered(content, ENTRIES), depth_left, out)?;
        }
        (Some(Record { number: LIST, content, .. }), Some(depth_left)) => {
            out.push(b'[');
            for (index, item) in numbered(content, ENTRIES).enumerate() {
                out.extend((index > 0).then_some(b','));
                write_value(item, depth_left, out).map_err(|fault| fault.under(|| format!("[{index}]")))?;
            }
            out.push(b']');
        }
        (scalar, _) => write_scalar(scalar.map_or(&[], |record| record.whole), out)?,
    }
    Ok(())
}

fn write_scalar<'a>(kind: &'a [u8], out: &mut Vec<u8>) -> Result<(), Fault<'a>> {
    let written = match prost_types::Value::decode(kind).map_err(|_| Malformed)?.kind {
        Some(Kind::NullValue(_)) => serde_json::to_writer(out, &()),
        Some(Kind::BoolValue(value)) => serde_json::to_writer(out, &value),
        Some(Kind::NumberValue(number)) if number.is_finite() => serde_json::to_writer(out, &number),
        Some(Kind::StringValue(text)) => serde_json::to_writer(out, &text),
        _ => return Err(Fault::NotJson { path: String::new(), kind }),
    };
    written.map_err(|_| Fault::Malformed)
}
