//! Limits on the documents of one request, which bound the memory that compiling them takes.
//!
//! The size of the files is no such bound: through YAML aliases, a few kilobytes can stand for gigabytes.

use crate::document::DocumentKind;
use crate::text::node::{YamlNode, YamlValue};

const VALUES_MAX: usize = 500_000;

/// A compiled map takes over a kilobyte.
const MAPS_MAX: usize = 100_000;

/// Twice the largest request.
const STRING_BYTES_MAX: usize = 8 << 20;

/// A compiled regular expression takes tens of kilobytes.
const PATTERNS_MAX: usize = 2_000;

/// Counts the contents of documents, with YAML aliases expanded.
#[derive(Debug, Default)]
pub(super) struct ExpandedSize {
    values: usize,
    maps: usize,
    string_bytes: usize,
    patterns: usize,
}

impl ExpandedSize {
    /// Adds a document. The error names the limit that is now exceeded.
    pub(super) fn add(&mut self, document: &YamlNode) -> Result<(), String> {
        self.add_value(
            document,
            document.get("kind").and_then(YamlNode::as_str) != Some(DocumentKind::Template.name()),
        );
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

    fn add_value(&mut self, node: &YamlNode, may_have_rules: bool) {
        self.values += 1;
        match &node.data {
            YamlValue::Text(text) | YamlValue::Digits(text) => {
                self.string_bytes += text.len();
                self.patterns += if may_have_rules { count_regex_calls(text) } else { 0 };
            }
            YamlValue::List(items) => items.iter().for_each(|item| self.add_value(item, may_have_rules)),
            YamlValue::Map(fields) => {
                self.maps += 1;
                for field in fields {
                    self.string_bytes += field.name.len();
                    self.add_value(&field.value, may_have_rules);
                }
            }
            YamlValue::Null | YamlValue::Bool(_) | YamlValue::Int(_) | YamlValue::Float(_) => {}
        }
    }
}

/// Counts calls of CEL's `matches`. The word counts only before an argument list, or before a comment that may hide
/// one, because it also occurs in prose.
fn count_regex_calls(text: &str) -> usize {
    text.split("matches")
        .skip(1)
        .filter(|rest| ["(", "//"].iter().any(|next| rest.trim_start().starts_with(next)))
        .count()
}

#[cfg(test)]
mod tests {
    use super::count_regex_calls;

    #[test]
    fn only_calls_count_as_patterns() {
        assert_eq!(count_regex_calls("Tickets for all matches of the season, and https://club.example/matches/1"), 0);
        assert_eq!(count_regex_calls("a.matches('x') || matches (b, 'y') || c.matches // why\n ('z')"), 3);
    }
}
