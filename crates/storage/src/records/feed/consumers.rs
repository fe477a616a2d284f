//! The consumers of the change feed, in the Raft group of the suppression list, and the bytes of cursors.
//!
//! Keys: kind 0x73 alone for the cluster's incarnation, and kind 0x74 with the name of a consumer. Values, layout version 1.

use std::ops::Range;

use baton_model::feed::{FeedCursor, FeedOrigin, PartitionCursor};
use baton_model::ids::Slot;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use crate::records::ReadError;
use crate::records::cluster::{VERSION, list, one, write};
use crate::records::key::{self, Kind};
use crate::records::layout::{ByteReader, Layout, MalformedDataError, layout_struct, read_row, row};

/// A registered consumer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    /// What the operator has chosen.
    pub settings: ConsumerSettings,
    /// The acknowledged cursor, encrypted. Empty for exports, and until all shards write their feeds.
    pub cursor: String,
    /// When it is deleted unless it is renewed, by the wall clock.
    pub expires_at: Option<Timestamp>,
}

/// The settings of a consumer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConsumerSettings {
    /// Its name.
    pub name: String,
    /// The provider to which Baton sends the changes.
    pub provider: Option<String>,
    /// The types of changes that it gets. Empty for all.
    pub types: Vec<String>,
    /// For how long entries are kept for it.
    pub retention_seconds: u32,
}

layout_struct!(ConsumerRecord { settings, cursor, expires_at });
layout_struct!(ConsumerSettings { name, provider, types, retention_seconds });
layout_struct!(FeedCursor { origin, partitions });
layout_struct!(FeedOrigin { incarnation, recovery, generation });
layout_struct!(PartitionCursor { slots, position, snapshot_after });

/// The first and the last slot. The end of the last shard's range is not a slot.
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
impl crate::records::tests::made_up::MadeUp for Range<Slot> {
    fn make_up(choices: &mut crate::records::tests::made_up::Choices<'_>) -> Self {
        Slot::make_up(choices)..Slot(Slot::COUNT)
    }
}

/// All consumers, sorted by name.
pub fn consumers(records: &dyn Records) -> Result<Vec<ConsumerRecord>, ReadError> {
    list(records, Kind::FeedConsumer, "feed consumer")
}

/// The row that stores or deletes a consumer.
pub fn consumer_write(name: &str, record: Option<&ConsumerRecord>) -> RowWrite {
    let key = [&key::prefix(Kind::FeedConsumer), name.as_bytes()].concat().into();
    RowWrite { key, value: record.map(|record| row(VERSION, record)) }
}

/// The cluster's [incarnation](FeedOrigin::incarnation), once the feed has had a reader.
pub fn incarnation(records: &dyn Records) -> Result<Option<u64>, ReadError> {
    one(records, Kind::Incarnation, "incarnation")
}

/// Its row.
pub fn incarnation_write(incarnation: u64) -> RowWrite {
    write(key::prefix(Kind::Incarnation).into(), &incarnation)
}

/// The bytes of a cursor.
pub fn encode_cursor(cursor: &FeedCursor) -> Bytes {
    row(VERSION, cursor)
}

/// Reads what [`encode_cursor`] wrote.
pub fn decode_cursor(bytes: &[u8]) -> Result<FeedCursor, MalformedDataError> {
    read_row(VERSION, bytes)
}

/// The bytes of one partition's cursor.
pub fn encode_partition(cursor: &PartitionCursor) -> Bytes {
    row(VERSION, cursor)
}

/// Reads what [`encode_partition`] wrote.
pub fn decode_partition(bytes: &[u8]) -> Result<PartitionCursor, MalformedDataError> {
    read_row(VERSION, bytes)
}
