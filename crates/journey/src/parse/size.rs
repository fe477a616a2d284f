//! Limits on the documents of one request, which bound the memory that compiling them takes.
//!
//! The size of the files is no such bound: through YAML aliases, a few kilobytes can stand for gigabytes.

use crate::document::DocumentKind;
use crate::text::node::{Data, Node};

const VALUES_MAX: usize = 500_000;

/// A compiled map takes over a kilobyte.
const MAPS_MAX: usize = 100_000;

/// Twice the largest request.
const STRING_BYTES_MAX: usize = 8 << 20;

/// A compiled regular expression takes tens of kilobytes.
const PATTERNS_MAX: usize = 2_000;

/// What some documents contain, with aliases expanded.
#[derive(Debug, Default)]
pub(super) struct Size {
    values: usize,
    maps: usize,
    string_bytes: usize,
    patterns: usize,
}

impl Size {
    /// Adds a document. The error names the limit that is now exceeded.
    pub(super) fn add(&mut self, document: &Node) -> Result<(), String> {
        self.add_value(document, document.get("kind").and_then(Node::as_str) != Some(DocumentKind::Template.name()));
        let counts = [
            (self.values, VALUES_MAX, "values"),
            (self.maps, MAPS_MAX, "maps"),
            (self.string_bytes, STRING_BYTES_MAX, "bytes of strings"),
            (self.patterns, PATTERNS_MAX, "uses of `matches`"),
        ];
        counts.into_iter().find(|(count, max, _)| count > max).map_or(Ok(()), |(count, max, what)| {
            Err(format!(
                "with YAML aliases expanded, this document brings the request to {count} {what}: send at most {max} in \
                 one request"
            ))
        })
    }

    fn add_value(&mut self, node: &Node, may_have_rules: bool) {
        self.values += 1;
        match &node.data {
            Data::Text(text) | Data::Digits(text) => {
                self.string_bytes += text.len();
                self.patterns += if may_have_rules { calls_of_matches(text) } else { 0 };
            }
            Data::List(items) => items.iter().for_each(|item| self.add_value(item, may_have_rules)),
            Data::Map(fields) => {
                self.maps += 1;
                for field in fields {
                    self.string_bytes += field.name.len();
                    self.add_value(&field.value, may_have_rules);
                }
            }
            Data::Null | Data::Bool(_) | Data::Int(_) | Data::Float(_) => {}
        }
    }
}

/// Counts the word only where an argument list follows, or a comment that may hide one: in a description it is English.
fn calls_of_matches(text: &str) -> usize {
    text.split("matches")
        .skip(1)
        .filter(|rest| ["(", "//"].iter().any(|next| rest.trim_start().starts_with(next)))
        .count()
}

#[cfg(test)]
mod tests {
    use super::calls_of_matches;

    #[test]
    fn only_calls_count_as_patterns() {
        assert_eq!(calls_of_matches("Tickets for all matches of the season, and https://club.example/matches/1"), 0);
        assert_eq!(calls_of_matches("a.matches('x') || matches (b, 'y') || c.matches // why\n ('z')"), 3);
    }
}
