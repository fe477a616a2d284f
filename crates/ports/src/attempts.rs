//! Lets a shard's new leader learn about the delivery attempts that former leaders have started.
//!
//! An attempt is *settled* once its outcome is recorded in the shard. An *epoch* is one activation of the shard by a
//! leader.

use baton_model::ids::{Epoch, SendId};
use baton_model::text_id::CustomerId;
use bytes::Bytes;
use futures::future::BoxFuture;

/// A delivery attempt that a node has started and, as far as that node knows, is not settled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsettledAttempt {
    /// The id of the message.
    pub send: SendId,
    /// The outcome, or `None` while the request to the provider is in flight.
    pub end: Option<UnsettledOutcome>,
}

/// The outcome of an attempt that its node could not record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsettledOutcome {
    /// The recipient.
    pub customer: CustomerId,
    /// The epoch in which the attempt was permitted.
    pub epoch: Epoch,
    /// How many attempts were permitted, up to and including this one.
    pub number: u32,
    /// How many attempts before it are known to have failed.
    pub failed: u32,
    /// The outcome in its storage encoding.
    pub outcome: Bytes,
    /// The provider that was called. Empty if none was, or if the node does not report it.
    pub provider: String,
    /// The provider's response when it accepted the message.
    pub response: String,
    /// The number of parts of an SMS beyond the first, if its channel charges for each.
    pub extra_parts: u32,
}

/// The unsettled attempts that other nodes have reported.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RemoteAttempts {
    /// The attempts, in no particular order.
    pub attempts: Vec<UnsettledAttempt>,
    /// Whether every queried node responded.
    pub is_complete: bool,
}

/// The other nodes with a replica of a shard, each of which may be a former leader.
pub trait OtherReplicas: Send + Sync {
    /// Queries the nodes for their unsettled attempts. A node that still leads in an epoch before `epoch` stops, and
    /// starts no more attempts. Completes within about a second, even if no node responds.
    fn unsettled_attempts(&self, epoch: Epoch) -> BoxFuture<'static, RemoteAttempts>;
}
