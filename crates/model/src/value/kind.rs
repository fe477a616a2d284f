//! What kind of value something is, as messages for people name it.

use std::fmt;

use super::Value;

/// A kind: those of JSON, and the two that rules compute with beside them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Nothing was said.
    Null,
    /// True or false.
    Bool,
    /// A number, whole or not.
    Number,
    /// Text.
    Text,
    /// A point in time.
    Instant,
    /// A length of time.
    Duration,
    /// A list.
    List,
    /// An object.
    Map,
}

impl Kind {
    /// All of them.
    const ALL: [Self; 8] =
        [Self::Null, Self::Bool, Self::Number, Self::Text, Self::Instant, Self::Duration, Self::List, Self::Map];

    /// Its name, with an article where it has one.
    pub fn name(self) -> &'static str {
        if self == Self::Text { "a string" } else { self.stored_name() }
    }

    /// Its name in stored decision records, which every release must be able to parse.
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

    /// The inverse of [`Kind::stored_name`].
    pub(crate) fn from_stored_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.stored_name() == name)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Value {
    /// What kind of value it is.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Null => Kind::Null,
            Self::Bool(_) => Kind::Bool,
            Self::Int(_) | Self::Double(_) => Kind::Number,
            Self::String(_) => Kind::Text,
            Self::List(_) => Kind::List,
            Self::Map(_) => Kind::Map,
        }
    }
}
