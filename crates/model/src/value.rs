//! The JSON values of event properties and customer traits. Integers are distinct from floating-point numbers.
//!
//! Maps are sorted, so that equal values are printed, hashed and stored identically on every machine.

mod decimal;
mod encoded;
mod json;
mod kind;

use std::fmt;

use serde::ser::{Serialize, Serializer};

use crate::redaction::Masked;
use crate::small_map::SmallMap;

pub use decimal::decimal_sum;
pub use encoded::{EncodedFields, FieldsEncoder};
pub use json::{encoded_bytes_min, read_json};
pub use kind::ValueKind;

/// The fields of an object, in the order of their names.
pub type Fields = SmallMap<String, Value>;

/// One JSON value. It may be about a person, so `Debug` masks texts and numbers.
#[derive(Clone, PartialEq, Default, schemars::JsonSchema)]
#[schemars(inline, with = "serde_json::Value", description = "")]
pub enum Value {
    /// JSON's `null`.
    #[default]
    Null,
    /// True or false.
    Bool(bool),
    /// A whole number.
    Int(i64),
    /// A number with a fraction, or one too large for [`Value::Int`].
    Double(f64),
    /// Text.
    String(String),
    /// A list.
    List(Vec<Value>),
    /// An object.
    Map(Fields),
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("Null"),
            Self::Bool(truth) => write!(f, "Bool({truth})"),
            Self::Int(number) => write!(f, "Int({:?})", Masked(number.to_be_bytes())),
            Self::Double(number) => write!(f, "Double({:?})", Masked(number.to_be_bytes())),
            Self::String(text) => write!(f, "String({:?})", Masked(text)),
            Self::List(items) => f.debug_tuple("List").field(items).finish(),
            Self::Map(fields) => f.debug_tuple("Map").field(fields).finish(),
        }
    }
}

impl Value {
    /// The maximum nesting of a stored value, which ensures that its row can be decoded again. A profile step that
    /// would exceed it fails.
    pub const NESTING_MAX: usize = 64;

    /// Returns whether lists and objects are nested more than `levels` deep.
    pub fn is_deeper_than(&self, levels: usize) -> bool {
        let inner = |item: &Self| levels == 0 || item.is_deeper_than(levels - 1);
        match self {
            Self::List(items) => levels == 0 || items.iter().any(inner),
            Self::Map(fields) => levels == 0 || fields.values().any(inner),
            _ => false,
        }
    }

    /// Returns the value at a path of field names, such as `["address", "country"]`; `None` where a field is missing.
    pub fn at<'a>(&'a self, path: impl IntoIterator<Item = &'a str>) -> Option<&'a Self> {
        path.into_iter().try_fold(self, |value, field| match value {
            Self::Map(fields) => fields.get(field),
            _ => None,
        })
    }

    /// Returns the string, if the value is one.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the number, if this is one. Integers beyond 2⁵³ lose their last digits, as in JSON.
    #[expect(clippy::cast_precision_loss, reason = "aggregates are computed in floating point, as CEL's double() does")]
    pub fn as_number(&self) -> Option<f64> {
        match self {
            Self::Int(number) => Some(*number as f64),
            Self::Double(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns the value if it is a number, or the number in a text such as `"19.90"`, as shops often send prices.
    pub fn to_amount(&self) -> Option<Self> {
        let Self::String(text) = self else { return self.as_number().map(|_| self.clone()) };
        let text = text.trim();
        let fraction = || text.parse().ok().filter(|number: &f64| number.is_finite()).map(Self::Double);
        text.parse().ok().map(Self::Int).or_else(fraction)
    }

    /// Returns the approximate size in bytes, in memory and on disk. Per-customer size limits use it.
    pub fn weight(&self) -> usize {
        match self {
            Self::Null | Self::Bool(_) => 1,
            Self::Int(_) | Self::Double(_) => 9,
            Self::String(text) => 2 + text.len(),
            Self::List(items) => 2 + items.iter().map(Self::weight).sum::<usize>(),
            Self::Map(fields) => 2 + weight(fields),
        }
    }
}

/// [`Value::weight`] of the fields of an object.
pub fn weight(fields: &Fields) -> usize {
    fields.iter().map(|(name, value)| 2 + name.len() + value.weight()).sum()
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.to_owned())
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Self {
        Self::Int(number)
    }
}

impl From<f64> for Value {
    fn from(number: f64) -> Self {
        Self::Double(number)
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl fmt::Display for Value {
    /// Prints the value as JSON.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let json = serde_json::to_string(self).map_err(|_| fmt::Error)?;
        f.write_str(&json)
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(value) => serializer.serialize_bool(*value),
            Self::Int(number) => serializer.serialize_i64(*number),
            Self::Double(number) => serializer.serialize_f64(*number),
            Self::String(text) => serializer.serialize_str(text),
            Self::List(items) => items.serialize(serializer),
            // The map's own `Serialize` does not write an empty map as an object.
            Self::Map(fields) => serializer.collect_map(fields),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_objects_serialise_as_objects() {
        let text = r#"{"a":{},"b":[],"c":[{}]}"#;
        let value: Value = serde_json::from_str(text).unwrap();
        assert_eq!(value.to_string(), text);
    }
}
