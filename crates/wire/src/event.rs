//! Converts between `baton.v1.Event` and [`CustomerEvent`]. Each event is validated on its own here. Duplicates and
//! events that are too old are detected later, in the customer's decision.

mod direct;

use std::fmt;

use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::identity::{ANONYMOUS_ID, VISITOR_PREFIX};
use baton_model::text_id::{CustomerId, EventName, MessageId, TextIdError};
use baton_model::time::to_millis;
use baton_model::value::{EncodedFields, Fields, weight};
use jiff::Timestamp;

use crate::fields::{self, FieldsFault};
use crate::instant;
use crate::limits::TIMESTAMP_BYTES_MAX;
use crate::pb::v1 as pb;

pub use self::direct::DirectRequest;

/// A valid event and its customer.
#[derive(Debug, Clone, PartialEq)]
pub struct CustomerEvent {
    /// The customer whom the event is about.
    pub customer: CustomerId,
    /// The event.
    pub event: Event,
}

/// The first invalid field of an event.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct EventError {
    /// The field of the event, such as `properties.cart.total`.
    pub field: String,
    /// What is wrong and what to write instead.
    pub message: String,
}

impl EventError {
    fn new(field: impl Into<String>, message: impl fmt::Display) -> Self {
        Self { field: field.into(), message: message.to_string() }
    }
}

/// The fields of a message before they are validated.
struct RawEvent<'a> {
    customer_id: &'a str,
    anonymous_id: &'a str,
    message_id: &'a str,
    former_message_id: &'a str,
    kind: i32,
    name: &'a str,
    timestamp: &'a str,
    sent_at: &'a str,
    historical: bool,
    properties: Result<EncodedFields, EventError>,
    context: Result<EncodedFields, EventError>,
    traits: Result<EncodedFields, EventError>,
}

impl<'a> RawEvent<'a> {
    fn from_pb(message: &'a pb::Event) -> Self {
        Self {
            customer_id: &message.customer_id,
            anonymous_id: &message.anonymous_id,
            message_id: &message.message_id,
            former_message_id: &message.former_message_id,
            kind: message.r#type,
            name: &message.name,
            timestamp: &message.timestamp,
            sent_at: &message.sent_at,
            historical: message.historical,
            properties: encode_object("properties", message.properties.as_ref(), &message.properties_json),
            context: encode_object("context", message.context.as_ref(), &message.context_json),
            traits: encode_object("traits", message.traits.as_ref(), &message.traits_json),
        }
    }

    fn validate(self, has_visitors: bool) -> Result<CustomerEvent, EventError> {
        let kind = kind(self.kind)?;
        let name = name(kind, trimmed(self.name))?;
        let timestamp = timestamp("timestamp", self.timestamp)?;
        let sent_at = parse_sent_at(self.sent_at)?;
        let mut event = Event {
            message_id: text_id("message_id", MessageId::new(trimmed(self.message_id)))?,
            kind,
            name,
            client_timestamp: timestamp.map(|_| self.timestamp.to_owned()),
            timestamp,
            sent_at,
            historical: self.historical,
            former_message_id: former_message_id(self.former_message_id)?,
            origin: None,
            properties: self.properties?,
            context: self.context?,
            traits: self.traits?.to_fields(),
        };
        event.origin = Some(EventOrigin::from_service(&event));
        check_weight(&event)?;

        let named = trimmed(self.customer_id);
        let anonymous_id = trimmed(self.anonymous_id);
        let mut customer =
            text_id("customer_id", CustomerId::new(if named.is_empty() { anonymous_id } else { named }))?;
        let is_visitor = named.is_empty() || anonymous_id.strip_prefix(VISITOR_PREFIX).map(trimmed) == Some(named);
        if has_visitors && is_visitor {
            customer = text_id("anonymous_id", CustomerId::of_visitor(customer.as_str()))?;
        } else if has_visitors && !anonymous_id.is_empty() && matches!(kind, EventKind::Identify | EventKind::Alias) {
            event.context = event.context.with(ANONYMOUS_ID, anonymous_id.into());
            check_weight(&event)?;
        }
        Ok(CustomerEvent { customer, event })
    }
}

