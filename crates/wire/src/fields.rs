//! Converts between [`Fields`] and the API's two forms of an object: `google.protobuf.Struct` and JSON text. To *pack*
//! an object is to convert it to Baton's compact encoding.
//!
//! All numbers in a `Struct` are doubles. A whole number below 2⁵³ is exact and becomes [`Value::Int`]. A larger one is
//! ambiguous, so it is rejected on input and written as a string on output. JSON text keeps 64-bit integers exact.

use baton_model::number::{fits_double, is_in_exact_range};
use baton_model::value::{EncodedFields, Fields, FieldsEncoder, Value};
use prost_types::value::Kind;

use crate::limits::{FIELDS_DEPTH_MAX, has_too_many_values, too_many_values};

/// An object contains an invalid value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {fault}")]
pub struct FieldsError {
    /// The value's path from the root of the object, such as `cart.items[2]`.
    pub path: String,
    /// What is wrong with the value.
    pub fault: FieldsFault,
}

/// What is wrong with a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FieldsFault {
    /// The text is not a JSON object.
    #[error("invalid JSON object: {reason}")]
    NotJson {
        /// The parser's error message.
        reason: String,
    },
    /// A number that may have lost digits.
    #[error("the number is too large to store exactly: send it as a string, in quotes. {}", Self::EXACT)]
    NotExact,
    /// The value has no kind.
    #[error("the value has no kind: set `null_value` for null, or omit the field")]
    NoKind,
    /// Not a number, or infinite.
    #[error("JSON cannot represent NaN or infinity: omit the field")]
    NotFinite,
    /// Nested too deeply.
    #[error("objects and lists are nested more than {FIELDS_DEPTH_MAX} levels deep: flatten the value")]
    TooDeep,
    /// More values than an event can have. They were counted, not parsed.
    #[error("{}", too_many_values())]
    TooLarge,
}

impl FieldsFault {
    const EXACT: &str = "Integers are exact up to 64 bits in JSON-encoded objects, and below 2^53 elsewhere";
}

/// Validates a JSON object and converts it to Baton's compact encoding.
pub fn pack_json(text: &str) -> Result<EncodedFields, FieldsError> {
    if has_too_many_values(text) {
        return Err(FieldsError { path: String::new(), fault: FieldsFault::TooLarge });
    }
    let fault = |reason| FieldsError { path: String::new(), fault: FieldsFault::NotJson { reason } };
    let value = serde_json::from_str(text).map_err(|error| fault(error.to_string()))?;
    let Value::Map(fields) = value else {
        return Err(fault("expected `{` at the start".to_owned()));
    };
    let mut encoder = FieldsEncoder::new(fields.len());
    let packed = encode_json_fields(&fields, FIELDS_DEPTH_MAX, &mut encoder);
    packed.map_err(|NestedFault { fault, steps }| FieldsError { path: path(steps), fault })?;
    Ok(encoder.finish())
}

/// Returns the fields as JSON if a `Struct` cannot represent one of their numbers exactly, and otherwise an empty
/// string.
pub fn exact_text(fields: &Fields) -> String {
    let text = if fields.values().any(has_inexact_number) { serde_json::to_string(fields).ok() } else { None };
    text.unwrap_or_default()
}

/// Whether the value contains a number that would be ambiguous as a double.
fn has_inexact_number(value: &Value) -> bool {
    match value {
        Value::Int(number) => !fits_double(*number),
        Value::List(items) => items.iter().any(has_inexact_number),
        Value::Map(fields) => fields.values().any(has_inexact_number),
        _ => false,
    }
}

/// Validates a `Struct` and converts it to Baton's compact encoding.
pub fn pack(object: &prost_types::Struct) -> Result<EncodedFields, FieldsError> {
    let mut encoder = FieldsEncoder::new(object.fields.len());
    let packed = encode_fields(object, FIELDS_DEPTH_MAX, &mut encoder);
    packed.map_err(|NestedFault { fault, steps }| FieldsError { path: path(steps), fault })?;
    Ok(encoder.finish())
}

/// Converts fields to a `Struct`. Integers of 2⁵³ and more become strings.
pub fn to_pb(fields: &Fields) -> prost_types::Struct {
    prost_types::Struct { fields: fields.iter().map(|(name, value)| (name.clone(), value_to_pb(value))).collect() }
}

/// Converts one value to protobuf.
pub fn value_to_pb(value: &Value) -> prost_types::Value {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(value) => Kind::BoolValue(*value),
        Value::Int(number) if has_inexact_number(value) => Kind::StringValue(number.to_string()),
        #[expect(clippy::cast_precision_loss, reason = "it is below 2^53")]
        Value::Int(number) => Kind::NumberValue(*number as f64),
        Value::Double(number) => Kind::NumberValue(*number),
        Value::String(text) => Kind::StringValue(text.clone()),
        Value::List(items) => {
            Kind::ListValue(prost_types::ListValue { values: items.iter().map(value_to_pb).collect() })
        }
        Value::Map(fields) => Kind::StructValue(to_pb(fields)),
    };
    prost_types::Value { kind: Some(kind) }
}

