//! Shards that were rebuilt from a surviving replica, and the copies of tombstones that a rebuild applies again.
//!
//! Keys, big endian: kind 0x64 and the shard (u32), in the system group. Kind 0x65, the slot (u16) and the hash (u128), in the group of
//! the suppression list. A copy is kept for as long as its tombstone. Values, layout version 1.

use super::ReadError;
use super::cluster::{each, list, write};
use super::key::{self, Kind};
use super::layout::layout_struct;
use baton_model::catch_up::CatchUpPhase;
use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::{ReplicaId, ShardId};
use baton_placement::operation::Seat;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

/// The latest rebuild of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rebuild {
    /// The shard.
    pub shard: ShardId,
    /// The replica whose data is kept.
    pub survivor: Seat,
    /// Its new id. All lower ids are fenced.
    pub replica: ReplicaId,
    /// The shard's catch-up. `backup_at` is the time up to which the survivor was complete.
    pub catch_up: CatchUpPhase,
}

layout_struct!(Rebuild { shard, survivor, replica, catch_up });

/// The row of a rebuild.
pub fn rebuild_write(rebuild: &Rebuild) -> RowWrite {
    write([&key::prefix(Kind::Rebuild)[..], &rebuild.shard.0.to_be_bytes()].concat().into(), rebuild)
}

/// All rebuilds, by shard.
pub fn rebuilds(records: &dyn Records) -> Result<Vec<Rebuild>, ReadError> {
    list(records, Kind::Rebuild, "rebuild")
}

/// The row of a tombstone's copy.
pub fn tombstone_copy_write(tombstone: &Tombstone) -> RowWrite {
    write(copy_key(tombstone.id), tombstone)
}

/// The copies after that one, in the order of their ids.
pub fn tombstone_copies(
    records: &dyn Records,
    after: Option<ErasureId>,
) -> impl Iterator<Item = Result<Tombstone, ReadError>> {
    let all = KeyRange::prefix(key::prefix(Kind::TombstoneCopy));
    each(records, after.map_or_else(|| all.clone(), |after| all.clone().after(copy_key(after))), "tombstone copy")
}

fn copy_key(ErasureId { slot, hash }: ErasureId) -> Bytes {
    [&key::prefix(Kind::TombstoneCopy)[..], &slot.0.to_be_bytes(), &hash.to_be_bytes()].concat().into()
}