impl TryFrom<pb::Event> for CustomerEvent {
    type Error = EventError;

    fn try_from(message: pb::Event) -> Result<Self, EventError> {
        Self::parse(message, false)
    }
}

impl From<CustomerEvent> for pb::Event {
    fn from(event: CustomerEvent) -> Self {
        event.into_pb(object_to_pb)
    }
}

impl CustomerEvent {
    /// Parses a message for a cluster in which visitors do or do not have their own ids.
    #[expect(clippy::needless_pass_by_value, reason = "the signature is part of the public API")]
    pub fn parse(message: pb::Event, has_visitors: bool) -> Result<Self, EventError> {
        RawEvent::from_pb(&message).validate(has_visitors)
    }

    /// The message for another node. Its objects are JSON text, because a `Struct` takes up to 80 times the memory.
    pub fn into_forwarded(self) -> pb::Event {
        self.into_pb(|object| {
            let text = || serde_json::to_string(object).expect("field names are strings");
            (None, if object.is_empty() { String::new() } else { text() })
        })
    }

    fn into_pb(self, object: fn(&Fields) -> (Option<prost_types::Struct>, String)) -> pb::Event {
        let Self { customer, event } = self;
        let timestamp = event.client_timestamp.or_else(|| event.timestamp.map(|instant| instant.to_string()));
        let (properties, properties_json) = object(&event.properties.to_fields());
        let (context, context_json) = object(&event.context.to_fields());
        let (traits, traits_json) = object(&event.traits);
        pb::Event {
            customer_id: customer.to_string(),
            message_id: event.message_id.to_string(),
            r#type: kind_to_pb(event.kind).into(),
            name: name_to_pb(event.kind, &event.name),
            timestamp: timestamp.unwrap_or_default(),
            sent_at: event.sent_at.map_or_default(|instant| instant.to_string()),
            properties,
            context,
            traits,
            historical: event.historical,
            properties_json,
            context_json,
            traits_json,
            former_message_id: event.former_message_id.map_or_default(|id| id.to_string()),
            anonymous_id: String::new(),
        }
    }
}

/// Converts an event kind to its protobuf enum.
pub(crate) fn kind_to_pb(kind: EventKind) -> pb::EventType {
    match kind {
        EventKind::Track => pb::EventType::Track,
        EventKind::Identify => pb::EventType::Identify,
        EventKind::Page => pb::EventType::Page,
        EventKind::Screen => pb::EventType::Screen,
        EventKind::Group => pb::EventType::Group,
        EventKind::Alias => pb::EventType::Alias,
    }
}

/// Returns the protobuf `name`, which is empty if the kind implies it.
pub(crate) fn name_to_pb(kind: EventKind, name: &EventName) -> String {
    match kind {
        EventKind::Track | EventKind::Page | EventKind::Screen => name.to_string(),
        EventKind::Identify | EventKind::Group | EventKind::Alias => String::new(),
    }
}

/// Converts encoded fields to a `Struct`, or `None` if they are empty, and to JSON text if a number needs that to stay
/// exact.
pub(crate) fn encoded_fields_to_pb(object: &EncodedFields) -> (Option<prost_types::Struct>, String) {
    object_to_pb(&object.to_fields())
}

fn object_to_pb(object: &Fields) -> (Option<prost_types::Struct>, String) {
    ((!object.is_empty()).then(|| fields::to_pb(object)), fields::exact_text(object))
}

/// Trims whitespace, including non-breaking and zero-width spaces, which spreadsheets and forms leave around ids and
/// names.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}'))
}

fn kind(number: i32) -> Result<EventKind, EventError> {
    match pb::EventType::try_from(number) {
        Ok(pb::EventType::Track) => Ok(EventKind::Track),
        Ok(pb::EventType::Identify) => Ok(EventKind::Identify),
        Ok(pb::EventType::Page) => Ok(EventKind::Page),
        Ok(pb::EventType::Screen) => Ok(EventKind::Screen),
        Ok(pb::EventType::Group) => Ok(EventKind::Group),
        Ok(pb::EventType::Alias) => Ok(EventKind::Alias),
        Ok(pb::EventType::Unspecified) => {
            Err(EventError::new("type", "missing value: expected an event type such as EVENT_TYPE_TRACK"))
        }
        Err(_) => Err(EventError::new("type", format!("unknown event type {number}: expected 1 (TRACK) to 6 (ALIAS)"))),
    }
}

