//! A serde visitor that parses a string with a function, so that a parse error is attributed to the value's key.

use std::fmt;

use serde::de::{Error, Visitor};

/// Parses a string with the function, whose error must be worded to follow the name of the key: `is ..: expected ..`.
pub(super) struct ParseWith<T, F>(pub(super) fn(&str) -> Result<T, F>);

impl<T, F: fmt::Display> Visitor<'_> for ParseWith<T, F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }
}
