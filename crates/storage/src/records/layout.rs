//! How values become bytes: field after field in a fixed order, numbers as variable-length integers, lengths before text.
//!
//! The bytes say nothing about themselves, so each row begins with the version of its layout, and a layout once released
//! never changes: a new field means a new version beside it. Reading checks everything: bytes that do not follow the layout
//! are an error and never a guess.
//!
//! Rows do not use serde derives of the core's types: a rename in the core would change the bytes on the disk.

mod collections;
mod latest;
mod numbers;
mod shapes;
mod text;

use std::cell::Cell;

pub(crate) use latest::Latest;
pub(crate) use shapes::{layout_enum, layout_struct, layout_words};

pub use baton_model::encoding::{ByteReader, MalformedDataError};

/// A value with a layout.
pub(crate) trait Layout: Sized {
    /// Appends the value's bytes.
    fn put(&self, out: &mut Vec<u8>);

    /// Reads the value from the front of what remains.
    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError>;
}

/// The largest buffer that a thread keeps for its next row.
const SCRATCH_BYTES_MAX: usize = 16 << 10;

/// A row's value: the version of its layout, then the value.
pub(crate) fn row<T: Layout>(version: u8, value: &T) -> bytes::Bytes {
    row_by(version, |out| value.put(out))
}

/// The same for what `put` appends. It allocates once: a vector would grow several times, and `Bytes` allocates again for spare capacity.
pub(crate) fn row_by(version: u8, put: impl FnOnce(&mut Vec<u8>)) -> bytes::Bytes {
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

/// Reads a row's value that was written with layout `newest`.
pub(crate) fn read_row<T: Layout>(newest: u8, bytes: &[u8]) -> Result<T, MalformedDataError> {
    read_row_by(newest, bytes, T::take)
}

/// The same, for who does not want all of it.
pub(crate) fn read_row_by<'a, T>(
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
