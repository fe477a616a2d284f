//! Objects: `google.protobuf.Struct` ↔ [`Fields`], and the text of a JSON object beside it.
//!
//! A `Struct` has one kind of number, the double. Below 2⁵³ it tells neighbours apart, and a whole one becomes [`Value::Int`]. From there
//! on it may stand for several numbers, so it is refused, and on the way out the digits become a text. The text of a JSON object has
//! whole numbers of 64 bits as they are.

use baton_model::value::{EncodedFields, Fields, FieldsEncoder, Value};
use prost_types::value::Kind;

use crate::limits::{FIELDS_DEPTH_MAX, has_too_many_values, too_many_values};

/// 2⁵³: below it every whole number is a double of its own.
const EXACT_END: i64 = 1 << 53;

/// A value that JSON does not have.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {fault}")]
pub struct FieldsError {
    /// Where it stands, from the root of the object, such as `cart.items[2]`.
    pub path: String,
    /// What it is.
    pub fault: FieldsFault,
}

/// What is wrong with a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FieldsFault {
    /// The text is no JSON object.
    #[error("invalid JSON object: {reason}")]
    NotJson {
        /// What the parser says.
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

/// The fields of a JSON object, packed.
pub fn pack_json(text: &str) -> Result<EncodedFields, FieldsError> {
    if has_too_many_values(text) {
        return Err(FieldsError { path: String::new(), fault: FieldsFault::TooLarge });
    }
    let fault = |reason| FieldsError { path: String::new(), fault: FieldsFault::NotJson { reason } };
    let value = serde_json::from_str(text).map_err(|error| fault(error.to_string()))?;
    let Value::Map(fields) = value else {
        return Err(fault("expected `{` at the start".to_owned()));
    };
    let mut packer = FieldsEncoder::new(fields.len());
    let packed = pack_read_fields(&fields, FIELDS_DEPTH_MAX, &mut packer);
    packed.map_err(|Found { fault, steps }| FieldsError { path: path(steps), fault })?;
    Ok(packer.finish())
}

/// The fields as the text of a JSON object, if they have a number that a `Struct` cannot say; else empty.
pub fn exact_text(fields: &Fields) -> String {
    let text = if fields.values().any(is_beyond_struct) { serde_json::to_string(fields).ok() } else { None };
    text.unwrap_or_default()
}

/// Whether there is a number that a double may take for another one.
fn is_beyond_struct(value: &Value) -> bool {
    match value {
        Value::Int(number) => number.unsigned_abs() >= EXACT_END.unsigned_abs(),
        Value::List(items) => items.iter().any(is_beyond_struct),
        Value::Map(fields) => fields.values().any(is_beyond_struct),
        _ => false,
    }
}

/// The object's fields, packed.
pub fn pack(object: &prost_types::Struct) -> Result<EncodedFields, FieldsError> {
    let mut packer = FieldsEncoder::new(object.fields.len());
    let packed = pack_fields(object, FIELDS_DEPTH_MAX, &mut packer);
    packed.map_err(|Found { fault, steps }| FieldsError { path: path(steps), fault })?;
    Ok(packer.finish())
}

/// The fields as a message. Whole numbers of 2⁵³ and more become texts.
pub fn to_pb(fields: &Fields) -> prost_types::Struct {
    prost_types::Struct { fields: fields.iter().map(|(name, value)| (name.clone(), value_to_pb(value))).collect() }
}

/// One value as a message.
pub fn value_to_pb(value: &Value) -> prost_types::Value {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(value) => Kind::BoolValue(*value),
        Value::Int(number) if is_beyond_struct(value) => Kind::StringValue(number.to_string()),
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

/// A fault on the way up to the root, which collects the steps of its path, innermost first.
struct Found {
    fault: FieldsFault,
    steps: Vec<Step>,
}

/// One step of a path.
enum Step {
    Field(String),
    Item(usize),
}

impl Found {
    fn new(fault: FieldsFault) -> Self {
        Self { fault, steps: Vec::new() }
    }

    fn under(mut self, step: Step) -> Self {
        self.steps.push(step);
        self
    }
}

/// The fields, in the order of their names: the map of the message is a tree.
fn pack_fields(object: &prost_types::Struct, depth_left: usize, packer: &mut FieldsEncoder) -> Result<(), Found> {
    for (name, value) in &object.fields {
        packer.name(name);
        pack_value(value, depth_left, packer).map_err(|found| found.under(Step::Field(name.clone())))?;
    }
    Ok(())
}

fn pack_value(value: &prost_types::Value, depth_left: usize, packer: &mut FieldsEncoder) -> Result<(), Found> {
    let deeper = || depth_left.checked_sub(1).ok_or_else(|| Found::new(FieldsFault::TooDeep));
    match value.kind.as_ref().ok_or_else(|| Found::new(FieldsFault::NoKind))? {
        Kind::NullValue(_) => packer.value(&Value::Null),
        Kind::BoolValue(value) => packer.value(&Value::Bool(*value)),
        Kind::NumberValue(number) => packer.value(&number_from_pb(*number)?),
        Kind::StringValue(text) => packer.text(text),
        Kind::ListValue(list) => {
            let depth_left = deeper()?;
            packer.list(list.values.len());
            for (at, item) in list.values.iter().enumerate() {
                pack_value(item, depth_left, packer).map_err(|found| found.under(Step::Item(at)))?;
            }
        }
        Kind::StructValue(object) => {
            let depth_left = deeper()?;
            packer.map(object.fields.len());
            pack_fields(object, depth_left, packer)?;
        }
    }
    Ok(())
}

/// The value of a number in a `Struct`; `None` if it is refused.
pub(crate) fn number(number: f64) -> Option<Value> {
    number_from_pb(number).ok()
}

fn number_from_pb(number: f64) -> Result<Value, Found> {
    if !number.is_finite() {
        return Err(Found::new(FieldsFault::NotFinite));
    }
    #[expect(clippy::cast_precision_loss, reason = "a power of two is a double")]
    if number.abs() >= EXACT_END as f64 {
        return Err(Found::new(FieldsFault::NotExact));
    }
    if number.fract() != 0.0 {
        return Ok(Value::Double(number));
    }
    #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53, so it fits 64 bits exactly")]
    let whole = number as i64;
    Ok(Value::Int(whole))
}

/// What was read from JSON, with its numbers as a message would have them.
fn pack_read_fields(fields: &Fields, depth_left: usize, packer: &mut FieldsEncoder) -> Result<(), Found> {
    for (name, value) in fields {
        packer.name(name);
        pack_read_value(value, depth_left, packer).map_err(|found| found.under(Step::Field(name.clone())))?;
    }
    Ok(())
}

fn pack_read_value(value: &Value, depth_left: usize, packer: &mut FieldsEncoder) -> Result<(), Found> {
    let deeper = || depth_left.checked_sub(1).ok_or_else(|| Found::new(FieldsFault::TooDeep));
    match value {
        Value::Double(number) => packer.value(&number_from_pb(*number)?),
        Value::List(items) => {
            let depth_left = deeper()?;
            packer.list(items.len());
            for (at, item) in items.iter().enumerate() {
                pack_read_value(item, depth_left, packer).map_err(|found| found.under(Step::Item(at)))?;
            }
        }
        Value::Map(fields) => {
            let depth_left = deeper()?;
            packer.map(fields.len());
            pack_read_fields(fields, depth_left, packer)?;
        }
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::String(_) => packer.value(value),
    }
    Ok(())
}

/// `cart.items[2]`, from its steps, innermost first.
fn path(steps: Vec<Step>) -> String {
    let mut path = String::new();
    for step in steps.into_iter().rev() {
        match step {
            Step::Field(name) if path.is_empty() => path = name,
            Step::Field(name) => {
                path.push('.');
                path.push_str(&name);
            }
            Step::Item(at) => path.extend(["[", &at.to_string(), "]"]),
        }
    }
    path
}

#[cfg(test)]
mod tests;
