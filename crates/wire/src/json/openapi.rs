//! The API over HTTP as an OpenAPI 3.1 document, made from the descriptors and their comments.

use std::collections::BTreeMap;

use baton_model::access::Role;
use prost_reflect::{FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::{Map, Value, json};

use super::JsonMethod;
use crate::methods;

/// The body of every error.
const STATUS: &str = "google.rpc.Status";

/// The schemas of the messages that the methods use, by full name.
#[derive(Default)]
struct Schemas(BTreeMap<String, Value>);

/// Generates the document that describes the API.
pub fn openapi() -> Value {
    let mut schemas = Schemas::default();
    let paths: Map<String, Value> = JsonMethod::all().map(|JsonMethod(method)| path(&method, &mut schemas)).collect();
    let detail = json!({"type": "object", "properties": {"@type": {"type": "string"}}, "additionalProperties": true});
    let status = json!({
        "type": "object",
        "description": "An error with a gRPC code, a readable message, and details such as `google.rpc.ErrorInfo`.",
        "properties": {
            "code": {"type": "integer", "format": "int32"},
            "message": {"type": "string"},
            "details": {"type": "array", "items": detail},
        },
    });
    schemas.0.insert(STATUS.to_owned(), status);
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Baton", "version": env!("CARGO_PKG_VERSION")},
        "servers": [{"url": "/"}],
        "security": [{"key": []}],
        "paths": paths,
        "components": {"schemas": schemas.0, "securitySchemes": {"key": {"type": "http", "scheme": "bearer"}}},
    })
}

impl JsonMethod {
    /// What the method does, from its comment.
    pub fn description(&self) -> String {
        comment(&self.0.parent_file(), self.0.path())
    }

    /// The JSON Schema of its request, with the nested messages under `$defs`.
    pub fn request_schema(&self) -> Value {
        let mut schemas = Schemas::default();
        schemas.message(&self.0.input());
        let mut schema = schemas.0.remove(self.0.input().full_name()).unwrap_or_default();
        if !schemas.0.is_empty() {
            schema["$defs"] = json!(schemas.0);
        }
        serde_json::from_str(&schema.to_string().replace("\"#/components/schemas/", "\"#/$defs/")).unwrap_or(schema)
    }
}

fn path(method: &MethodDescriptor, schemas: &mut Schemas) -> (String, Value) {
    let service = method.parent_service();
    let path = format!("/{}/{}", service.full_name(), method.name());
    let needs = match methods::by_path(&path).requirement.roles() {
        [] => "Any API key can call this method.".to_owned(),
        roles => format!("Requires the {} role.", Role::join(roles, " or ")),
    };
    let content = |schema: Value| json!({"application/json": {"schema": schema}});
    let operation = json!({
        "operationId": format!("{}_{}", service.name(), method.name()),
        "tags": [service.name()],
        "description": format!("{}\n\n{needs}", comment(&method.parent_file(), method.path())),
        "requestBody": {"required": true, "content": content(schemas.message(&method.input()))},
        "responses": {
            "200": {"description": "The response.", "content": content(schemas.message(&method.output()))},
            "default": {"description": "An error.", "content": content(reference(STATUS))},
        },
    });
    (path, json!({"post": operation}))
}

impl Schemas {
    fn message(&mut self, message: &MessageDescriptor) -> Value {
        match message.full_name() {
            "google.protobuf.Timestamp" => json!({"type": "string", "format": "date-time"}),
            "google.protobuf.Duration" => json!({"type": "string", "examples": ["1.5s"]}),
            "google.protobuf.Struct" => json!({"type": "object", "additionalProperties": true}),
            "google.protobuf.Value" => json!({}),
            name if self.0.contains_key(name) => reference(name),
            name => {
                // A message may contain itself.
                self.0.insert(name.to_owned(), Value::Null);
                let fields: Map<_, _> =
                    message.fields().map(|field| (field.name().to_owned(), self.field(&field))).collect();
                let description = comment(&message.parent_file(), message.path());
                let required: Vec<_> =
                    fields.iter().filter(|(name, field)| is_required(name, field)).map(|(name, _)| name).collect();
                let mut schema = json!({"type": "object", "description": description, "properties": fields});
                if !required.is_empty() {
                    schema["required"] = json!(required);
                }
                self.0.insert(name.to_owned(), schema);
                reference(name)
            }
        }
    }

    fn field(&mut self, field: &FieldDescriptor) -> Value {
        let mut schema = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                json!({"type": "object", "additionalProperties": self.kind(entry.map_entry_value_field().kind())})
            }
            kind if field.is_list() => json!({"type": "array", "items": self.kind(kind)}),
            kind => self.kind(kind),
        };
        schema["description"] = comment(&field.parent_file(), field.path()).into();
        schema
    }

    fn kind(&mut self, kind: Kind) -> Value {
        match kind {
            Kind::Double | Kind::Float => json!({"type": "number"}),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => json!({"type": "integer", "format": "int32"}),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => json!({"type": "integer", "format": "int64"}),
            Kind::Uint32 | Kind::Fixed32 | Kind::Uint64 | Kind::Fixed64 => {
                json!({"type": "integer", "format": "int64", "minimum": 0})
            }
            Kind::Bool => json!({"type": "boolean"}),
            Kind::String => json!({"type": "string"}),
            Kind::Bytes => json!({"type": "string", "contentEncoding": "base64"}),
            Kind::Enum(words) => {
                json!({"type": "string", "enum": words.values().map(|word| word.name().to_owned()).collect::<Vec<_>>()})
            }
            Kind::Message(message) => self.message(&message),
        }
    }
}

/// Whether a field's comment calls it required, without a condition. An API key can stand in for `by`.
fn is_required(name: &str, field: &Value) -> bool {
    let comment = field["description"].as_str().unwrap_or_default().replace('\n', " ");
    name != "by" && ["Required.", "Required, so", "Required, and"].iter().any(|phrase| comment.contains(phrase))
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// Returns the leading comment of a declaration in a `.proto` file.
fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let mut locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let text = locations.find(|location| location.path == path).map_or("", |location| location.leading_comments());
    text.lines().map(str::trim).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn every_unary_method_is_described_and_every_reference_resolves() {
        let document = openapi();
        let unary = methods::METHODS.iter().filter(|method| method.path.starts_with("/baton.") && !method.is_stream);
        let mut expected: Vec<&str> = unary.map(|method| method.path).collect();
        expected.sort_unstable();
        assert_eq!(document["paths"].as_object().unwrap().keys().collect::<Vec<_>>(), expected);
        let text = document.to_string();
        for reference in text.split("\"$ref\":\"#").skip(1).map(|rest| rest.split('"').next().unwrap()) {
            assert!(document.pointer(reference).is_some_and(Value::is_object), "{reference}");
        }
        assert!(!text.contains("\"description\":\"\""), "each message and field has its comment");
        let ingest = document["paths"]["/baton.v1.EventService/Ingest"]["post"]["description"].as_str().unwrap();
        assert!(ingest.ends_with(".\n\nRequires the ingest role."), "{ingest}");
    }

    #[test]
    fn only_unconditional_fields_are_required() {
        let schema = |method: &str| JsonMethod::at(&format!("/baton.v1.{method}")).unwrap().request_schema();
        assert_eq!(schema("MessageService/Send")["required"], json!(["customer_id", "idempotency_key", "template"]));
        assert_eq!(schema("MessageService/Drop")["required"], json!(["customer_id", "message_id"]));
        assert_eq!(schema("EventService/Ingest")["$defs"]["baton.v1.Event"]["required"], json!(["message_id", "type"]));
    }
}
