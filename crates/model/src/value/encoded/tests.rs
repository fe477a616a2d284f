//! Tests `EncodedFields`, the binary form of a JSON object: round trips, lookups and malformed input. `put` writes an
//! object to bytes, and `take` reads it back.

use super::*;

fn fields(json: &str) -> Fields {
    serde_json::from_str(json).unwrap()
}

/// A sample shop order with a value of every type.
const ORDER: &str = r#"{
    "address": {"city": "Brno", "lines": ["Husova 1", null], "zip": {"code": 60200}},
    "empty": {}, "gift": true, "id": "o-1", "note": "žluťoučký", "refund": -12, "total": 17.5
}"#;

#[test]
fn fields_round_trip() {
    for json in ["{}", ORDER] {
        let fields = fields(json);
        let encoded = EncodedFields::from(&fields);
        assert!(encoded.names().eq(fields.keys()));
        assert_eq!(encoded.to_fields(), fields);
    }
}

#[test]
fn path_lookup_matches_the_decoded_value() {
    let fields = fields(ORDER);
    let encoded = EncodedFields::from(&fields);
    let whole = Value::Map(fields);
    let paths: [&[&str]; 12] = [
        &["address"],
        &["address", "city"],
        &["address", "lines"],
        &["address", "zip", "code"],
        &["address", "zip", "code", "x"],
        &["address", "nothing"],
        &["empty"],
        &["empty", "x"],
        &["gift"],
        &["refund"],
        &["total"],
        &["city"],
    ];
    for path in paths {
        assert_eq!(encoded.at(path.iter().copied()).as_ref(), whole.at(path.iter().copied()), "{path:?}");
    }
    assert_eq!((encoded.text("id"), encoded.text("total"), encoded.text("x")), (Some("o-1"), None, None));
}

#[test]
fn reading_stops_at_the_end_of_the_object() {
    for json in ["{}", ORDER] {
        let encoded = EncodedFields::from(fields(json));
        let mut bytes = Vec::new();
        encoded.put(&mut bytes);
        bytes.push(7);
        let mut input = ByteReader::new(&bytes);
        assert_eq!((EncodedFields::take(&mut input), input.rest()), (Ok(encoded), &[7][..]));
    }
}

#[test]
fn malformed_bytes_are_rejected() {
    let mut bytes = Vec::new();
    EncodedFields::from(fields(ORDER)).put(&mut bytes);
    for len in 0..bytes.len() {
        assert!(EncodedFields::take(&mut ByteReader::new(&bytes[..len])).is_err(), "cut after {len} bytes");
    }
    let one_field = |value: &[u8]| [&[1, 1, b'x'], value].concat();
    assert_eq!(
        EncodedFields::take(&mut ByteReader::new(&one_field(&[9]))),
        Err(MalformedDataError::UnknownTag { kind: "Value", tag: 9 })
    );
    assert!(matches!(
        EncodedFields::take(&mut ByteReader::new(&one_field(&[STRING, 1, 0xff]))),
        Err(MalformedDataError::InvalidText { .. })
    ));
    let deep = one_field(&[[LIST, 1].repeat(ByteReader::NESTING_MAX + 1), vec![NULL]].concat());
    assert_eq!(EncodedFields::take(&mut ByteReader::new(&deep)), Err(MalformedDataError::NestedTooDeep));
}
