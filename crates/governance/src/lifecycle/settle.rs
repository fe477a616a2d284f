//! Applies the outcome of a delivery attempt to its send (one message to one customer on one channel).

use std::sync::Arc;

use baton_model::decision::SendStatusChange;
use baton_model::ids::SendId;
use baton_model::send::{MessageEngagement, OutboundMessage, SendState};

use super::attempts::{self, AttemptState, RepeatPolicy};
use super::transition::{outcome_for_state, transition_as};
use super::{AttemptOutcome, alternate};
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::pipeline::shortage;
use crate::send_decision::SendDecision;

/// Applies an attempt's outcome, and returns the decision to record. Returns `None` if the send does not exist, has
/// already ended, or just waits for its next attempt.
pub fn settle(
    id: SendId,
    outcome: AttemptOutcome,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let mut send = ledger.get(id)?;
    // The `Dead` state has no reason, so keep the last error for the decision record.
    let dead_letter = match &outcome {
        AttemptOutcome::Exhausted { reason, .. } => Some(SendStatusChange::Dead(reason.clone())),
        _ => None,
    };
    let is_shortage = outcome.is_shortage();
    let next = if outcome.is_accepted() {
        accepted_state(&send.state, context)
    } else {
        attempts::current_or_first(&send).map(|attempts| state_after_attempt(&send, attempts, outcome.clone(), context))
    };
    let before = std::mem::replace(&mut send.state, next?);
    match outcome {
        AttemptOutcome::ItemsFetched(items) => Arc::make_mut(ledger).store_items(id, items),
        AttemptOutcome::StoredInInbox(message) => {
            send.engagement = MessageEngagement { delivered: Some(context.at), ..send.engagement.get() }.into();
            Arc::make_mut(ledger).add_to_inbox(id, message);
        }
        _ => {}
    }
    if send.state == before {
        return None;
    }
    if matches!(send.state, SendState::Attempting { .. }) && !is_shortage {
        Arc::make_mut(ledger).put(send);
        return None;
    }
    let dead_letter = dead_letter.filter(|_| matches!(send.state, SendState::Dead { .. }));
    let recorded_outcome = dead_letter.unwrap_or_else(|| outcome_for_state(&send.state));
    let decision = transition_as(recorded_outcome, send.clone(), Some(&before), Vec::new(), ledger, context);
    if let SendState::Failed { reason, .. } | SendState::RenderError { reason, .. } = &send.state {
        alternate::fall_back_after_failure(&send, reason, ledger, context);
    }
    Some(decision)
}

/// Returns the state of a send that a provider has accepted, or `None` if it already was accepted. A send that
/// frequency caps already count as possibly delivered keeps its time. Any other counts from now.
pub(super) fn accepted_state(state: &SendState, context: &PolicyContext<'_>) -> Option<SendState> {
    match state {
        SendState::Accepted { .. } => None,
        SendState::Unknown { at, given_up } => Some(SendState::Accepted { at: *at, after_exit: *given_up }),
        SendState::Deferred { .. }
        | SendState::Released { .. }
        | SendState::Attempting { .. }
        | SendState::Dead { maybe_delivered: false, .. } => {
            Some(SendState::Accepted { at: context.at, after_exit: false })
        }
        SendState::Dead { at, maybe_delivered: true } => Some(SendState::Accepted { at: *at, after_exit: false }),
        SendState::Failed { .. }
        | SendState::Dropped { .. }
        | SendState::Cancelled { .. }
        | SendState::Expired { .. }
        | SendState::GuardFalse { .. }
        | SendState::RenderError { .. } => Some(SendState::Accepted { at: context.at, after_exit: true }),
    }
}

/// Returns the send's state after an attempt. A send never ends as failed while the outcome of another attempt is
/// unknown.
fn state_after_attempt(
    send: &OutboundMessage,
    attempts: AttemptState,
    outcome: AttemptOutcome,
    context: &PolicyContext<'_>,
) -> SendState {
    let at = context.at;
    let repeat_policy = RepeatPolicy::for_send(send, context);
    let final_or_unknown = |attempts: &AttemptState, state: SendState| {
        if attempts.may_have_delivered() { SendState::Unknown { at, given_up: false } } else { state }
    };
    match outcome {
        AttemptOutcome::Accepted | AttemptOutcome::Responded(_) | AttemptOutcome::StoredInInbox(_) => {
            SendState::Accepted { at, after_exit: false }
        }
        AttemptOutcome::Refused(reason) => final_or_unknown(&attempts.with_failure(), SendState::Failed { at, reason }),
        AttemptOutcome::RenderError(reason) => {
            final_or_unknown(&attempts.with_failure(), SendState::RenderError { at, reason })
        }
        AttemptOutcome::NotAttempted(reason) if reason.code.is_shortage() => {
            let attempts = attempts.with_permit_returned();
            let hold = shortage::backoff(send, reason, context);
            // A send that was never attempted frees its reservation under the frequency caps while it waits.
            if attempts.permitted == 0 {
                SendState::Deferred { wake: hold.wake, reason: hold.reason }
            } else {
                attempts.state_with_hold(Some(hold))
            }
        }
        AttemptOutcome::NotAttempted(_) | AttemptOutcome::ItemsFetched(_) => {
            attempts.with_permit_returned().into_state()
        }
        // At-most-once delivery: the send must not become `Dead` (out of retries), because an operator could retry it
        // from there.
        AttemptOutcome::Unknown(_) | AttemptOutcome::Exhausted { maybe_delivered: true, .. }
            if repeat_policy != RepeatPolicy::Always =>
        {
            SendState::Unknown { at, given_up: false }
        }
        AttemptOutcome::Failed(reason) | AttemptOutcome::Exhausted { reason, .. }
            if repeat_policy == RepeatPolicy::Never =>
        {
            final_or_unknown(&attempts.with_failure(), SendState::Failed { at, reason })
        }
        AttemptOutcome::Failed(_) => attempts.with_failure().into_state(),
        AttemptOutcome::Unknown(_) => attempts.into_state(),
        AttemptOutcome::Exhausted { maybe_delivered: is_unknown, .. } => {
            let attempts = if is_unknown { attempts } else { attempts.with_failure() };
            SendState::Dead { at, maybe_delivered: attempts.may_have_delivered() }
        }
    }
}
