//! The interface for ingesting events, and the outcomes that an event can have.

use std::time::Duration;

use baton_model::event::{Event, EventWarning};
use baton_model::ids::{Epoch, Seq, ShardId};
use baton_model::reason::Reason;
use baton_model::text_id::CustomerId;
use futures::future::BoxFuture;

/// Passes events to the shards of their customers.
pub trait EventIngester: Send + Sync {
    /// Ingests a batch, and returns the outcome of each event in order.
    ///
    /// A customer's events are decided in batch order. Once one cannot be ingested, that customer's later events get
    /// [`RetryReason::Predecessor`].
    fn ingest(&self, events: Vec<IngestEvent>, parked: ParkedEventPolicy) -> BoxFuture<'_, Vec<EventOutcome>>;

    /// Whether an event that has only an anonymous id belongs to a [visitor](CustomerId::of_visitor).
    fn has_visitors(&self) -> bool {
        false
    }
}

/// How to treat the events of a *parked* customer, whose decisions are suspended after repeated failures. It also
/// decides whether an event gets [`RetryReason::CustomerBusy`] while too many enrolments wait for a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParkedEventPolicy {
    /// The sender must retry them, and gets [`RetryReason::CustomerParked`].
    Retry,
    /// The shard stores them in order, and they count as accepted. For senders that cannot hold one customer back.
    Store,
}

/// One event of one customer.
#[derive(Debug, Clone, PartialEq)]
pub struct IngestEvent {
    /// The customer that the event is about.
    pub customer: CustomerId,
    /// The event.
    pub event: Event,
}

/// The outcome of ingesting one event.
#[derive(Debug, Clone, PartialEq)]
pub enum EventOutcome {
    /// The decision about the event is durable and applied.
    Accepted(EventAcceptance),
    /// The event was accepted earlier, and has no further effect. It has a warning if it differs from the original.
    Duplicate(Option<EventWarning>),
    /// The event is rejected permanently.
    Rejected {
        /// Why it is rejected.
        reason: Reason,
        /// The field that is wrong, if one is.
        field: Option<String>,
    },
    /// The event was certainly not accepted. Send it again with the same message id.
    Retry {
        /// Why it was not accepted.
        reason: RetryReason,
        /// The suggested delay before the retry.
        after: Duration,
    },
    /// The event may have been accepted. Send it again with the same message id, which prevents duplicates.
    Unknown,
}

impl EventOutcome {
    /// Returns the warnings for the event's sender.
    pub fn warnings(&self) -> &[EventWarning] {
        match self {
            Self::Accepted(acceptance) => &acceptance.warnings,
            Self::Duplicate(warning) => warning.as_slice(),
            Self::Rejected { .. } | Self::Retry { .. } | Self::Unknown => &[],
        }
    }
}

/// The details of an accepted event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventAcceptance {
    /// The log position of the decision about the event.
    pub position: DecisionPosition,
    /// Warnings for the sender.
    pub warnings: Vec<EventWarning>,
}

impl From<DecisionPosition> for EventAcceptance {
    fn from(position: DecisionPosition) -> Self {
        Self { position, warnings: Vec::new() }
    }
}

/// The position of a decision in the log of its shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecisionPosition {
    /// The shard.
    pub shard: ShardId,
    /// The leader's activation in which the decision was made.
    pub epoch: Epoch,
    /// The number of the batch within the epoch.
    pub seq: Seq,
}

/// Why an event must be sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RetryReason {
    /// The shard has no active leader, or is changing leaders.
    NoLeader,
    /// The customer's queue of commands, or of enrolments that wait for a place, is full.
    CustomerBusy,
    /// The shard's command queue is full.
    ShardBusy,
    /// An earlier event of the same customer in this call was not accepted.
    Predecessor,
    /// The disk is almost full.
    DiskFull,
    /// The test clock is being stepped.
    ClockStepping,
    /// Decisions about the customer failed repeatedly. Publish a fix, or resume the customer.
    CustomerParked,
    /// The cluster has neither documents nor customers, so it may be waiting to be restored.
    NoDocuments,
    /// A restored cluster has replaced this one.
    ClusterReplaced,
}

impl RetryReason {
    /// Every reason.
    pub const ALL: [Self; 9] = [
        Self::NoLeader,
        Self::CustomerBusy,
        Self::ShardBusy,
        Self::Predecessor,
        Self::DiskFull,
        Self::ClockStepping,
        Self::CustomerParked,
        Self::NoDocuments,
        Self::ClusterReplaced,
    ];

    /// Returns the name used in responses and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NoLeader => "no_leader",
            Self::CustomerBusy => "customer_busy",
            Self::ShardBusy => "shard_busy",
            Self::Predecessor => "predecessor",
            Self::DiskFull => "disk_full",
            Self::ClockStepping => "clock_stepping",
            Self::CustomerParked => "customer_parked",
            Self::NoDocuments => "no_documents",
            Self::ClusterReplaced => "cluster_replaced",
        }
    }
}
