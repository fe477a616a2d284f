//! Parses YAML 1.2, which includes JSON, into trees.
//!
//! A source is first split into its documents, so that an error in one does not hide errors in the others. That needs
//! no parser: a line that starts with `---` or `...` is always a document marker, even within quotes and block scalars.

use std::fmt;
use std::ops::Range;

use baton_model::byte_order_mark::without_mark;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::{Error, Location, Spanned};

use crate::text::digits::is_numeric_identifier;
use crate::text::node::{YamlField, YamlNode, YamlValue};
use crate::text::{SourcePosition, SourceText};

mod error_messages;
mod short_tags;

/// The deepest nesting of a document; more is refused, because every level costs stack in everything that walks the
/// tree.
const DEPTH_MAX: usize = 48;
/// The most values of one document, aliases expanded; more is refused.
const NODES_MAX: usize = 100_000;

/// The source is not valid YAML.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct YamlSyntaxError {
    /// The position of the error.
    pub at: SourcePosition,
    /// What is wrong.
    pub message: String,
}

/// Splits a source into its documents, each with the number of its first line. Empty documents are omitted.
pub fn split_documents(source: &SourceText) -> Vec<SourceText> {
    let text = without_mark::<str>(&source.text);
    let mut documents = Vec::new();
    let mut start = 0;
    let mut start_line = source.first_line;
    let mut end = 0;
    for (line, line_number) in text.split_inclusive('\n').zip(source.first_line..) {
        let opens = is_marker(line, "---");
        let closes = is_marker(line, "...");
        if opens || closes {
            documents.push(sub_source(source, start_line, &text[start..end]));
            let skipped = u32::from(closes);
            start = end + if closes { line.len() } else { 0 };
            start_line = line_number + skipped;
        }
        end += line.len();
    }
    documents.push(sub_source(source, start_line, &text[start..]));
    documents.retain(|document| has_content(&document.text));
    documents
}

/// Whether a line is that document marker.
fn is_marker(line: &str, marker: &str) -> bool {
    line.strip_prefix(marker).is_some_and(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace))
}

/// Whether the text has anything besides comments, directives and a bare document marker.
fn has_content(text: &str) -> bool {
    text.lines().any(|line| {
        let line = if is_marker(line, "---") { &line[3..] } else { line };
        let words = line.trim();
        !words.is_empty() && !words.starts_with('#') && !line.starts_with('%')
    })
}

/// A part of a source.
fn sub_source(source: &SourceText, first_line: u32, text: &str) -> SourceText {
    SourceText { name: source.name.clone(), first_line, text: text.into() }
}

/// Parses one document.
pub fn parse(document: &SourceText) -> Result<YamlNode, YamlSyntaxError> {
    let parsed = serde_saphyr::from_str_with_options::<Spanned<RawValue>>(&document.text, options());
    if matches!(parsed, Err(Error::UnsupportedTag { .. }))
        && let Some(text) = short_tags::expand(&document.text)
    {
        return parse(&sub_source(document, document.first_line, &text));
    }
    let tree = parsed.map_err(|error| syntax_error(document, &error))?;
    Ok(node(document, tree))
}

/// Returns the parser options: strict YAML 1.2 (`yes` and `on` are strings), with size limits and without
/// application-specific tags.
fn options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_depth: DEPTH_MAX, max_nodes: NODES_MAX },
        strict_booleans: true,
        reject_unsupported_tags: true,
        with_snippet: false,
    }
}

/// Converts a parser error into a position in the file and a message for document authors.
fn syntax_error(document: &SourceText, error: &Error) -> YamlSyntaxError {
    let explanation = error_messages::explain_error(error, &document.text);
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let line = document.first_line.saturating_add(number(explanation.line) - 1);
    YamlSyntaxError { at: SourcePosition { line, column: number(explanation.column) }, message: explanation.message }
}

/// Converts a position within a document into a position in its file.
fn position(document: &SourceText, at: Location) -> SourcePosition {
    let line = u32::try_from(at.line()).unwrap_or(u32::MAX);
    let column = u32::try_from(at.column()).unwrap_or(u32::MAX);
    SourcePosition { line: document.first_line.saturating_add(line.max(1) - 1), column: column.max(1) }
}

