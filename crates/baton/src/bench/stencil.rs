//! An event that was encoded once, and the places in it that differ from event to event.
//!
//! All that differs has a fixed length, so a further event costs a copy and some digits, not an encoding. Bytes of a request
//! are those of its events one after the other: that is how protobuf writes a repeated field.

use baton_wire::pb::v1 as pb;
use bytes::BytesMut;
use prost::Message;

use super::instant_text::{LENGTH, digits};

/// What stands where the number of the event will be.
pub(super) const NUMBER: &str = "111111111111";
/// What stands where the number of the customer will be.
pub(super) const CUSTOMER: &str = "22222222";
/// What stands where it will be said when it happened.
pub(super) const HAPPENED: &str = "3333-33-33T33:33:33.333333Z";
/// What stands where it will be said when something is due.
pub(super) const DUE: &str = "4444-44-44T44:44:44.444444Z";

/// What is written over an event.
#[derive(Debug, Clone, Copy)]
pub(super) struct Values {
    pub number: u64,
    pub customer: u64,
    pub happened: [u8; LENGTH],
    pub due: [u8; LENGTH],
}

/// One kind of event.
#[derive(Debug)]
pub(super) struct Stencil {
    /// A request with this one event.
    bytes: Vec<u8>,
    numbers: Vec<usize>,
    customers: Vec<usize>,
    happened: Vec<usize>,
    due: Vec<usize>,
}

impl Stencil {
    /// Encodes an event in which the constants of this file stand for what differs.
    pub(super) fn of(event: pb::Event) -> Self {
        let request = pb::IngestRequest { events: vec![event], ..pb::IngestRequest::default() };
        let bytes = request.encode_to_vec();
        let places = |mark: &str| {
            let windows = bytes.windows(mark.len()).enumerate();
            windows.filter(|(_, window)| *window == mark.as_bytes()).map(|(at, _)| at).collect()
        };
        let numbers = places(NUMBER);
        let customers = places(CUSTOMER);
        let happened = places(HAPPENED);
        let due = places(DUE);
        Self { bytes, numbers, customers, happened, due }
    }

    /// Adds one event to a request.
    pub(super) fn stamp(&self, values: &Values, request: &mut BytesMut) {
        let begin = request.len();
        request.extend_from_slice(&self.bytes);
        let event = &mut request[begin..];
        for at in &self.numbers {
            digits(&mut event[*at..at + NUMBER.len()], values.number);
        }
        for at in &self.customers {
            digits(&mut event[*at..at + CUSTOMER.len()], values.customer);
        }
        for at in &self.happened {
            event[*at..at + LENGTH].copy_from_slice(&values.happened);
        }
        for at in &self.due {
            event[*at..at + LENGTH].copy_from_slice(&values.due);
        }
    }
}
