//! Configuration errors, which name the value's origin, its key, the problem and the expected value.

use std::fmt::{self, Display};

use baton_journey::suggestions::{closest_name, one_of};
use serde::de::{self, Expected, Unexpected};

use super::raw_value::{RawValue, ValueOrigin};

/// Why a configuration cannot be used. It names keys and never shows a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeConfigError {
    /// Where the value was written, once that is known.
    origin: Option<ValueOrigin>,
    /// `section.key`, or empty if the error concerns the whole configuration.
    key: String,
    /// The problem and the expected value, worded to follow the key.
    message: String,
}

impl NodeConfigError {
    pub(super) fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { origin: None, key: key.into(), message: message.into() }
    }

    /// Sets the origin, unless the error already has one.
    #[must_use]
    pub(super) fn with_origin(self, origin: ValueOrigin) -> Self {
        Self { origin: self.origin.or(Some(origin)), ..self }
    }

    /// Prefixes the error's key with `key`, whose value is `table`, and takes the origin from that table. Does nothing
    /// if the error already has an origin.
    #[must_use]
    pub(super) fn nested_in(self, key: &str, table: &RawValue) -> Self {
        if self.origin.is_some() {
            return self;
        }
        let origin = table.find(&self.key).unwrap_or(table).origin.clone();
        let key = [key, &self.key].into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(".");
        Self { key, ..self }.with_origin(origin)
    }

    /// Looks up the origin of the error's key in the merged configuration `all`.
    #[must_use]
    pub(super) fn with_origin_from(self, all: &RawValue) -> Self {
        match all.find(&self.key) {
            Some(written) => self.with_origin(written.origin.clone()),
            None => self,
        }
    }
}

impl Display for NodeConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(origin) = self.origin.as_ref().filter(|origin| **origin != ValueOrigin::Default) {
            write!(f, "{origin}: ")?;
        }
        if !self.key.is_empty() {
            write!(f, "{} ", self.key)?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for NodeConfigError {}

impl de::Error for NodeConfigError {
    /// Used by types that parse a string themselves. Their message must be worded to follow the key.
    fn custom<T: Display>(message: T) -> Self {
        Self::new("", message.to_string())
    }

    /// Omits the actual value, which may be a secret under the wrong key.
    fn invalid_type(_: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new("", format!("has an invalid value: expected {expected}"))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn unknown_field(field: &str, known: &'static [&'static str]) -> Self {
        Self::new(field, format!("is not a known configuration key: expected {}", suggest(field, known)))
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(field, "is missing: this key is required")
    }
}

/// Returns the known name that was probably meant, or else a list of all of them.
pub(super) fn suggest(name: &str, known: &[&str]) -> String {
    closest_name(name, known).map_or_else(|| one_of(known), |meant| format!("`{meant}`"))
}
