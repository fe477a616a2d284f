//! Where replicas are and who leads: what operators change, and what the nodes ask each other for it.

use baton_model::audit::AuditRecord;
use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, ReplicaId, ShardId};
use baton_model::kill_switch::{KillSwitch, Scope};
use baton_model::text_id::Owner;
use baton_placement::balancer::Balancer;
use baton_placement::operation::{Operation, OperationId, Seen, Sending, Step};
use baton_placement::plan::Plan;
use futures::future::BoxFuture;
use jiff::SignedDuration;

use super::ClusterError;
use crate::attempts::HeldAttempt;

/// Changes where replicas are. What changes something can only be asked of the leader of the system group.
pub trait Placement: Send + Sync {
    /// What would make the cluster even, as this node knows it.
    fn plan(&self) -> PlanView;

    /// Begins what a plan says, if it is for the cluster as it is.
    fn apply_plan(&self, version: u64, by: String) -> BoxFuture<'_, Result<Vec<Operation>, ClusterError>>;

    /// Begins to move one replica.
    fn move_replica(&self, request: MoveRequest) -> BoxFuture<'_, Result<Operation, ClusterError>>;

    /// Has a node lead a shard as soon as it can, and from then on while it can.
    fn lead(&self, shard: ShardId, node: NodeId, by: String) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// The same, and nobody evens that out until `None` gives the choice back to the balancer.
    fn pin(&self, shard: ShardId, node: Option<NodeId>, by: String) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// Every operation in flight and those that ended last, in the order in which they were begun.
    fn operations(&self) -> Vec<OperationView>;

    /// Has an operation end without effect.
    fn cancel(&self, operation: OperationId, by: String) -> BoxFuture<'_, Result<Operation, ClusterError>>;

    /// Has others lead what a node leads. Returns who leads what then, and what nobody else can lead.
    fn drain(&self, node: NodeId, by: String) -> BoxFuture<'_, Result<Drained, ClusterError>>;

    /// Changes what is equal on every node.
    fn set_settings(&self, by: String, change: SettingsChange) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// Changes what a node is there for. Returns the operations that begin with it.
    fn set_duty(&self, request: DutyRequest) -> BoxFuture<'_, Result<Vec<Operation>, ClusterError>>;

    /// Changes how replicas move. Returns how they do from now on.
    fn set_balancer(&self, by: String, request: BalancerRequest) -> BoxFuture<'_, Result<Balancer, ClusterError>>;

    /// Holds messages and steps, or no more. Refused if there is no such journey or channel.
    fn set_kill_switch(&self, request: KillSwitchRequest) -> BoxFuture<'_, Result<Vec<KillSwitch>, ClusterError>>;

    /// What was asked for, newest first: at most `max` entries, all of them older than the one numbered `before` if there is one.
    fn audit(&self, before: Option<u64>, max: usize) -> BoxFuture<'_, Result<Vec<AuditRecord>, ClusterError>>;

    /// Between nodes only: a step towards other members of a shard, which its leader makes; and what this node has and sees of it.
    fn steer(&self, shard: ShardId, step: Step) -> BoxFuture<'_, Result<Steered, ClusterError>>;

    /// Between nodes only: the attempts that this node holds of a shard. If it decides in an epoch before this one, it stops.
    fn held_attempts(&self, shard: ShardId, epoch: Epoch) -> BoxFuture<'_, Result<Vec<HeldAttempt>, ClusterError>>;

    /// Between nodes only: a checksum of the rows that this node has of a shard, as they are right after the entry of its log at `index`.
    /// `None` if they have changed since, or do not come to it soon.
    fn checksum(&self, shard: ShardId, index: u64) -> BoxFuture<'_, Result<Option<Checksum>, ClusterError>>;
}

/// What becomes of the shards of a node that is to lead nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Drained {
    /// Their new leaders.
    pub leaders: Vec<(ShardId, NodeId)>,
    /// Those that no other node can lead now.
    pub stay: Vec<ShardId>,
}

/// Of all rows of a replica. Equal ones are of equal rows.
pub type Checksum = [u8; 32];

/// A plan, and for what it was made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanView {
    /// The version of the cluster.
    pub version: u64,
    /// The plan.
    pub plan: Plan,
    /// Replicas of each node now, and after it; in the order of the nodes.
    pub nodes: Vec<NodePlan>,
}

/// What a plan does to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodePlan {
    /// Which.
    pub node: NodeId,
    /// Replicas now and afterwards.
    pub replicas: (usize, usize),
    /// Shards of which it is the preferred leader, now and afterwards.
    pub led_shards: (usize, usize),
}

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
}

/// What a node is to be there for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DutyRequest {
    /// Which.
    pub node: NodeId,
    /// What.
    pub duty: NodeDuty,
    /// Who asks.
    pub by: String,
    /// Why.
    pub reason: String,
    /// Only say what would happen, or why it cannot.
    pub dry_run: bool,
}

/// What a node is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeDuty {
    /// Everything, and no longer being decommissioned.
    Serves,
    /// In maintenance: it leads nothing.
    Follows,
    /// No longer in maintenance.
    Returns,
    /// Being decommissioned: it leads nothing, and its replicas go to others.
    Leaves,
    /// Not in the cluster any more. Refused while it has a replica.
    Gone,
}

/// A switch to turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KillSwitchRequest {
    /// What it holds.
    pub scope: Scope,
    /// Why and for how long; `None` turns it off.
    pub on: Option<(String, SignedDuration)>,
    /// When this finishes a catch-up: messages that were due before that time are not sent.
    pub drop_before: Option<jiff::Timestamp>,
    /// Who asks.
    pub by: Owner,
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

/// An operation, and how it goes on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationView {
    /// As it is written.
    pub operation: Operation,
    /// What it waits for; empty if for nothing, or if this node does not know.
    pub waits_for: String,
    /// The data on its way to the new replica, if there is any and this node knows of it.
    pub transfer: Option<Transfer>,
}

/// Data on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// How much.
    pub sending: Sending,
    /// How much arrives in a second.
    pub bytes_per_second: u64,
}

/// What a node has of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Steered {
    /// Its replica, if it has one.
    pub replica: Option<ReplicaId>,
    /// The documents under which its newest entry was decided.
    pub definitions_version: DefinitionsVersion,
    /// Active customers whom it is still to read into its warm standby.
    pub customers_to_read: u64,
    /// Customers in its warm standby: in memory, in case it leads next.
    pub standby_customers: u64,
    /// What it sees of the group, if it leads it.
    pub seen: Option<Seen>,
}
