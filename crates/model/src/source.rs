//! The input and the reading progress of sources. A *source* maps webhook requests, or the records of a Kafka or NATS
//! partition, to events. One payload can contain several *items*.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use bytes::Bytes;
use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use crate::ids::{DefinitionsVersion, ShardId};
use crate::redaction::Masked;
use crate::text_id::{CustomerId, SourceId};

/// One request to a webhook, or one record of a partition.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SourcePayload {
    /// Its offset in the partition; 0 for a request.
    pub offset: u64,
    /// A unique id, which stays the same when the payload is redelivered.
    pub name: String,
    /// When the broker got it.
    pub at: Option<Timestamp>,
    /// The headers, by lower-case name.
    pub headers: BTreeMap<String, String>,
    /// The key of a Kafka record, or the subject of a NATS message.
    pub key: Option<String>,
    /// The decompressed body.
    pub body: Bytes,
}

impl SourcePayload {
    /// Returns the record's offset and time.
    pub fn stamp(&self) -> RecordStamp {
        RecordStamp { offset: self.offset, millis: self.at.map_or(0, Timestamp::as_millisecond) }
    }
}

impl fmt::Debug for SourcePayload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SourcePayload")
            .field("name", &self.name)
            .field("body", &Masked(&self.body))
            .finish_non_exhaustive()
    }
}

/// Why an item did not become an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SkippedItemKind {
    /// None of the source's mappings matches the item.
    Unmatched,
    /// The item cannot be parsed, has no customer, or was rejected.
    SetAside,
}

/// A sample of input that did not become an event, kept for troubleshooting the source.
#[derive(Clone, PartialEq, Eq)]
pub struct SkippedItem {
    /// Whether the item was unmatched or set aside.
    pub kind: SkippedItemKind,
    /// When the item arrived.
    pub at: Timestamp,
    /// The offset of the broker record; `None` for a webhook request.
    pub offset: Option<u64>,
    /// Why the item was skipped.
    pub reason: String,
    /// The start of the payload, or of the item if it is not the payload's first.
    pub excerpt: String,
}

impl SkippedItem {
    /// The number of samples of each kind that are kept per partition, or per webhook and node.
    pub const SAMPLES_MAX: usize = 5;

    /// Appends `newer` to `samples`, which are ordered oldest first. It evicts the oldest sample of a kind that is at
    /// its limit.
    pub fn add_samples(samples: &mut Vec<Self>, newer: impl IntoIterator<Item = Self>) {
        for item in newer {
            let mut same_kind = samples.iter().enumerate().filter(|(_, known)| known.kind == item.kind);
            if let Some((oldest, _)) = same_kind.next().filter(|_| same_kind.count() + 1 >= Self::SAMPLES_MAX) {
                samples.remove(oldest);
            }
            samples.push(item);
        }
    }
}

impl fmt::Debug for SkippedItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SkippedItem").field("kind", &self.kind).field("offset", &self.offset).finish_non_exhaustive()
    }
}

/// Counts the payloads of a source and their outcomes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SourceCounts {
    /// Requests or records.
    pub payloads: u64,
    /// Events that are durably stored, including duplicates.
    pub events: u64,
    /// Items that no mapping matches.
    pub unmatched: u64,
    /// Payloads, items and events that were set aside.
    pub set_aside: u64,
}

impl AddAssign for SourceCounts {
    fn add_assign(&mut self, other: Self) {
        self.payloads += other.payloads;
        self.events += other.events;
        self.unmatched += other.unmatched;
        self.set_aside += other.set_aside;
    }
}

/// A partition as one source reads it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionId {
    /// The source that reads the partition.
    pub source: SourceId,
    /// The connection and the topic or stream, as `shop/orders`.
    pub topic: String,
    /// The partition number, from 0.
    pub number: u32,
}

impl PartitionId {
    /// Returns the shard that keeps its offset in a new cluster. When that shard is split, the offset goes to the first
    /// of the two new shards.
    pub fn initial_shard(&self, shard_count: u32) -> ShardId {
        let first = xxh3_64(format!("{}/{}", self.source, self.topic).as_bytes()) >> 32;
        ShardId(u32::try_from((first + u64::from(self.number)) % u64::from(shard_count)).unwrap_or(0))
    }
}

/// How far a partition is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionProgress {
    /// The partition.
    pub partition: PartitionId,
    /// Every event of the records before this offset is durable.
    pub next: u64,
    /// Covers the records from `next` on whose events may already have been sent.
    pub pin: Option<ReplayPin>,
    /// The counts for the records before `next`.
    pub counts: SourceCounts,
    /// The most recent loss of unread records.
    pub loss: Option<RecordLoss>,
    /// Identifies the topic that the offsets belong to; `None` until a record was seen, and before data format 8.
    pub mark: Option<PartitionWatermark>,
}

/// The offset and time of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordStamp {
    /// Its offset.
    pub offset: u64,
    /// Its time in milliseconds since 1970; 0 if it has none.
    pub millis: i64,
}

/// The newest records seen in a partition. It detects a topic that was recreated under the same name, which reuses
/// offsets for records with other times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionWatermark {
    /// The last record.
    pub last: RecordStamp,
    /// The latest time of any record. Kafka's producers choose the times, so it need not be that of the last record.
    pub latest_millis: i64,
}

impl PartitionWatermark {
    /// Returns the watermark after the record `last` was read.
    pub fn after(earlier: Option<Self>, last: RecordStamp) -> Self {
        Self { last, latest_millis: earlier.map_or(last.millis, |mark| mark.latest_millis.max(last.millis)) }
    }
}

/// Fixes the inputs of the mapping, so that records give the same events when they are read again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplayPin {
    /// The pin applies to the records before this offset.
    pub until: u64,
    /// The version of the documents that maps the records.
    pub version: DefinitionsVersion,
    /// The results of the customer lookups.
    pub found: ResolvedCustomers,
}

/// Maps `(record offset, index of the event in the record)` to the event's customer, or to `None` if the event was set
/// aside.
pub type ResolvedCustomers = BTreeMap<(u64, u32), Option<CustomerId>>;

/// Records that the broker removed before they were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordLoss {
    /// When that was noticed.
    pub at: Timestamp,
    /// How many offsets were skipped; 0 if the topic was recreated, since the number is unknown then.
    pub records: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_are_limited_per_kind() {
        let item = |kind, offset| SkippedItem {
            kind,
            at: Timestamp::UNIX_EPOCH,
            offset: Some(offset),
            reason: String::new(),
            excerpt: String::new(),
        };
        let mut samples = vec![item(SkippedItemKind::SetAside, 0)];
        SkippedItem::add_samples(&mut samples, (1..=20).map(|offset| item(SkippedItemKind::Unmatched, offset)));
        assert_eq!(samples.iter().filter_map(|sample| sample.offset).collect::<Vec<_>>(), [0, 16, 17, 18, 19, 20]);
    }
}
