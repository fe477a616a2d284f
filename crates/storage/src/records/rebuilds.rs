//! Groups that were rebuilt from a surviving replica, and copies of tombstones (the records of erased customers). A
//! shard's survivor may lack recent erasures, so a rebuild repeats them from the copies.
//!
//! Keys, big endian: kind 0x64 and the shard (u32), in the system group (the Raft group for cluster-wide state). Kind
//! 0x65, the slot (u16) and the hash (u128), in the group of the suppression list. A copy is kept for as long as its
//! tombstone. Kind 0x56 alone, in the system group, for a rebuild of that group or the list. Values, layout version 1.

use super::ReadRowError;
use super::cluster::{read_all, read_range, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::layout_struct;
use baton_model::catch_up::CatchUpPhase;
use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::operation::ReplicaLocation;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

/// The latest rebuild of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RebuildRecord {
    /// The shard.
    pub shard: ShardId,
    /// The replica whose data is kept.
    pub survivor: ReplicaLocation,
    /// The survivor's new replica id. Replicas with lower ids are fenced: they may no longer take part in the shard.
    pub replica: ReplicaId,
    /// The state of the shard's catch-up on missed events. `backup_at` is the time up to which the survivor's data was
    /// complete.
    pub catch_up: CatchUpPhase,
}

layout_struct!(RebuildRecord { shard, survivor, replica, catch_up });

/// The latest rebuild of the system group, the suppression list, or both.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SystemRebuildRecord {
    /// The nodes that it has removed, in order.
    pub lost_nodes: Vec<NodeId>,
    /// The time of the last write in the kept copy of the system group, if that was rebuilt.
    pub system_complete_at: Option<Timestamp>,
    /// The same for the suppression list.
    pub list_complete_at: Option<Timestamp>,
    /// Whether an operator has allowed messages again.
    pub is_released: bool,
}

layout_struct!(SystemRebuildRecord { lost_nodes, system_complete_at, list_complete_at, is_released });

/// Returns the write that stores a rebuild of the system group or the suppression list.
pub fn system_rebuild_write(rebuild: &SystemRebuildRecord) -> RowWrite {
    write(key::prefix(RowKind::SystemRebuild).into(), rebuild)
}

/// Reads the latest such rebuild.
pub fn system_rebuild(records: &dyn Records) -> Result<Option<SystemRebuildRecord>, ReadRowError> {
    read_singleton(records, RowKind::SystemRebuild, "system rebuild")
}

/// Returns the write that stores a rebuild.
pub fn rebuild_write(rebuild: &RebuildRecord) -> RowWrite {
    write([&key::prefix(RowKind::Rebuild)[..], &rebuild.shard.0.to_be_bytes()].concat().into(), rebuild)
}

/// Reads all rebuilds, ordered by shard.
pub fn rebuilds(records: &dyn Records) -> Result<Vec<RebuildRecord>, ReadRowError> {
    read_all(records, RowKind::Rebuild, "rebuild")
}

/// Returns the write that stores a copy of a tombstone, the record of an erased customer.
pub fn tombstone_copy_write(tombstone: &Tombstone) -> RowWrite {
    write(copy_key(tombstone.id), tombstone)
}

/// Reads the copy of one tombstone.
pub fn tombstone_copy(records: &dyn Records, id: ErasureId) -> Result<Option<Tombstone>, ReadRowError> {
    read_range(records, KeyRange::prefix(copy_key(id)), "tombstone copy").next().transpose()
}

/// Reads the tombstone copies after `after`, ordered by id.
pub fn tombstone_copies(
    records: &dyn Records,
    after: Option<ErasureId>,
) -> impl Iterator<Item = Result<Tombstone, ReadRowError>> {
    let all = KeyRange::prefix(key::prefix(RowKind::TombstoneCopy));
    read_range(records, after.map_or_else(|| all.clone(), |after| all.clone().after(copy_key(after))), "tombstone copy")
}

fn copy_key(ErasureId { slot, hash }: ErasureId) -> Bytes {
    [&key::prefix(RowKind::TombstoneCopy)[..], &slot.0.to_be_bytes(), &hash.to_be_bytes()].concat().into()
}
