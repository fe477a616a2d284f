//! The request and result types of operators' changes to replica placement and cluster settings.

use baton_model::ids::{NodeId, ShardId};
use jiff::SignedDuration;

/// One replica to move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveRequest {
    /// The replica's shard.
    pub shard: ShardId,
    /// The source node, or `None` to add a replica.
    pub from: Option<NodeId>,
    /// The target node.
    pub to: NodeId,
    /// Whether the shard may end up with two replicas in one zone.
    pub is_forced: bool,
    /// The caller.
    pub by: String,
}

/// The result of moving shard leadership away from a node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DrainOutcome {
    /// The shards that were reassigned, each with its new preferred leader.
    pub leaders: Vec<(ShardId, NodeId)>,
    /// The shards that no other node can lead now.
    pub remaining: Vec<ShardId>,
}

/// A change to the cluster's settings. Fields that are `None` stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SettingsChange {
    /// The IANA time zone for customers whose own is unknown.
    pub fallback_zone: Option<String>,
    /// Hours after which an event triggers nothing.
    pub trigger_max_age_hours: Option<u32>,
    /// Days for which an event with a known `message_id` is a duplicate.
    pub dedup_days: Option<u32>,
    /// Days for which events are kept.
    pub history_days: Option<u32>,
    /// Days for which the records that explain decisions are kept.
    pub records_days: Option<u32>,
    /// Days within which the bytes of an erased customer are removed from disk.
    pub erase_days: Option<u32>,
    /// Days without activity after which an anonymous visitor is erased. Zero means never.
    pub visitor_days: Option<u32>,
    /// Days without activity after which any customer is erased. Zero means never.
    pub silent_days: Option<u32>,
    /// Whether events merge customers.
    pub merge: Option<baton_model::identity::MergeMode>,

    /// The ids that are never merged.
    pub merge_blocked_ids: Option<Vec<String>>,
}

/// A change to the balancer, which moves replicas automatically.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BalancerRequest {
    /// Stops starting automatic moves for a while.
    Pause {
        /// The operator's reason.
        reason: String,
        /// How long the pause lasts.
        duration: SignedDuration,
    },
    /// Ends a pause.
    Resume,
    /// Changes the limits on moves. Fields that are `None` stay unchanged.
    Throttle {
        /// How long an outage or imbalance must last before the balancer acts on it.
        patience_ms: Option<u32>,
        /// The most concurrent moves in the cluster.
        moves_at_once: Option<u32>,
        /// The most replicas that one node sends or receives concurrently.
        moves_per_node: Option<u32>,
        /// The bandwidth limit of one snapshot transfer. Zero restores each node's configured limit.
        snapshot_mib_per_second: Option<u32>,
        /// How long a lost node must have been silent before it is removed.
        removal_grace_ms: Option<u32>,
        /// The size above which a shard is split.
        split_above_mib: Option<u32>,
    },
}
