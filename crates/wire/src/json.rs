//! Converts API messages to JSON for people and scripts, using protobuf's JSON mapping with the field names of
//! `proto/`.
//!
//! Unset strings, lists and objects are omitted, while unset numbers are 0 and booleans are `false`. 64-bit integers
//! are numbers, because the standard mapping's strings are awkward in `jq`. An object that is present both as a
//! `Struct` and as JSON text becomes one field, with the exact numbers of the text.

mod method;
mod openapi;
mod request;

use std::sync::LazyLock;

use baton_model::number::is_in_exact_range;
use prost::{Message, Name};
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind as FieldKind, MessageDescriptor, ReflectMessage,
    SerializeOptions, Value as Field,
};
use prost_types::value::Kind;
use serde_json::{Map, Number, Value};

use crate::pb::FILE_DESCRIPTOR_SET;

pub use method::{JsonFault, JsonMethod, from_status};
pub use openapi::openapi;

/// The descriptors of Baton's protos, and of `google.rpc` for errors.
pub(crate) static DESCRIPTORS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let mut pool = DescriptorPool::new();
    for descriptors in [FILE_DESCRIPTOR_SET, tonic_types::pb::FILE_DESCRIPTOR_SET] {
        pool.decode_file_descriptor_set(descriptors).expect("the descriptors were written by a compiler");
    }
    pool
});

/// The package of the node-to-node protocol, which is not part of the API.
pub(crate) const PEER_PACKAGE: &str = "baton.peer.v1";

/// Whether a message is a free-form object, that is, a `Struct`.
pub(crate) fn is_object(message: &MessageDescriptor) -> bool {
    message.full_name() == "google.protobuf.Struct"
}

/// Returns a field's type if it is one of Baton's messages. Protobuf's well-known types have special JSON forms.
pub(crate) fn own_message(field: &FieldDescriptor) -> Option<MessageDescriptor> {
    let kind = field.kind();
    kind.as_message().filter(|message| !field.is_map() && !message.package_name().starts_with("google.")).cloned()
}

/// Returns the `*_json` field that accepts this object as JSON text, if there is one.
pub(crate) fn text_field(object: &FieldDescriptor) -> Option<FieldDescriptor> {
    object.kind().as_message().filter(|message| is_object(message))?;
    object.parent_message().get_field_by_name(&format!("{}_json", object.name()))
}

/// The message as a JSON object.
pub fn from_pb<M: Message + Name>(message: &M) -> Value {
    from_dynamic(&dynamic(message))
}

/// Like [`from_pb`], but omits all unset fields, including zeros.
pub fn as_set<M: Message + Name>(message: &M) -> Value {
    normalise(to_standard_json(&dynamic(message)))
}

fn from_dynamic(message: &DynamicMessage) -> Value {
    let mut output = to_standard_json(message);
    add_zeros(&mut output, message);
    normalise(output)
}

pub(crate) fn dynamic<M: Message + Name>(message: &M) -> DynamicMessage {
    let descriptor = DESCRIPTORS.get_message_by_name(&M::full_name()).expect("the contract has all generated messages");
    DynamicMessage::decode(descriptor, message.encode_to_vec().as_slice())
        .expect("a message decodes with its own descriptor")
}

fn to_standard_json(message: &DynamicMessage) -> Value {
    let options = SerializeOptions::new().stringify_64_bit_integers(false).use_proto_field_name(true);
    message
        .serialize_with_options(serde_json::value::Serializer, &options)
        .unwrap_or_else(|error| Value::String(format!("cannot convert the message to JSON: {error}")))
}

/// Adds the zero numbers and false booleans that protobuf omits. Optional fields stay absent.
fn add_zeros(output: &mut Value, message: &DynamicMessage) {
    let descriptor = message.descriptor();
    // Skip timestamps and free-form objects.
    let Value::Object(output) = output else { return };
    if descriptor.package_name().starts_with("google.") {
        return;
    }
    for field in descriptor.fields().filter(|field| !field.supports_presence() && !field.is_list() && !field.is_map()) {
        let zero: Value = match field.kind() {
            FieldKind::Bool => false.into(),
            FieldKind::String | FieldKind::Bytes | FieldKind::Enum(_) | FieldKind::Message(_) => continue,
            _ => 0.into(),
        };
        output.entry(field.name()).or_insert(zero);
    }
    for (field, value) in message.fields() {
        match (output.get_mut(field.name()), value) {
            (Some(output), Field::Message(message)) => add_zeros(output, message),
            (Some(Value::Array(output)), Field::List(items)) => {
                let messages = items.iter().filter_map(Field::as_message);
                output.iter_mut().zip(messages).for_each(|(output, message)| add_zeros(output, message));
            }
            _ => {}
        }
    }
}

/// Merges each `Struct` and its `*_json` text into one field, and writes whole numbers without a fraction.
fn normalise(value: Value) -> Value {
    match value {
        Value::Number(number) => integer_if_whole(number),
        Value::Array(items) => items.into_iter().map(normalise).collect(),
        Value::Object(mut fields) => {
            for (name, text) in JSON_TEXT_FIELDS {
                if let Some(object) = fields.get(text).and_then(Value::as_str).and_then(|text| text.parse().ok()) {
                    fields.remove(text);
                    fields.insert(name.to_owned(), object);
                }
            }
            fields.into_iter().map(|(name, value)| (name, normalise(value))).collect()
        }
        other => other,
    }
}

/// The API's object fields, each with the field for its JSON text.
const JSON_TEXT_FIELDS: [(&str, &str); 5] = [
    ("properties", "properties_json"),
    ("context", "context_json"),
    ("traits", "traits_json"),
    ("data", "data_json"),
    ("values", "values_json"),
];

