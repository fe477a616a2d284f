//! The shards that a node reads for its page of a [list over all shards](baton_rpc::sharded_list).

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::ShardId;
use baton_ports::errors::QueryError;
use baton_worker::customers::LocalCustomers;
use baton_worker::shards::ServedShard;

/// Groups the shards that this node leads by their initial shard, from `first` on. The customers of a group's shards
/// alternate in the list, so a page must read all of those shards.
pub(crate) fn by_initial_shard(
    customers: &LocalCustomers,
    first: ShardId,
) -> Result<BTreeMap<ShardId, Vec<Arc<ServedShard>>>, QueryError> {
    let topology = customers.system.topology();
    let mut groups = BTreeMap::<ShardId, Vec<Arc<ServedShard>>>::new();
    for served in customers.led() {
        let shard = served.shard;
        let slots =
            topology.slots.slots(shard).ok_or_else(|| QueryError::unavailable(shard, "it has just been split"))?;
        groups.entry(slots.start.initial_shard(topology.initial_shard_count())).or_default().push(served);
    }
    Ok(groups.split_off(&first))
}
