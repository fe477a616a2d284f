//! English plurals for messages that contain a count.

use std::fmt::Display;

/// Returns the count followed by a regular noun in the matching number: `1 node`, `3 nodes`, `2 entries`, `0 batches`.
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    if count == "1" {
        return format!("1 {noun}");
    }
    match noun.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o', 'u'])) {
        Some(stem) => format!("{count} {stem}ies"),
        None if ["s", "x", "ch", "sh"].iter().any(|end| noun.ends_with(end)) => format!("{count} {noun}es"),
        None => format!("{count} {noun}s"),
    }
}

/// Returns the form of a word that agrees with the count, such as `has` or `have`.
pub fn agreeing<'w>(count: impl Display, singular: &'w str, plural: &'w str) -> &'w str {
    if count.to_string() == "1" { singular } else { plural }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_count_of_one_is_singular() {
        for (count, noun, expected) in [
            (1, "node", "1 node"),
            (0, "node", "0 nodes"),
            (11, "journey", "11 journeys"),
            (2, "log entry", "2 log entries"),
            (2, "batch", "2 batches"),
            (2, "address", "2 addresses"),
        ] {
            assert_eq!(counted(count, noun), expected);
        }
        assert_eq!([1, 2].map(|count| agreeing(count, "has", "have")), ["has", "have"]);
    }
}
