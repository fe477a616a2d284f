//! The registered consumers of the change feed, stored in the Raft group of the suppression list, and the encoding of
//! their cursors.
//!
//! Keys: kind 0x74 and the consumer's name. Kind 0x73 alone for the cluster's *incarnation*, a random number that no
//! backup contains. Values: layout version 1. Version 2 of a consumer adds its API key.

use std::ops::Range;

use baton_model::feed::{FeedCursor, FeedOrigin, PartitionCursor};
use baton_model::ids::Slot;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use crate::records::ReadRowError;
use crate::records::cluster::{VERSION, read_singleton, write};
use crate::records::key::{self, RowKind};
use crate::records::layout::{ByteReader, Layout, MalformedDataError, decode_row, encode_row, layout_struct};

/// The layout version of a consumer that is tied to an API key.
const WITH_KEY: u8 = 2;

/// A registered consumer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    /// The settings that the operator chose.
    pub settings: ConsumerSettings,
    /// The acknowledged cursor, encrypted. Empty for exports, and until all shards write their feeds.
    pub cursor: String,
    /// When the consumer is deleted unless it is renewed, by the wall clock.
    pub expires_at: Option<Timestamp>,
}

/// The settings of a consumer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConsumerSettings {
    /// The consumer's name.
    pub name: String,
    /// The provider to which Baton sends the changes.
    pub provider: Option<String>,
    /// The types of changes that the consumer receives. Empty means all.
    pub types: Vec<String>,
    /// How long entries are kept for the consumer.
    pub retention_seconds: u32,
    /// The name of the only API key that may acknowledge its changes.
    pub key: Option<String>,
}

layout_struct!(ConsumerRecord { settings, cursor, expires_at });
layout_struct!(ConsumerSettings { name, provider, types, retention_seconds } without { key });
layout_struct!(FeedCursor { origin, partitions });
layout_struct!(FeedOrigin { incarnation, recovery, generation });
layout_struct!(PartitionCursor { slots, position, snapshot_after });

/// Stored as the first and last hash slot, because the exclusive end of the last shard's range is not a valid slot.
impl Layout for Range<Slot> {
    fn put(&self, out: &mut Vec<u8>) {
        (self.start, Slot(self.end.0.saturating_sub(1))).put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let (first, last) = <(Slot, Slot)>::take(input)?;
        Ok(first..Slot(last.0 + 1))
    }
}

#[cfg(test)]
impl crate::records::tests::generator::Generate for Range<Slot> {
    fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
        Slot::generate(choices)..Slot(Slot::COUNT)
    }
}

/// Reads all consumers, sorted by name.
pub fn consumers(records: &dyn Records) -> Result<Vec<ConsumerRecord>, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key::prefix(RowKind::FeedConsumer)));
    rows.map(|row| {
        let row = row?;
        decode_consumer(&row.value).map_err(|cause| ReadRowError::row("feed consumer", &row.key, cause))
    })
    .collect()
}

/// Returns the write that stores a consumer, or deletes it if `record` is `None`.
pub fn consumer_write(name: &str, record: Option<&ConsumerRecord>) -> RowWrite {
    let key = [&key::prefix(RowKind::FeedConsumer), name.as_bytes()].concat().into();
    RowWrite { key, value: record.map(encode_consumer) }
}

fn encode_consumer(record: &ConsumerRecord) -> Bytes {
    match &record.settings.key {
        Some(key) => encode_row(WITH_KEY, &(record.clone(), key.clone())),
        None => encode_row(VERSION, record),
    }
}

fn decode_consumer(value: &[u8]) -> Result<ConsumerRecord, MalformedDataError> {
    if value.first() != Some(&WITH_KEY) {
        return decode_row(VERSION, value);
    }
    let (mut record, key): (ConsumerRecord, String) = decode_row(WITH_KEY, value)?;
    record.settings.key = Some(key);
    Ok(record)
}

/// Reads the cluster's [incarnation](FeedOrigin::incarnation), which exists once the feed has had a reader.
pub fn incarnation(records: &dyn Records) -> Result<Option<u64>, ReadRowError> {
    read_singleton(records, RowKind::Incarnation, "incarnation")
}

/// Returns the write that stores the incarnation.
pub fn incarnation_write(incarnation: u64) -> RowWrite {
    write(key::prefix(RowKind::Incarnation).into(), &incarnation)
}

/// Encodes a cursor.
pub fn encode_cursor(cursor: &FeedCursor) -> Bytes {
    encode_row(VERSION, cursor)
}

/// Decodes the output of [`encode_cursor`].
pub fn decode_cursor(bytes: &[u8]) -> Result<FeedCursor, MalformedDataError> {
    decode_row(VERSION, bytes)
}

/// Encodes the cursor of one partition.
pub fn encode_partition(cursor: &PartitionCursor) -> Bytes {
    encode_row(VERSION, cursor)
}

/// Decodes the output of [`encode_partition`].
pub fn decode_partition(bytes: &[u8]) -> Result<PartitionCursor, MalformedDataError> {
    decode_row(VERSION, bytes)
}
