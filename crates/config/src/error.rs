//! Why a configuration cannot be used: the place, the key, what is wrong with it, and what to write.

use std::fmt::{self, Display};

use baton_journey::suggestions::{closest_name, one_of};
use serde::de::{self, Expected, Unexpected};

use super::written::{Place, Written};

/// Why a configuration cannot be used. It names keys and never shows a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError {
    /// Where the value was written, once that is known.
    place: Option<Place>,
    /// `section.key`; empty for the whole.
    key: String,
    /// What is wrong and what to write, as it follows the key.
    message: String,
}

impl ConfigError {
    pub(super) fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { place: None, key: key.into(), message: message.into() }
    }

    /// This error, of a value that was written there.
    #[must_use]
    pub(super) fn placed(self, place: Place) -> Self {
        Self { place: self.place.or(Some(place)), ..self }
    }

    /// This error of a part of `table`, which is the value of `key`, unless it knows its place already.
    #[must_use]
    pub(super) fn within(self, key: &str, table: &Written) -> Self {
        if self.place.is_some() {
            return self;
        }
        let place = table.find(&self.key).unwrap_or(table).place.clone();
        let key = [key, &self.key].into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(".");
        Self { key, ..self }.placed(place)
    }

    /// This error, with the place of its key in `all` that was written.
    #[must_use]
    pub(super) fn located(self, all: &Written) -> Self {
        match all.find(&self.key) {
            Some(written) => self.placed(written.place.clone()),
            None => self,
        }
    }
}

impl Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(place) = self.place.as_ref().filter(|place| **place != Place::Default) {
            write!(f, "{place}: ")?;
        }
        if !self.key.is_empty() {
            write!(f, "{} ", self.key)?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for ConfigError {}

impl de::Error for ConfigError {
    /// What types say that read a text themselves: as it follows the key.
    fn custom<T: Display>(message: T) -> Self {
        Self::new("", message.to_string())
    }

    /// Without what was found: it may be a secret in the wrong place.
    fn invalid_type(_: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new("", format!("has an invalid value: expected {expected}"))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn unknown_field(field: &str, known: &'static [&'static str]) -> Self {
        Self::new(field, format!("is not a known configuration key: expected {}", meant(field, known)))
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(field, "is missing: this key is required")
    }
}

/// The key or word that was probably meant, or else all there are.
pub(super) fn meant(name: &str, known: &[&str]) -> String {
    closest_name(name, known).map_or_else(|| one_of(known), |meant| format!("`{meant}`"))
}