/// A value as the parser gives it.
enum RawValue {
    Null,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    List(Vec<Spanned<RawValue>>),
    Map(Vec<(Spanned<String>, Spanned<RawValue>)>),
}

/// Converts a parsed value into a node with positions in the file.
fn node(document: &SourceText, raw: Spanned<RawValue>) -> YamlNode {
    let at = position(document, raw.referenced);
    let data = match raw.value {
        RawValue::Int(_) | RawValue::Float(_) if is_numeric_identifier(source_text(document, raw.defined)) => {
            YamlValue::Digits(source_text(document, raw.defined).to_owned())
        }
        RawValue::Null => YamlValue::Null,
        RawValue::Bool(value) => YamlValue::Bool(value),
        RawValue::Int(number) => YamlValue::Int(number),
        RawValue::Float(number) => YamlValue::Float(number),
        RawValue::Text(text) => YamlValue::Text(text),
        RawValue::List(items) => YamlValue::List(items.into_iter().map(|item| node(document, item)).collect()),
        RawValue::Map(fields) => {
            let field = |(name, value): (Spanned<String>, Spanned<RawValue>)| YamlField {
                at: position(document, name.referenced),
                name: name.value,
                value: node(document, value),
            };
            YamlValue::Map(fields.into_iter().map(field).collect())
        }
    };
    YamlNode { at, data }
}

/// Returns a scalar exactly as it is written.
fn source_text(document: &SourceText, at: Location) -> &str {
    byte_range(at).and_then(|range| document.text.get(range)).unwrap_or_default().trim()
}

fn byte_range(at: Location) -> Option<Range<usize>> {
    let span = at.span();
    let start = usize::try_from(span.byte_offset()?).ok()?;
    let length = usize::try_from(span.byte_len()?).ok()?;
    Some(start..start.saturating_add(length))
}

impl<'de> Deserialize<'de> for RawValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(RawVisitor)
    }
}

/// Deserialises a value of any type.
struct RawVisitor;

impl<'de> Visitor<'de> for RawVisitor {
    type Value = RawValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<RawValue, E> {
        Ok(RawValue::Null)
    }

    fn visit_none<E>(self) -> Result<RawValue, E> {
        Ok(RawValue::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<RawValue, D::Error> {
        RawValue::deserialize(deserializer)
    }

    fn visit_bool<E>(self, value: bool) -> Result<RawValue, E> {
        Ok(RawValue::Bool(value))
    }

    fn visit_i64<E>(self, number: i64) -> Result<RawValue, E> {
        Ok(RawValue::Int(number))
    }

    #[expect(clippy::cast_precision_loss, reason = "integers beyond i64 become floats, as in JavaScript")]
    fn visit_u64<E>(self, number: u64) -> Result<RawValue, E> {
        Ok(i64::try_from(number).map_or(RawValue::Float(number as f64), RawValue::Int))
    }

    #[expect(clippy::cast_precision_loss, reason = "integers beyond i64 become floats, as in JavaScript")]
    fn visit_i128<E>(self, number: i128) -> Result<RawValue, E> {
        Ok(RawValue::Float(number as f64))
    }

    #[expect(clippy::cast_precision_loss, reason = "integers beyond i64 become floats, as in JavaScript")]
    fn visit_u128<E>(self, number: u128) -> Result<RawValue, E> {
        Ok(RawValue::Float(number as f64))
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<RawValue, E> {
        if number.is_finite() { Ok(RawValue::Float(number)) } else { Err(E::custom("a number must be finite")) }
    }

    fn visit_str<E>(self, text: &str) -> Result<RawValue, E> {
        Ok(RawValue::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<RawValue, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = seq.next_element()? {
            items.push(item);
        }
        Ok(RawValue::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<RawValue, A::Error> {
        let mut fields: Vec<(Spanned<String>, Spanned<RawValue>)> = Vec::new();
        while let Some(name) = map.next_key::<Spanned<String>>()? {
            fields.push((name, map.next_value()?));
        }
        Ok(RawValue::Map(fields))
    }
}

#[cfg(test)]
mod tests;
