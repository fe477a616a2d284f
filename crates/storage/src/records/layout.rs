//! The binary encoding of row values: fields in a fixed order, numbers as variable-length integers, and strings with a
//! length prefix.
//!
//! The encoding is not self-describing, so each row starts with its layout version. A released layout never changes,
//! and a new field needs a new version. Decoding is strict: bytes that do not match the layout are an error.
//!
//! Rows do not use the serde derives of the domain types, because a rename there would change the bytes on disk.

mod collections;
mod intern_cache;
mod macros;
mod numbers;
mod text;

use std::cell::Cell;

pub(crate) use intern_cache::InternCache;
pub(crate) use macros::{layout_enum, layout_newtypes, layout_struct};

pub use baton_model::encoding::{ByteReader, MalformedDataError};

/// A type with a fixed binary encoding.
pub(crate) trait Layout: Sized {
    /// Appends the value's bytes.
    fn put(&self, out: &mut Vec<u8>);

    /// Decodes a value from the front of `input`, and advances past it.
    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError>;
}

/// The largest buffer that a thread keeps for its next row.
const SCRATCH_BYTES_MAX: usize = 16 << 10;

/// Encodes a row value: the layout `version`, then `value`.
pub(crate) fn encode_row<T: Layout>(version: u8, value: &T) -> bytes::Bytes {
    encode_row_with(version, |out| value.put(out))
}

/// Encodes the layout `version`, followed by the bytes that `put` appends.
///
/// A thread-local buffer keeps this to one allocation. A new vector would grow several times, and `Bytes` would
/// allocate again because of its spare capacity.
pub(crate) fn encode_row_with(version: u8, put: impl FnOnce(&mut Vec<u8>)) -> bytes::Bytes {
    thread_local!(static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) });
    let mut out = SCRATCH.take();
    out.clear();
    out.push(version);
    put(&mut out);
    if out.capacity() > SCRATCH_BYTES_MAX {
        return out.into();
    }
    let bytes = bytes::Bytes::copy_from_slice(&out);
    SCRATCH.set(out);
    bytes
}

/// Decodes a row value, whose layout version must equal `newest`.
pub(crate) fn decode_row<T: Layout>(newest: u8, bytes: &[u8]) -> Result<T, MalformedDataError> {
    decode_row_with(newest, bytes, T::take)
}

/// Like [`decode_row`], but with a custom decoder, which must consume the whole value.
pub(crate) fn decode_row_with<'a, T>(
    newest: u8,
    bytes: &'a [u8],
    take: impl FnOnce(&mut ByteReader<'a>) -> Result<T, MalformedDataError>,
) -> Result<T, MalformedDataError> {
    let mut input = ByteReader::new(bytes);
    let version = input.byte()?;
    if version != newest {
        return Err(MalformedDataError::UnknownVersion { version, newest });
    }
    let value = take(&mut input)?;
    match input.rest().len() {
        0 => Ok(value),
        bytes => Err(MalformedDataError::TooMany { bytes }),
    }
}
