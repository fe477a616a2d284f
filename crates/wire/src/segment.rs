//! Converts a JSON object to `baton.v1.Event`. It accepts the *calls* (events) of the client libraries of Segment,
//! RudderStack and Jitsu, and JSON with Baton's own field names.
//!
//! Field names match in any spelling: `userId`, `user_id`, `UserID`. An unknown field never causes a rejection. It is
//! kept in `context`, unless it is meant for the library's own server.

mod calls;
mod error;
mod request;
mod time;

use baton_model::identity::VISITOR_PREFIX;
use prost_types::Struct;
use serde_json::{Map, Value};

use crate::json::into_exact;
use crate::pb::v1::{Event, EventType};

pub use calls::calls;
pub use error::{CallError, InvalidEnvelope, RequestError};
pub use request::{CALL_BYTES_MAX, Call, Endpoint, Request, as_json};

/// Fields meant for a library's own server: credentials, routing and library metadata.
const IGNORED_FIELDS: [&str; 7] =
    ["writekey", "integrations", "metadata", "channel", "version", "projectid", "sourceid"];

/// The parsed fields of one call.
#[derive(Debug, Default)]
struct CallFields {
    customer_id: Option<String>,
    /// The visitor's id before they are identified.
    anonymous_id: Option<String>,
    message_id: Option<String>,
    kind: Option<EventType>,
    /// The event's name.
    event: Option<String>,
    /// The name of the page or screen, or else of the event.
    name: Option<String>,
    times: time::CallTimes,
    historical: bool,
    properties: Option<Map<String, Value>>,
    context: Option<Map<String, Value>>,
    traits: Option<Map<String, Value>>,
    /// Fields of the call that Segment's servers put among the properties, with their names there.
    extra_properties: Vec<(&'static str, Value)>,
    unknown_fields: Vec<(String, Value)>,
}

/// Parses a JSON object as an event. The error names the field and suggests a fix.
pub fn event(object: Map<String, Value>) -> Result<Event, CallError> {
    let mut call = CallFields::default();
    for (name, value) in object {
        if !value.is_null() {
            call.set_field(name, value)?;
        }
    }
    call.event()
}

/// Removes every alias of an event field, such as `customer_id`, so that the caller can set it.
pub fn clear(object: &mut Map<String, Value>, field: &str) {
    let names: &[&str] = match field {
        "customer_id" => &["customerid", "userid", "distinctid", "anonymousid"],
        "message_id" => &["messageid"],
        "type" => &["type", "action"],
        "name" => &["event", "name"],
        "timestamp" => &["timestamp", "originaltimestamp", "sentat", "receivedat"],
        _ => return,
    };
    object.retain(|name, _| !names.contains(&folded(name).as_str()));
}

/// Whether `name` is a recognised field of a call.
pub fn is_field(name: &str) -> bool {
    let mut call = CallFields::default();
    call.set_field(name.to_owned(), Value::Bool(true)).is_err() || call.unknown_fields.is_empty()
}

/// Normalises a field name to lower-case letters and digits.
pub fn folded(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

impl CallFields {
    fn set_field(&mut self, name: String, value: Value) -> Result<(), CallError> {
        match folded(&name).as_str() {
            "customerid" | "userid" | "distinctid" => self.customer_id = id(&name, value)?,
            "anonymousid" => self.anonymous_id = id(&name, value)?,
            "messageid" => self.message_id = id(&name, value)?,
            "type" | "action" => self.kind = Some(event_type(&text(&name, value)?)?),
            "event" => self.event = Some(text(&name, value)?).filter(|text| !text.is_empty()),
            "name" => self.name = Some(text(&name, value)?).filter(|text| !text.is_empty()),
            "timestamp" => self.times.timestamp = time::read(&name, value)?,
            "originaltimestamp" => self.times.original = time::read(&name, value)?,
            "sentat" => self.times.sent_at = time::read(&name, value)?,
            "receivedat" => self.times.received_at = time::read(&name, value)?,
            "historical" => self.historical = flag(&name, &value)?,
            "properties" => self.properties = Some(fields(&name, value)?),
            "context" => self.context = Some(fields(&name, value)?),
            "traits" => self.traits = Some(fields(&name, value)?),
            "groupid" => self.extra_properties.push(("group_id", value)),
            "previousid" => self.extra_properties.push(("previous_id", value)),
            "category" => self.extra_properties.push(("category", value)),
            folded if IGNORED_FIELDS.contains(&folded) => {}
            _ => self.unknown_fields.push((name, value)),
        }
        Ok(())
    }

    /// RudderStack's Python library sends the traits of an `identify` only in the context.
    fn traits_of_identify(&mut self) {
        if self.traits.is_none()
            && let Some(Value::Object(traits)) = self.context.as_mut().and_then(|context| context.remove("traits"))
        {
            self.traits = Some(traits);
        }
    }

    fn event(mut self) -> Result<Event, CallError> {
        // A visitor's event also has the plain id as its customer, for nodes that do not know visitors.
        let (customer_id, anonymous_id) = match (self.customer_id.take(), self.anonymous_id.take()) {
            (None, Some(id)) => (Some(id.clone()), Some(format!("{VISITOR_PREFIX}{id}"))),
            (customer_id, id) => (customer_id, id.map(|id| id.trim_start_matches(VISITOR_PREFIX).to_owned())),
        };
        let customer_id = customer_id.ok_or(CallError::NoCustomer)?;
        let name = self.event.take().or(self.name.take());
        let is_identify = name.is_none() && self.traits.is_some() && self.properties.is_none();
        let kind = self.kind.unwrap_or(if is_identify { EventType::Identify } else { EventType::Track });
        if kind == EventType::Identify {
            self.traits_of_identify();
        }
        let (timestamp, sent_at) = self.times.into_event_times();
        let (properties, properties_json) = object(with_defaults(self.properties, self.extra_properties));
        let (context, context_json) = object(with_defaults(self.context, self.unknown_fields));
        let (traits, traits_json) = object(self.traits);
        Ok(Event {
            customer_id,
            message_id: self.message_id.unwrap_or_default(),
            r#type: kind.into(),
            name: name.filter(|name| !repeats_kind(name, kind)).unwrap_or_default(),
            timestamp,
            sent_at,
            properties,
            context,
            traits,
            historical: self.historical,
            properties_json,
            context_json,
            traits_json,
            former_message_id: String::new(),
            anonymous_id: anonymous_id.unwrap_or_default(),
        })
    }
}

/// Adds the fields of `more` that the object does not have.
fn with_defaults<N: Into<String>>(
    object: Option<Map<String, Value>>,
    more: Vec<(N, Value)>,
) -> Option<Map<String, Value>> {
    if more.is_empty() {
        return object;
    }
    let mut object = object.unwrap_or_default();
    for (name, value) in more {
        object.entry(name).or_insert(value);
    }
    Some(object)
}

fn object(fields: Option<Map<String, Value>>) -> (Option<Struct>, String) {
    fields.map(into_exact).map_or_else(Default::default, |(fields, text)| (Some(fields), text))
}

/// Whether `name` merely repeats an event type that takes no name, as some libraries send it.
fn repeats_kind(name: &str, kind: EventType) -> bool {
    let has_names = matches!(kind, EventType::Track | EventType::Page | EventType::Screen);
    !has_names && event_type(name).is_ok_and(|named| named == kind)
}

/// Parses the name of an event type, such as `track`.
pub fn event_type(name: &str) -> Result<EventType, CallError> {
    let word = name.trim().to_ascii_uppercase();
    EventType::from_str_name(&format!("EVENT_TYPE_{}", word.trim_start_matches("EVENT_TYPE_")))
        .filter(|kind| *kind != EventType::Unspecified)
        .ok_or_else(|| CallError::UnknownType { name: name.to_owned() })
}

/// Parses an id from a string or a number. A blank id gives `None`.
fn id(name: &str, value: Value) -> Result<Option<String>, CallError> {
    let id = match value {
        Value::String(text) => text,
        Value::Number(number) if number.is_f64() => {
            return Err(CallError::FloatId { field: name.to_owned(), number });
        }
        Value::Number(number) => number.to_string(),
        other => return Err(CallError::wrong_type(name, other, "a string")),
    };
    Ok(Some(id).filter(|id| !id.trim().is_empty()))
}

fn text(name: &str, value: Value) -> Result<String, CallError> {
    match value {
        Value::String(text) => Ok(text),
        Value::Number(number) => Ok(number.to_string()),
        other => Err(CallError::wrong_type(name, other, "a string")),
    }
}

fn flag(name: &str, value: &Value) -> Result<bool, CallError> {
    match value {
        Value::Bool(flag) => Ok(*flag),
        Value::String(text) if text.eq_ignore_ascii_case("true") => Ok(true),
        Value::String(text) if text.is_empty() || text.eq_ignore_ascii_case("false") => Ok(false),
        other => Err(CallError::wrong_type(name, other.clone(), "true or false")),
    }
}

fn fields(name: &str, value: Value) -> Result<Map<String, Value>, CallError> {
    match value {
        Value::Object(fields) => Ok(fields),
        // PHP serialises an empty object as an empty list.
        Value::Array(items) if items.is_empty() => Ok(Map::new()),
        other => Err(CallError::wrong_type(name, other, "an object, such as {\"total\": 8}")),
    }
}

#[cfg(test)]
mod tests;
