//! The documents of the simulation: a journey with an immediate and a delayed message, and quiet hours.

use std::sync::Arc;

use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::event::{Event, EventKind};
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{CustomerId, EventName, MessageId};
use baton_model::value::{EncodedFields, Fields, Value};

/// The start of a simulation, shortly before the quiet hours.
pub(super) const START: &str = "2024-01-08T20:59:40Z";

pub(super) const SENDS_PER_EVENT: usize = 2;

const DOCUMENTS: &str = "kind: Channel
id: app
type: webhook
---
kind: Topic
id: news
default: subscribed
---
kind: Template
id: note
subject: Hello
text: Hello
---
kind: Policy
id: nights
applies_to: all
checks:
  - quiet_hours: {from: \"21:00\", to: \"21:01\"}
---
kind: Journey
id: greetings
category: service
topic: news
entry: {event: Signed Up, key: event.properties.key}
reentry: {max_concurrent: 50}
steps:
  - {id: now, message: {channel: app, template: note}}
  - {id: wait, delay: {for: PT30S}}
  - {id: later, message: {channel: app, template: note}}
";

/// Returns the library of documents after each publish, oldest first.
pub(super) fn libraries() -> Vec<Arc<DefinitionsLibrary>> {
    publish(DOCUMENTS)
}

/// Publishes documents twice, and returns the library after each time.
pub(super) fn publish(documents: &str) -> Vec<Arc<DefinitionsLibrary>> {
    let parsed = baton_journey::parse(&SourceText::new("simulation.yaml", documents)).expect("the documents parse");
    let retention = "400d".parse().expect("the duration is valid");
    let mut library = DefinitionsLibrary::new();
    let mut publish = |number| {
        let version = DefinitionsVersion(number);
        let definitions = baton_journey::publish(&parsed, version, retention).expect("the documents validate");
        library.insert(Arc::new(definitions));
        Arc::new(library.clone())
    };
    vec![publish(1), publish(2)]
}

/// Returns an event that starts the journey.
pub(super) fn sign_up(message: &MessageId) -> Event {
    Event {
        message_id: message.clone(),
        former_message_id: None,
        origin: None,
        kind: EventKind::Track,
        name: EventName::new("Signed Up").expect("the name is valid"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: EncodedFields::from_iter([("key".to_owned(), Value::from(message.as_str()))]),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}

pub(super) fn customer(number: usize) -> CustomerId {
    CustomerId::new(&format!("customer-{number}")).expect("the id is valid")
}

pub(super) fn message(client: usize, number: usize) -> MessageId {
    MessageId::new(&format!("m{client}-{number}")).expect("the id is valid")
}
