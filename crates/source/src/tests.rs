//! Documents and payloads, from the outside of the crate.

mod cloud_events;
mod customers;
mod faults;
mod mapping;

use baton_model::format::DataFormat;
use baton_model::source::SourcePayload;
use serde_json::{Value, json};

use crate::{Draft, Mapped, Source, SourceDocument};

/// The source `shop` with these fields, by default a webhook; or its faults.
pub(crate) fn compile(mut fields: Value) -> Result<Source, String> {
    let document = fields.as_object_mut().unwrap();
    document.entry("id").or_insert(json!("shop"));
    document.entry("webhook").or_insert(json!({}));
    let document: SourceDocument = serde_json::from_value(fields).map_err(|error| error.to_string())?;
    let told = |error: &baton_rules::RuleError| format!("{}: {}", error.path, error.message);
    document.compile().map_err(|errors| errors.iter().map(told).collect::<Vec<_>>().join("\n"))
}

fn payload(body: impl Into<Vec<u8>>, headers: &[(&str, &str)]) -> SourcePayload {
    let headers = headers.iter().map(|&(name, text)| (name.to_owned(), text.to_owned())).collect();
    SourcePayload { name: "p".to_owned(), headers, body: body.into().into(), ..SourcePayload::default() }
}

/// What a source with that one line makes of a body.
fn by_line(line: &Value, body: &Value) -> Mapped {
    compile(json!({"events": [line]})).unwrap().map(&payload(body.to_string(), &[]), DataFormat::NEWEST).unwrap()
}

fn properties(draft: &Draft) -> Value {
    baton_model::value::Value::Map(draft.event.properties.to_fields()).to_string().parse().unwrap()
}

fn message_ids(mapped: &Mapped) -> Vec<&str> {
    mapped.drafts.iter().map(|draft| draft.event.message_id.as_str()).collect()
}

fn reasons(mapped: &Mapped) -> Vec<&str> {
    mapped.left.iter().map(|left| left.reason.as_str()).collect()
}
