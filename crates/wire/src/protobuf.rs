//! Protobuf's wire format, record by record: for looking at a message, or changing it, without decoding it.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, encode_key, skip_field};

/// The bytes of a length that is written before its content is known. Decoders accept a varint that is longer than it
/// needs to be.
const LENGTH_BYTES: usize = 5;

/// One occurrence of a field.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProtobufRecord<'a> {
    pub(crate) number: u32,
    /// The complete record, including its key.
    pub(crate) whole: &'a [u8],
    /// The bytes of a string, a message or a packed list. Empty for other wire types.
    pub(crate) content: &'a [u8],
}

/// The bytes are not a protobuf message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MalformedProtobufError;

/// The records of a message, up to the first error.
pub(crate) fn records(mut message: &[u8]) -> impl Iterator<Item = Result<ProtobufRecord<'_>, MalformedProtobufError>> {
    std::iter::from_fn(move || {
        let record = (!message.is_empty()).then(|| first(message).ok_or(MalformedProtobufError))?;
        message = record.map_or(&[], |record| &message[record.whole.len()..]);
        Some(record)
    })
}

fn first(message: &[u8]) -> Option<ProtobufRecord<'_>> {
    let mut rest = message;
    let (number, wire_type) = decode_key(&mut rest).ok()?;
    let content = if wire_type == WireType::LengthDelimited {
        let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
        rest.split_off(..length)?
    } else {
        skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        &[]
    };
    Some(ProtobufRecord { number, whole: &message[..message.len() - rest.len()], content })
}

/// The content of a field's last record, which is the one that counts for a string. Empty if there is none.
pub(crate) fn last(message: &[u8], number: u32) -> Result<&[u8], MalformedProtobufError> {
    records(message).try_fold(&[][..], |last, record| {
        record.map(|record| if record.number == number { record.content } else { last })
    })
}

/// Appends a record whose content is what `write` appends.
pub(crate) fn append<E>(
    number: u32,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    encode_key(number, WireType::LengthDelimited, out);
    out.extend([0; LENGTH_BYTES]);
    let start = out.len();
    write(out)?;
    let length = out.len() - start;
    for (index, byte) in out[start - LENGTH_BYTES..start].iter_mut().enumerate() {
        let continues = if index + 1 < LENGTH_BYTES { 0x80 } else { 0 };
        *byte = ((length >> (7 * index)).to_le_bytes()[0] & 0x7f) | continues;
    }
    Ok(())
}

/// Appends a record with this content.
pub(crate) fn append_bytes(number: u32, content: &[u8], out: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, out);
    prost::encoding::encode_varint(content.len() as u64, out);
    out.extend_from_slice(content);
}
