//! Merges all nodes' views of the cluster into one.

use std::collections::BTreeMap;

use baton_rpc::forward::fan_out::{NodeResponse, unknown_as_unreachable};
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::google;

/// Merges the nodes' views. The first is that of the node that received the call, and provides the defaults.
///
/// Each node is authoritative for itself and for the shards that it leads. Its lag, and since when it has been
/// unreachable, come from the other nodes.
pub fn views(parts: Vec<NodeResponse<pb::Cluster>>) -> Result<pb::Cluster, RpcError> {
    let observations = PeerObservations::from_responses(&parts);
    let mut parts = parts.into_iter();
    let Some(NodeResponse { node: this, result }) = parts.next() else {
        return Ok(pb::Cluster::default());
    };
    let mut view = result?;
    let mut nodes: BTreeMap<_, _> = view.nodes.into_iter().map(|node| (node.id, node)).collect();
    let mut shards: BTreeMap<_, _> = view.shards.into_iter().map(|shard| (shard.id, shard)).collect();
    // Around a split, nodes differ in which shards exist. This node's table counts if it has one.
    let has_table = shards.values().any(|shard| shard.slot_count > 0);
    for NodeResponse { node, result } in parts {
        let id = node.node.0;
        match result {
            Ok(theirs) => {
                view.definitions_version = view.definitions_version.max(theirs.definitions_version);
                view.archive = view.archive.or(theirs.archive);
                view.awaits_archive |= theirs.awaits_archive;
                if view.definitions_version > 0 && view.successor.is_empty() {
                    view.restore_wait = pb::RestoreWait::Unspecified.into();
                } else {
                    view.restore_wait = view.restore_wait.max(theirs.restore_wait);
                }
                if let Some(own) = theirs.nodes.into_iter().find(|node| node.id == id) {
                    // The lifecycle and the votes come from one view, so that they agree with each other.
                    let pb::Node { state, voter, removal_time, .. } = *nodes.get(&id).unwrap_or(&own);
                    nodes.insert(id, pb::Node { state, voter, removal_time, ..own });
                }
                let led = theirs.shards.into_iter().filter(|shard| shard.leader == id);
                for shard in led {
                    if has_table && !shards.contains_key(&shard.id) {
                        continue;
                    }

                    // A deposed leader may not know it yet, so two nodes can claim a shard. The newer epoch wins.
                    let known = shards.entry(shard.id).or_default();
                    if known.leader == 0 || known.leader == id || known.epoch <= shard.epoch {
                        *known = pb::Shard { id: shard.id, ..shard };
                    }
                }
            }
            Err(failure) => {
                let status = tonic::Status::from(unknown_as_unreachable(&node, failure));
                let node = nodes.entry(id).or_insert_with(|| pb::Node {
                    id,
                    address: node.grpc_address.clone(),
                    ..pb::Node::default()
                });
                node.ready = false;
                node.away_since_time = observations.unreachable_since(id);
                node.obstacles = vec![format!("unreachable from node {}: {}", this.node, status.message())];
            }
        }
    }
    for node in nodes.values_mut() {
        node.lag_entries = observations.lag.get(&node.id).copied().unwrap_or(0);
    }
    view.nodes = nodes.into_values().collect();
    view.shards = shards.into_values().collect();
    Ok(view)
}

/// What the nodes report about each other, by node id.
#[derive(Default)]
struct PeerObservations {
    lag: BTreeMap<u64, u64>,
    /// Seconds and nanoseconds since 1970.
    unreachable_since: BTreeMap<u64, (i64, i32)>,
}

impl PeerObservations {
    fn from_responses(parts: &[NodeResponse<pb::Cluster>]) -> Self {
        let mut seen = Self::default();
        for node in parts.iter().filter_map(|part| part.result.as_ref().ok()).flat_map(|view| &view.nodes) {
            *seen.lag.entry(node.id).or_default() += node.lag_entries;
            if let Some(google::Timestamp { seconds, nanos }) = node.away_since_time {
                let since = seen.unreachable_since.entry(node.id).or_insert((seconds, nanos));
                // Take the earliest time: a node that restarted meanwhile has seen only part of the outage.
                *since = (*since).min((seconds, nanos));
            }
        }
        seen
    }

    fn unreachable_since(&self, node: u64) -> Option<google::Timestamp> {
        self.unreachable_since.get(&node).map(|&(seconds, nanos)| google::Timestamp { seconds, nanos })
    }
}
