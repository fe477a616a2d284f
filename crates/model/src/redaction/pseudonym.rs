//! Pseudonyms, which identify customers in logs. They are the same on every node and in every release.
//!
//! A pseudonym is an unkeyed hash: an operator who knows a customer id can find its log lines, while a reader who has
//! only the log can merely try guessed ids.

use std::fmt;

use xxhash_rust::xxh3::xxh3_64;

const PREFIX: &str = "customer-";
const DIGITS: usize = 16;

/// The hash of a customer id, printed as `customer-` and 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Pseudonym(u64);

impl Pseudonym {
    /// Returns the pseudonym of a customer id.
    pub fn of(id: impl AsRef<[u8]>) -> Self {
        Self(xxh3_64(id.as_ref()))
    }

    /// Returns the pseudonyms that occur in `text`.
    pub fn all_in(text: &str) -> impl Iterator<Item = &str> {
        let words = text.match_indices(PREFIX).filter_map(move |(at, _)| text.get(at..at + PREFIX.len() + DIGITS));
        words.filter(|word| word.bytes().skip(PREFIX.len()).all(|byte| byte.is_ascii_hexdigit()))
    }
}

impl fmt::Display for Pseudonym {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{:0DIGITS$x}", self.0)
    }
}

impl fmt::Debug for Pseudonym {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pseudonyms_are_stable_and_found_in_text() {
        let name = Pseudonym::of("ana@example.org").to_string();
        assert!(name.starts_with("customer-b25dcab4"), "{name}");
        let text = format!("a customer-facing text about {name}, customer-1");
        assert_eq!(Pseudonym::all_in(&text).collect::<Vec<_>>(), [name.as_str()]);
    }
}
