//! The other nodes with a replica of a shard, for a new leader here.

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

/// How long a node may take to say what it holds. Messages of the shard wait for it.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The other nodes, and the way to them.
#[derive(Clone)]
pub struct Neighbours {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
}

impl Neighbours {
    /// Those with a replica of a shard.
    pub fn of(&self, shard: ShardId) -> Others {
        Others { shard, neighbours: self.clone() }
    }

    /// Where the other replicas of a shard are, and those that move away: each of them may have been the leader until just now.
    fn addresses(&self, shard: ShardId) -> Vec<String> {
        let topology = self.system.topology();
        let moving =
            topology.operations.values().filter(|operation| operation.shard == shard && !operation.state.is_finished());
        let moving = moving.filter_map(|operation| operation.from.map(|from| from.node));
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let nodes: BTreeSet<_> = placed.map(|placed| placed.node).chain(moving).collect();
        let others = nodes.into_iter().filter(|node| *node != self.system.node());
        others.filter_map(|node| Some(topology.nodes.get(&node)?.peer_address.clone())).collect()
    }
}

/// The other nodes with a replica of one shard.
pub struct Others {
    shard: ShardId,
    neighbours: Neighbours,
}

impl OtherReplicas for Others {
    fn unsettled_attempts(&self, epoch: Epoch) -> BoxFuture<'static, RemoteAttempts> {
        let peers = self.neighbours.peers.clone();
        let shard = self.shard;
        let addresses = self.neighbours.addresses(shard);
        async move {
            let ask =
                async |address: &String| fetch_unrecorded_attempts(&peers, address, (shard, epoch), ANSWER_MAX).await;
            let answers = join_all(addresses.iter().map(ask)).await;
            let is_all = answers.iter().all(Option::is_some);
            RemoteAttempts { attempts: answers.into_iter().flatten().flatten().collect(), is_complete: is_all }
        }
        .boxed()
    }
}
