//! Locates leaders and replicas, so that a node can forward a request to the node that can serve it.

use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_model::text_id::CustomerId;
use futures::future::BoxFuture;

/// The retry delay for a shard without a leader. It adds little to an election of one to two seconds, and the retries
/// are still cheap.
pub const RETRY_WITHOUT_LEADER: Duration = Duration::from_millis(50);

/// This node's view of the cluster's leaders. It may be stale, in which case the wrongly chosen node rejects the
/// request.
pub trait Routing: Send + Sync + 'static {
    /// Returns a customer's shard, which changes only when that shard is split.
    fn shard_of(&self, customer: &CustomerId) -> ShardId;

    /// Returns all shards in order. Empty until the cluster's initial nodes have joined.
    fn shards(&self) -> Vec<ShardId>;

    /// Returns the route to a shard's leader.
    fn shard_leader(&self, shard: ShardId) -> LeaderRoute;

    /// Waits for a shard to have a leader, and returns the route to it.
    fn wait_for_shard_leader(&self, shard: ShardId) -> BoxFuture<'_, LeaderRoute>;

    /// Returns the nodes with a replica of a shard, best first. Returns only this node if it has one.
    fn replica_nodes(&self, shard: ShardId) -> Vec<PeerNode>;

    /// Returns the route to the leader of the system group, which stores documents, nodes and settings.
    fn system_leader(&self) -> LeaderRoute;

    /// Returns this node.
    fn local_node(&self) -> PeerNode;

    /// Returns all other nodes, ordered by id.
    fn peers(&self) -> Vec<PeerNode>;
}

/// Where to send a request that needs a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaderRoute {
    /// This node is the leader.
    Local,
    /// Another node is the leader.
    Peer(PeerNode),
    /// There is no leader right now.
    NoLeader {
        /// A human-readable explanation.
        reason: String,
        /// The suggested delay before a retry.
        after: Duration,
    },
}

/// A node and its addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerNode {
    /// The id of the node.
    pub node: NodeId,
    /// The address for other nodes, as `host:port`.
    pub peer_address: String,
    /// The address for API clients, as `host:port`.
    pub grpc_address: String,
}
