//! Encodes a JSON request as protobuf, one level at a time and without a tree of the whole body.
//!
//! Lists are counted before their entries are read. An object of an event or item is passed on as its text.

use std::collections::BTreeMap;
use std::fmt;

use baton_model::value::Value as Plain;
use prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor};
use serde::de::{Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::{JsonFault, is_object, own_message, text_field};
use crate::limits::{LIST_ENTRIES_MAX, check_entries, entries_max, has_too_many_values, too_many_values};
use crate::{fields, protobuf};

/// Encodes a JSON body as the message that `descriptor` describes.
pub(super) fn encode(descriptor: &MessageDescriptor, body: &[u8]) -> Result<Vec<u8>, JsonFault> {
    let json = serde_json::from_slice(body).map_err(|error| not_json("", &error))?;
    let mut out = Vec::new();
    append_message(descriptor, json, "", &mut out).map(|()| out)
}

fn append_message(
    descriptor: &MessageDescriptor,
    json: &RawValue,
    path: &str,
    out: &mut Vec<u8>,
) -> Result<(), JsonFault> {
    let path_of = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    let mut rest = parse_shallow(json, path)?;
    if let Value::Object(rest) = &mut rest {
        let Entries { kept, count, .. } = Entries::parse(json, LIST_ENTRIES_MAX, path)?;
        if count > kept.len() {
            let name = descriptor.name();
            return Err(fault(path, format!("too many fields ({count}): specify each field of {name} only once")));
        }
        for (name, json) in BTreeMap::from_iter(kept) {
            let path = path_of(&name);
            let field = field(descriptor, &name).ok_or_else(|| unknown_field(descriptor, &path))?;
            rest.insert(name, append_field(&field, json, &path, out)?);
        }
    }
    match DynamicMessage::deserialize(descriptor.clone(), &rest) {
        Ok(message) => out.extend(message.encode_to_vec()),
        // The errors of the mapping do not say which field they are about.
        Err(error) => {
            let located = rest.as_object().into_iter().flatten().find_map(|(name, value)| {
                let alone = Value::Object(Map::from_iter([(name.clone(), value.clone())]));
                let error = DynamicMessage::deserialize(descriptor.clone(), &alone).err()?;
                Some(fault(&path_of(name), format!("{error}{}", advice(&field(descriptor, name)?))))
            });
            return Err(located.unwrap_or_else(|| fault(path, error.to_string())));
        }
    }
    Ok(())
}

/// Appends the messages and objects of a field. Returns the rest of its value, which protobuf's JSON mapping checks and
/// encodes.
fn append_field(field: &FieldDescriptor, json: &RawValue, path: &str, out: &mut Vec<u8>) -> Result<Value, JsonFault> {
    let entries = || {
        let entries = Entries::parse(json, entries_max(field), path)?;
        check_entries(field, entries.count).map_err(|message| fault(path, message))?;
        Ok::<_, JsonFault>(entries.kept.into_iter())
    };
    let mut rest = parse_shallow(json, path)?;
    match (&mut rest, own_message(field)) {
        (Value::Array(_), Some(inner)) if field.is_list() => {
            for (index, (_, item)) in entries()?.enumerate() {
                let path = format!("{path}[{index}]");
                protobuf::append(field.number(), out, |out| append_message(&inner, item, &path, out))?;
            }
        }
        (Value::Array(items), None) if field.is_list() => {
            *items = entries()?.map(|(_, item)| parse_shallow(item, path)).collect::<Result<_, _>>()?;
        }
        (Value::Object(_), Some(inner)) if !field.is_list() => {
            protobuf::append(field.number(), out, |out| append_message(&inner, json, path, out))?;
        }
        (Value::Object(values), None) if field.is_map() => {
            for (name, value) in entries()? {
                values.insert(name, parse_shallow(value, path)?);
            }
        }
        (Value::Object(_), None) if field.kind().as_message().is_some_and(is_object) => {
            append_object(field, json.get(), path, out)?;
        }
        _ => {}
    }
    Ok(rest)
}

/// Appends an object. If the caller also sent its `*_json` field, that is appended later and takes precedence.
fn append_object(field: &FieldDescriptor, json: &str, path: &str, out: &mut Vec<u8>) -> Result<(), JsonFault> {
    if let Some(text) = text_field(field) {
        protobuf::append_bytes(text.number(), json.as_bytes(), out);
    } else if has_too_many_values(json) {
        return Err(fault(path, too_many_values()));
    } else if let Plain::Map(object) = serde_json::from_str(json).map_err(|error| not_json(path, &error))? {
        protobuf::append_bytes(field.number(), &fields::to_pb(&object).encode_to_vec(), out);
    }
    Ok(())
}

/// Parses a scalar, or returns an empty list or object in place of a full one.
fn parse_shallow(json: &RawValue, path: &str) -> Result<Value, JsonFault> {
    match json.get().as_bytes().first() {
        Some(b'[') => Ok(Value::Array(Vec::new())),
        Some(b'{') => Ok(Value::Object(Map::new())),
        _ => serde_json::from_str(json.get()).map_err(|error| not_json(path, &error)),
    }
}

/// The first entries of a list or object, unparsed, and the total count. List entries have empty names.
struct Entries<'a> {
    kept: Vec<(String, &'a RawValue)>,
    kept_max: usize,
    count: usize,
}

impl<'a> Entries<'a> {
    fn parse(json: &'a RawValue, kept_max: usize, path: &str) -> Result<Self, JsonFault> {
        json.deserialize_any(Self { kept: Vec::new(), kept_max, count: 0 }).map_err(|error| not_json(path, &error))
    }
}

impl<'a> Visitor<'a> for Entries<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list or an object")
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while self.count < self.kept_max {
            let Some(item) = items.next_element()? else { return Ok(self) };
            self.kept.push((String::new(), item));
            self.count += 1;
        }
        while items.next_element::<IgnoredAny>()?.is_some() {
            self.count += 1;
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some(field) = fields.next_entry()? {
            self.kept.extend((self.count < self.kept_max).then_some(field));
            self.count += 1;
        }
        Ok(self)
    }
}

/// Finds a field by its proto name or its camel-case JSON name.
fn field(descriptor: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    descriptor.get_field_by_name(name).or_else(|| descriptor.get_field_by_json_name(name))
}

fn fault(path: &str, message: String) -> JsonFault {
    JsonFault { field: if path.is_empty() { "body" } else { path }.to_owned(), message }
}

fn not_json(path: &str, error: &serde_json::Error) -> JsonFault {
    fault(path, format!("invalid JSON: {error}"))
}

fn unknown_field(descriptor: &MessageDescriptor, path: &str) -> JsonFault {
    let known: Vec<_> = descriptor.fields().map(|field| field.name().to_owned()).collect();
    let advice = if known.is_empty() { "omit it".to_owned() } else { format!("expected one of {}", known.join(", ")) };
    fault(path, format!("unknown field of {}: {advice}", descriptor.name()))
}

fn advice(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Enum(words) => {
            let words: Vec<_> =
                words.values().filter(|word| word.number() != 0).map(|word| word.name().to_owned()).collect();
            format!(": use one of {}", words.join(", "))
        }
        Kind::String if !field.is_list() => ": put the value in quotes".to_owned(),
        Kind::Message(message) if message.full_name() == "google.protobuf.Timestamp" => {
            ": use the format `2026-05-01T09:00:00Z`".to_owned()
        }
        _ => String::new(),
    }
}