/// An error that collects its path, innermost step first, as it propagates to the root.
struct NestedFault {
    fault: FieldsFault,
    steps: Vec<PathStep>,
}

/// One step of a path.
enum PathStep {
    Field(String),
    Item(usize),
}

impl NestedFault {
    fn new(fault: FieldsFault) -> Self {
        Self { fault, steps: Vec::new() }
    }

    fn under(mut self, step: PathStep) -> Self {
        self.steps.push(step);
        self
    }
}

/// Encodes the fields. They are already sorted by name, because the message's map is a B-tree.
fn encode_fields(
    object: &prost_types::Struct,
    depth_left: usize,
    encoder: &mut FieldsEncoder,
) -> Result<(), NestedFault> {
    for (name, value) in &object.fields {
        encoder.name(name);
        encode_value(value, depth_left, encoder).map_err(|found| found.under(PathStep::Field(name.clone())))?;
    }
    Ok(())
}

fn encode_value(value: &prost_types::Value, depth_left: usize, encoder: &mut FieldsEncoder) -> Result<(), NestedFault> {
    let deeper = || depth_left.checked_sub(1).ok_or_else(|| NestedFault::new(FieldsFault::TooDeep));
    match value.kind.as_ref().ok_or_else(|| NestedFault::new(FieldsFault::NoKind))? {
        Kind::NullValue(_) => encoder.value(&Value::Null),
        Kind::BoolValue(value) => encoder.value(&Value::Bool(*value)),
        Kind::NumberValue(number) => encoder.value(&number_from_pb(*number)?),
        Kind::StringValue(text) => encoder.text(text),
        Kind::ListValue(list) => {
            let depth_left = deeper()?;
            encoder.list(list.values.len());
            for (at, item) in list.values.iter().enumerate() {
                encode_value(item, depth_left, encoder).map_err(|found| found.under(PathStep::Item(at)))?;
            }
        }
        Kind::StructValue(object) => {
            let depth_left = deeper()?;
            encoder.map(object.fields.len());
            encode_fields(object, depth_left, encoder)?;
        }
    }
    Ok(())
}

/// The value of a number in a `Struct`; `None` if it is refused.
pub(crate) fn number(number: f64) -> Option<Value> {
    number_from_pb(number).ok()
}

fn number_from_pb(number: f64) -> Result<Value, NestedFault> {
    if !number.is_finite() {
        return Err(NestedFault::new(FieldsFault::NotFinite));
    }
    if !is_in_exact_range(number) {
        return Err(NestedFault::new(FieldsFault::NotExact));
    }
    if number.fract() != 0.0 {
        return Ok(Value::Double(number));
    }
    #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53, so it fits 64 bits exactly")]
    let whole = number as i64;
    Ok(Value::Int(whole))
}

/// Encodes fields that were parsed from JSON, normalising numbers as for a `Struct`.
fn encode_json_fields(fields: &Fields, depth_left: usize, encoder: &mut FieldsEncoder) -> Result<(), NestedFault> {
    for (name, value) in fields {
        encoder.name(name);
        encode_json_value(value, depth_left, encoder).map_err(|found| found.under(PathStep::Field(name.clone())))?;
    }
    Ok(())
}

fn encode_json_value(value: &Value, depth_left: usize, encoder: &mut FieldsEncoder) -> Result<(), NestedFault> {
    let deeper = || depth_left.checked_sub(1).ok_or_else(|| NestedFault::new(FieldsFault::TooDeep));
    match value {
        Value::Double(number) => encoder.value(&number_from_pb(*number)?),
        Value::List(items) => {
            let depth_left = deeper()?;
            encoder.list(items.len());
            for (at, item) in items.iter().enumerate() {
                encode_json_value(item, depth_left, encoder).map_err(|found| found.under(PathStep::Item(at)))?;
            }
        }
        Value::Map(fields) => {
            let depth_left = deeper()?;
            encoder.map(fields.len());
            encode_json_fields(fields, depth_left, encoder)?;
        }
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::String(_) => encoder.value(value),
    }
    Ok(())
}

/// Formats a path such as `cart.items[2]` from its steps, innermost first.
fn path(steps: Vec<PathStep>) -> String {
    let mut path = String::new();
    for step in steps.into_iter().rev() {
        match step {
            PathStep::Field(name) if path.is_empty() => path = name,
            PathStep::Field(name) => {
                path.push('.');
                path.push_str(&name);
            }
            PathStep::Item(at) => path.extend(["[", &at.to_string(), "]"]),
        }
    }
    path
}

#[cfg(test)]
mod tests;
