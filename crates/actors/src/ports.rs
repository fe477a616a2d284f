//! The dependencies that a node provides to a shard's actors. A *send* is one outbound message.

use std::sync::{Arc, RwLock};
use std::time::Duration;

use baton_customer::CrossCustomerRequest;
use baton_customer::DecisionSettings;
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::{ClusterId, NodeId};
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::attempts::OtherReplicas;
use baton_ports::budgets::Budgets;
use baton_ports::channel::MessageRenderer;
use baton_ports::clock::Clock;
use baton_ports::codes::Codes;
use baton_ports::courier::{AdmissionBlocker, Courier};
use baton_ports::erasure::ErasureIds;
use baton_ports::items::ItemResolver;
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::replica::ReplicaPort;
use tokio::sync::{mpsc, oneshot};

use crate::IngestTraffic;
use crate::memory::CustomerMemory;

/// The services and shared state that one shard uses.
#[derive(Clone)]
pub struct ShardPorts {
    /// This node.
    pub node: NodeId,
    /// The cluster; part of every send id.
    pub cluster: ClusterId,
    /// The shard's replica on this node.
    pub replica: Arc<dyn ReplicaPort>,
    /// The shard's replicas on other nodes.
    pub other_replicas: Arc<dyn OtherReplicas>,
    /// Provides customer time (for rules and timers) and machine time (for deadlines and retries).
    pub clock: Arc<dyn Clock>,
    /// Renders message templates.
    pub renderer: Arc<dyn MessageRenderer>,
    /// Loads the catalog items and attachments of messages.
    pub items: Arc<dyn ItemResolver>,
    /// Makes the links by which customers unsubscribe.
    pub links: Arc<dyn UnsubscribeLinks>,
    /// Finds the tombstones of erased customers.
    pub erasure_ids: Arc<dyn ErasureIds>,
    /// The channel to the node's task that carries out merges.
    pub merges: mpsc::Sender<MergeWork>,
    /// Charges delivery attempts to the budgets of their journeys.
    pub budgets: Arc<dyn Budgets>,
    /// Gives out single-use codes.
    pub codes: Arc<dyn Codes>,
    /// Delivers messages through providers.
    pub courier: Arc<dyn Courier>,
    /// The published documents (journeys, segments and so on) that this node knows; replaced as a whole at each
    /// publish.
    pub library: Arc<RwLock<Arc<DefinitionsLibrary>>>,
    /// The cluster-wide settings; replaced as a whole when they change.
    pub settings: Arc<RwLock<Arc<DecisionSettings>>>,
    /// The runtime for tasks that mostly wait.
    pub runtime: tokio::runtime::Handle,
    /// The runtime on which messages are rendered and sent, so that a broadcast does not delay API calls.
    pub delivery_runtime: tokio::runtime::Handle,
    /// Receives metrics.
    pub observer: Arc<dyn ActorObserver>,
    /// The memory limit that the customers of all shards share.
    pub memory: Arc<CustomerMemory>,
    /// Tracks when any shard of the node last received events.
    pub traffic: Arc<IngestTraffic>,
}

/// A message from a shard to the node's task that merges customers.
#[derive(Debug)]
pub enum MergeWork {
    /// Carry out the request, and signal the sender when it is done. If the sender is dropped, the shard retries later.
    Run(CrossCustomerRequest, oneshot::Sender<()>),
    /// A merge into this customer has completed (`None`), or was refused for the given reason.
    Ended(CustomerId, Option<ReasonCode>),
}

/// A limit that can make a shard reject work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShardLimit {
    /// Commands that wait for one customer.
    CustomerQueue,
    /// Commands in flight in the shard.
    ShardQueue,
    /// The stored size of one customer.
    CustomerSize,
    /// Unfinished enrolments (runs through a journey) of one customer.
    Enrolments,
    /// Pending sends of one customer.
    PendingSends,
    /// Evaluation steps of one rule.
    DecisionBudget,
}

impl ShardLimit {
    /// Returns the limit that a rejection with this reason has hit, if any.
    pub(crate) fn from_reason(reason: ReasonCode) -> Option<Self> {
        Some(match reason {
            ReasonCode::CustomerTooLarge => Self::CustomerSize,
            ReasonCode::LiveEnrolments => Self::Enrolments,
            ReasonCode::PendingSends => Self::PendingSends,
            _ => return None,
        })
    }
}

/// Sends of one shard that wait for the same reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingSendGroup {
    /// The provider that the sends wait for, and why. The reason is empty for sends that wait for a retry.
    pub obstacle: AdmissionBlocker,
    /// The channel, if the sends wait for capacity at a provider; `None` if they wait for a retry.
    pub channel: Option<ChannelId>,
    /// The category of the sends.
    pub category: Category,
    /// The number of such sends.
    pub sends: usize,
    /// How long the oldest send has waited on this node.
    pub longest_wait: Duration,
}

/// Receives a shard's measurements, for metrics. No method may block.
pub trait ActorObserver: Send + Sync {
    /// Records one decision and its duration.
    fn decided(&self, customer: &CustomerId, took: Duration);
    /// Records that this many customers had to be read from storage before a decision.
    fn customers_read(&self, customers: usize);
    /// Reports the number of customers in memory and their estimated size.
    fn active(&self, customers: usize, bytes: usize);
    /// Reports the number and estimated size of the customers that this follower caches because it is next in line to
    /// lead.
    fn standby(&self, customers: usize, bytes: usize);
    /// Records a proposed batch and its number of decisions.
    fn proposed(&self, decisions: usize);
    /// Records how long after its due time a timer fired, in customer time.
    fn timer_fired(&self, lateness: Duration);
    /// Reports how many timers are due and have not fired yet.
    fn timers_due(&self, due: usize);
    /// Reports the number of waiting sends and the age of the oldest.
    fn outbox(&self, depth: usize, oldest: Duration);
    /// Reports the sends that wait for providers, replacing the previous report.
    fn waiting_sends(&self, waiting: Vec<WaitingSendGroup>);
    /// Records that a limit caused a rejection.
    fn limit_exceeded(&self, limit: ShardLimit);
    /// Records the outcome and duration of a delivery attempt.
    fn attempted(&self, channel: &ChannelId, outcome: &'static str, took: Duration);
    /// Records that a rule of `document`, such as `segment buyers`, was too expensive to evaluate for `customer`.
    fn rule_failed(&self, document: &str, customer: &CustomerId);
    /// Records a completed erasure. `is_expiry` means that retention caused it.
    fn erased(&self, is_expiry: bool);
    /// Records a stuck enrolment, which no timer or event will resume.
    fn wake_violation(&self);
    /// Records a decision that panicked, for example because it broke an invariant.
    fn decision_failed(&self);
}