/// Writes a double such as 8.0 as `8`, as the sender wrote it.
fn integer_if_whole(number: Number) -> Value {
    match number.as_f64() {
        #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53")]
        Some(double) if number.is_f64() && double.fract() == 0.0 && is_in_exact_range(double) => (double as i64).into(),
        _ => number.into(),
    }
}

/// Converts a protobuf value to JSON.
pub fn from_value(value: &prost_types::Value) -> Value {
    match &value.kind {
        None | Some(Kind::NullValue(_)) => Value::Null,
        Some(Kind::BoolValue(value)) => (*value).into(),
        Some(Kind::NumberValue(number)) => Number::from_f64(*number).map_or(Value::Null, integer_if_whole),
        Some(Kind::StringValue(text)) => text.as_str().into(),
        Some(Kind::ListValue(list)) => list.values.iter().map(from_value).collect(),
        Some(Kind::StructValue(object)) => {
            object.fields.iter().map(|(name, value)| (name.clone(), from_value(value))).collect()
        }
    }
}

/// Converts JSON to a protobuf value.
pub fn to_value(value: &Value) -> prost_types::Value {
    into_value(value.clone())
}

fn into_value(value: Value) -> prost_types::Value {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(value) => Kind::BoolValue(value),
        Value::Number(number) if is_exact(&number) => Kind::NumberValue(number.as_f64().unwrap_or(f64::NAN)),
        Value::Number(number) => Kind::StringValue(number.to_string()),
        Value::String(text) => Kind::StringValue(text),
        Value::Array(items) => {
            Kind::ListValue(prost_types::ListValue { values: items.into_iter().map(into_value).collect() })
        }
        Value::Object(fields) => Kind::StructValue(into_struct(fields)),
    };
    prost_types::Value { kind: Some(kind) }
}

/// Whether the number is unambiguous as a double.
fn is_exact(number: &Number) -> bool {
    number.as_f64().is_some_and(is_in_exact_range)
}

/// Converts a JSON object to a `Struct` and the text for its `*_json` field. The text is empty unless a number needs it
/// to stay exact, or to be rejected.
pub fn to_exact(fields: &Map<String, Value>) -> (prost_types::Struct, String) {
    into_exact(fields.clone())
}

/// [`to_exact`], freeing the JSON as it is converted.
pub(crate) fn into_exact(fields: Map<String, Value>) -> (prost_types::Struct, String) {
    let text = if fields.values().all(fits_struct) { None } else { serde_json::to_string(&fields).ok() };
    (into_struct(fields), text.unwrap_or_default())
}

fn into_struct(fields: Map<String, Value>) -> prost_types::Struct {
    prost_types::Struct { fields: fields.into_iter().map(|(name, value)| (name, into_value(value))).collect() }
}

fn fits_struct(value: &Value) -> bool {
    match value {
        Value::Number(number) => is_exact(number),
        Value::Array(items) => items.iter().all(fits_struct),
        Value::Object(fields) => fields.values().all(fits_struct),
        _ => true,
    }
}

/// Converts a JSON object to a `Struct`. Numbers of 2⁵³ and more become strings.
pub fn to_struct(fields: &Map<String, Value>) -> prost_types::Struct {
    into_struct(fields.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pb::admin::v1 as admin;
    use crate::pb::v1 as pb;
    use prost_types::{Struct, Timestamp};
    use serde_json::json;

    #[test]
    fn json_uses_the_proto_field_names() {
        let number = prost_types::Value { kind: Some(Kind::NumberValue(11.77)) };
        let event = pb::Event {
            customer_id: "c-1".to_owned(),
            r#type: pb::EventType::Track.into(),
            properties: Some(Struct { fields: [("total".to_owned(), number)].into() }),
            ..pb::Event::default()
        };
        let expected = json!({"customer_id": "c-1", "type": "EVENT_TYPE_TRACK", "properties": {"total": 11.77}});
        assert_eq!(as_set(&event), expected);
        assert_eq!(from_pb(&event)["historical"], json!(false));
    }

    #[test]
    fn objects_round_trip() {
        let object = json!({"a": null, "b": [true, 1.5, "x"], "c": {"d": -2}});
        assert_eq!(from_value(&to_value(&object)), object);
    }

    #[test]
    fn large_numbers_are_numbers_and_instants_are_text() {
        let shard = admin::Shard { id: 3, seq: 1 << 40, ..admin::Shard::default() };
        assert_eq!(as_set(&shard), json!({"id": 3, "seq": 1_u64 << 40}));
        let pause = pb::Pause { since: Some(Timestamp { seconds: 0, nanos: 0 }), ..pb::Pause::default() };
        assert_eq!(from_pb(&pause), json!({"since": "1970-01-01T00:00:00Z"}));
    }

    #[test]
    fn zeros_are_written_but_unset_optional_fields_are_not() {
        let plan = admin::Plan {
            leads: vec![admin::Lead { shard: 0, node: 2, reason: String::new() }],
            ..admin::Plan::default()
        };
        assert_eq!(from_pb(&plan), json!({"duration_seconds": 0, "version": 0, "leads": [{"shard": 0, "node": 2}]}));
        let output = from_pb(&admin::Shard::default());
        assert_eq!((&output["id"], &output["pinned"], output.get("replicas")), (&json!(0), &json!(false), None));
        assert_eq!(
            from_pb(&admin::ReadPartRequest::default()),
            json!({"survivors": false, "offsets": false, "keys": false}),
            "all shards are not shard 0"
        );
        let data = Struct { fields: [("shard".to_owned(), prost_types::Value::default())].into() };
        let event = pb::Event { properties: Some(data), ..pb::Event::default() };
        assert_eq!(from_pb(&event)["properties"], json!({"shard": null}));
    }
}
