//! What operators ask of the cluster.

use std::time::Duration;

use baton_model::catch_up::{CatchUp, Preview};
use baton_model::event::EventWarning;
use baton_model::format::Format;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, NodeId, Seq, ShardId};
use baton_model::kill_switch::KillSwitch;
use baton_model::text_id::CustomerId;
use baton_placement::balancer::Balancer;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::JoinToken;

/// The operators' side of a node.
pub trait Cluster: Send + Sync {
    /// Nodes, shards and where they stand.
    fn view(&self) -> BoxFuture<'_, Result<ClusterView, ClusterError>>;

    /// Walks every enrolment of every shard: does each have something that wakes it, and do timers, index rows and
    /// counters agree with the sections they come from?
    fn check(&self) -> BoxFuture<'_, Result<CheckReport, ClusterError>>;

    /// What finishing the catch-up would do in the shards that this node leads.
    fn preview_catch_up(&self, drop_before: Option<Timestamp>) -> BoxFuture<'_, Result<Preview, ClusterError>>;

    /// Steps the test clock: everything due until `to` happens, in its order, then customer time stands at `to`.
    fn advance_clock(&self, to: Timestamp) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// Development only: every shard of the cluster has come to `to`, so customer time stands there on this node, also after a
    /// restart.
    fn settle_clock(&self, to: Timestamp, by: String) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// What is equal on every node.
    fn settings(&self) -> BoxFuture<'_, Result<ClusterSettings, ClusterError>>;

    /// What helps somebody elsewhere to understand this node: its last log lines, its metrics and its configuration, without secrets and
    /// without what names customers.
    fn diagnostics(&self) -> Vec<DiagnosticFile>;

    /// What a node with an empty disk needs to join. Only the leader of the system group knows it for sure.
    fn join_token(&self) -> BoxFuture<'_, Result<Invitation, ClusterError>>;

    /// The same with another token: the one before lets nobody join any more. Only the leader of the system group can.
    fn renew_join_token(&self, by: String) -> BoxFuture<'_, Result<Invitation, ClusterError>>;
}

/// A part of what helps to understand a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiagnosticFile {
    /// What it may be called on a disk.
    pub name: &'static str,
    /// What it says.
    pub text: String,
}

/// What a node with an empty disk needs to join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invitation {
    /// The cluster.
    pub cluster: ClusterId,
    /// What it shows.
    pub token: JoinToken,
    /// Whom it can ask: the peer addresses of the nodes.
    pub seeds: Vec<String>,
}

/// The cluster as one node sees it.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterView {
    /// Its id.
    pub cluster: ClusterId,
    /// Every node.
    pub nodes: Vec<NodeView>,
    /// Every shard, in order.
    pub shards: Vec<ShardView>,
    /// The newest documents.
    pub definitions_version: DefinitionsVersion,
    /// How replicas move by themselves.
    pub balancer: Balancer,
    /// What nobody is sent anything by.
    pub kill_switches: Vec<KillSwitch>,
    /// The catch-up after a restore, until the operator finishes it.
    pub catch_up: Option<CatchUp>,
    /// What nodes write for each other; `None` before the cluster is known here.
    pub format: Option<Format>,
    /// The node that leads the system group, if one is known.
    pub controller: Option<NodeId>,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeView {
    /// Its id.
    pub node: NodeId,
    /// Where services reach it.
    pub address: String,
    /// What stands in the way of its serving; empty is ready.
    pub obstacles: Vec<String>,
    /// Its failure domain; empty if it has none.
    pub zone: String,
    /// How much it takes beside others.
    pub capacity: u32,
    /// What an operator keeps it from; empty if nothing.
    pub duty: String,
    /// The warnings that it gave to senders of events since it was started, the most frequent first.
    pub event_warnings: Vec<CountedWarning>,
    /// The providers that it asks in vain.
    pub failing_providers: Vec<FailingProvider>,
    /// Other reasons why its messages are late or fail, one sentence each.
    pub delivery_problems: Vec<String>,
    /// What deserves a look although its messages go out.
    pub delivery_warnings: Vec<String>,
    /// How it runs; `None` of another node.
    pub running: Option<Running>,
    /// Log entries that it has not got yet, of what the node leads that is asked.
    pub lag_entries: u64,
    /// Since when it does not answer the node that is asked; `None` if it does.
    pub away_since: Option<Timestamp>,
}

