//! Shard splits and the slot table, which maps the hash slots of customers to shards. Both are in the system group (the
//! Raft group for cluster-wide state).
//!
//! Keys: kind 0x6c and the operation (u64, big endian) for a split; kind 0x6d alone for the table, from the first split
//! on. Values: layout version 1.

use baton_model::ids::ShardId;
use baton_model::slots::SlotTable;
use baton_placement::operation::OperationId;
use baton_placement::split::SplitState;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::cluster::{read_all, read_singleton, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::{layout_enum, layout_struct};
use super::{ReadRowError, ShardRecord, cluster};

/// The operation that replaces a shard by two children.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SplitRecord {
    /// The operation's id. Splits and replica moves share one sequence.
    pub id: OperationId,
    /// The parent. While the split is pending, this may be a child of an earlier split that has not ended.
    pub shard: ShardId,
    /// The child with the lower slots. It has no replicas before the copy begins.
    pub first: ShardRecord,
    /// The other child.
    pub second: ShardRecord,
    /// The progress of the split.
    pub state: SplitState,
    /// Who requested the split.
    pub by: String,
    /// When the split was requested.
    pub begun_at: Timestamp,
    /// When its state last changed.
    pub changed_at: Timestamp,
}

layout_enum!(SplitState { 1 => Pending, 2 => Copying, 3 => Sealing, 4 => Done, 5 => Failed, 6 => Cancelled });
layout_struct!(SplitRecord { id, shard, first, second, state, by, begun_at, changed_at });

impl SplitRecord {
    /// Returns both children.
    pub fn children(&self) -> [&ShardRecord; 2] {
        [&self.first, &self.second]
    }

    /// Returns the ids of both children.
    pub fn child_ids(&self) -> [ShardId; 2] {
        self.children().map(|child| child.shard)
    }
}

/// Returns the write that stores a split.
pub fn split_write(split: &SplitRecord) -> RowWrite {
    write([&key::prefix(RowKind::Split)[..], &split.id.0.to_be_bytes()].concat().into(), split)
}

/// Reads all splits, oldest first.
pub fn splits(records: &dyn Records) -> Result<Vec<SplitRecord>, ReadRowError> {
    read_all(records, RowKind::Split, "split")
}

/// Returns the write that stores the slot table.
pub fn slot_table_write(table: &SlotTable) -> RowWrite {
    write(key::prefix(RowKind::SlotTable).into(), &table.starts().to_vec())
}

/// Reads the slot table. Before the first split, it is derived from the initial shard count.
pub fn slot_table(records: &dyn Records) -> Result<SlotTable, ReadRowError> {
    let Some(starts) = read_singleton(records, RowKind::SlotTable, "slot table")? else {
        return Ok(SlotTable::initial(cluster(records)?.map_or(1, |cluster| cluster.shard_count)));
    };
    // The value decoded, but may not be a valid table. That case has no error of its own, so the key is reported.
    Ok(SlotTable::from_starts(starts)
        .ok_or_else(|| MalformedKeyError::new("slot table", &key::prefix(RowKind::SlotTable)))?)
}
