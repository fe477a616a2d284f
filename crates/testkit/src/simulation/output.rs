//! The outputs of a simulated node that a client, the provider or the test oracle can observe.

use baton_model::ids::{Epoch, SendId, Seq};
use baton_model::text_id::{CustomerId, MessageId};
use baton_shard_protocol::entry::ApplyOutcome;

/// A message that a node has sent, or an action that it has taken.
#[derive(Debug, Clone)]
pub(super) enum NodeOutput {
    /// The node responded to an event.
    EventResponse { call: u64, customer: CustomerId, message: MessageId, status: SimEventStatus },
    /// The node responded to a read with these events.
    Read { call: u64, customer: CustomerId, seen: Vec<MessageId> },
    /// A read was refused.
    ReadRefused { call: u64 },
    /// The node began a delivery attempt.
    Attempted(SimAttempt),
    /// The node reported a command in this batch as certainly not applied.
    Denied { epoch: Epoch, seq: Seq },
    /// The node began to make decisions in an epoch.
    EpochOpened { epoch: Epoch },
    /// An entry was applied.
    Applied { index: u64, applied: ApplyOutcome },
    /// The node itself detected an inconsistency.
    Violation(String),
}

/// The status of an event in the response to a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SimEventStatus {
    Accepted,
    Duplicate,
    Retry,
    Unknown,
}

/// A delivery attempt that is sent to the provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SimAttempt {
    pub send: SendId,
    pub customer: CustomerId,
    pub epoch: Epoch,
    pub attempt_id: baton_customer::AttemptId,
}

/// An output, with the process that produced it.
#[derive(Debug, Clone)]
pub(super) struct NodeObservation {
    pub node: usize,
    /// The node's boot number, which increases with each restart.
    pub boot: u64,
    pub output: NodeOutput,
}
