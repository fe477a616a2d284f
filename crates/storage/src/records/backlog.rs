//! Events that wait for their parked customers.
//!
//! Keys: kind 0x22, the customer, 0x00 and a number (u64), big endian; those of a customer have no gaps. Values, layout version 1.

use std::collections::BTreeMap;
use std::ops::Range;

use baton_model::event::Event;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadError;
use super::cluster::{each, write};
use super::key::{self, Kind, MalformedKey};
use super::layout::layout_struct;

/// An event that waits.
#[derive(Debug, Clone, PartialEq)]
pub struct Deferred {
    /// When it came.
    pub received_at: Timestamp,
    /// As it came.
    pub event: Event,
}

layout_struct!(Deferred { received_at, event });
layout_struct!(Event {
    message_id,
    former_message_id,
    kind,
    name,
    client_timestamp,
    timestamp,
    sent_at,
    historical,
    properties,
    context,
    traits,
});

/// The row of an event that waits; with `None`, that it does no longer.
pub fn deferred_write(customer: &CustomerId, number: u64, deferred: Option<&Deferred>) -> RowWrite {
    let key = numbered(customer, number);
    deferred.map_or_else(|| RowWrite { key: key.clone(), value: None }, |deferred| write(key.clone(), deferred))
}

/// The events of those numbers that wait for a customer, oldest first.
pub fn deferred(records: &dyn Records, customer: &CustomerId, numbers: Range<u64>) -> Result<Vec<Deferred>, ReadError> {
    let range = KeyRange::between(numbered(customer, numbers.start), numbered(customer, numbers.end));
    each(records, range, "deferred event").collect()
}

/// The numbers of the events that wait for a customer.
pub fn backlog(records: &dyn Records, customer: &CustomerId) -> Result<Range<u64>, ReadError> {
    let mut rows = records.range(KeyRange::prefix(key::customer_prefix(Kind::Deferred, customer)));
    let Some(first) = rows.next().transpose()? else { return Ok(0..0) };
    let last = rows.next_back().transpose()?.map_or_else(|| first.key.clone(), |last| last.key);
    Ok(read_key(&first.key)?.1..read_key(&last)?.1 + 1)
}

/// Whether an id has a customer, or events that wait for one.
pub fn is_known(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadError> {
    Ok(super::has_customer(records, customer)? || !backlog(records, customer)?.is_empty())
}

/// The numbers of the waiting events of every customer who has some.
pub fn backlogs(records: &dyn Records) -> Result<BTreeMap<CustomerId, Range<u64>>, ReadError> {
    let mut rest = KeyRange::prefix(key::prefix(Kind::Deferred));
    let mut found = BTreeMap::new();
    while let Some(first) = records.range(rest.clone()).next().transpose()? {
        let (customer, _) = read_key(&first.key)?;
        rest = rest.after(numbered(&customer, u64::MAX));
        found.insert(customer.clone(), backlog(records, &customer)?);
    }
    Ok(found)
}

fn numbered(customer: &CustomerId, number: u64) -> Bytes {
    let mut key = key::customer_prefix(Kind::Deferred, customer);
    key.extend_from_slice(&number.to_be_bytes());
    key.into()
}

fn read_key(key: &[u8]) -> Result<(CustomerId, u64), MalformedKey> {
    let read = || {
        let (customer, end) = key::take_customer(key, key::prefix(Kind::Deferred).len())?;
        Some((customer, u64::from_be_bytes(key.get(end..)?.try_into().ok()?)))
    };
    read().ok_or_else(|| MalformedKey::new("deferred event", key))
}
