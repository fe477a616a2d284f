//! Rechecks pending sends after every input, because a pause, a lost address, an opt-out or a suppression rule can stop
//! a send that has already passed.
//!
//! A *send* is one message to one customer on one channel. Once it is *released* to the outbox (the delivery queue), it
//! holds a *reservation* under the frequency caps.

use baton_model::ids::SendId;
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};

use super::DecisionRound;
use crate::lifecycle::attempts::{self, AttemptState};
use crate::lifecycle::expiry;
use crate::message::MessageSpec;
use crate::pipeline::{PipelineStage, SendCandidate, StageRefusal, first_refusal};

impl DecisionRound<'_, '_> {
    /// Rechecks one pending send. Queues it for the whole pipeline of checks if it is deferred or loses its
    /// reservation.
    pub(super) fn recheck(&mut self, id: SendId) {
        let Some(send) = self.ledger.get(id) else {
            return;
        };
        let Some(message) = self.context.message(&send) else {
            self.queue.push(send, None);
            return;
        };
        if send.has_cap_reservation() {
            self.record_trials(&send, &message);
        }
        match &send.state {
            SendState::Deferred { .. } => self.queue.push(send, Some(&message)),
            SendState::Released { .. } | SendState::Attempting { .. } => match attempts::current(&send) {
                Some(attempts) => self.recheck_attempting(&send, &message, &attempts),
                None => self.recheck_released(send, &message),
            },
            SendState::Dead { .. } => self.recheck_dead(send, &message),
            _ => (),
        }
    }

    /// Rechecks a send that is in the outbox but not yet attempted. A refusal revokes its reservation, and the whole
    /// pipeline then decides about it.
    fn recheck_released(&mut self, send: OutboundMessage, message: &MessageSpec<'_>) {
        let mut unrecorded = Vec::new();
        let candidate = SendCandidate { send: &send, message, ledger: self.ledger, context: self.context };
        if let Some((_, refusal)) = first_refusal(PipelineStage::RECHECK, &candidate, self.budget, &mut unrecorded) {
            let StageRefusal { reason, wake, .. } = refusal;
            self.revoke_reservation(send, message, SendState::Deferred { wake, reason });
        }
    }

    /// Rechecks a send that has been attempted. Its attempts are suspended or resumed without giving up the
    /// reservation, or the send ends.
    fn recheck_attempting(&mut self, send: &OutboundMessage, message: &MessageSpec<'_>, attempts: &AttemptState) {
        let at = self.context.at;
        let mut checks = Vec::new();
        let is_suspended = attempts.hold.is_some();
        // Quiet hours are checked before each attempt and may have suspended the send, so they must pass before it
        // resumes.
        let stages = if is_suspended { PipelineStage::PERMIT } else { PipelineStage::RECHECK };
        let candidate = SendCandidate { send, message, ledger: self.ledger, context: self.context };
        let refusal = first_refusal(stages, &candidate, self.budget, &mut checks);
        let mut next = send.clone();
        let paused = refusal.as_ref().is_some_and(|(_, refusal)| refusal.is_pause());
        if expiry::is_paused(&send.state) && !paused {
            // The pause has ended, so the time limit `max_defer` starts again.
            next.defer_base = at;
        }
        let is_expired =
            !paused && (is_suspended || refusal.is_some()) && expiry::deadline(&next, message, self.context) <= at;
        match refusal {
            Some((PipelineStage::Permission, StageRefusal { reason, .. })) => {
                return self.cancel_forbidden(next, message, &reason, checks);
            }
            _ if is_expired => {
                self.expire(send, message, checks);
                return;
            }
            Some((_, StageRefusal { reason, wake, .. })) => {
                next.state = attempts.state_with_hold(Some(AttemptDeferral { reason, wake }));
            }
            None if is_suspended => next.state = attempts.state_with_hold(None),
            None => return,
        }
        self.commit(next, checks);
    }

    /// Rechecks a send whose retries are exhausted. It waits for an operator until it expires or the recipient no
    /// longer permits it.
    fn recheck_dead(&mut self, send: OutboundMessage, message: &MessageSpec<'_>) {
        let mut checks = Vec::new();
        let candidate = SendCandidate { send: &send, message, ledger: self.ledger, context: self.context };
        let refusal = first_refusal(&[PipelineStage::Permission], &candidate, self.budget, &mut checks);
        if let Some((_, StageRefusal { reason, .. })) = refusal {
            self.cancel_forbidden(send, message, &reason, checks);
        } else if expiry::deadline(&send, message, self.context) <= self.context.at {
            self.expire(&send, message, checks);
        }
    }

    /// Moves a send to the deferred `state`, which frees its reservation, and queues it to be checked again in this
    /// round.
    pub(super) fn revoke_reservation(
        &mut self,
        mut send: OutboundMessage,
        message: &MessageSpec<'_>,
        state: SendState,
    ) {
        let before = std::mem::replace(&mut send.state, state);
        self.original_states.entry(send.id).or_insert(before);
        std::sync::Arc::make_mut(self.ledger).put(send.clone());
        self.queue.push(send, Some(message));
    }
}
