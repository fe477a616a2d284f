//! The API key with which a client authenticates.

use std::fmt;
use std::str::FromStr;

use baton_model::access::KEY_PREFIX;
use tonic::codegen::http::HeaderValue;

/// An API key, as printed by `baton key create`. Its `Debug` output hides the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(String);

/// The error for a string that is not an API key. It omits the string, which might be another secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid API key: expected a single word that starts with `baton_`, as printed by `baton key create`")]
pub struct InvalidKey;

impl Key {
    /// Returns the secret.
    pub fn expose(&self) -> &str {
        &self.0
    }

    pub(crate) fn authorization(&self) -> HeaderValue {
        let mut value = HeaderValue::try_from(format!("Bearer {}", self.0)).expect("a key is printable ASCII");
        value.set_sensitive(true);
        value
    }
}

impl FromStr for Key {
    type Err = InvalidKey;

    /// Parses an API key, ignoring surrounding whitespace.
    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        let text = text.trim();
        let is_one = text.starts_with(KEY_PREFIX) && text.bytes().all(|byte| byte.is_ascii_graphic());
        is_one.then(|| Self(text.to_owned())).ok_or(InvalidKey)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(hidden)")
    }
}
