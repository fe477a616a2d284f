//! The parts of an event that the compared systems use.

use std::time::SystemTime;

use baton_wire::json::from_value;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value, json};

/// A customer's event.
#[derive(Debug, Clone)]
pub struct Event {
    /// The id that the client assigned. A second event with this id is a duplicate.
    pub message_id: String,
    /// The customer's id.
    pub customer: String,
    /// The event's name.
    pub name: String,
    /// The event's time, in RFC 3339.
    pub happened: String,
    /// The customer's `plan` trait, if the event sets it.
    pub plan: Option<String>,
    /// The event's properties, traits and context.
    pub body: Value,
    /// Set if a message is to follow.
    pub message: Option<Message>,
}

/// The message that an event causes.
#[derive(Debug, Clone)]
pub struct Message {
    /// The event's sequence number, which is all that the sink reads.
    pub number: u64,
    /// When it is due; at once if there is none.
    pub due: Option<SystemTime>,
}

impl From<pb::Event> for Event {
    fn from(event: pb::Event) -> Self {
        let object = |object: Option<baton_wire::pb::google::Struct>| -> Map<String, Value> {
            let fields = object.map(|object| object.fields).unwrap_or_default();
            fields.iter().map(|(name, value)| (name.clone(), from_value(value))).collect()
        };
        let properties = object(event.properties);
        let traits = object(event.traits);
        let text = |fields: &Map<String, Value>, name| fields.get(name).and_then(Value::as_str).map(str::to_owned);
        let due = text(&properties, "due").and_then(|due| due.parse::<jiff::Timestamp>().ok()).map(SystemTime::from);
        let number = text(&properties, "number").and_then(|number| number.parse().ok());
        Self {
            message: number.map(|number| Message { number, due }),
            message_id: event.message_id,
            customer: event.customer_id,
            name: event.name,
            happened: event.timestamp,
            plan: text(&traits, "plan"),
            body: json!({"properties": properties, "traits": traits, "context": object(event.context)}),
        }
    }
}
