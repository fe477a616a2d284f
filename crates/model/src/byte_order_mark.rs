//! The byte order mark that Windows programs put before UTF-8, in text that arrives over the network. `baton-text`
//! removes it from files.

use std::ops::{Index, RangeFrom};

const MARK: &[u8] = "\u{feff}".as_bytes();

/// Returns a string or bytes without a leading byte order mark.
pub fn without_mark<T: AsRef<[u8]> + Index<RangeFrom<usize>, Output = T> + ?Sized>(text: &T) -> &T {
    if text.as_ref().starts_with(MARK) { &text[MARK.len()..] } else { text }
}
