//! Released sends: the rows by which a shard finds what to attempt.
//!
//! Key: kind 0x21 and the send's id. As many as are released and not ended. Value, layout version 2: whose send it is, its channel and its
//! category. Version 1 says only whose it is: it is read, and written for nodes that read no other. Version 3 is version 2 for an email with
//! attachments.
//!
//! The queue is not in the key, so a send has one key under every format, and is withdrawn by its id alone.

use std::collections::BTreeMap;

use baton_customer::{Customer, Decision};
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::queue::{QueueId, QueueSet};
use baton_model::send::Category;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::record_store::{KeyRange, Records};
use bytes::Bytes;

use super::layout::{MalformedDataError, layout_struct, read_row, row};
use super::{ReadError, key};

/// The layout this version writes.
const VERSION: u8 = 2;

const VERSION_ATTACHMENTS: u8 = 3;

/// Released sends with their customers, by queue and then by id.
pub type Queued = BTreeMap<QueueId, Vec<(SendId, CustomerId)>>;

/// At most `limit` released sends with their customers, by id.
pub fn outbox(records: &dyn Records, limit: usize) -> Result<Vec<(SendId, CustomerId)>, ReadError> {
    released(records).take(limit).collect()
}

/// Every released send with its customer, by id.
pub fn released(records: &dyn Records) -> impl Iterator<Item = Result<(SendId, CustomerId), ReadError>> + use<> {
    rows(records).map(|row| row.map(|(send, customer, _)| (send, customer)))
}

/// At most `limit` sends of each queue that is wanted. It is one pass over the rows, which ends early once all those queues have so many.
pub fn queued(records: &dyn Records, wanted: &QueueSet, limit: usize) -> Result<Queued, ReadError> {
    let mut queued = Queued::new();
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

/// Whether a send has its row.
pub fn is_released(records: &dyn Records, send: SendId) -> Result<bool, ReadError> {
    Ok(records.get(&key::outbox(send))?.is_some())
}

/// The queue that the row of a customer's send names, for nodes that read that format.
pub fn queue_of(customer: &Customer, decision: &Decision, send: SendId, format: DataFormat) -> QueueId {
    match customer.sections().ledger.get(send) {
        Some(send) if format >= DataFormat::ATTACHMENT_QUEUES && decision.with_attachments.contains(&send.id) => {
            QueueId::Attachments(send.kind.category, send.kind.channel.clone())
        }
        Some(send) if format >= DataFormat::OUTBOX_QUEUES => {
            QueueId::Named(send.kind.category, send.kind.channel.clone())
        }
        _ => QueueId::Unnamed,
    }
}

/// The row of a customer's send, for nodes that read that format.
pub(super) fn write(customer: &Customer, decision: &Decision, send: SendId, format: DataFormat) -> Bytes {
    match queue_of(customer, decision, send, format) {
        QueueId::Unnamed => row(1, customer.id()),
        QueueId::Attachments(category, channel) => {
            row(VERSION_ATTACHMENTS, &OutboxRow { customer: customer.id().clone(), channel, category })
        }
        QueueId::Named(category, channel) => {
            row(VERSION, &OutboxRow { customer: customer.id().clone(), channel, category })
        }
    }
}

/// The value of a row.
#[derive(Debug, PartialEq)]
pub(super) struct OutboxRow {
    customer: CustomerId,
    channel: ChannelId,
    category: Category,
}

layout_struct!(OutboxRow { customer, channel, category });

fn rows(records: &dyn Records) -> impl Iterator<Item = Result<(SendId, CustomerId, QueueId), ReadError>> + use<> {
    records.range(KeyRange::prefix(key::prefix(key::Kind::Outbox))).map(|row| {
        let row = row?;
        let (customer, queue) = read(&row.value).map_err(|cause| ReadError::row("outbox", &row.key, cause))?;
        Ok((key::read_outbox(&row.key)?, customer, queue))
    })
}

pub(super) fn read(row: &[u8]) -> Result<(CustomerId, QueueId), MalformedDataError> {
    if row.first() == Some(&1) {
        return Ok((read_row(1, row)?, QueueId::Unnamed));
    }
    if row.first() == Some(&VERSION_ATTACHMENTS) {
        let OutboxRow { customer, channel, category } = read_row(VERSION_ATTACHMENTS, row)?;
        return Ok((customer, QueueId::Attachments(category, channel)));
    }
    let OutboxRow { customer, channel, category } = read_row(VERSION, row)?;
    Ok((customer, QueueId::Named(category, channel)))
}
