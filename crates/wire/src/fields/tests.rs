//! Tests of converting objects to and from protobuf, especially the exactness of numbers.

use prost_types::value::Kind;
use prost_types::{ListValue, Struct};

use super::*;

fn from_pb(object: &Struct) -> Result<Fields, FieldsError> {
    pack(object).map(|packed| packed.to_fields())
}

/// The object with one field `x` of that kind.
fn object(kind: Option<Kind>) -> Struct {
    Struct { fields: [("x".to_owned(), prost_types::Value { kind })].into() }
}

fn nested(depth: usize) -> Kind {
    (0..depth).fold(Kind::BoolValue(true), |kind, _| {
        Kind::ListValue(ListValue { values: vec![prost_types::Value { kind: Some(kind) }] })
    })
}

#[test]
fn fields_round_trip() {
    let json =
        r#"{"null":null,"yes":true,"int":-7,"half":0.5,"text":"ü","list":[1,"a",{"deep":[]}],"map":{"empty":{}}}"#;
    let fields: Fields = serde_json::from_str(json).unwrap();
    assert_eq!(from_pb(&to_pb(&fields)), Ok(fields));
}

#[test]
fn numbers_are_whole_where_they_have_no_fraction() {
    let cases = [
        (0.0, Value::Int(0)),
        (-0.0, Value::Int(0)),
        (42.0, Value::Int(42)),
        (-42.0, Value::Int(-42)),
        (0.1, Value::Double(0.1)),
        (9_007_199_254_740_991.0, Value::Int(9_007_199_254_740_991)),
        (-9_007_199_254_740_991.0, Value::Int(-9_007_199_254_740_991)),
    ];
    for (number, expected) in cases {
        let fields = from_pb(&object(Some(Kind::NumberValue(number)))).unwrap();
        assert_eq!(fields.get("x"), Some(&expected), "{number}");
    }
}

#[test]
fn non_json_values_are_rejected_with_their_path() {
    let item = |kind| {
        Kind::ListValue(ListValue {
            values: vec![prost_types::Value { kind: Some(Kind::BoolValue(true)) }, prost_types::Value { kind }],
        })
    };
    let cases = [
        (None, "x: the value has no kind: set `null_value` for null, or omit the field"),
        (Some(Kind::NumberValue(f64::NAN)), "x: JSON cannot represent NaN or infinity: omit the field"),
        (
            Some(Kind::StructValue(object(Some(Kind::NumberValue(f64::INFINITY))))),
            "x.x: JSON cannot represent NaN or infinity: omit the field",
        ),
        (Some(item(None)), "x[1]: the value has no kind: set `null_value` for null, or omit the field"),
    ];
    for (kind, expected) in cases {
        assert_eq!(from_pb(&object(kind)).unwrap_err().to_string(), expected);
    }
}

#[test]
fn a_double_that_may_have_lost_digits_is_refused() {
    for number in [9_007_199_254_740_992.0, -9_007_199_254_740_992.0, 820_982_911_946_154_508.0, 1e300] {
        let error = from_pb(&object(Some(Kind::NumberValue(number)))).unwrap_err();
        assert_eq!(error.fault, FieldsFault::NotExact, "{number}");
    }
}

#[test]
fn json_text_keeps_64_bit_integers_and_is_set_only_when_needed() {
    for (text, in_struct) in [
        (r#"{"a":9007199254740991}"#, r#"{"a":9007199254740991}"#),
        (r#"{"a":9007199254740992,"b":1}"#, r#"{"a":"9007199254740992","b":1}"#),
        (r#"{"a":[{"b":-9223372036854775808}]}"#, r#"{"a":[{"b":"-9223372036854775808"}]}"#),
    ] {
        let fields = pack_json(text).unwrap().to_fields();
        let needed = if text == in_struct { "" } else { text };
        assert_eq!(exact_text(&fields), needed);
        let shown = from_pb(&to_pb(&fields)).unwrap();
        assert_eq!(serde_json::to_string(&shown).unwrap(), in_struct);
    }
    assert_eq!(pack_json(r#"{"a":8.0}"#).unwrap().get("a"), Some(Value::Int(8)), "as in a message");
}

#[test]
fn nesting_is_bounded() {
    assert!(from_pb(&object(Some(nested(FIELDS_DEPTH_MAX)))).is_ok());
    let error = from_pb(&object(Some(nested(FIELDS_DEPTH_MAX + 1)))).unwrap_err();
    assert_eq!(error.fault, FieldsFault::TooDeep);
    let text = |depth: usize| format!("{{\"x\":{}1{}}}", "[".repeat(depth), "]".repeat(depth));
    assert!(pack_json(&text(FIELDS_DEPTH_MAX)).is_ok());
    assert_eq!(pack_json(&text(FIELDS_DEPTH_MAX + 1)).unwrap_err().fault, FieldsFault::TooDeep);
}
