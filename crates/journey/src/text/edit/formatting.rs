//! Formats new values in the style of hand-written YAML.

use serde_json::{Map, Value, json};

use crate::text::digits::is_numeric_identifier;
use crate::text::path::DocumentPath;

/// A map that is longer than this is written on several lines.
const INLINE_BYTES_MAX: usize = 90;

/// These fields come first, in this order.
const LEADING_FIELDS: [&str; 6] = ["id", "name", "event", "when", "experiment", "subject"];

/// The syntax of the text into which a value is inserted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum YamlStyle {
    Block,
    Flow,
    Json,
}

impl YamlStyle {
    /// Formats a value to follow the colon or dash of an entry with the given indentation.
    pub(super) fn after_marker(self, value: &Value, indent: &str, is_item: bool) -> String {
        let inline = self.inline(value);
        let deeper = format!("{indent}  ");
        let entries: Vec<String> = match value {
            _ if self != Self::Block => Vec::new(),
            Value::String(text) if fits_block(text) => {
                let line = |line: &str| if line.is_empty() { "\n".to_owned() } else { format!("\n{deeper}{line}") };
                let header = if text.ends_with('\n') { " |" } else { " |-" };
                return [header.to_owned()].into_iter().chain(text.lines().map(line)).collect();
            }
            Value::Array(items) => {
                items.iter().map(|item| format!("-{}", self.after_marker(item, &deeper, true))).collect()
            }
            Value::Object(fields) if inline.len() > INLINE_BYTES_MAX || inline.contains("\\n") => ordered(fields)
                .map(|(name, value)| format!("{name}:{}", self.after_marker(value, &deeper, false)))
                .collect(),
            _ => Vec::new(),
        };
        if entries.is_empty() {
            return format!(" {inline}");
        }
        let new_line = format!("\n{deeper}");
        format!("{}{}", if is_item { " " } else { &new_line }, entries.join(&new_line))
    }

    /// A value on one line, with quotes only where they are needed.
    pub(super) fn inline(self, value: &Value) -> String {
        let list = |entries: Vec<String>| entries.join(", ");
        match value {
            Value::Array(items) if self != Self::Json => {
                format!("[{}]", list(items.iter().map(|item| Self::Flow.inline(item)).collect()))
            }
            Value::Object(fields) if self != Self::Json => {
                format!(
                    "{{{}}}",
                    list(ordered(fields).map(|(name, it)| format!("{name}: {}", Self::Flow.inline(it))).collect())
                )
            }
            Value::String(text) if self.is_plain(text) => text.clone(),
            _ => {
                let escaped = |character| {
                    if is_printable(character) {
                        String::from(character)
                    } else {
                        format!("\\u{:04x}", u32::from(character))
                    }
                };
                value.to_string().chars().map(escaped).collect()
            }
        }
    }

    fn is_plain(self, text: &str) -> bool {
        let trial = if self == Self::Flow { format!("[{text}]") } else { format!("- {text}") };
        self != Self::Json
            && text.starts_with(char::is_alphanumeric)
            && text.chars().all(is_printable)
            && !is_numeric_identifier(text)
            && super::get(&trial, &DocumentPath::root()) == Some(json!([text]))
    }
}

/// Whether a literal block scalar without indicators can have this value.
fn fits_block(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with(char::is_whitespace)
        && text.lines().next_back().is_some_and(|last| !last.trim().is_empty())
        && text.chars().all(|character| is_printable(character) || matches!(character, '\n' | '\t'))
}

fn is_printable(character: char) -> bool {
    !character.is_control() && !matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}

/// Returns the formatted names and the values of fields, in the order in which they are written.
fn ordered(fields: &Map<String, Value>) -> impl Iterator<Item = (String, &Value)> {
    let mut fields: Vec<_> = fields.iter().collect();
    fields.sort_by_key(|(name, _)| {
        LEADING_FIELDS.iter().position(|leading| leading == name).unwrap_or(LEADING_FIELDS.len())
    });
    fields.into_iter().map(|(name, value)| (YamlStyle::Flow.inline(&name.as_str().into()), value))
}
