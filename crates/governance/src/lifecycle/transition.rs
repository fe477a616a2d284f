//! Applies a state change of a send (one message to one customer on one channel). The customer's ledger, the outbox
//! (the delivery queue) and the decision record change together.

use std::sync::Arc;

use baton_model::decision::{CheckRecord, DecisionOutcome, EnrolmentRef, SendStatusChange};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState};

use super::wake::wake_time;
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::send_decision::{OutboxChange, SendDecision};

/// Stores `send`, which already has its new state, and returns the decision to record. `before` is the state that the
/// outbox reflects, or `None` for a new send.
pub(super) fn transition(
    send: OutboundMessage,
    before: Option<&SendState>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> SendDecision {
    let outcome = outcome_for_state(&send.state);
    transition_as(outcome, send, before, checks, ledger, context)
}

/// Like [`transition`], but records an outcome that cannot be derived from the state alone.
pub(super) fn transition_as(
    outcome: SendStatusChange,
    send: OutboundMessage,
    before: Option<&SendState>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> SendDecision {
    let outbox = match (before.is_some_and(is_in_outbox), is_in_outbox(&send.state)) {
        (false, true) => Some(OutboxChange::Release(send.id)),
        (true, false) => Some(OutboxChange::Withdraw(send.id)),
        _ => None,
    };
    let decision = SendDecision {
        blocked_by: Vec::new(),
        enrolment: send.enrolment,
        step: send.kind.step.clone(),
        visit: send.visit,
        verdict: DecisionOutcome::Send {
            send: send.id,
            enrolled: EnrolmentRef {
                enrolment: send.enrolment,
                journey: send.kind.journey.clone(),
                version: send.kind.version,
            },
            step: send.kind.step.clone(),
            channel: send.kind.channel.clone(),
            fate: outcome,
        },
        checks,
        next_wake: wake_time(&send, context),
        outbox,
    };
    Arc::make_mut(ledger).put(send);
    decision
}

/// Returns whether a send in this state is queued for a delivery attempt.
fn is_in_outbox(state: &SendState) -> bool {
    matches!(state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
}

/// Returns the outcome that a decision record shows for a send that has reached `state`.
pub(super) fn outcome_for_state(state: &SendState) -> SendStatusChange {
    match state {
        SendState::Deferred { reason, .. } => SendStatusChange::Deferred(reason.clone()),
        SendState::Released { .. } | SendState::Attempting { hold: None, .. } => SendStatusChange::Released,
        SendState::Attempting { hold: Some(hold), .. } => SendStatusChange::Held(hold.reason.clone()),
        SendState::Accepted { after_exit: false, .. } => SendStatusChange::Accepted,
        SendState::Accepted { after_exit: true, .. } => SendStatusChange::AcceptedAfterExit,
        SendState::Failed { reason, .. } => SendStatusChange::Failed(reason.clone()),
        SendState::Unknown { .. } => SendStatusChange::Unknown,
        SendState::Dead { .. } => SendStatusChange::Dead(Reason::new(ReasonCode::Provider, "")),
        SendState::Dropped { reason, .. } => SendStatusChange::Dropped(reason.clone()),
        SendState::Cancelled { reason, .. } => SendStatusChange::Cancelled(reason.clone()),
        SendState::Expired { .. } => SendStatusChange::Expired,
        SendState::GuardFalse { .. } => SendStatusChange::GuardFalse,
        SendState::RenderError { reason, .. } => SendStatusChange::RenderError(reason.clone()),
    }
}
