//! The types of values, and their names in messages for users.

use std::fmt;

use super::Value;

/// A JSON type, or one of the two additional types of rules: timestamps and durations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueKind {
    /// JSON `null`.
    Null,
    /// True or false.
    Bool,
    /// An integer or a floating-point number.
    Number,
    /// A string.
    Text,
    /// A point in time.
    Instant,
    /// A duration.
    Duration,
    /// A list.
    List,
    /// An object.
    Map,
}

impl ValueKind {
    const ALL: [Self; 8] =
        [Self::Null, Self::Bool, Self::Number, Self::Text, Self::Instant, Self::Duration, Self::List, Self::Map];

    /// Returns the name for messages, such as `a string`.
    pub fn name(self) -> &'static str {
        if self == Self::Text { "a string" } else { self.stored_name() }
    }

    /// Returns its name in stored decision records, which every release must be able to parse.
    pub(crate) fn stored_name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool => "true or false",
            Self::Number => "a number",
            Self::Text => "a text",
            Self::Instant => "a timestamp",
            Self::Duration => "a duration",
            Self::List => "a list",
            Self::Map => "an object",
        }
    }

    /// The inverse of [`Self::stored_name`].
    pub(crate) fn from_stored_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.stored_name() == name)
    }
}

impl fmt::Display for ValueKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Value {
    /// Returns the value's type.
    pub fn kind(&self) -> ValueKind {
        match self {
            Self::Null => ValueKind::Null,
            Self::Bool(_) => ValueKind::Bool,
            Self::Int(_) | Self::Double(_) => ValueKind::Number,
            Self::String(_) => ValueKind::Text,
            Self::List(_) => ValueKind::List,
            Self::Map(_) => ValueKind::Map,
        }
    }
}
