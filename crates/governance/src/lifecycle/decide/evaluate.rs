//! Runs the pipeline of policy checks for one queued send, and releases, defers, drops or expires it accordingly.
//!
//! A *send* is one message to one customer on one channel. Once it is *released* to the outbox (the delivery queue), it
//! holds a *reservation* under the frequency caps.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState};

use super::DecisionRound;
use crate::devices;
use crate::intent::SendIntent;
use crate::lifecycle::end::final_state;
use crate::lifecycle::transition::transition;
use crate::lifecycle::{alternate, expiry};
use crate::message::{ChannelStrategy, MessageSpec, RefusalAction};
use crate::pipeline::caps::{CapVerdict, reserve};
use crate::pipeline::conflicts::blockers;
use crate::pipeline::{PipelineStage, SendCandidate, StageRefusal, affinity, first_refusal};
use crate::send_decision::SendDecision;

impl DecisionRound<'_, '_> {
    /// Runs the whole pipeline for a new or deferred send, and applies the result.
    pub(super) fn evaluate(&mut self, mut send: OutboundMessage) {
        let Some(message) = self.context.message(&send) else {
            let reason = Reason::new(ReasonCode::Internal, "its step is not in any version in use");
            send.state = final_state(&send, SendState::Dropped { at: self.context.at, reason }, self.context);
            self.commit(send, Vec::new());
            return;
        };
        let mut checks = self.record_trials(&send, &message);
        if message.strategy == ChannelStrategy::Affinity && self.is_new(&send) {
            checks.push(affinity::check(&message, self.ledger, self.context));
        }
        let pause_refusal =
            self.run_stages(&[PipelineStage::Pauses], &send, &message, &mut checks).map(|(_, refusal)| refusal);
        let paused = pause_refusal.as_ref().is_some_and(StageRefusal::is_pause);
        if expiry::is_paused(&send.state) && !paused {
            // The pause has ended, so the time limit `max_defer` starts again.
            send.defer_base = self.context.at;
        }
        if let Some(refusal) = pause_refusal {
            self.defer(send, &message, refusal, checks);
        } else if expiry::deadline(&send, &message, self.context) < self.context.at {
            self.expire(&send, &message, checks);
        } else if let Some((stage, refusal)) = self.run_stages(PipelineStage::BEFORE_CAPS, &send, &message, &mut checks)
        {
            self.handle_refusal(send, &message, stage, refusal, checks);
        } else {
            self.reserve_and_release(send, &message, checks);
        }
    }

    fn run_stages(
        &mut self,
        stages: &[PipelineStage],
        send: &OutboundMessage,
        message: &MessageSpec<'_>,
        checks: &mut Vec<CheckRecord>,
    ) -> Option<(PipelineStage, StageRefusal)> {
        let candidate = SendCandidate { send, message, ledger: self.ledger, context: self.context };
        first_refusal(stages, &candidate, self.budget, checks)
    }

    /// Releases the send to the outbox if every frequency cap has room, displacing lower priorities if necessary.
    /// Otherwise applies the step's `on_capped`.
    fn reserve_and_release(
        &mut self,
        mut send: OutboundMessage,
        message: &MessageSpec<'_>,
        mut checks: Vec<CheckRecord>,
    ) {
        let candidate = SendCandidate { send: &send, message, ledger: self.ledger, context: self.context };
        match reserve(&candidate, &mut checks) {
            CapVerdict::Reserved { displaced } => {
                for other in displaced {
                    self.displace(other, &send);
                }
                for sibling in devices::fan_out(&mut send, self.ledger, self.context) {
                    self.queue.push(sibling, Some(message));
                }
                send.state = SendState::Released { at: self.context.at, epoch: self.context.epoch };
                self.commit(send, checks);
            }
            CapVerdict::Full(mut refusal) => {
                // A displaced send keeps `outranked` as its reason while the caps stay full.
                if let SendState::Deferred { reason, .. } = &send.state
                    && reason.code == ReasonCode::Outranked
                {
                    refusal.reason = reason.clone();
                }
                self.apply_refusal_action(send, message, refusal, checks);
            }
        }
    }

    /// Revokes the reservation of the lower-priority message `other` in favour of `winner`. It is checked again later
    /// in this round.
    fn displace(&mut self, other: SendId, winner: &OutboundMessage) {
        let Some(other) = self.ledger.get(other) else {
            return;
        };
        let detail = format!("by {} (priority {})", winner.id, winner.kind.priority);
        let state = SendState::Deferred { wake: None, reason: Reason::new(ReasonCode::Outranked, detail) };
        if let Some(message) = self.context.message(&other) {
            let siblings: Vec<_> =
                self.ledger.sibling_sends(&other).filter(OutboundMessage::has_cap_reservation).collect();
            for send in siblings.into_iter().chain([other]) {
                self.revoke_reservation(send, &message, state.clone());
            }
            self.any_displaced = true;
        }
    }

