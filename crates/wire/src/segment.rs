//! Events as the client libraries of Segment, RudderStack and Jitsu write them, and as JSON with the names of the contract: a JSON object →
//! `baton.v1.Event`.
//!
//! Names of fields count in any spelling: `userId`, `user_id`, `UserID`. What nobody knows here is never a reason to refuse an event: it
//! is kept in `context`, but for what the libraries tell their own servers.

mod calls;
mod request;
mod time;

use baton_model::identity::VISITOR_PREFIX;
use prost_types::Struct;
use serde_json::{Map, Value};

use crate::json::into_exact;
use crate::pb::v1::{Event, EventType};

pub use calls::calls;
pub use request::{CALL_BYTES_MAX, Call, Endpoint, Request, as_json};

/// What libraries tell their own servers: who may write, where else an event goes, what they are.
const FOR_SERVERS: [&str; 7] = ["writekey", "integrations", "metadata", "channel", "version", "projectid", "sourceid"];

/// What a JSON object says, field by field.
#[derive(Debug, Default)]
struct Said {
    customer_id: Option<String>,
    /// Who it is until somebody knows.
    anonymous_id: Option<String>,
    message_id: Option<String>,
    kind: Option<EventType>,
    /// What happened.
    event: Option<String>,
    /// The page or screen, or what happened.
    name: Option<String>,
    times: time::Times,
    historical: bool,
    properties: Option<Map<String, Value>>,
    context: Option<Map<String, Value>>,
    traits: Option<Map<String, Value>>,
    /// Fields of the call that Segment's servers put among the properties, with their names there.
    asides: Vec<(&'static str, Value)>,
    /// What has no meaning here.
    others: Vec<(String, Value)>,
}

/// The event that a JSON object says. The error names the field and says what to write instead.
pub fn event(object: Map<String, Value>) -> Result<Event, String> {
    let mut call = Said::default();
    for (name, value) in object {
        if !value.is_null() {
            call.take(name, value)?;
        }
    }
    call.event()
}

/// Takes away whatever says that field of an event, such as `customer_id`, so that something else can.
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

/// Whether a field of that name has a meaning of its own.
pub fn is_field(name: &str) -> bool {
    let mut call = Said::default();
    call.take(name.to_owned(), Value::Bool(true)).is_err() || call.others.is_empty()
}

/// The name of a field whatever its spelling.
pub fn folded(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

impl Said {
    fn take(&mut self, name: String, value: Value) -> Result<(), String> {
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
            "groupid" => self.asides.push(("group_id", value)),
            "previousid" => self.asides.push(("previous_id", value)),
            "category" => self.asides.push(("category", value)),
            folded if FOR_SERVERS.contains(&folded) => {}
            _ => self.others.push((name, value)),
        }
        Ok(())
    }

    /// RudderStack's library for Python says what is known of a customer in the context alone.
    fn traits_of_identify(&mut self) {
        if self.traits.is_none()
            && let Some(Value::Object(traits)) = self.context.as_mut().and_then(|context| context.remove("traits"))
        {
            self.traits = Some(traits);
        }
    }

    fn event(mut self) -> Result<Event, String> {
        // A visitor's event also has the plain id as its customer, for nodes that do not know visitors.
        let (customer_id, anonymous_id) = match (self.customer_id.take(), self.anonymous_id.take()) {
            (None, Some(id)) => (Some(id.clone()), Some(format!("{VISITOR_PREFIX}{id}"))),
            (customer_id, id) => (customer_id, id.map(|id| id.trim_start_matches(VISITOR_PREFIX).to_owned())),
        };
        let customer_id = customer_id.ok_or("the event has no customer id: set `customer_id` or `userId`")?;
        let name = self.event.take().or(self.name.take());
        let is_identify = name.is_none() && self.traits.is_some() && self.properties.is_none();
        let kind = self.kind.unwrap_or(if is_identify { EventType::Identify } else { EventType::Track });
        if kind == EventType::Identify {
            self.traits_of_identify();
        }
        let (timestamp, sent_at) = self.times.said();
        let (properties, properties_json) = object(with(self.properties, self.asides));
        let (context, context_json) = object(with(self.context, self.others));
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

/// The object with more fields; its own ones stay.
fn with<N: Into<String>>(object: Option<Map<String, Value>>, more: Vec<(N, Value)>) -> Option<Map<String, Value>> {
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

/// Whether an event of a type that has no names says the type once more, as some libraries do.
fn repeats_kind(name: &str, kind: EventType) -> bool {
    let has_names = matches!(kind, EventType::Track | EventType::Page | EventType::Screen);
    !has_names && event_type(name) == Ok(kind)
}

/// The type by its name, such as `track`.
pub fn event_type(name: &str) -> Result<EventType, String> {
    let word = name.trim().to_ascii_uppercase();
    EventType::from_str_name(&format!("EVENT_TYPE_{}", word.trim_start_matches("EVENT_TYPE_")))
        .filter(|kind| *kind != EventType::Unspecified)
        .ok_or_else(|| format!("unknown event type `{name}`: expected track, identify, page, screen, group or alias"))
}

/// An id, which may be written as a number. A blank one is none.
fn id(name: &str, value: Value) -> Result<Option<String>, String> {
    let id = match value {
        Value::String(text) => text,
        Value::Number(number) if number.is_f64() => {
            return Err(format!(
                "`{name}` is the number {number}, which may have lost digits: send it as a string, in quotes"
            ));
        }
        Value::Number(number) => number.to_string(),
        other => return Err(format!("`{name}` is {other}: expected a string")),
    };
    Ok(Some(id).filter(|id| !id.trim().is_empty()))
}

fn text(name: &str, value: Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text),
        Value::Number(number) => Ok(number.to_string()),
        other => Err(format!("`{name}` is {other}: expected a string")),
    }
}

fn flag(name: &str, value: &Value) -> Result<bool, String> {
    match value {
        Value::Bool(flag) => Ok(*flag),
        Value::String(text) if text.eq_ignore_ascii_case("true") => Ok(true),
        Value::String(text) if text.is_empty() || text.eq_ignore_ascii_case("false") => Ok(false),
        other => Err(format!("`{name}` is {other}: expected true or false")),
    }
}

fn fields(name: &str, value: Value) -> Result<Map<String, Value>, String> {
    match value {
        Value::Object(fields) => Ok(fields),
        // PHP writes an empty object so.
        Value::Array(items) if items.is_empty() => Ok(Map::new()),
        other => Err(format!("`{name}` is {other}: expected an object, such as {{\"total\": 8}}")),
    }
}

#[cfg(test)]
mod tests;
