//! A shard's outbox: one row for each message (*send*) that is released for delivery and not yet finished.
//!
//! Key: kind 0x21 and the send's id. Layout version 2 stores the customer, and the channel and category that select the
//! delivery queue. Version 1 stores only the customer, and names no queue. Version 3 has the fields
//! of version 2, and marks an email with attachments.
//!
//! The queue is not in the key, so a send has the same key in every format, and can be removed by its id alone.

use std::collections::BTreeMap;

use baton_customer::{Customer, Decision};
use baton_model::ids::SendId;
use baton_model::queue::{QueueId, QueueSet};
use baton_model::send::Category;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::record_store::{KeyRange, Records};
use bytes::Bytes;

use super::layout::{MalformedDataError, decode_row, encode_row, layout_struct};
use super::{ReadRowError, key};

/// The layout version that this release writes.
const VERSION: u8 = 2;

const VERSION_ATTACHMENTS: u8 = 3;

/// Released sends with their customers, by queue and then by id.
pub type QueuedSends = BTreeMap<QueueId, Vec<(SendId, CustomerId)>>;

/// Reads up to `limit` sends with their customers, ordered by id.
pub fn outbox(records: &dyn Records, limit: usize) -> Result<Vec<(SendId, CustomerId)>, ReadRowError> {
    released_sends(records).take(limit).collect()
}

/// Reads all sends with their customers lazily, ordered by id.
pub fn released_sends(
    records: &dyn Records,
) -> impl Iterator<Item = Result<(SendId, CustomerId), ReadRowError>> + use<> {
    rows(records).map(|row| row.map(|(send, customer, _)| (send, customer)))
}

/// Reads up to `limit` sends of each `wanted` queue in a single scan, which stops once all those queues are full.
pub fn queued_sends(records: &dyn Records, wanted: &QueueSet, limit: usize) -> Result<QueuedSends, ReadRowError> {
    let mut queued = QueuedSends::new();
    let mut full = 0;
    for row in rows(records) {
        let (send, customer, queue) = row?;
        if !wanted.contains(&queue) {
            continue;
        }
        let sends = queued.entry(queue).or_default();
        if sends.len() < limit {
            sends.push((send, customer));
            full += usize::from(sends.len() == limit);
        }
        if matches!(wanted, QueueSet::Only(queues) if queues.len() == full) {
            break;
        }
    }
    Ok(queued)
}

/// Counts the sends of each queue.
pub fn queue_lengths(records: &dyn Records) -> Result<BTreeMap<QueueId, usize>, ReadRowError> {
    let mut lengths = BTreeMap::new();
    for row in rows(records) {
        *lengths.entry(row?.2).or_default() += 1;
    }
    Ok(lengths)
}

/// Returns whether a send is in the outbox.
pub fn is_released(records: &dyn Records, send: SendId) -> Result<bool, ReadRowError> {
    Ok(records.get(&key::outbox(send))?.is_some())
}

/// Returns the queue that a send's row  specifies.
pub fn queue_of(customer: &Customer, decision: &Decision, send: SendId) -> QueueId {
    match customer.sections().ledger.get(send) {
        Some(send) if decision.with_attachments.contains(&send.id) => {
            QueueId::Attachments(send.kind.category, send.kind.channel.clone())
        }
        Some(send) => QueueId::Named(send.kind.category, send.kind.channel.clone()),
        None => QueueId::Unnamed,
    }
}

/// Encodes the value of a send's row.
pub(super) fn write(customer: &Customer, decision: &Decision, send: SendId) -> Bytes {
    match queue_of(customer, decision, send) {
        QueueId::Unnamed => encode_row(1, customer.id()),
        QueueId::Attachments(category, channel) => {
            encode_row(VERSION_ATTACHMENTS, &OutboxRow { customer: customer.id().clone(), channel, category })
        }
        QueueId::Named(category, channel) => {
            encode_row(VERSION, &OutboxRow { customer: customer.id().clone(), channel, category })
        }
    }
}

/// The value of a row in layout versions 2 and 3.
#[derive(Debug, PartialEq)]
pub(super) struct OutboxRow {
    customer: CustomerId,
    channel: ChannelId,
    category: Category,
}

layout_struct!(OutboxRow { customer, channel, category });

fn rows(records: &dyn Records) -> impl Iterator<Item = Result<(SendId, CustomerId, QueueId), ReadRowError>> + use<> {
    records.range(KeyRange::prefix(key::prefix(key::RowKind::Outbox))).map(|row| {
        let row = row?;
        let (customer, queue) = read(&row.value).map_err(|cause| ReadRowError::row("outbox", &row.key, cause))?;
        Ok((key::read_outbox(&row.key)?, customer, queue))
    })
}

pub(super) fn read(row: &[u8]) -> Result<(CustomerId, QueueId), MalformedDataError> {
    if row.first() == Some(&1) {
        return Ok((decode_row(1, row)?, QueueId::Unnamed));
    }
    if row.first() == Some(&VERSION_ATTACHMENTS) {
        let OutboxRow { customer, channel, category } = decode_row(VERSION_ATTACHMENTS, row)?;
        return Ok((customer, QueueId::Attachments(category, channel)));
    }
    let OutboxRow { customer, channel, category } = decode_row(VERSION, row)?;
    Ok((customer, QueueId::Named(category, channel)))
}
