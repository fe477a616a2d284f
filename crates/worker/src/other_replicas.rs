//! Lets a shard's new leader query the other replicas for delivery attempts that earlier leaders began.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_control::system::SystemGroup;
use baton_model::ids::{Epoch, ShardId};
use baton_ports::attempts::{OtherReplicas, RemoteAttempts};
use baton_rpc::peer::attempts::fetch_unrecorded_attempts;
use baton_rpc::peer::channels::PeerChannels;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use jiff::SignedDuration;

/// How long a node may take to report its attempts. The shard's messages wait for the response.
const PEER_CALL_MAX: Duration = Duration::from_secs(1);

/// How long a node is still queried after the move of its replica has ended. A move waits for the node's attempts,
/// unless the controller cannot reach it.
const FORMER_REPLICA_QUERIED_FOR: SignedDuration = SignedDuration::from_secs(30);

/// The other nodes, and the connections to them.
#[derive(Clone)]
pub struct ReplicaPeers {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
}

impl ReplicaPeers {
    /// Returns a handle for the other nodes that have a replica of a shard.
    pub fn for_shard(&self, shard: ShardId) -> ShardPeers {
        ShardPeers { shard, peers: self.clone() }
    }

    /// Returns the addresses of a shard's other replicas, including those that are moving away or have just left. Any
    /// of them may have been the leader until just now.
    fn addresses(&self, shard: ShardId) -> Vec<String> {
        let topology = self.system.topology();
        let now = self.system.now();
        let moving = topology.operations.values().filter(|operation| {
            operation.shard == shard
                && (!operation.state.is_finished()
                    || now.duration_since(operation.changed_at) < FORMER_REPLICA_QUERIED_FOR)
        });
        let moving = moving.filter_map(|operation| operation.from.map(|from| from.node));
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let nodes: BTreeSet<_> = placed.map(|placed| placed.node).chain(moving).collect();
        let others = nodes.into_iter().filter(|node| *node != self.system.node());
        others.filter_map(|node| Some(topology.nodes.get(&node)?.peer_address.clone())).collect()
    }
}

/// The other nodes with a replica of one shard.
pub struct ShardPeers {
    shard: ShardId,
    peers: ReplicaPeers,
}

impl OtherReplicas for ShardPeers {
    fn unsettled_attempts(&self, epoch: Epoch) -> BoxFuture<'static, RemoteAttempts> {
        let peers = self.peers.peers.clone();
        let shard = self.shard;
        let addresses = self.peers.addresses(shard);
        async move {
            let fetch =
                async |address: &String| fetch_unrecorded_attempts(&peers, address, shard, epoch, PEER_CALL_MAX).await;
            let responses = join_all(addresses.iter().map(fetch)).await;
            let is_complete = responses.iter().all(Option::is_some);
            RemoteAttempts { attempts: responses.into_iter().flatten().flatten().collect(), is_complete }
        }
        .boxed()
    }
}
