//! A pre-encoded event, and the offsets of the bytes that differ between events.
//!
//! The variable fields have fixed lengths, so each further event costs only a copy and a few digits. A request is the
//! concatenation of its events, because that is how protobuf encodes a repeated field.

use baton_wire::pb::v1 as pb;
use bytes::BytesMut;
use prost::Message;

use crate::timestamp_formatter::{LENGTH, write_digits};

/// The placeholder for the event's number.
pub(crate) const NUMBER: &str = "111111111111";
/// The placeholder for the customer's number.
pub(crate) const CUSTOMER: &str = "22222222";
/// The placeholder for the event's timestamp.
pub(crate) const HAPPENED: &str = "3333-33-33T33:33:33.333333Z";
/// The placeholder for a timer's due time.
pub(crate) const DUE: &str = "4444-44-44T44:44:44.444444Z";

/// The values that replace the placeholders.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TemplateValues {
    pub number: u64,
    pub customer: u64,
    pub happened: [u8; LENGTH],
    pub due: [u8; LENGTH],
}

/// One kind of event in encoded form, with the offsets of each placeholder.
#[derive(Debug)]
pub(crate) struct EventTemplate {
    /// A request with this one event.
    bytes: Vec<u8>,
    numbers: Vec<usize>,
    customers: Vec<usize>,
    happened: Vec<usize>,
    due: Vec<usize>,
}

impl EventTemplate {
    /// Encodes an event that contains the placeholders above.
    pub(crate) fn new(event: pb::Event) -> Self {
        let request = pb::IngestRequest { events: vec![event], ..pb::IngestRequest::default() };
        let bytes = request.encode_to_vec();
        let offsets_of = |mark: &str| {
            let windows = bytes.windows(mark.len()).enumerate();
            windows.filter(|(_, window)| *window == mark.as_bytes()).map(|(at, _)| at).collect()
        };
        let numbers = offsets_of(NUMBER);
        let customers = offsets_of(CUSTOMER);
        let happened = offsets_of(HAPPENED);
        let due = offsets_of(DUE);
        Self { bytes, numbers, customers, happened, due }
    }

    /// Adds one event to a request.
    pub(crate) fn append_event(&self, values: &TemplateValues, request: &mut BytesMut) {
        let begin = request.len();
        request.extend_from_slice(&self.bytes);
        let event = &mut request[begin..];
        for at in &self.numbers {
            write_digits(&mut event[*at..at + NUMBER.len()], values.number);
        }
        for at in &self.customers {
            write_digits(&mut event[*at..at + CUSTOMER.len()], values.customer);
        }
        for at in &self.happened {
            event[*at..at + LENGTH].copy_from_slice(&values.happened);
        }
        for at in &self.due {
            event[*at..at + LENGTH].copy_from_slice(&values.due);
        }
    }
}
