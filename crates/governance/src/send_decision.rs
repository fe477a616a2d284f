//! The output of governance: a decision about a send (one message to one customer on one channel), ready to be stored
//! as a decision record.

use baton_model::decision::{CheckRecord, DecisionOutcome};
use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::text_id::{JourneyId, StepId};
use jiff::Timestamp;

/// One decision about a send, or about a message step for which no send could be created.
#[derive(Debug, Clone, PartialEq)]
pub struct SendDecision {
    /// The enrolment (the customer's run through a journey) that the message belongs to.
    pub enrolment: EnrolmentId,
    /// The message step.
    pub step: StepId,
    /// Which of the enrolment's visits to that step created the message.
    pub visit: Visit,
    /// [`DecisionOutcome::Send`] or [`DecisionOutcome::NoSend`].
    pub verdict: DecisionOutcome,
    /// The checks behind the verdict, in the order in which they ran.
    pub checks: Vec<CheckRecord>,
    /// When the send is next checked or expires, unless an input comes first. `None` if it needs no timer.
    pub next_wake: Option<Timestamp>,
    /// Whether the send enters or leaves the outbox.
    pub outbox: Option<OutboxChange>,
    /// The other journeys whose messages have just blocked this one under a frequency cap or a minimum gap.
    pub blocked_by: Vec<JourneyId>,
}

/// A change to the outbox, the shard's queue of sends that are ready for delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutboxChange {
    /// Adds the send, so that the shard attempts to deliver it.
    Release(SendId),
    /// Removes the send, because it has ended or must wait.
    Withdraw(SendId),
}
