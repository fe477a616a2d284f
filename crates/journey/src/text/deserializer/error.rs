//! The error for a document that does not match the type that it is deserialised into.

use std::fmt;

use serde::de::{self, Expected, Unexpected};

use crate::suggestions::{closest_name, one_of};
use crate::text::SourcePosition;
use crate::text::path::DocumentPath;

/// A deserialisation error, with the path and position of the innermost invalid node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct DeserializeError {
    /// The path, relative to the node that was deserialised.
    pub path: DocumentPath,
    /// The position. It is always set once the deserialiser has returned the error.
    pub at: Option<SourcePosition>,
    /// What is wrong and what to write.
    pub message: String,
    /// The unknown or missing field, if that is the error.
    pub field: Option<FieldMismatch>,
}

/// An unknown or missing field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldMismatch {
    /// The type has no field with this name.
    Unknown(String),
    /// This required field is missing.
    Missing(&'static str),
}

impl DeserializeError {
    /// Creates an error without a position.
    pub fn new(message: impl Into<String>) -> Self {
        Self { path: DocumentPath::root(), at: None, message: message.into(), field: None }
    }

    /// Creates the error for a value that is none of `variants`.
    pub fn expected_one_of(variants: &[&str]) -> Self {
        Self::new(format!("expected {}", one_of(variants)))
    }

    /// Appends a hint that shows how to write a map with these fields.
    #[must_use]
    pub(super) fn with_map_hint(self, fields: &[&str]) -> Self {
        let message = match fields {
            [] => return self,
            [only] => format!("{self}: write `{{{only}: ...}}`"),
            [first, others @ ..] => {
                format!("{self}: write `{{{first}: ...}}` (other fields: `{}`)", others.join("`, `"))
            }
        };
        Self { message, ..self }
    }

    /// Sets the position, unless the error already has one.
    #[must_use]
    pub fn or_position(mut self, at: SourcePosition) -> Self {
        self.at.get_or_insert(at);
        self
    }

    /// Prepends a field name to the path.
    #[must_use]
    pub fn in_field(mut self, name: &str) -> Self {
        self.path = DocumentPath::root().field(name).join(&self.path.to_string());
        self
    }

    /// Prepends a list index to the path.
    #[must_use]
    pub fn in_item(mut self, index: usize) -> Self {
        self.path = DocumentPath::root().item(index).join(&self.path.to_string());
        self
    }
}

impl de::Error for DeserializeError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(message.to_string())
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let expected = expected.to_string();
        let expected = describe_expected(&expected);
        let advice = match expected {
            "a string" if is_scalar(found) => ": put it in quotes",
            "a list" if found != Unexpected::Unit => ": put it in square brackets",
            _ => "",
        };
        Self::new(format!("expected {expected}, found {}{advice}", describe_found(found)))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(format!(
            "{} is out of range: expected {}",
            describe_found(found),
            describe_expected(&expected.to_string())
        ))
    }

    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        Self::new(format!("unknown value `{variant}`: {}", suggestion(variant, expected)))
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        let error = Self::new(format!("unknown field `{field}`: {}", suggestion(field, expected)));
        Self { field: Some(FieldMismatch::Unknown(field.to_owned())), ..error }
    }

    fn missing_field(field: &'static str) -> Self {
        let error = Self::new(format!("missing field `{field}`"));
        Self { field: Some(FieldMismatch::Missing(field)), ..error }
    }
}

/// Whether the value is a boolean or a number, which quotes would turn into a string.
fn is_scalar(found: Unexpected<'_>) -> bool {
    matches!(found, Unexpected::Bool(_) | Unexpected::Signed(_) | Unexpected::Unsigned(_) | Unexpected::Float(_))
}

/// Describes the actual value in terms that document authors know.
fn describe_found(found: Unexpected<'_>) -> String {
    match found {
        Unexpected::Bool(value) => format!("`{value}`"),
        Unexpected::Signed(number) => format!("the number `{number}`"),
        Unexpected::Unsigned(number) => format!("the number `{number}`"),
        Unexpected::Float(number) => format!("the number `{number}`"),
        Unexpected::Str(text) => format!("the string `{text}`"),
        Unexpected::Unit | Unexpected::Option => "no value".to_owned(),
        Unexpected::Seq => "a list".to_owned(),
        Unexpected::Map => "a map".to_owned(),
        other => other.to_string(),
    }
}

/// Translates serde's description of the expected type into terms that document authors know.
fn describe_expected(expected: &str) -> &str {
    match expected {
        "a string" | "str" | "a borrowed string" | "a character" => "a string",
        "a boolean" => "`true` or `false`",
        "a sequence" => "a list",
        "u8" | "u16" | "u32" | "u64" | "usize" => "a non-negative integer",
        "i8" | "i16" | "i32" | "i64" | "isize" => "an integer",
        "f32" | "f64" => "a number",
        "unit" => "no value",
        other if other == "a map" || other.starts_with("struct ") => "a map of fields",
        other => other,
    }
}

/// Suggests the known name that was probably meant, or else lists the known names.
fn suggestion(name: &str, known: &[&str]) -> String {
    match closest_name(name, known) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("expected {}", one_of(known)),
    }
}
