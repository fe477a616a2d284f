//! Decodes the requests of the API within their limits, so that a request takes at most 16 times its size plus 8 MiB.
//!
//! Decoded, an empty event of 2 bytes takes over 300, and an object of 8 bytes over 600. So the encoded request is
//! measured first. A list with too many entries is refused. Objects that would take too much are rewritten as the JSON
//! text that their message accepts in their place, which is then parsed for one event or item at a time.

mod object;

use std::collections::HashMap;
use std::marker::PhantomData;

use bytes::{Buf, Bytes};
use prost::{Message, Name};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use tonic::codec::{Codec, DecodeBuf, Decoder};
use tonic::{Code, Status};
use tonic_prost::ProstCodec;
use tonic_types::{ErrorDetails, StatusExt};

use crate::json::{DESCRIPTORS, JsonFault, PEER_PACKAGE, is_object, own_message, text_field};
use crate::limits::{check_entries, too_many_values};
use crate::protobuf::{self, MalformedProtobufError, records};

/// The memory limit of decoded objects and list entries is this many times the request's size, plus
/// [`DECODED_BYTES_BASE`].
const DECODED_FACTOR: usize = 8;
const DECODED_BYTES_BASE: usize = 6 << 20;

/// The most that one entry of a list takes without its strings and objects, while the list grows.
const ENTRY_BYTES: usize = 1024;

/// JSON needs up to six bytes for one byte of a string.
const TEXT_FACTOR: usize = 6;

/// Decodes a request, or returns the status that refuses it. Messages between nodes are not limited.
pub fn decode<Q: Message + Name + Default>(encoded: Bytes) -> Result<Q, Status> {
    let encoded = if Q::PACKAGE == PEER_PACKAGE { encoded } else { enforce_limits(&Q::full_name(), encoded)? };
    Q::decode(encoded).map_err(|error| Status::internal(error.to_string()))
}

/// Checks the limits, and rewrites the request if necessary so that it is safe to decode.
fn enforce_limits(message_name: &str, encoded: Bytes) -> Result<Bytes, Status> {
    let descriptor = DESCRIPTORS.get_message_by_name(message_name).expect("the contract has all generated messages");
    let bytes_max = DECODED_BYTES_BASE + DECODED_FACTOR * encoded.len();
    let size = DecodedSize::measure(&descriptor, &encoded)?;
    for (field, count) in &size.lists {
        check_entries(field, *count).map_err(|message| invalid(field, message))?;
    }
    let entries: usize = size.lists.iter().map(|(_, count)| count).sum();
    if size.object_bytes == 0 || size.object_bytes.saturating_add(entries * ENTRY_BYTES) <= bytes_max {
        return Ok(encoded);
    }
    let mut rewritten = Vec::with_capacity(TEXT_FACTOR * encoded.len());
    rewrite(&descriptor, &encoded, &mut rewritten)?;
    rewritten.shrink_to_fit();
    // The JSON strings exist twice while they are decoded.
    let bytes_max = bytes_max.saturating_sub(rewritten.len().saturating_sub(encoded.len()) * 2).max(DECODED_BYTES_BASE);
    match DecodedSize::measure(&descriptor, &rewritten)? {
        DecodedSize { object_bytes, largest: Some((_, field)), .. } if object_bytes > bytes_max => {
            Err(invalid(&field, too_many_values()))
        }
        _ => Ok(rewritten.into()),
    }
}

/// An estimate of a request's memory use after decoding.
#[derive(Default)]
struct DecodedSize {
    /// The entries of each list. They are summed over the request, because protobuf merges a message that occurs twice.
    lists: Vec<(FieldDescriptor, usize)>,
    object_bytes: usize,
    /// The largest object, and its field.
    largest: Option<(usize, FieldDescriptor)>,
}

impl DecodedSize {
    fn measure(descriptor: &MessageDescriptor, message: &[u8]) -> Result<Self, MalformedProtobufError> {
        let mut size = Self::default();
        size.add(descriptor, message).map(|()| size)
    }

