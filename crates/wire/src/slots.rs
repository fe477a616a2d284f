//! Rebuilds the slot table, which maps hashes of customer ids to shards, from the shards that the API reports.

use baton_model::ids::{ShardId, Slot};
use baton_model::slots::SlotTable;

use crate::pb::admin::v1 as admin;

/// Returns the slot table, or `None` unless `shards` are all the shards of a cluster.
pub fn table(shards: &[admin::Shard]) -> Option<SlotTable> {
    let start = |shard: &admin::Shard| Some((Slot(shard.first_slot.try_into().ok()?), ShardId(shard.id)));
    let mut starts = shards.iter().map(start).collect::<Option<Vec<_>>>()?;
    starts.sort();
    let slot_count: u64 = shards.iter().map(|shard| u64::from(shard.slot_count)).sum();
    SlotTable::from_starts(starts).filter(|_| slot_count == u64::from(Slot::COUNT))
}
