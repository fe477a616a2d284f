//! A customer's backlog: the events that are stored but not yet applied, because the customer is parked (their
//! decisions are suspended).
//!
//! Key: kind 0x22, the customer, 0x00 and a sequence number (u64, big endian). A customer's numbers have no gaps.
//! Value: layout version 1.

use std::collections::BTreeMap;
use std::ops::Range;

use baton_model::event::Event;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{read_range, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::layout_struct;

/// An event in a customer's backlog.
#[derive(Debug, Clone, PartialEq)]
pub struct BacklogEvent {
    /// When the event arrived.
    pub received_at: Timestamp,
    /// The event as it was received.
    pub event: Event,
}

layout_struct!(BacklogEvent { received_at, event });

/// Returns the write that stores a backlog event, or deletes it if `event` is `None`.
pub fn backlog_event_write(customer: &CustomerId, number: u64, event: Option<&BacklogEvent>) -> RowWrite {
    let key = event_key(customer, number);
    event.map_or_else(|| RowWrite { key: key.clone(), value: None }, |event| write(key.clone(), event))
}

/// Reads the customer's backlog events in the range `numbers`, oldest first.
pub fn backlog_events(
    records: &dyn Records,
    customer: &CustomerId,
    numbers: Range<u64>,
) -> Result<Vec<BacklogEvent>, ReadRowError> {
    let range = KeyRange::between(event_key(customer, numbers.start), event_key(customer, numbers.end));
    read_range(records, range, "deferred event").collect()
}

/// Returns the range of sequence numbers in the customer's backlog.
pub fn backlog(records: &dyn Records, customer: &CustomerId) -> Result<Range<u64>, ReadRowError> {
    let mut rows = records.range(KeyRange::prefix(key::customer_prefix(RowKind::Backlog, customer)));
    let Some(first) = rows.next().transpose()? else { return Ok(0..0) };
    let last = rows.next_back().transpose()?.map_or_else(|| first.key.clone(), |last| last.key);
    Ok(read_key(&first.key)?.1..read_key(&last)?.1 + 1)
}

/// Returns whether the id has a stored customer or a backlog.
pub fn is_known_customer(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadRowError> {
    Ok(super::has_customer(records, customer)? || !backlog(records, customer)?.is_empty())
}

/// Returns the range of sequence numbers of every non-empty backlog.
pub fn backlogs(records: &dyn Records) -> Result<BTreeMap<CustomerId, Range<u64>>, ReadRowError> {
    let mut rest = KeyRange::prefix(key::prefix(RowKind::Backlog));
    let mut by_customer = BTreeMap::new();
    while let Some(first) = records.range(rest.clone()).next().transpose()? {
        let (customer, _) = read_key(&first.key)?;
        rest = rest.after(event_key(&customer, u64::MAX));
        by_customer.insert(customer.clone(), backlog(records, &customer)?);
    }
    Ok(by_customer)
}

fn event_key(customer: &CustomerId, number: u64) -> Bytes {
    let mut key = key::customer_prefix(RowKind::Backlog, customer);
    key.extend_from_slice(&number.to_be_bytes());
    key.into()
}

fn read_key(key: &[u8]) -> Result<(CustomerId, u64), MalformedKeyError> {
    let read = || {
        let (customer, end) = key::take_customer(key, key::prefix(RowKind::Backlog).len())?;
        Some((customer, u64::from_be_bytes(key.get(end..)?.try_into().ok()?)))
    };
    read().ok_or_else(|| MalformedKeyError::new("deferred event", key))
}
