//! Derives message ids from the content of events that have none. An export with more, fewer or reordered rows is
//! therefore still deduplicated.
//!
//! Nodes keep ids as long as events, so the derivation must never change.

use baton_wire::pb::google::{Kind, Struct, Value};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use xxhash_rust::xxh3::Xxh3;

use super::cell::trimmed;
use super::occurrences::OccurrenceCounter;

/// Gives the events of one file their ids.
pub(super) struct MessageIdGenerator {
    occurrences: OccurrenceCounter,
}

impl MessageIdGenerator {
    pub(super) fn new() -> Self {
        Self { occurrences: OccurrenceCounter::new() }
    }

    /// Assigns an id to an event that has none.
    pub(super) fn assign(&mut self, event: &mut pb::Event) {
        if !event.message_id.is_empty() {
            return;
        }
        let hash = hash(event);
        event.message_id = match self.occurrences.count(hash) {
            1 => format!("import-{hash:032x}"),
            count => format!("import-{hash:032x}.{count}"),
        };
    }
}

/// Hashes an event's content. When it was sent and whether it is historical are metadata, and are left out.
fn hash(event: &pb::Event) -> u128 {
    let mut hasher = Xxh3::new();
    // An instant is the same however it is written.
    let timestamp = event.timestamp.parse::<Timestamp>().map(|instant| instant.to_string());
    let timestamp = timestamp.as_ref().unwrap_or(&event.timestamp);
    // Nodes trim ids and names too.
    for text in [&event.customer_id, &event.name, timestamp] {
        add(&mut hasher, 's', trimmed(text).as_bytes());
    }
    add(&mut hasher, 'k', &event.r#type.to_be_bytes());
    for object in [&event.properties, &event.context, &event.traits] {
        add_object(&mut hasher, object.as_ref().unwrap_or(&Struct::default()));
    }
    hasher.digest128()
}

/// The kind and length go first, so that different values never make the same bytes.
fn add(hasher: &mut Xxh3, kind: char, bytes: &[u8]) {
    hasher.update(&[kind as u8]);
    hasher.update(&u64::try_from(bytes.len()).unwrap_or(u64::MAX).to_be_bytes());
    hasher.update(bytes);
}

/// Fields come in the order of their names.
fn add_object(hasher: &mut Xxh3, object: &Struct) {
    add(hasher, 'o', &u64::try_from(object.fields.len()).unwrap_or(u64::MAX).to_be_bytes());
    for (name, value) in &object.fields {
        add(hasher, 'f', name.as_bytes());
        add_value(hasher, value);
    }
}

fn add_value(hasher: &mut Xxh3, value: &Value) {
    match &value.kind {
        None | Some(Kind::NullValue(_)) => add(hasher, 'z', &[]),
        Some(Kind::BoolValue(value)) => add(hasher, 'b', &[u8::from(*value)]),
        // Adding zero turns -0 into 0.
        Some(Kind::NumberValue(number)) => add(hasher, 'n', &(number + 0.0).to_be_bytes()),
        Some(Kind::StringValue(text)) => add(hasher, 's', text.as_bytes()),
        Some(Kind::StructValue(object)) => add_object(hasher, object),
        Some(Kind::ListValue(list)) => {
            add(hasher, 'l', &u64::try_from(list.values.len()).unwrap_or(u64::MAX).to_be_bytes());
            list.values.iter().for_each(|value| add_value(hasher, value));
        }
    }
}
