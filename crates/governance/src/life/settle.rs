//! Settle: an attempt ended.

use std::sync::Arc;

use baton_model::decision::SendStatusChange;
use baton_model::ids::SendId;
use baton_model::reason::ReasonCode;
use baton_model::send::{MessageEngagement, OutboundMessage, SendState};

use super::attempts::{self, Attempts, Repeats};
use super::transition::{fate, transition_as};
use super::{AttemptOutcome, alternate};
use crate::decided::Decided;
use crate::ledger::Ledger;
use crate::pipeline::budget;
use crate::world::World;

/// Takes the end of an attempt. `None`: nothing to record, because the send is not known or has ended already, or because it
/// only waits for its next attempt.
pub fn settle(id: SendId, outcome: AttemptOutcome, ledger: &mut Arc<Ledger>, world: &World<'_>) -> Option<Decided> {
    let mut send = ledger.get(id)?;
    let gave_up = match &outcome {
        AttemptOutcome::Exhausted { reason, .. } => Some(SendStatusChange::Dead(reason.clone())),
        _ => None,
    };
    let is_over_budget = outcome.is_over_budget();
    let next = if outcome.is_taken() {
        accepted(&send.state, world)
    } else {
        attempts::made_or_first(&send).map(|attempts| ended(&send, attempts, outcome.clone(), world))
    };
    let before = std::mem::replace(&mut send.state, next?);
    match outcome {
        AttemptOutcome::Prepared(items) => Arc::make_mut(ledger).keep_items(id, items),
        AttemptOutcome::Filed(message) => {
            send.engagement = MessageEngagement { delivered: Some(world.at), ..send.engagement.get() }.into();
            Arc::make_mut(ledger).file(id, message);
        }
        _ => {}
    }
    if send.state == before {
        return None;
    }
    if matches!(send.state, SendState::Attempting { .. }) && !is_over_budget {
        Arc::make_mut(ledger).put(send);
        return None;
    }
    let gave_up = gave_up.filter(|_| matches!(send.state, SendState::Dead { .. }));
    let fate = gave_up.unwrap_or_else(|| fate(&send.state));
    let decided = transition_as(fate, send.clone(), Some(&before), Vec::new(), ledger, world);
    if let SendState::Failed { reason, .. } | SendState::RenderError { reason, .. } = &send.state {
        alternate::after_failure(&send, reason, ledger, world);
    }
    Some(decided)
}

/// A provider took it. One that had been given up is counted from the instant from which it was, else from now.
pub(super) fn accepted(state: &SendState, world: &World<'_>) -> Option<SendState> {
    match state {
        SendState::Accepted { .. } => None,
        SendState::Unknown { at, given_up } => Some(SendState::Accepted { at: *at, after_exit: *given_up }),
        SendState::Deferred { .. }
        | SendState::Released { .. }
        | SendState::Attempting { .. }
        | SendState::Dead { maybe_delivered: false, .. } => {
            Some(SendState::Accepted { at: world.at, after_exit: false })
        }
        SendState::Dead { at, maybe_delivered: true } => Some(SendState::Accepted { at: *at, after_exit: false }),
        SendState::Failed { .. }
        | SendState::Dropped { .. }
        | SendState::Cancelled { .. }
        | SendState::Expired { .. }
        | SendState::GuardFalse { .. }
        | SendState::RenderError { .. } => Some(SendState::Accepted { at: world.at, after_exit: true }),
    }
}

/// Where an attempt that was not accepted leaves the send. While another attempt is in doubt nothing says that it failed.
fn ended(send: &OutboundMessage, attempts: Attempts, outcome: AttemptOutcome, world: &World<'_>) -> SendState {
    let at = world.at;
    let repeats = Repeats::of(send, world);
    let final_unless_in_doubt = |attempts: &Attempts, state: SendState| {
        if attempts.in_doubt() { SendState::Unknown { at, given_up: false } } else { state }
    };
    match outcome {
        AttemptOutcome::Accepted | AttemptOutcome::Answered(_) | AttemptOutcome::Filed(_) => {
            SendState::Accepted { at, after_exit: false }
        }
        AttemptOutcome::Refused(reason) => {
            final_unless_in_doubt(&attempts.with_failure(), SendState::Failed { at, reason })
        }
        AttemptOutcome::RenderError(reason) => {
            final_unless_in_doubt(&attempts.with_failure(), SendState::RenderError { at, reason })
        }
        AttemptOutcome::NotAsked(reason) if reason.code == ReasonCode::Budget => {
            let attempts = attempts.with_permit_returned();
            let hold = budget::hold(send, reason, world);
            // Without an earlier attempt, it gives up its place under the caps while it waits.
            if attempts.permitted == 0 {
                SendState::Deferred { wake: hold.wake, reason: hold.reason }
            } else {
                attempts.state_with(Some(hold))
            }
        }
        AttemptOutcome::NotAsked(_) | AttemptOutcome::Prepared(_) => attempts.with_permit_returned().into_state(),
        // At most once: none follows, and no operator may repeat it.
        AttemptOutcome::InDoubt(_) | AttemptOutcome::Exhausted { in_doubt: true, .. } if repeats != Repeats::Always => {
            SendState::Unknown { at, given_up: false }
        }
        AttemptOutcome::Failed(reason) | AttemptOutcome::Exhausted { reason, .. } if repeats == Repeats::Never => {
            final_unless_in_doubt(&attempts.with_failure(), SendState::Failed { at, reason })
        }
        AttemptOutcome::Failed(_) => attempts.with_failure().into_state(),
        AttemptOutcome::InDoubt(_) => attempts.into_state(),
        AttemptOutcome::Exhausted { in_doubt, .. } => {
            let attempts = if in_doubt { attempts } else { attempts.with_failure() };
            SendState::Dead { at, maybe_delivered: attempts.in_doubt() }
        }
    }
}