    /// Handles a refusal by one of the stages before the frequency caps.
    fn handle_refusal(
        &mut self,
        send: OutboundMessage,
        message: &MessageSpec<'_>,
        stage: PipelineStage,
        refusal: StageRefusal,
        checks: Vec<CheckRecord>,
    ) {
        match stage {
            PipelineStage::Permission if !self.is_new(&send) => {
                self.cancel_forbidden(send, message, &refusal.reason, checks);
            }
            PipelineStage::Reachability if message.strategy != ChannelStrategy::All => {
                let next = alternate::next_channel_send(&send, message, &refusal.reason, self.ledger, self.context);
                if next.is_some() {
                    self.apply_refusal_action(
                        send,
                        message,
                        StageRefusal { action: RefusalAction::Alternate, ..refusal },
                        checks,
                    );
                } else if self.is_new(&send) && refusal.action != RefusalAction::Defer {
                    self.record_no_send(&SendIntent::from_send(&send), refusal.reason, checks);
                } else {
                    self.apply_refusal_action(send, message, refusal, checks);
                }
            }
            _ => self.apply_refusal_action(send, message, refusal, checks),
        }
    }

    /// Ends a send that the recipient no longer permits. If it was certainly not delivered, tries the step's next
    /// channel.
    pub(super) fn cancel_forbidden(
        &mut self,
        mut send: OutboundMessage,
        message: &MessageSpec<'_>,
        reason: &Reason,
        checks: Vec<CheckRecord>,
    ) {
        send.state =
            final_state(&send, SendState::Cancelled { at: self.context.at, reason: reason.clone() }, self.context);
        self.commit(send.clone(), checks);
        if !send.may_arrive() && alternate::is_forbidden(reason) {
            self.try_next_channel(&send, message, reason);
        }
    }

    /// Defers the send, drops it, or replaces it with one on the next channel, as the refusal specifies.
    fn apply_refusal_action(
        &mut self,
        send: OutboundMessage,
        message: &MessageSpec<'_>,
        refusal: StageRefusal,
        checks: Vec<CheckRecord>,
    ) {
        match refusal.action {
            RefusalAction::Defer => self.defer(send, message, refusal, checks),
            RefusalAction::Drop => self.drop_send(send, refusal.reason, checks),
            RefusalAction::Alternate => {
                self.drop_send(send.clone(), refusal.reason.clone(), checks);
                self.try_next_channel(&send, message, &refusal.reason);
            }
        }
    }

    fn drop_send(&mut self, send: OutboundMessage, reason: Reason, checks: Vec<CheckRecord>) {
        let state = SendState::Dropped { at: self.context.at, reason };
        self.commit(OutboundMessage { state, ..send }, checks);
    }

    /// Defers the send, or expires it if it has waited for `max_defer`. A paused send does not expire.
    fn defer(
        &mut self,
        send: OutboundMessage,
        message: &MessageSpec<'_>,
        refusal: StageRefusal,
        checks: Vec<CheckRecord>,
    ) {
        let is_expired = expiry::deadline(&send, message, self.context) <= self.context.at;
        if is_expired && !refusal.is_pause() {
            self.expire(&send, message, checks);
            return;
        }
        let state = SendState::Deferred { wake: refusal.wake, reason: refusal.reason };
        self.commit(OutboundMessage { state, ..send }, checks);
    }

    /// Ends a send that has waited for `max_defer`, and tries the next channel if its step has `on_failed: alternate`.
    pub(super) fn expire(&mut self, send: &OutboundMessage, message: &MessageSpec<'_>, mut checks: Vec<CheckRecord>) {
        let detail = message.max_defer.to_string();
        checks.push(CheckRecord { name: "max_defer".to_owned(), passed: false, detail, explain: None });
        let state = final_state(send, SendState::Expired { at: self.context.at }, self.context);
        let expired = matches!(state, SendState::Expired { .. });
        self.commit(OutboundMessage { state, ..send.clone() }, checks);
        if expired && message.on_failed == RefusalAction::Alternate {
            self.try_next_channel(send, message, &Reason::new(ReasonCode::MaxDefer, ""));
        }
    }

    /// Returns whether the send is not in the ledger yet.
    fn is_new(&self, send: &OutboundMessage) -> bool {
        self.ledger.get(send.id).is_none()
    }

    fn try_next_channel(&mut self, send: &OutboundMessage, message: &MessageSpec<'_>, reason: &Reason) {
        if let Some(next) = alternate::next_channel_send(send, message, reason, self.ledger, self.context) {
            self.queue.push(next, Some(message));
        }
    }

    /// Stores the send in the ledger, and records a decision if its state has changed. Waiting for the same reason as
    /// before is not a change, nor is losing and regaining a reservation within this round.
    pub(super) fn commit(&mut self, mut send: OutboundMessage, checks: Vec<CheckRecord>) {
        let stored_state = || self.ledger.get(send.id).map(|send| send.state.clone());
        let before = self.original_states.remove(&send.id).or_else(stored_state);
        let unchanged = match (&before, &send.state) {
            (Some(SendState::Deferred { reason: before, .. }), SendState::Deferred { reason, .. }) => before == reason,
            (
                Some(SendState::Attempting { hold: Some(before), .. }),
                SendState::Attempting { hold: Some(hold), .. },
            ) => before.reason == hold.reason,
            (Some(before @ SendState::Released { .. }), SendState::Released { .. }) => {
                send.state = before.clone();
                true
            }
            (Some(before), now) => before == now,
            (None, _) => false,
        };
        if !unchanged {
            let blocked_by = blockers(&send, before.as_ref(), self.ledger, self.context);
            let decided = transition(send, before.as_ref(), checks, self.ledger, self.context);
            self.decisions.push(SendDecision { blocked_by, ..decided });
        } else if self.ledger.get(send.id).as_ref() != Some(&send) {
            Arc::make_mut(self.ledger).put(send);
        }
    }
}
