//! What a shard's actors need from their node.

use std::sync::{Arc, RwLock};
use std::time::Duration;

use baton_customer::CrossCustomerRequest;
use baton_customer::DecisionSettings;
use baton_journey::library::Library;
use baton_model::ids::{ClusterId, NodeId};
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::attempts::OtherReplicas;
use baton_ports::budgets::Budgets;
use baton_ports::channel::Renderer;
use baton_ports::clock::Clock;
use baton_ports::courier::{Courier, Obstacle};
use baton_ports::erasure::ErasureIds;
use baton_ports::items::Items;
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::replica::Replica;
use tokio::sync::{mpsc, oneshot};

use crate::Traffic;
use crate::memory::CustomerMemory;

/// The world of one shard.
#[derive(Clone)]
pub struct ShardPorts {
    /// This node.
    pub node: NodeId,
    /// The cluster; part of every send id.
    pub cluster: ClusterId,
    /// The shard's replica here.
    pub replica: Arc<dyn Replica>,
    /// The shard's replicas on other nodes.
    pub others: Arc<dyn OtherReplicas>,
    /// Both times.
    pub clock: Arc<dyn Clock>,
    /// Writes messages.
    pub renderer: Arc<dyn Renderer>,
    /// Looks up what they show of catalogs.
    pub items: Arc<dyn Items>,
    /// Makes the links by which customers unsubscribe.
    pub links: Arc<dyn UnsubscribeLinks>,
    /// Finds the tombstones of erased customers.
    pub erasure_ids: Arc<dyn ErasureIds>,
    /// Carries out requests, and reports how merges have ended.
    pub merges: mpsc::Sender<MergeWork>,
    /// Pays for the attempts of journeys that have a budget.
    pub budgets: Arc<dyn Budgets>,
    /// Makes attempts.
    pub courier: Arc<dyn Courier>,
    /// The documents this node knows; replaced as a whole at each publish.
    pub library: Arc<RwLock<Arc<Library>>>,
    /// What is set alike on all nodes; replaced as a whole.
    pub settings: Arc<RwLock<Arc<DecisionSettings>>>,
    /// The runtime on which deliveries run.
    pub runtime: tokio::runtime::Handle,
    /// Told what happens.
    pub observer: Arc<dyn Observer>,
    /// What the customers of all shards may take.
    pub memory: Arc<CustomerMemory>,
    /// The calls to all shards of the node.
    pub traffic: Arc<Traffic>,
}

/// What a shard needs from its node to merge customers.
#[derive(Debug)]
pub enum MergeWork {
    /// Carry out the request, and answer if it is done. Dropping the sender has it tried again later.
    Run(CrossCustomerRequest, oneshot::Sender<()>),
    /// A merge into that customer is complete, or was refused for that reason.
    Ended(CustomerId, Option<ReasonCode>),
}

/// What can be full or used up in a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound {
    /// Commands that wait for one customer.
    CustomerQueue,
    /// Commands in flight in the shard.
    ShardQueue,
    /// Bytes that are kept of one customer.
    CustomerSize,
    /// Live enrolments of one customer.
    Enrolments,
    /// Pending sends of one customer.
    PendingSends,
    /// Steps of one rule.
    DecisionBudget,
}

impl Bound {
    /// The bound that a refusal of this name speaks of.
    pub(crate) fn of(reason: ReasonCode) -> Option<Self> {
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
pub struct Waiting {
    /// For whom, and why. The reason is empty if each waits for its own next attempt.
    pub obstacle: Obstacle,
    /// Their channel, if they wait for admission.
    pub channel: Option<ChannelId>,
    /// Their category.
    pub category: Category,
    /// How many of them are in memory.
    pub sends: usize,
    /// For how long the first has waited on this node.
    pub oldest: Duration,
}

/// Told what happens in a shard, for metrics. Every call must return at once.
pub trait Observer: Send + Sync {
    /// One decision was made.
    fn decided(&self, customer: &CustomerId, took: Duration);
    /// Records of so many customers are read, each before a decision.
    fn read(&self, customers: usize);
    /// How many customers have an actor, and the bytes of memory that they take, roughly.
    fn active(&self, customers: usize, bytes: usize);
    /// The same of customers whom the warm standby caches because this node is the preferred successor of their shard.
    fn standby(&self, customers: usize, bytes: usize);
    /// A batch of that many decisions was proposed.
    fn proposed(&self, decisions: usize);
    /// A customer was woken that long after the instant it asked for, in customer time.
    fn fired(&self, lateness: Duration);
    /// How many timers are due and not fired yet.
    fn timers_due(&self, due: usize);
    /// How many sends wait, and since when the oldest does.
    fn outbox(&self, depth: usize, oldest: Duration);
    /// What waits for providers, in place of what was told before.
    fn waiting(&self, waiting: Vec<Waiting>);
    /// A bound refused something.
    fn refused(&self, bound: Bound);
    /// An attempt on a channel ended so, after that long.
    fn attempted(&self, channel: &ChannelId, outcome: &'static str, took: Duration);
    /// A rule of a document, such as `segment buyers`, was too expensive in a decision about that customer.
    fn rule_failed(&self, document: &str, customer: &CustomerId);
    /// An erasure is complete. It is an expiry if retention caused it.
    fn erased(&self, is_expiry: bool);
    /// An enrolment without a wake source was found.
    fn wake_violation(&self);
}
