//! Founding a cluster and joining one.

use std::fmt;

use baton_model::format::Format;
use baton_model::ids::{ClusterId, Epoch, NodeId, ReplicaId, ShardId};
use futures::future::BoxFuture;

use super::{RecallRequest, Recalled};

/// Founds a cluster, and takes nodes into it.
pub trait Membership: Send + Sync {
    /// Founds a cluster with this node as its first. The token is secret.
    fn found(&self, request: FoundRequest) -> BoxFuture<'_, Result<Founded, MembershipError>>;

    /// Makes a node of the cluster. Only the leader of the system group can.
    fn join(&self, request: JoinRequest) -> BoxFuture<'_, Result<Joined, MembershipError>>;

    /// What this node's wall clock says, in milliseconds since 1970.
    fn wall_clock_ms(&self) -> i64;

    /// Whether this node takes no leadership for now, because its disk is almost full, it stops, or an operator says so.
    fn declines_leadership(&self) -> bool;

    /// The newest format that this node reads.
    fn format(&self) -> Format;

    /// How this node is configured as a place for replicas; `None` while it belongs to no cluster.
    fn configured(&self) -> Option<Configured>;

    /// Whether that was a node of the cluster, and is none any more.
    fn was_removed(&self, node: NodeId) -> bool;

    /// Whether this node cannot connect to that one, although it reaches a majority of the cluster.
    fn cannot_reach(&self, node: NodeId) -> bool;

    /// The shards that this node leads, with their epochs.
    fn led_shards(&self) -> Vec<(ShardId, Epoch)>;

    /// What this node remembers of its disk and of the caller's.
    fn recall(&self, request: RecallRequest) -> Recalled;
}

/// What a node's configuration says of it as a place for replicas. It may say something else after a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configured {
    /// Where services reach it, as `host:port`.
    pub grpc_address: String,
    /// Its failure domain.
    pub zone: String,
    /// How much it takes beside others.
    pub capacity: u32,
}

/// What the cluster is to be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundRequest {
    /// How many nodes are to be there before the shards are made.
    pub nodes: u32,
    /// Its id; made up if there is none.
    pub cluster: Option<ClusterId>,
    /// Who asks for it.
    pub by: String,
}

/// A cluster was founded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Founded {
    /// Its id.
    pub cluster: ClusterId,
    /// What a node needs to join.
    pub token: JoinToken,
    /// The peer address of the first node.
    pub seed: String,
}

/// A node that wants to join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinRequest {
    /// What it shows.
    pub token: JoinToken,
    /// Tells a repetition from a wiped disk.
    pub nonce: String,
    /// Where its peers reach it.
    pub peer_address: String,
    /// Where services reach it.
    pub grpc_address: String,
    /// Its failure domain.
    pub zone: String,
    /// How much it takes beside others.
    pub capacity: u32,
    /// What it is configured with, if it is.
    pub shard_count: Option<u32>,
    /// The newest format that it reads.
    pub format: Format,
}

/// A node joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joined {
    /// Its number.
    pub node: NodeId,
    /// Its replica of the system group.
    pub system_replica: ReplicaId,
    /// Shards of the cluster.
    pub shard_count: u32,
    /// The cluster is closed.
    pub is_closed: bool,
}

/// A secret that lets a node join.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken(pub String);

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// Why nobody was founded or joined.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// There is a cluster already.
    #[error("this node belongs to cluster {cluster} already")]
    Founded {
        /// Which.
        cluster: ClusterId,
    },
    /// The token is not the cluster's.
    #[error("cluster.join_token is not the token of this cluster: write the one that `baton cluster token` shows")]
    WrongToken,
    /// The node is configured for another number of shards.
    #[error("cluster.shard_count is {configured} and the cluster has {actual}: write {actual}, or leave it out")]
    ShardCount {
        /// What the node says.
        configured: u32,
        /// What the cluster has.
        actual: u32,
    },
    /// A field of the request is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// Which.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// Somebody else decides, or nobody can right now. Nothing was changed, or repeating it changes nothing.
    #[error("not now: {reason}; try again")]
    Unavailable {
        /// Why.
        reason: String,
    },
}