/// How a node runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Running {
    /// Its release.
    pub version: &'static str,
    /// For how long.
    pub uptime: Duration,
    /// Free bytes on the disk of its data, and all of them; 0 if the disk does not say.
    pub disk_bytes: (u64, u64),
    /// What it has done lately.
    pub throughput: Throughput,
}

/// What a node has done within some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Throughput {
    /// Events that it accepted.
    pub events: u32,
    /// Messages that providers took.
    pub messages: u32,
    /// The time.
    pub within: Duration,
}

/// A provider that takes no messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailingProvider {
    /// Its name in the configuration.
    pub provider: String,
    /// When it began to fail.
    pub since: Timestamp,
    /// What it answered last, or why there is no answer: one line of a bounded length, without secrets.
    pub answer: String,
    /// When that was.
    pub answered_at: Timestamp,
    /// The messages that were tried in vain and wait for it.
    pub waiting: u64,
}

/// A warning and how often it was given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedWarning {
    /// What was said.
    pub warning: EventWarning,
    /// How often.
    pub count: u64,
    /// When last.
    pub last: Timestamp,
    /// The last customer that it was about.
    pub customer: Option<CustomerId>,
}

/// One shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardView {
    /// Which.
    pub shard: ShardId,
    /// Who leads it.
    pub leader: Option<NodeId>,
    /// Its activation.
    pub epoch: Epoch,
    /// The last batch applied.
    pub seq: Seq,
    /// The documents it decides under.
    pub definitions_version: DefinitionsVersion,
    /// Log entries that are durable and not yet applied.
    pub apply_lag: u64,
    /// Customers with an actor.
    pub active_customers: u64,
    /// Sends that wait for delivery.
    pub outbox: u64,
    /// The nodes with a replica of it; the first is to lead while it can.
    pub replicas: Vec<NodeId>,
    /// An operator has chosen who is to lead it.
    pub pinned: bool,
    /// It has not yet applied the events of a catch-up.
    pub catching_up: bool,
    /// What it takes on this node's disk, about.
    pub bytes: u64,
}

/// What a walk over all enrolments found.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CheckReport {
    /// Customers looked at.
    pub customers: u64,
    /// Enrolments looked at.
    pub enrolments: u64,
    /// Timer rows looked at.
    pub timers: u64,
    /// Replicas that hold the same rows as that of their shard's leader.
    pub equal_replicas: u64,
    /// Replicas that were not compared: their node did not answer, or they are behind.
    pub uncompared_replicas: u64,
    /// What is wrong, at most 1,000.
    pub violations: Vec<Violation>,
}

/// One thing that is wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Where.
    pub shard: ShardId,
    /// Whose, if it is about one customer.
    pub customer: Option<CustomerId>,
    /// What.
    pub what: String,
}

/// What is equal on every node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSettings {
    /// Chosen at bootstrap, never changed.
    pub shard_count: u32,
    /// The zone of a customer who states none and whose journey names none.
    pub fallback_zone: String,
    /// An older event triggers nothing, in milliseconds.
    pub trigger_max_age_ms: i64,
    /// For how long a message id is remembered by itself, in milliseconds.
    pub dedup_retention_ms: i64,
    /// For how long events are kept, in milliseconds.
    pub history_retention_ms: i64,
    /// For how long decision records are kept, in milliseconds.
    pub records_retention_ms: i64,
    /// Whether customer time is stepped by `AdvanceClock`.
    pub test_clock: bool,
}

/// Why the cluster did not do it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// Not in this state of the cluster.
    #[error("{reason}")]
    Refused {
        /// Why, and what to do instead.
        reason: String,
    },
    /// Not now.
    #[error("{reason}; try again")]
    Unavailable {
        /// Why.
        reason: String,
    },
}
