//! What operators ask of the placement, and what they are answered.

use baton_model::ids::{NodeId, ShardId};
use jiff::SignedDuration;

/// One replica to move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveRequest {
    /// Of which shard.
    pub shard: ShardId,
    /// Off this node; `None` if the shard gets one replica more.
    pub from: Option<NodeId>,
    /// To this one.
    pub to: NodeId,
    /// Who asks.
    pub by: String,
}

/// What becomes of the shards of a node that is to lead nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Drained {
    /// Their new leaders.
    pub leaders: Vec<(ShardId, NodeId)>,
    /// Those that no other node can lead now.
    pub stay: Vec<ShardId>,
}

/// Settings of the cluster to change. What is `None` stays as it is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SettingsChange {
    /// The zone of customers about whom nothing better is known: an IANA name.
    pub fallback_zone: Option<String>,
    /// Hours after which an event triggers nothing.
    pub trigger_max_age_hours: Option<u32>,
    /// Days for which a message id alone makes an event a repeat.
    pub dedup_days: Option<u32>,
    /// Days for which events are kept.
    pub history_days: Option<u32>,
    /// Days for which decisions can be explained.
    pub records_days: Option<u32>,
    /// Days within which the bytes of an erased customer are removed from disk.
    pub erase_days: Option<u32>,
    /// Days without activity after which a visitor is erased, or zero.
    pub visitor_days: Option<u32>,
    /// Days without activity after which any customer is erased, or zero.
    pub silent_days: Option<u32>,
    /// Whether events merge customers.
    pub merge: Option<baton_model::identity::MergeMode>,
    /// The ids that are never merged.
    pub merge_blocked_ids: Option<Vec<String>>,
}

/// How replicas are to move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BalancerRequest {
    /// Nothing begins to move by itself for a while.
    Pause {
        /// Why.
        reason: String,
        /// For how long.
        duration: SignedDuration,
    },
    /// A pause ends.
    Resume,
    /// How fast. What is `None` stays as it is.
    Throttle {
        /// What must have stood for so long that the balancer acts on it. Milliseconds.
        patience_ms: Option<u32>,
        /// Shards whose members change at a time.
        moves_at_once: Option<u32>,
        /// Replicas that come to a node or leave it at a time.
        moves_per_node: Option<u32>,
        /// What one snapshot on its way takes of the network, in MiB a second; 0 for what each node is configured with.
        snapshot_mib_per_second: Option<u32>,
    },
}
