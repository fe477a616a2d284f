//! The compact binary encoding of stored rows and of [encoded fields](crate::value::EncodedFields).
//!
//! Integers are LEB128, with zigzag encoding if signed. Floats take eight bytes, and hashes sixteen. A string is its
//! length in bytes followed by UTF-8. The encoding is not self-describing, so the reader validates everything and
//! returns an error for unexpected bytes.

use std::ops::Range;

use jiff::Timestamp;

use crate::plural::counted;
use crate::time::from_millis;

/// The bytes do not match the expected layout.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedDataError {
    /// The bytes end before the value does.
    #[error("unexpected end of data")]
    EndsTooSoon,
    /// Bytes remain after the end of the value.
    #[error("{} after the end of the value", counted(.bytes, "unexpected byte"))]
    TooMany {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// An integer overflows its type.
    #[error("an encoded number is too long")]
    NumberTooLong,
    /// A tag that no variant has.
    #[error("unknown tag {tag} for {kind}")]
    UnknownTag {
        /// The name of the type being decoded.
        kind: &'static str,
        /// The tag.
        tag: u8,
    },
    /// A string or other value is not valid for its type.
    #[error("{reason}")]
    InvalidText {
        /// What is wrong.
        reason: String,
    },
    /// A timestamp is outside the supported range.
    #[error("timestamp out of range: {millis} ms since the Unix epoch")]
    InstantOutOfRange {
        /// The milliseconds read.
        millis: i64,
    },
    /// Values are nested more deeply than Baton ever writes them.
    #[error("values are nested deeper than {} levels", ByteReader::NESTING_MAX)]
    NestedTooDeep,
    /// A delta was not computed from the base that it is applied to.
    #[error("a delta does not match its base")]
    WrongDelta,
    /// The layout version is unknown to this release.
    #[error("unknown layout version {version}: this node supports versions up to {newest}")]
    UnknownVersion {
        /// The version found.
        version: u8,
        /// The newest supported version.
        newest: u8,
    },
}

/// A cursor that decodes values from a byte slice.
#[derive(Debug)]
pub struct ByteReader<'a> {
    rest: &'a [u8],
    nesting: usize,
}

impl<'a> ByteReader<'a> {
    /// The maximum nesting depth. Incoming JSON values have at most 100 levels.
    pub const NESTING_MAX: usize = 128;

    /// Reads from the front of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, nesting: 0 }
    }

    /// Returns the unread bytes.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads the next `count` bytes.
    #[inline]
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], MalformedDataError> {
        let (taken, rest) = self.rest.split_at_checked(count).ok_or(MalformedDataError::EndsTooSoon)?;
        self.rest = rest;
        Ok(taken)
    }

    /// Reads a fixed number of bytes.
    pub fn array<const COUNT: usize>(&mut self) -> Result<[u8; COUNT], MalformedDataError> {
        let (taken, rest) = self.rest.split_first_chunk().ok_or(MalformedDataError::EndsTooSoon)?;
        self.rest = rest;
        Ok(*taken)
    }

    /// Reads one byte.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, MalformedDataError> {
        self.array().map(|[byte]| byte)
    }

    /// Reads a boolean, encoded as 0 or 1.
    pub fn bool(&mut self) -> Result<bool, MalformedDataError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            tag => Err(MalformedDataError::UnknownTag { kind: "bool", tag }),
        }
    }

    /// Reads an unsigned integer.
    #[inline]
    pub fn u64(&mut self) -> Result<u64, MalformedDataError> {
        // Most integers fit in one byte.
        match self.byte()? {
            byte @ 0..0x80 => Ok(byte.into()),
            byte => self.long_u64(byte),
        }
    }

    /// Reads the rest of a multi-byte integer. It is separate so that [`Self::u64`] stays small enough to be inlined.
    #[inline(never)]
    fn long_u64(&mut self, first: u8) -> Result<u64, MalformedDataError> {
        let mut value = u64::from(first & 0x7f);
        for shift in (7..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                return Err(MalformedDataError::NumberTooLong);
            }
            value |= bits << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(MalformedDataError::NumberTooLong)
    }

    /// Reads a signed integer.
    pub fn i64(&mut self) -> Result<i64, MalformedDataError> {
        let zigzag = self.u64()?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    /// Reads a floating-point number.
    pub fn f64(&mut self) -> Result<f64, MalformedDataError> {
        self.array().map(f64::from_be_bytes)
    }

    /// Reads the number of items that follow. Each item takes at least one byte, so a count above the remaining length
    /// is rejected before the caller allocates for it.
    #[inline]
    pub fn count(&mut self) -> Result<usize, MalformedDataError> {
        let len = usize::try_from(self.u64()?).map_err(|_| MalformedDataError::EndsTooSoon)?;
        if len > self.rest.len() { Err(MalformedDataError::EndsTooSoon) } else { Ok(len) }
    }

    /// Reads a string without copying it.
    pub fn text(&mut self) -> Result<&'a str, MalformedDataError> {
        let len = self.count()?;
        std::str::from_utf8(self.bytes(len)?)
            .map_err(|error| MalformedDataError::InvalidText { reason: error.to_string() })
    }

    /// Runs `take` one nesting level deeper, and fails beyond [`Self::NESTING_MAX`].
    pub fn nested<T>(
        &mut self,
        take: impl FnOnce(&mut Self) -> Result<T, MalformedDataError>,
    ) -> Result<T, MalformedDataError> {
        if self.nesting == Self::NESTING_MAX {
            return Err(MalformedDataError::NestedTooDeep);
        }
        self.nesting += 1;
        let taken = take(self);
        self.nesting -= 1;
        taken
    }
}

/// Converts milliseconds since the Unix epoch to a timestamp, and fails if they are out of range.
pub fn timestamp_from_millis(millis: i64) -> Result<Timestamp, MalformedDataError> {
    let range = Timestamp::MIN.as_millisecond()..=Timestamp::MAX.as_millisecond();
    if range.contains(&millis) {
        Ok(from_millis(millis))
    } else {
        Err(MalformedDataError::InstantOutOfRange { millis })
    }
}

/// Appends an unsigned integer.
pub fn put_u64(number: u64, out: &mut Vec<u8>) {
    let mut rest = number;
    while rest >= 0x80 {
        out.push(low_bits(rest) | 0x80);
        rest >>= 7;
    }
    out.push(low_bits(rest));
}

fn low_bits(number: u64) -> u8 {
    number.to_le_bytes()[0] & 0x7f
}

/// Appends a signed integer.
pub fn put_i64(number: i64, out: &mut Vec<u8>) {
    put_u64(((number << 1) ^ (number >> 63)).cast_unsigned(), out);
}

/// Appends a string with its length.
pub fn put_text(text: &str, out: &mut Vec<u8>) {
    put_u64(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

/// Replaces `range` of a buffer with `bytes`. A full buffer grows by an eighth, or by as much as needed. The usual
/// doubling would dominate the memory use of some customers.
pub fn splice(buffer: &mut Vec<u8>, range: Range<usize>, bytes: &[u8]) {
    let growth = bytes.len().saturating_sub(range.len());
    if buffer.capacity() - buffer.len() < growth {
        buffer.reserve_exact(growth.max(buffer.len() / 8));
    }
    buffer.splice(range, bytes.iter().copied());
}
