//! Helpers for tests that compile source documents and map payloads through the crate's public API.

mod cloud_events;
mod customers;
mod diagnostics;
mod mapping;

use baton_model::source::SourcePayload;
use serde_json::{Value, json};

use crate::{DraftEvent, MappedPayload, Source, SourceDocument};

/// Compiles the source `shop`, by default a webhook, with these fields. The error lists the diagnostics.
pub(crate) fn compile(mut fields: Value) -> Result<Source, String> {
    let document = fields.as_object_mut().unwrap();
    document.entry("id").or_insert(json!("shop"));
    document.entry("webhook").or_insert(json!({}));
    let document: SourceDocument = serde_json::from_value(fields).map_err(|error| error.to_string())?;
    let describe = |error: &baton_rules::RuleError| format!("{}: {}", error.path, error.message);
    document.compile().map_err(|errors| errors.iter().map(describe).collect::<Vec<_>>().join("\n"))
}

fn payload(body: impl Into<Vec<u8>>, headers: &[(&str, &str)]) -> SourcePayload {
    let headers = headers.iter().map(|&(name, text)| (name.to_owned(), text.to_owned())).collect();
    SourcePayload { name: "p".to_owned(), headers, body: body.into().into(), ..SourcePayload::default() }
}

/// Maps `body` with a source that has this one mapping.
fn map_with(mapping: &Value, body: &Value) -> MappedPayload {
    compile(json!({"events": [mapping]})).unwrap().map(&payload(body.to_string(), &[])).unwrap()
}

fn properties(draft: &DraftEvent) -> Value {
    baton_model::value::Value::Map(draft.event.properties.to_fields()).to_string().parse().unwrap()
}

fn message_ids(mapped: &MappedPayload) -> Vec<&str> {
    mapped.drafts.iter().map(|draft| draft.event.message_id.as_str()).collect()
}

fn reasons(mapped: &MappedPayload) -> Vec<&str> {
    mapped.unmapped.iter().map(|left| left.reason.as_str()).collect()
}