    fn add(&mut self, descriptor: &MessageDescriptor, message: &[u8]) -> Result<(), MalformedProtobufError> {
        for record in records(message) {
            let record = record?;
            let Some(field) = descriptor.get_field(record.number) else { continue };
            let kind = field.kind();
            if field.is_list() || field.is_map() {
                let is_packed = !matches!(kind, Kind::Message(_) | Kind::String | Kind::Bytes);
                // A varint ends with its only byte below 128.
                let varints = || record.content.iter().filter(|byte| **byte < 128).count();
                self.count(&field, if is_packed { varints().max(1) } else { 1 });
            }
            match kind {
                _ if record.content.is_empty() => {}
                Kind::Message(inner) if is_object(&inner) => {
                    let bytes = object::decoded_bytes(record.content)?;
                    self.object_bytes = self.object_bytes.saturating_add(bytes);
                    if self.largest.as_ref().is_none_or(|(largest, _)| bytes > *largest) {
                        self.largest = Some((bytes, field));
                    }
                }
                Kind::Message(inner) => self.add(&inner, record.content)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn count(&mut self, field: &FieldDescriptor, entries: usize) {
        match self.lists.iter_mut().find(|(known, _)| known == field) {
            Some((_, count)) => *count += entries,
            None => self.lists.push((field.clone(), entries)),
        }
    }
}

/// Appends the message, with text in place of each object that has a field for it.
fn rewrite(descriptor: &MessageDescriptor, message: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedProtobufError> {
    let mut objects = Vec::new();
    for record in records(message) {
        let record = record?;
        let field = descriptor.get_field(record.number).filter(|_| !record.content.is_empty());
        if let Some(text) = field.as_ref().and_then(text_field) {
            let numbers = (record.number, text.number());
            objects.extend(Some(numbers).filter(|numbers| !objects.contains(numbers)));
        } else if let Some(inner) = field.as_ref().and_then(own_message) {
            protobuf::append(record.number, out, |out| rewrite(&inner, record.content, out))?;
        } else {
            out.extend_from_slice(record.whole);
        }
    }
    for (number, text_number) in objects {
        // JSON text that the caller sent takes precedence over the object.
        if protobuf::last(message, text_number)?.is_empty() {
            object::append_as_text(message, number, text_number, out)?;
        }
    }
    Ok(())
}

/// The same status as for any other invalid field.
fn invalid(field: &FieldDescriptor, message: String) -> Status {
    let fault = JsonFault { field: field.name().to_owned(), message };
    let mut details = ErrorDetails::with_error_info("INVALID_FIELD", "baton", HashMap::new());
    details.add_bad_request_violation(&fault.field, &fault.message);
    Status::with_error_details(Code::InvalidArgument, fault.to_string(), details)
}

impl From<MalformedProtobufError> for Status {
    /// The code is that of tonic's own codec.
    fn from(_: MalformedProtobufError) -> Self {
        Self::internal("failed to decode Protobuf message: a field is truncated or invalid")
    }
}

/// The codec of a server's streams, with responses `A` and requests `Q`.
pub(crate) struct RequestCodec<A, Q>(PhantomData<(A, Q)>);

impl<A, Q> Default for RequestCodec<A, Q> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<A: Message + 'static, Q: Message + Name + Default + 'static> Codec for RequestCodec<A, Q> {
    type Encode = A;
    type Decode = Q;
    type Encoder = <ProstCodec<A, Q> as Codec>::Encoder;
    type Decoder = Self;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<A, Q>::default().encoder()
    }

    fn decoder(&mut self) -> Self {
        Self::default()
    }
}

impl<A, Q: Message + Name + Default> Decoder for RequestCodec<A, Q> {
    type Item = Q;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Q>, Status> {
        decode(buffer.copy_to_bytes(buffer.remaining())).map(Some)
    }
}
