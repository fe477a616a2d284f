//! An event, as far as the peers look into it.

use std::time::SystemTime;

use baton_wire::json::from_value;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value, json};

/// What happened to a customer.
#[derive(Debug, Clone)]
pub struct Event {
    /// The client's name for it; a second event of this name is a repeat.
    pub message_id: String,
    /// Whose.
    pub customer: String,
    /// What happened.
    pub name: String,
    /// When, RFC 3339.
    pub happened: String,
    /// What it tells of the customer, if anything.
    pub plan: Option<String>,
    /// All the rest.
    pub body: Value,
    /// Set if a message is to follow.
    pub message: Option<Message>,
}

/// The message that an event causes.
#[derive(Debug, Clone)]
pub struct Message {
    /// The number of the event: all that the receiver wants to know.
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
