//! The limits of the API. A request that exceeds one is refused with a message that names it.

use baton_model::value::encoded_bytes_min;
use prost_reflect::FieldDescriptor;

use crate::pb::v1::Event;

/// The maximum number of events in a batch: as many as fit in one Raft proposal, and few enough to process within one
/// deadline. A larger batch is refused before any event is processed.
pub const BATCH_EVENTS_MAX: usize = 1_000;

/// The most bytes of one request: the default of gRPC, which every client and proxy lets through. A larger request is
/// refused by the transport.
pub const REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The maximum size of a response, which Baton's own clients also accept. Reads are paged, so only a page of long
/// histories comes close.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// How deep objects and lists may be nested in the fields of an event. A deeper event is rejected.
pub const FIELDS_DEPTH_MAX: usize = baton_model::event::Event::NESTING_MAX;

/// No object of a request is larger than an event may be.
pub(crate) const OBJECT_BYTES_MAX: usize = baton_model::event::Event::WEIGHT_MAX;

/// The maximum size of a webhook request, before and after decompression. It equals the default record limit of Kafka
/// and NATS.
pub const PAYLOAD_BYTES_MAX: usize = 1 << 20;

/// The maximum length of a timestamp string, with room for a time zone annotation. Longer strings are rejected.
pub const TIMESTAMP_BYTES_MAX: usize = 64;

/// The page size if the request specifies none.
pub const PAGE_SIZE_DEFAULT: usize = 100;

/// The maximum page size, because a page is one response and one scan of rows. A larger size is refused.
pub const PAGE_SIZE_MAX: usize = 1_000;

/// The maximum length of a person's note on an action, such as why a customer is paused.
pub const NOTE_BYTES_MAX: usize = 1_024;

/// The size of a message on the wire, for crates that do not depend on prost.
pub fn encoded_bytes(message: &impl prost::Message) -> usize {
    message.encoded_len()
}

/// The default limit for a list or map in a request, such as the events of a simulation. It equals the number of events
/// kept per customer, and is checked before decoding.
pub const LIST_ENTRIES_MAX: usize = 10_000;

/// The most examples of a classifier, which all come in one request.
const EXAMPLES_MAX: usize = 50_000;

/// The most entries of a list or map in a request.
pub(crate) fn entries_max(field: &FieldDescriptor) -> usize {
    match field.full_name() {
        "baton.v1.IngestRequest.events" | "baton.v1.IngestStreamRequest.events" => BATCH_EVENTS_MAX,
        "baton.v1.FindCustomersRequest.addresses"
        | "baton.v1.FindMessagesRequest.provider_ids"
        | "baton.v1.ImportSuppressionsRequest.suppressions"
        | "baton.v1.ImportContactsRequest.contacts"
        | "baton.v1.UploadItemsRequest.items"
        | "baton.v1.UploadItemsRequest.removed" => PAGE_SIZE_MAX,
        "baton.v1.TrainRequest.examples" => EXAMPLES_MAX,
        // The total for all examples.
        "baton.v1.Example.labels" => 4 * EXAMPLES_MAX,
        _ => LIST_ENTRIES_MAX,
    }
}

/// Refuses a list or map with too many entries.
pub(crate) fn check_entries(field: &FieldDescriptor, count: usize) -> Result<(), String> {
    let max = entries_max(field);
    let entries = if field.name() == "events" { "events" } else { "entries" };
    if count > max { Err(format!("too many {entries} ({count}): send at most {max} in one request")) } else { Ok(()) }
}

/// Whether a JSON object has more values than fit into an event, so that parsing it would be wasted.
pub(crate) fn has_too_many_values(json: &str) -> bool {
    json.len() > OBJECT_BYTES_MAX && encoded_bytes_min(json) > OBJECT_BYTES_MAX
}

/// Returns the error for an object that [`has_too_many_values`].
pub(crate) fn too_many_values() -> String {
    format!("too many values to fit in {OBJECT_BYTES_MAX} bytes: send fewer fields and shorter lists")
}

/// Returns the encoded size of an event as an entry of [`IngestRequest::events`](crate::pb::v1::IngestRequest::events).
/// A request with only events has no other overhead.
pub fn bytes_in_request(event: &Event) -> usize {
    prost::encoding::message::encoded_len(2, event)
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::pb::v1::IngestRequest;

    #[test]
    fn a_request_is_as_long_as_its_events() {
        let event = |id: &str| Event { customer_id: id.repeat(200), message_id: id.to_owned(), ..Event::default() };
        let events = vec![event("a"), event(""), event("c")];
        let sum: usize = events.iter().map(bytes_in_request).sum();
        assert_eq!(IngestRequest { workspace: 0, store_if_parked: false, events }.encoded_len(), sum);
    }
}
