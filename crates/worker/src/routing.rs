//! The leader of each shard, as this node's replicas know it.

use std::sync::Arc;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::system::SystemGroup;
use baton_model::ids::{NodeId, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::routing::{LeaderRoute, PeerNode, RETRY_WITHOUT_LEADER, Routing};
use baton_storage::records::NodeRecord;
use futures::future::{BoxFuture, pending};
use tokio::sync::watch;

use crate::health::clock_agreement::ClockAgreement;
use crate::leadership::ShardLeadership;
use crate::shards::LocalShards;

/// Finds the node to which a call must be routed.
pub struct NodeRouting {
    here: PeerNode,
    system: Arc<SystemGroup>,
    shards: Arc<LocalShards>,
    /// The leaders of shards that have no replica here.
    clocks: watch::Receiver<ClockAgreement>,
}

impl Routing for NodeRouting {
    fn shard_of(&self, customer: &CustomerId) -> ShardId {
        self.system.shard_of(customer)
    }

    fn shards(&self) -> Vec<ShardId> {
        self.system.topology().shards.keys().copied().collect()
    }

    fn shard_leader(&self, shard: ShardId) -> LeaderRoute {
        if self.system.is_removed() {
            return removed();
        }
        let topology = self.system.topology();
        // A replica that has left only waits for its delivery attempts, and no longer learns who leads.
        let served =
            self.shards.get(shard).filter(|it| !topology.has_left(shard, self.here.node, it.group.replica_id()));
        let route = served.map(|served| self.leader(&served.group, || format!("shard {shard} has no leader")));
        if let Some(route @ (LeaderRoute::Local | LeaderRoute::Peer(_))) = route {
            return route;
        }
        // A replica that is moving here, or about to go, may know no leader.
        if let Some(route) = route.filter(|_| topology.replica_on(shard, self.here.node).is_some()) {
            return route;
        }
        if let Some((_, leader)) = self.clocks.borrow().leaders.get(&shard)
            && *leader != self.here.node
        {
            return self.peer(*leader);
        }
        match topology.shards.get(&shard).and_then(|record| record.replicas.first()) {
            // The preferred leader.
            Some(placed) if placed.node != self.here.node => self.peer(placed.node),
            Some(_) => no_leader(format!("shard {shard} is starting")),
            None if !topology.shards.is_empty() => no_leader(format!("shard {shard} is part of a split")),
            None => {
                let there = topology.nodes.len();
                let wanted = topology.cluster.as_ref().map_or(0, |c| c.nodes_wanted);
                no_leader(format!("waiting for nodes {there}/{wanted}"))
            }
        }
    }

    fn wait_for_shard_leader(&self, shard: ShardId) -> BoxFuture<'_, LeaderRoute> {
        Box::pin(async move {
            // Without a local replica, there are no leadership changes to watch.
            let mut leadership = self.shards.get(shard).map(|served| served.group.leadership());
            loop {
                let route = self.shard_leader(shard);
                if !matches!(route, LeaderRoute::NoLeader { .. }) {
                    return route;
                }
                let changed = match &mut leadership {
                    Some(leadership) => leadership.changed().await.is_ok(),
                    None => false,
                };
                if !changed {
                    return pending().await;
                }
            }
        })
    }

    fn replica_nodes(&self, shard: ShardId) -> Vec<PeerNode> {
        let topology = self.system.topology();
        if self.shards.get(shard).is_some() && topology.replica_on(shard, self.here.node).is_some() {
            return vec![self.here.clone()];
        }
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let nodes = placed.filter(|placed| placed.node != self.here.node);
        nodes.filter_map(|placed| topology.nodes.get(&placed.node)).map(peer_node).collect()
    }

    fn system_leader(&self) -> LeaderRoute {
        if self.system.is_removed() {
            return removed();
        }
        self.leader(self.system.group(), || "the system group has no leader".to_owned())
    }

    fn local_node(&self) -> PeerNode {
        self.here.clone()
    }

    fn peers(&self) -> Vec<PeerNode> {
        let topology = self.system.topology();
        let others = topology.current_nodes().filter(|node| node.node != self.here.node);
        others.filter(|node| !topology.awaits_removal(node.node)).map(peer_node).collect()
    }
}

impl NodeRouting {
    /// Creates the routing of the node `here`.
    pub fn new(here: PeerNode, leadership: &ShardLeadership) -> Self {
        let ShardLeadership { system, shards, clocks, .. } = leadership.clone();
        Self { here, system, shards, clocks }
    }

    fn leader(&self, group: &GroupHandle, reason: impl FnOnce() -> String) -> LeaderRoute {
        match &*group.leadership().borrow() {
            GroupLeadership::Leading { .. } => LeaderRoute::Local,
            GroupLeadership::Following { leader: Some(hint) } => match &hint.member {
                Some(member) => self.peer(member.node),
                None => no_leader(reason()),
            },
            GroupLeadership::Following { leader: None } => no_leader(reason()),
            GroupLeadership::Stopped => no_leader("the replica on this node has stopped".to_owned()),
        }
    }

    fn peer(&self, node: NodeId) -> LeaderRoute {
        let topology = self.system.topology();
        let record = topology.nodes.get(&node);
        record.map_or_else(
            || no_leader(format!("node {node} is not known yet")),
            |node| LeaderRoute::Peer(peer_node(node)),
        )
    }
}

fn peer_node(node: &NodeRecord) -> PeerNode {
    PeerNode { node: node.node, peer_address: node.peer_address.clone(), grpc_address: node.grpc_address.clone() }
}

/// Returns the route on a removed node, which no longer learns the other nodes' addresses or what they lead.
fn removed() -> LeaderRoute {
    no_leader("this node was removed from the cluster: connect to another node".to_owned())
}

fn no_leader(reason: String) -> LeaderRoute {
    LeaderRoute::NoLeader { reason, after: RETRY_WITHOUT_LEADER }
}
