//! Parses `CloudEvents` 1.0 in every mode of HTTP, Kafka and NATS into the JSON format, which has the attributes next
//! to `data`.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::source::SourcePayload;
use baton_model::value::{Fields, Value};

use crate::body::{self, ParsedBody};
use crate::event_mapping::{NOT_UTF8, is_damaged};

const STRUCTURED: &str = "application/cloudevents";

/// The attributes that every event must have.
const REQUIRED: [&str; 4] = ["specversion", "id", "source", "type"];

/// The events of a payload.
pub(crate) enum CloudEvents {
    One(ParsedBody),
    /// Events that [`structured`] has yet to validate, one at a time.
    Batch(Vec<Value>),
}

pub(crate) fn read(payload: &SourcePayload) -> Result<CloudEvents, String> {
    let media_type = body::media_type(payload.headers.get("content-type"));
    let has_attributes = ["ce-specversion", "ce_specversion"].iter().any(|name| payload.headers.contains_key(*name));
    if has_attributes && !media_type.starts_with(STRUCTURED) {
        return validate(binary(payload)?).map(CloudEvents::One);
    }
    if media_type.starts_with(STRUCTURED) && media_type.contains('+') && !media_type.ends_with("+json") {
        return Err(format!("unsupported content type `{media_type}`: send `{STRUCTURED}+json`"));
    }
    // NATS messages have no content type.
    match body::read(&payload.body, "").map_err(|error| error.to_string())? {
        Value::List(events) => Ok(CloudEvents::Batch(events)),
        event => structured(event).map(CloudEvents::One),
    }
}

pub(crate) fn structured(event: Value) -> Result<ParsedBody, String> {
    let Value::Map(mut fields) = event else {
        return Err("invalid CloudEvent: send a JSON object, or send the attributes as `ce-` headers".to_owned());
    };
    fields.retain(|_, value| *value != Value::Null);
    let bytes = fields.get("data_base64").and_then(Value::as_str).and_then(|text| BASE64_STANDARD.decode(text).ok());
    if let Some(bytes) = bytes {
        fields.remove("data_base64");
        add_data(&mut fields, &bytes)?;
    }
    validate(fields)
}

fn binary(payload: &SourcePayload) -> Result<Fields, String> {
    let mut fields = Fields::new();
    for (name, text) in &payload.headers {
        let (name, text) = match name.split_at_checked(3) {
            Some(("ce-", attribute)) => {
                (attribute, unescaped(text).ok_or_else(|| format!("the header `{name}` is not valid UTF-8"))?)
            }
            Some(("ce_", attribute)) => (attribute, text.clone()),
            _ if name == "content-type" => ("datacontenttype", text.clone()),
            _ => continue,
        };
        fields.insert(name.to_owned(), Value::String(text));
    }
    add_data(&mut fields, &payload.body)?;
    Ok(fields)
}

/// Adds the event's data as JSON, text or binary, whichever it is.
fn add_data(fields: &mut Fields, bytes: &[u8]) -> Result<(), String> {
    let declared_type = fields.get("datacontenttype").and_then(Value::as_str).map(str::to_owned);
    let media_type = body::media_type(declared_type.as_ref());
    let is_json = media_type.ends_with("/json") || media_type.ends_with("+json");
    let may_be_json = is_json || matches!(media_type.as_str(), "" | "application/x-www-form-urlencoded");
    let json = may_be_json.then(|| body::read(bytes, &media_type));
    let (name, value) = match (json, str::from_utf8(bytes)) {
        _ if bytes.is_empty() => return Ok(()),
        (Some(Ok(value)), _) => ("data", value),
        (Some(Err(error)), _) if is_json => return Err(error.to_string()),
        (_, Ok(text)) => ("data", Value::from(text)),
        (_, Err(_)) => ("data_base64", Value::String(BASE64_STANDARD.encode(bytes))),
    };
    fields.insert(name.to_owned(), value);
    Ok(())
}

/// Unquotes and then percent-decodes a header value (HTTP protocol binding, §3.1.3.2).
fn unescaped(text: &str) -> Option<String> {
    let quoted = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    let mut unquoted = String::new();
    let mut chars = quoted.unwrap_or(text).chars();
    while let Some(c) = chars.next() {
        unquoted.extend(if c == '\\' && quoted.is_some() { chars.next() } else { Some(c) });
    }
    percent_encoding::percent_decode_str(&unquoted).decode_utf8().ok().map(Into::into)
}

fn validate(fields: Fields) -> Result<ParsedBody, String> {
    let text = |name| fields.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
    let [version, id, source, kind] = REQUIRED.map(|name| {
        text(name).ok_or_else(|| {
            format!(
                "invalid CloudEvent: `{name}` is missing or is not a string; send it in the body or in the header \
                 `ce-{name}`"
            )
        })
    });
    let version = version?;
    let id = id?;
    let source = source?;
    let _ = kind?;
    if version != "1.0" {
        return Err(format!("unsupported `specversion` `{version}`: send 1.0"));
    }
    // `source` is a URI and contains no space, so the name is unambiguous.
    let name = format!("{source} {id}");
    if is_damaged(&name) {
        return Err(format!("`source` and `id` are `{name}`, {NOT_UTF8}"));
    }
    Ok(ParsedBody { name, value: Value::Map(fields) })
}
