//! Converts a [`StoredEvent`] from a customer's history to `baton.v1.Event`.

use baton_model::history::StoredEvent;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;

use crate::event::{encoded_fields_to_pb, kind_to_pb, name_to_pb};
use crate::pb::v1 as pb;

/// Converts an event. Its `timestamp` is the one that the client sent, or else the time that Baton assigned.
pub fn to_pb(customer: &CustomerId, event: &StoredEvent) -> pb::Event {
    let (properties, properties_json) = encoded_fields_to_pb(&event.properties);
    let (context, context_json) = encoded_fields_to_pb(&event.context);
    pb::Event {
        customer_id: customer.to_string(),
        message_id: event.message_id.to_string(),
        r#type: kind_to_pb(event.kind).into(),
        name: name_to_pb(event.kind, &event.name),
        timestamp: event.client_timestamp.clone().unwrap_or_else(|| event.occurred_at.to_string()),
        properties,
        context,
        historical: event.historical,
        properties_json,
        context_json,
        ..pb::Event::default()
    }
}

/// Like [`to_pb`], but includes the traits that the event set.
pub fn with_traits(customer: &CustomerId, event: &StoredEvent, traits: &Fields) -> pb::Event {
    pb::Event {
        traits: (!traits.is_empty()).then(|| crate::fields::to_pb(traits)),
        traits_json: crate::fields::exact_text(traits),
        ..to_pb(customer, event)
    }
}
