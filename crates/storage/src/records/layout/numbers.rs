//! The layouts of numbers, booleans and timestamps. Most integers use the variable-length encoding of
//! [`baton_model::encoding`], and timestamps are milliseconds since 1970.

use baton_model::encoding::{put_i64, put_u64, timestamp_from_millis};
use jiff::Timestamp;

use super::{ByteReader, Layout, MalformedDataError};

impl Layout for u64 {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(*self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.u64()
    }
}

impl Layout for u32 {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(u64::from(*self), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Self::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)
    }
}

impl Layout for i64 {
    fn put(&self, out: &mut Vec<u8>) {
        put_i64(*self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.i64()
    }
}

impl Layout for u128 {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_be_bytes());
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.array().map(Self::from_be_bytes)
    }
}

impl Layout for u8 {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(*self);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.byte()
    }
}

impl Layout for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.bool()
    }
}

impl Layout for Timestamp {
    fn put(&self, out: &mut Vec<u8>) {
        put_i64(self.as_millisecond(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        timestamp_from_millis(input.i64()?)
    }
}

/// Stored as a variable-length integer of its bits. Reversing the bytes makes round numbers short.
impl Layout for f64 {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(self.to_bits().swap_bytes(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self::from_bits(input.u64()?.swap_bytes()))
    }
}
