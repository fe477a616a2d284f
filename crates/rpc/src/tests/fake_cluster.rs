//! Fakes for the cluster around a test node: a routing table that tests can edit, and a Raft inbox that echoes
//! messages.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use baton_consensus::network::transport::{RaftInbox, TransportError};
use baton_model::ids::{NodeId, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::routing::{LeaderRoute, PeerNode, Routing};
use baton_wire::pb::peer::v1::snapshot_answer::Result as SnapshotResult;
use baton_wire::pb::peer::v1::{RaftFrame, RaftMessage, SnapshotAnswer, SnapshotPart};
use futures::future::{BoxFuture, ready};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};

pub(crate) const SHARD_COUNT: u32 = 4;

/// An editable routing table for the node `local`. A customer's shard is the last digit of their id, or 0 if that is
/// not a shard number.
pub(crate) struct FakeRouting {
    local: PeerNode,
    peers: Vec<PeerNode>,
    shards: Mutex<BTreeMap<ShardId, LeaderRoute>>,
    /// The nodes with a replica of each shard. A shard without an entry is only on this node.
    replicas: Mutex<BTreeMap<ShardId, Vec<PeerNode>>>,
    system: Mutex<LeaderRoute>,
}

impl FakeRouting {
    /// Creates the routes of node 1, which has no peers and leads every group.
    pub(crate) fn single_node() -> Self {
        Self::new(peer_node(1, "peer-1:7401"), Vec::new())
    }

    /// Creates the routes of a node that has `peers`, and initially leads every group.
    pub(crate) fn new(local: PeerNode, peers: Vec<PeerNode>) -> Self {
        let shards = (0..SHARD_COUNT).map(|shard| (ShardId(shard), LeaderRoute::Local)).collect();
        Self {
            local,
            peers,
            shards: Mutex::new(shards),
            replicas: Mutex::default(),
            system: Mutex::new(LeaderRoute::Local),
        }
    }

    pub(crate) fn set_leader(&self, shard: u32, route: LeaderRoute) {
        self.shards.lock().unwrap().insert(ShardId(shard), route);
    }

    pub(crate) fn set_replicas(&self, shard: u32, replicas: Vec<PeerNode>) {
        self.replicas.lock().unwrap().insert(ShardId(shard), replicas);
    }

    /// Returns the route to the leader of a shard.
    pub(crate) fn route_of(&self, shard: u32) -> LeaderRoute {
        self.shard_leader(ShardId(shard))
    }

    /// Sets the route to the leader of the system group, the Raft group for cluster-wide state.
    pub(crate) fn set_system_leader(&self, route: LeaderRoute) {
        *self.system.lock().unwrap() = route;
    }
}

/// Builds a node with this id and peer address.
pub(crate) fn peer_node(number: u64, peer_address: &str) -> PeerNode {
    PeerNode {
        node: NodeId(number),
        peer_address: peer_address.to_owned(),
        grpc_address: format!("grpc-{number}:7400"),
    }
}

/// Returns the route of a group that is electing a leader.
pub(crate) fn no_leader() -> LeaderRoute {
    LeaderRoute::NoLeader { reason: "an election is in progress".to_owned(), after: Duration::from_millis(200) }
}

impl Routing for FakeRouting {
    fn shard_of(&self, customer: &CustomerId) -> ShardId {
        let digit = customer.as_str().chars().next_back().and_then(|last| last.to_digit(SHARD_COUNT));
        ShardId(digit.unwrap_or(0))
    }

    fn shards(&self) -> Vec<ShardId> {
        (0..SHARD_COUNT).map(ShardId).collect()
    }

    fn shard_leader(&self, shard: ShardId) -> LeaderRoute {
        self.shards.lock().unwrap()[&shard].clone()
    }

    fn wait_for_shard_leader(&self, shard: ShardId) -> BoxFuture<'_, LeaderRoute> {
        Box::pin(async move {
            while matches!(self.shard_leader(shard), LeaderRoute::NoLeader { .. }) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            self.shard_leader(shard)
        })
    }

    fn replica_nodes(&self, shard: ShardId) -> Vec<PeerNode> {
        self.replicas.lock().unwrap().get(&shard).cloned().unwrap_or_else(|| vec![self.local.clone()])
    }

    fn system_leader(&self) -> LeaderRoute {
        self.system.lock().unwrap().clone()
    }

    fn local_node(&self) -> PeerNode {
        self.local.clone()
    }

    fn peers(&self) -> Vec<PeerNode> {
        self.peers.clone()
    }
}

/// A node that the fake cluster reports as removed.
pub(crate) const REMOVED_NODE: NodeId = NodeId(5);

/// The only token that lets a node join the fake cluster.
pub(crate) const JOIN_TOKEN: &str = "open sesame";

/// A Raft inbox that returns each frame, with the sender and receiver of its messages swapped.
#[derive(Default)]
pub(crate) struct EchoInbox {
    /// The snapshot parts that were received.
    pub(crate) parts: Mutex<Vec<SnapshotPart>>,
}

impl RaftInbox for EchoInbox {
    fn accept(&self, incoming: BoxStream<'static, Result<RaftFrame, TransportError>>) -> BoxStream<'static, RaftFrame> {
        let echo = |message: RaftMessage| RaftMessage { from: message.to, to: message.from, ..message };
        let frames = incoming.take_while(|frame| ready(frame.is_ok())).filter_map(|frame| ready(frame.ok()));
        frames.map(move |frame| RaftFrame { messages: frame.messages.into_iter().map(echo).collect() }).boxed()
    }

    fn put_snapshot(&self, part: SnapshotPart) -> BoxFuture<'static, SnapshotAnswer> {
        let next = part.number + 1;
        self.parts.lock().unwrap().push(part);
        ready(SnapshotAnswer { result: Some(SnapshotResult::Next(next)) }).boxed()
    }
}
