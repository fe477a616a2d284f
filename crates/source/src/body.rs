//! Parses the body of a payload into a value, which takes at most 16 times its size in memory.

use std::collections::BTreeMap;

use baton_model::byte_order_mark::without_mark;
use baton_model::value::{Fields, Value, read_json};

/// The prefix that Confluent's serialisers put before JSON: a zero byte and the schema id.
const SCHEMA_PREFIX_BYTES: usize = 5;

/// The value that expressions see as `body`, and its identity.
pub(crate) struct ParsedBody {
    /// A unique name: that of the payload, or the `source` and `id` of a `CloudEvent`.
    pub name: String,
    pub value: Value,
}

/// A body is neither a form nor JSON.
#[derive(Debug, thiserror::Error)]
#[error("the body is not valid UTF-8 JSON: {0}")]
pub struct InvalidBody(#[from] serde_json::Error);

/// The media type of a `Content-Type`, in lower case.
pub fn media_type(content_type: Option<&String>) -> String {
    content_type.and_then(|text| text.split(';').next()).unwrap_or_default().trim().to_ascii_lowercase()
}

/// Parses JSON, a sequence of JSON values as a list, or a form as an object of strings. An empty body, such as a Kafka
/// tombstone, is null.
pub fn read(body: &[u8], media_type: &str) -> Result<Value, InvalidBody> {
    let body = without_mark(body);
    let body = if body.first() == Some(&0) { body.get(SCHEMA_PREFIX_BYTES..).unwrap_or(body) } else { body };
    // By default, curl labels every body as a form.
    let looks_like_json = matches!(body.trim_ascii_start().first(), Some(b'{' | b'['));
    if media_type == "application/x-www-form-urlencoded" && !looks_like_json {
        return Ok(Value::Map(form(body)));
    }
    let mut values = read_json(body)?;
    Ok(if values.len() > 1 { Value::List(values) } else { values.pop().unwrap_or_default() })
}

/// Parses a form. The last of duplicate fields wins, and is found first so that the others take no memory.
fn form(body: &[u8]) -> Fields {
    let field = |start: usize| form_urlencoded::parse(&body[start..]).next();
    let mut last = BTreeMap::new();
    for start in (0..body.len()).filter(|&at| body[at] != b'&' && (at == 0 || body[at - 1] == b'&')) {
        last.extend(field(start).map(|(name, _)| (name, start)));
    }
    let starts: Vec<usize> = last.into_values().collect();
    let mut fields = Vec::with_capacity(starts.len());
    fields.extend(starts.into_iter().filter_map(field).map(|(name, value)| (name.into_owned(), Value::from(&*value))));
    Fields::from_sorted_store_unchecked(fields)
}