/// A track event must have a name, a page or screen may; the others are named after their kind.
fn name(kind: EventKind, text: &str) -> Result<EventName, EventError> {
    let named_by_kind = matches!(kind, EventKind::Identify | EventKind::Group | EventKind::Alias);
    if named_by_kind && !text.is_empty() {
        let message = format!("`{text}` has no effect on this event type: omit the name, or use EVENT_TYPE_TRACK");
        return Err(EventError::new("name", message));
    }
    if kind == EventKind::Track && text.is_empty() {
        return Err(EventError::new("name", "a track event needs a name, such as `Order Completed`"));
    }
    let text = if text.is_empty() { kind.name() } else { text };
    text_id("name", EventName::new(text))
}

fn former_message_id(text: &str) -> Result<Option<MessageId>, EventError> {
    (!text.is_empty()).then(|| text_id("former_message_id", MessageId::new(text))).transpose()
}

fn parse_sent_at(text: &str) -> Result<Option<Timestamp>, EventError> {
    timestamp("sent_at", text)
}

/// Parses an RFC 3339 timestamp. An empty string gives `None`.
fn timestamp(field: &str, text: &str) -> Result<Option<Timestamp>, EventError> {
    if text.is_empty() {
        return Ok(None);
    }
    if text.len() > TIMESTAMP_BYTES_MAX {
        let message = format!(
            "too long ({} bytes): expected a timestamp of at most {TIMESTAMP_BYTES_MAX} bytes, such as \
             `2026-05-01T09:00:00Z`",
            text.len()
        );
        return Err(EventError::new(field, message));
    }
    match text.parse::<Timestamp>() {
        Ok(instant) if instant >= instant::earliest() => Ok(Some(to_millis(instant))),
        Ok(_) => Err(EventError::new(field, format!("`{text}` is before the year 1: omit the field"))),
        Err(_) => {
            let message = format!(
                "invalid timestamp `{text}`: expected an RFC 3339 date, time and offset, such as `2026-05-01T09:00:00Z`"
            );
            Err(EventError::new(field, message))
        }
    }
}

fn text_id<T>(field: &str, id: Result<T, TextIdError>) -> Result<T, EventError> {
    id.map_err(|error| EventError::new(field, error))
}

/// Encodes an object from its JSON `text` if that is set, and otherwise from its `Struct`.
fn encode_object(field: &str, object: Option<&prost_types::Struct>, text: &str) -> Result<EncodedFields, EventError> {
    let packed = match object {
        _ if !text.is_empty() => fields::pack_json(text),
        Some(object) => fields::pack(object),
        None => return Ok(EncodedFields::default()),
    };
    packed.map_err(|error| match error.fault {
        FieldsFault::NotJson { .. } => EventError::new(format!("{field}_json"), error.fault),
        FieldsFault::TooLarge => EventError::new(field, error.fault),
        _ => EventError::new(format!("{field}.{}", error.path), error.fault),
    })
}

/// Rejects an event that is too large, naming its largest field.
fn check_weight(event: &Event) -> Result<(), EventError> {
    let bytes = event.weight();
    if bytes <= Event::WEIGHT_MAX {
        return Ok(());
    }
    let properties = event.properties.weight();
    let context = event.context.weight();
    let parts = [("properties", properties), ("context", context), ("traits", weight(&event.traits))];
    let largest = parts.into_iter().max_by_key(|(_, bytes)| *bytes);
    let field = largest.map_or("properties", |(field, _)| field);
    let max = Event::WEIGHT_MAX;
    Err(EventError::new(
        field,
        format!("the event is too large ({bytes} bytes; the limit is {max}): omit fields that no rule uses"),
    ))
}

#[cfg(test)]
mod tests;
