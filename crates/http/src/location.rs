//! The `Location` header of a redirect to a URL that a person has written.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

/// The ASCII characters that such a URL may contain but a header may not. Non-ASCII characters are always escaped.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ');

pub(crate) fn escape(url: &str) -> String {
    utf8_percent_encode(url, ESCAPED).to_string()
}
