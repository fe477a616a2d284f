//! Summarises one *visit* of an enrolment (a customer's run through a journey) to a message step, so that the journey
//! knows whether it can continue. A visit can create several *sends*, one for each channel or device.

use baton_model::ids::{EnrolmentId, Visit};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::StepId;
use jiff::Timestamp;

use crate::ledger::SendLedger;

/// The combined status of the sends of one visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VisitStatus {
    /// A send is deferred, queued, being attempted or out of retries and waiting for an operator. The enrolment is
    /// woken when that send ends.
    Waiting,
    /// Every send has ended, and at least one was accepted by a provider or has an unknown outcome.
    Accepted {
        /// The time of the latest such send.
        at: Timestamp,
    },
    /// No send was accepted, and at least one failed, could not be rendered, expired, or was dropped by an operator.
    Failed {
        /// The reason for the latest failure.
        reason: Reason,
    },
    /// Every send was dropped by a check, cancelled or stopped by the step's guard rule, or no send was created.
    NotSent {
        /// The reason of the send that ended last. `None` if there was no send.
        reason: Option<Reason>,
    },
}

/// Returns the combined status of the sends of one visit.
pub fn visit_status(ledger: &SendLedger, enrolment: EnrolmentId, step: &StepId, visit: Visit) -> VisitStatus {
    let mut accepted: Option<Timestamp> = None;
    let mut failed = LatestReason::default();
    let mut not_sent = LatestReason::default();
    for send in ledger.visit_sends(enrolment, step, visit) {
        match &send.state {
            SendState::Deferred { .. }
            | SendState::Released { .. }
            | SendState::Attempting { .. }
            | SendState::Dead { .. } => return VisitStatus::Waiting,
            SendState::Accepted { at, .. } | SendState::Unknown { at, .. } => accepted = accepted.max(Some(*at)),
            SendState::Failed { at, reason } | SendState::RenderError { at, reason } => {
                failed.record(&send, *at, reason);
            }
            SendState::Expired { at } => failed.record(&send, *at, &Reason::new(ReasonCode::MaxDefer, "")),
            SendState::Dropped { at, reason } if reason.code == ReasonCode::Operator => {
                failed.record(&send, *at, reason);
            }
            SendState::Dropped { at, reason } | SendState::Cancelled { at, reason } => {
                not_sent.record(&send, *at, reason);
            }
            SendState::GuardFalse { at } => not_sent.record(&send, *at, &Reason::new(ReasonCode::Guard, "")),
        }
    }
    match (accepted, failed.into_reason()) {
        (Some(at), _) => VisitStatus::Accepted { at },
        (None, Some(reason)) => VisitStatus::Failed { reason },
        (None, None) => VisitStatus::NotSent { reason: not_sent.into_reason() },
    }
}

/// Keeps the reason of the send that ended last. The two timestamps are when it ended and, to break ties, when it was
/// created.
#[derive(Default)]
struct LatestReason(Option<((Timestamp, Timestamp), Reason)>);

impl LatestReason {
    fn record(&mut self, send: &OutboundMessage, at: Timestamp, reason: &Reason) {
        let ended = (at, send.decided_at);
        if self.0.as_ref().is_none_or(|(last, _)| *last <= ended) {
            self.0 = Some((ended, reason.clone()));
        }
    }

    fn into_reason(self) -> Option<Reason> {
        self.0.map(|(_, reason)| reason)
    }
}
