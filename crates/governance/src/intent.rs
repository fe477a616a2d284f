//! The input of governance: a journey's request to send a message.

use baton_model::ids::{DefinitionsVersion, EnrolmentId, Visit};
use baton_model::send::OutboundMessage;
use baton_model::text_id::{JourneyId, StepId};
use jiff::Timestamp;

/// A request to send a message, made each time that an enrolment reaches a message step.
/// [`MessageLookup`](crate::MessageLookup) provides the step's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendIntent {
    /// The enrolment (the customer's run through the journey) that reached the step.
    pub enrolment: EnrolmentId,
    /// The enrolment's journey.
    pub journey: JourneyId,
    /// The version of the published documents that the enrolment runs on.
    pub version: DefinitionsVersion,
    /// The message step.
    pub step: StepId,
    /// Which visit to the step this is. A journey with a loop can reach a step several times.
    pub visit: Visit,
}

/// A message that a step will request when a wait ends or a schedule is due, unless something happens before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpcomingMessage {
    /// The request that the step will make.
    pub intent: SendIntent,
    /// When it will make it.
    pub due: Timestamp,
}

impl SendIntent {
    /// Reconstructs the intent that created `send`.
    pub(crate) fn from_send(send: &OutboundMessage) -> Self {
        Self {
            enrolment: send.enrolment,
            journey: send.kind.journey.clone(),
            version: send.kind.version,
            step: send.kind.step.clone(),
            visit: send.visit,
        }
    }
}
