//! Tests the errors for malformed row values, and the limits of the encoding. The first byte of each value is its
//! layout version.

use baton_model::explain::RuleExplanation;
use baton_model::ids::Slot;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use jiff::Timestamp;

use crate::records::layout::{ByteReader, Layout, MalformedDataError, decode_row, encode_row};

#[track_caller]
fn assert_error<T: Layout + std::fmt::Debug>(bytes: &[u8], expected: &str) {
    let error = decode_row::<T>(1, bytes).unwrap_err();
    assert_eq!(error.to_string(), expected);
}

#[test]
fn errors_describe_the_problem() {
    assert_error::<u64>(&[], "unexpected end of data");
    assert_error::<u64>(&[2, 0], "unknown layout version 2: this node supports versions up to 1");
    assert_error::<u64>(&[0, 0], "unknown layout version 0: this node supports versions up to 1");
    assert_error::<u64>(&[1], "unexpected end of data");
    assert_error::<u64>(&[1, 0x80], "unexpected end of data");
    assert_error::<u64>(&[1, 0, 0, 0], "2 unexpected bytes after the end of the value");
    assert_error::<u64>(&[1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2], "an encoded number is too long");
    assert_error::<u32>(&[1, 0x80, 0x80, 0x80, 0x80, 0x10], "an encoded number is too long");
    assert_error::<Slot>(&encode_row(1, &u32::from(Slot::COUNT)), "an encoded number is too long");
    assert_error::<bool>(&[1, 2], "unknown tag 2 for bool");
    assert_error::<Value>(&[1, 9], "unknown tag 9 for Value");
    assert_error::<String>(&[1, 1, 0xff], "invalid utf-8 sequence of 1 bytes from index 0");
    assert_error::<String>(&[1, 3, b'a'], "unexpected end of data");
    assert_error::<CustomerId>(&[1, 0], "customer_id is empty: expected 1 to 256 bytes of UTF-8");
    assert_error::<CustomerId>(&[1, 2, b'a', 0], "customer_id contains a control character at byte 1: remove it");
    assert_error::<ReasonCode>(&[1, 2, b'n', b'o'], "reason `no` is unknown to this release");
    assert_error::<Timestamp>(
        &encode_row(1, &i64::MAX),
        "timestamp out of range: 9223372036854775807 ms since the Unix epoch",
    );
    assert_error::<Vec<u64>>(&[1, 5, 0], "unexpected end of data");
    assert_error::<Vec<u64>>(&encode_row(1, &u64::MAX), "unexpected end of data");
}

#[test]
fn boundary_numbers_round_trip() {
    for number in [0, 1, -1, 63, 64, -64, -65, i64::MAX, i64::MIN] {
        assert_eq!(decode_row(1, &encode_row(1, &number)), Ok(number));
    }
    for number in [0, 127, 128, 16_383, 16_384, u64::MAX] {
        assert_eq!(decode_row(1, &encode_row(1, &number)), Ok(number));
    }
    let nan = f64::from_bits(0x7ff8_0000_0000_0001);
    let back: Value = decode_row(1, &encode_row(1, &Value::Double(nan))).unwrap();
    assert_eq!(back.as_number().map(f64::to_bits), Some(nan.to_bits()));
}

#[test]
fn nesting_is_bounded() {
    let value = |levels: usize| (0..levels).fold(Value::Null, |inner, _| Value::List(vec![inner]));
    let explain = |levels: usize| {
        let leaf = RuleExplanation::leaf("leaf", true);
        (0..levels).fold(leaf, |inner, _| RuleExplanation { parts: vec![inner], ..RuleExplanation::leaf("all", true) })
    };
    let deepest = value(ByteReader::NESTING_MAX);
    assert_eq!(decode_row(1, &encode_row(1, &deepest)), Ok(deepest));
    assert_eq!(
        decode_row::<Value>(1, &encode_row(1, &value(ByteReader::NESTING_MAX + 1))),
        Err(MalformedDataError::NestedTooDeep)
    );
    let deepest = explain(ByteReader::NESTING_MAX - 1);
    assert_eq!(decode_row(1, &encode_row(1, &deepest)), Ok(deepest));
    assert_eq!(
        decode_row::<RuleExplanation>(1, &encode_row(1, &explain(ByteReader::NESTING_MAX))),
        Err(MalformedDataError::NestedTooDeep)
    );
}

/// A million nested one-element lists must not overflow the stack.
#[test]
fn deep_nesting_is_rejected_at_the_limit() {
    let bytes: Vec<u8> = std::iter::once(1).chain([5, 1].repeat(1_000_000)).collect();
    assert_eq!(decode_row::<Value>(1, &bytes), Err(MalformedDataError::NestedTooDeep));
}
