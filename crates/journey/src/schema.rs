//! The JSON Schema of the documents, which editors use to complete and check YAML files.
//!
//! It is derived from the document types, so their doc comments are the descriptions that users read. The schema
//! accepts every document that Baton accepts. It cannot check expressions, references between documents or most
//! combinations of fields.

use baton_governance::PolicyDocument;
use baton_learning::Fit;
use baton_model::text_id::TemplateId;
use baton_source::SourceDocument;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use crate::document::DocumentKind;
use crate::document::brand::BrandDocument;
use crate::document::catalog::CatalogDocument;
use crate::document::channel::ChannelDocument;
use crate::document::classifier::ClassifierDocument;
use crate::document::event_aliases::EventAliasesDocument;
use crate::document::journey::JourneyDocument;
use crate::document::measure::MeasureDocument;
use crate::document::purpose::PurposeDocument;
use crate::document::recommender::RecommenderDocument;
use crate::document::revenue::RevenueDocument;
use crate::document::score::ScoreDocument;
use crate::document::segment::SegmentDocument;
use crate::document::step::TYPE_KEYS;
use crate::document::sync::SyncDocument;
use crate::document::template::TemplateDocument;
use crate::document::topic::TopicDocument;
use crate::document::values::ValuesDocument;

const KIND_DESCRIPTION: &str = "The kind of document.";

/// The draft-07 schema of a document of any of `kinds`, as formatted JSON.
pub fn json_schema(kinds: &[DocumentKind]) -> String {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(tidy));
    let mut generator = settings.into_generator();
    // With `if` rather than `oneOf`, an editor reports only the errors of the kind that a document names.
    let case = |kind: &DocumentKind| {
        let is_kind = json!({"properties": {"kind": {"const": kind.name()}}, "required": ["kind"]});
        json!({"if": is_kind, "then": define(*kind, &mut generator)})
    };
    let cases: Vec<_> = kinds.iter().map(case).collect();
    let names: Vec<_> = kinds.iter().map(|kind| kind.name()).collect();
    let schema = json_schema!({
        "$schema": generator.settings().meta_schema,
        "title": "Baton document",
        "type": "object",
        "properties": {"kind": {"description": KIND_DESCRIPTION, "enum": names}},
        "required": ["kind"],
        "allOf": cases,
        "definitions": generator.take_definitions(true),
    });
    serde_json::to_string_pretty(&schema).expect("a schema serialises to JSON") + "\n"
}

/// Adds the definition of a kind, which has the kind's name, and returns a reference to it.
fn define(kind: DocumentKind, generator: &mut SchemaGenerator) -> Schema {
    let reference = match kind {
        DocumentKind::Journey => generator.subschema_for::<JourneyDocument>(),
        DocumentKind::Segment => generator.subschema_for::<SegmentDocument>(),
        DocumentKind::Policy => generator.subschema_for::<PolicyDocument>(),
        DocumentKind::Template => generator.subschema_for::<TemplateDocument>(),
        DocumentKind::Topic => generator.subschema_for::<TopicDocument>(),
        DocumentKind::Purpose => generator.subschema_for::<PurposeDocument>(),
        DocumentKind::Channel => generator.subschema_for::<ChannelDocument>(),
        DocumentKind::Source => generator.subschema_for::<SourceDocument>(),
        DocumentKind::Catalog => generator.subschema_for::<CatalogDocument>(),
        DocumentKind::Measure => generator.subschema_for::<MeasureDocument>(),
        DocumentKind::Score => generator.subschema_for::<ScoreDocument>(),
        DocumentKind::Classifier => generator.subschema_for::<ClassifierDocument>(),
        DocumentKind::Brand => generator.subschema_for::<BrandDocument>(),
        DocumentKind::Revenue => generator.subschema_for::<RevenueDocument>(),
        DocumentKind::Sync => generator.subschema_for::<SyncDocument>(),
        DocumentKind::Recommender => generator.subschema_for::<RecommenderDocument>(),
        DocumentKind::EventAliases => generator.subschema_for::<EventAliasesDocument>(),
        DocumentKind::Values => generator.subschema_for::<ValuesDocument>(),
        DocumentKind::Fit => generator.subschema_for::<Fit>(),
    };
    // The parser reads `kind` itself, so the document types do not have that field.
    let definition = &mut generator.definitions_mut()[kind.name()];
    definition["properties"]["kind"] = json!({"description": KIND_DESCRIPTION, "const": kind.name()});
    if let Some(required) = definition["required"].as_array_mut() {
        required.insert(0, "kind".into());
    }
    reference
}

/// The schema of a step's `template`: an id, or the fields of a `Template` document.
pub(crate) fn id_or_template(generator: &mut SchemaGenerator) -> Schema {
    let mut inline = TemplateDocument::json_schema(generator);
    inline.remove("required");
    inline.remove("description");
    inline.insert("title".to_owned(), "the fields of a template".into());
    if let Some(Value::Object(fields)) = inline.get_mut("properties") {
        fields.remove("send");
    }
    json_schema!({"anyOf": [generator.subschema_for::<TemplateId>(), inline]})
}

/// Requires a step to have exactly one of the fields that determine its type, with a value.
pub(crate) fn require_one_type(step: &mut Schema) {
    for key in TYPE_KEYS {
        if let Some(Value::Array(forms)) = step.pointer_mut(&format!("/properties/{key}/anyOf")) {
            forms.retain(|form| form["type"] != "null");
        }
    }
    step.insert("oneOf".to_owned(), TYPE_KEYS.iter().map(|key| json!({"required": [key]})).collect());
}

/// Extends the schema of an enum with the shorthand of its variants: `goto done` for `{goto: done}`.
pub(crate) fn allow_shorthand(schema: &mut Schema) {
    let Some(Value::Array(forms)) = schema.get_mut("oneOf") else { return };
    let shorthand = |form: &Value| {
        let name = form["required"][0].as_str()?;
        let title = format!("`{name} ID`");
        let description = format!("Short for `{{{name}: ID}}`.");
        Some(json!({"title": title, "description": description, "type": "string", "pattern": format!("^{name} ")}))
    };
    let shorthands: Vec<_> = forms.iter().filter_map(shorthand).collect();
    forms.extend(shorthands);
}

/// Removes what only reflects the Rust source: the line breaks of comments, integer widths and `None` as a default.
fn tidy(schema: &mut Schema) {
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    schema.remove("format");
    if schema.get("default").is_some_and(Value::is_null) {
        schema.remove("default");
    }
    if let Some(Value::Array(forms)) = schema.get_mut("oneOf") {
        merge_maps(forms);
    }
}

/// Merges the variants of an enum that are written as `{name: value}` into one map that allows a single field.
/// An editor then describes each name, and reports a misspelt one instead of a mismatch with every variant.
fn merge_maps(forms: &mut Vec<Value>) {
    let Some(first) = forms.iter().position(|form| form["type"] == "object") else { return };
    let mut fields = Map::new();
    for form in forms.extract_if(.., |form| form["type"] == "object") {
        for (name, value) in form["properties"].as_object().into_iter().flatten() {
            // Draft-07 ignores the siblings of `$ref`.
            let mut value = if value.get("$ref").is_some() { json!({"allOf": [value]}) } else { value.clone() };
            value["description"] = form["description"].clone();
            fields.insert(name.clone(), value);
        }
    }
    let map = json!({
        "type": "object",
        "properties": fields,
        "additionalProperties": false,
        "minProperties": 1,
        "maxProperties": 1,
    });
    forms.insert(first, map);
}

#[cfg(test)]
mod tests;
