//! The entries of a shard's change feed, and their redaction after a customer is erased.
//!
//! An erasure writes a marker: kind 0x72 and the customer, with the erasure's feed position as the value. Readers hide
//! the customer's earlier entries, because a returning customer may reuse the input numbers that they refer to. The
//! next scrub (the removal of erased data from disk) redacts those entries and deletes the marker.

use std::ops::Range;

use baton_customer::{FeedItem, MessageState, PermissionState};
use baton_model::erasure::ErasureId;
use baton_model::feed::FeedPosition;
use baton_model::ids::{Slot, WorkspaceId};
use baton_model::send::{MessageEngagement, OutboundMessage};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::FeedBatch;
use crate::records::cluster::{VERSION, get, write};
use crate::records::key::{self, RowKind};
use crate::records::layout::{ByteReader, Layout, MalformedDataError, decode_row, layout_enum, layout_struct};
use crate::records::{ReadRowError, profile};

/// About how many entries one step of a scrub reads, which limits the size of its batch.
const REDACT_BATCH_ENTRIES: usize = 2_000;

/// The changes of one decision.
#[derive(Debug, Clone, PartialEq)]
pub struct CustomerFeedEntry {
    /// The customer who changed.
    pub subject: FeedSubject,
    /// The time of the decision.
    pub at: Timestamp,
    /// The changes.
    pub items: Vec<FeedItem>,
}

/// The customer of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FeedSubject {
    /// The customer's id.
    Customer(CustomerId),
    /// The keyed hash that replaces the id after a scrub.
    Redacted(ErasureId),
}

layout_struct!(CustomerFeedEntry { subject, at, items });
layout_enum!(FeedSubject { 1 => Customer(id), 2 => Redacted(id) });
layout_enum!(FeedItem {
    1 => Event(input),
    2 => Outcome(input),
    3 => Message(state),
    4 => Permissions(state),
    5 => Profile,
    6 => SegmentEntered(segment),
    7 => SegmentLeft(segment),
    8 => JourneyEntered(enrolled),
    9 => JourneyExited { enrolled, reason, goal },
    10 => Merged(index),
    11 => MergedInto,
    12 => Erased,
    13 => Eligibility,
    14 => Conversation(input),
});

impl FeedSubject {
    /// Returns the customer's hash slot, which determines their shard.
    pub fn slot(&self) -> Slot {
        match self {
            Self::Customer(id) => Slot::for_customer(WorkspaceId(0), id),
            Self::Redacted(id) => id.slot,
        }
    }
}

/// Returns the writes that store a batch's entries, and a marker for each erasure among them.
pub fn batch_writes(position: FeedPosition, written_at: Timestamp, entries: Vec<CustomerFeedEntry>) -> Vec<RowWrite> {
    let mut writes = Vec::new();
    for (index, entry) in (0..).zip(&entries) {
        if let (FeedSubject::Customer(id), [FeedItem::Erased]) = (&entry.subject, &entry.items[..]) {
            writes.push(write(marker_key(id), &FeedPosition { index, ..position }));
        }
    }
    writes.extend((!entries.is_empty()).then(|| super::batch_write(position, written_at, entries)));
    writes
}

/// Reads the batches starting at `from`. After a shard split, they include entries for customers of the sibling shard.
pub fn batches(
    records: &dyn Records,
    from: FeedPosition,
) -> impl Iterator<Item = Result<FeedBatch<CustomerFeedEntry>, ReadRowError>> {
    super::batches(records, from)
}

/// Returns the position of the customer's latest erasure, unless a scrub has already redacted their entries.
pub fn erased_at(records: &dyn Records, id: &CustomerId) -> Result<Option<FeedPosition>, ReadRowError> {
    get(records, &marker_key(id), "feed erasure")
}

/// Redacts the next batches in `positions`, for the erasures before `positions.end`. Returns the writes and the
/// position at which to continue.
///
/// This shard does not learn of the erasure of a customer outside its `slots`, or of an erasure while the feed was
/// off. Entries that could be affected by those are redacted too. No reader uses them.
pub fn redact(
    records: &dyn Records,
    positions: &Range<FeedPosition>,
    slots: &Range<Slot>,
    hash: impl Fn(&CustomerId) -> ErasureId,
) -> Result<(Vec<RowWrite>, FeedPosition), ReadRowError> {
    let state = super::state(records)?;
    let mut writes = Vec::new();
    let mut count = 0;
    for batch in batches(records, positions.start.max(state.trimmed)) {
        let FeedBatch { position, written_at, mut entries } = batch?;
        if count >= REDACT_BATCH_ENTRIES || position >= positions.end {
            return Ok((writes, position));
        }
        count += entries.len();
        let mut is_changed = false;
        for (index, entry) in (0..).zip(&mut entries) {
            let FeedSubject::Customer(id) = &entry.subject else { continue };
            let is_covered = |erased| (FeedPosition { index, ..position }..positions.end).contains(&erased);
            let is_unused = !state.covers(position) || !slots.contains(&entry.subject.slot());
            if is_unused || erased_at(records, id)?.is_some_and(is_covered) {
                entry.subject = FeedSubject::Redacted(hash(id));
                entry.items.retain(|item| *item == FeedItem::Erased);
                is_changed = true;
            }
        }
        writes.extend(is_changed.then(|| super::batch_write(position, written_at, entries)));
    }
    Ok((writes, positions.end))
}

/// Returns the next batch of deletions for the markers of erasures before `before`.
pub fn marker_deletions(records: &dyn Records, before: FeedPosition) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut writes = Vec::new();
    for row in records.range(KeyRange::prefix(key::prefix(RowKind::FeedErasure))) {
        let row = row?;
        if decode_row(VERSION, &row.value).ok() < Some(before) {
            writes.push(RowWrite { key: row.key, value: None });
        }
        if writes.len() == REDACT_BATCH_ENTRIES {
            break;
        }
    }
    Ok(writes)
}

fn marker_key(id: &CustomerId) -> Bytes {
    key::customer_key(RowKind::FeedErasure, id, &[], &[])
}

/// Stored as the message, followed by the two delivery reports that the message's own layout omits.
impl Layout for MessageState {
    fn put(&self, out: &mut Vec<u8>) {
        let MessageEngagement { undelivered, unsubscribed, .. } = self.0.engagement.get();
        self.0.put(out);
        (undelivered, unsubscribed).put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let mut send = OutboundMessage::take(input)?;
        let (undelivered, unsubscribed) = Layout::take(input)?;
        send.engagement = MessageEngagement { undelivered, unsubscribed, ..send.engagement.get() }.into();
        Ok(Self(Box::new(send)))
    }
}

/// Stored as the `changed` field, followed by an encoded profile section.
impl Layout for PermissionState {
    fn put(&self, out: &mut Vec<u8>) {
        self.changed.put(out);
        Vec::from(profile::write_without_identity(&self.profile)).put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self { changed: Layout::take(input)?, profile: Box::new(profile::read(&Vec::take(input)?)?) })
    }
}
