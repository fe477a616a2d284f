//! Lets an operator retry or drop a *dead* send: a message whose delivery retries are exhausted.

use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::SendState;

use super::alternate;
use super::transition::transition;
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::send_decision::SendDecision;

/// Defers a dead send, so that the next [`decide`](crate::decide) runs all policy checks for it again. Returns `None`
/// if the send is not dead.
pub fn retry_dead(
    send: SendId,
    operator: &str,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let reason = Reason::new(ReasonCode::Operator, format!("retried by {operator}"));
    leave_dead_state(send, SendState::Deferred { wake: Some(context.at), reason }, ledger, context)
}

/// Drops a dead send permanently, and falls back to the next channel if its step has `on_failed: alternate`. Returns
/// `None` if the send is not dead.
pub fn drop_dead(
    send: SendId,
    operator: &str,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let reason = Reason::new(ReasonCode::Operator, format!("dropped by {operator}"));
    let decided =
        leave_dead_state(send, SendState::Dropped { at: context.at, reason: reason.clone() }, ledger, context)?;
    let dropped = ledger.get(send)?;
    alternate::fall_back_after_failure(&dropped, &reason, ledger, context);
    Some(decided)
}

fn leave_dead_state(
    id: SendId,
    state: SendState,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let mut send = ledger.get(id).filter(|send| matches!(send.state, SendState::Dead { .. }))?;
    let before = std::mem::replace(&mut send.state, state);
    Some(transition(send, Some(&before), Vec::new(), ledger, context))
}
