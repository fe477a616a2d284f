//! Reads a text by a function, so that what the function says is an error of its key.

use std::fmt;

use serde::de::{Error, Visitor};

/// Takes a text that the function understands. Its error follows the name of the key: `is ..: expected ..`.
pub(super) struct ParseWith<T>(pub(super) fn(&str) -> Result<T, String>);

impl<T> Visitor<'_> for ParseWith<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }
}
