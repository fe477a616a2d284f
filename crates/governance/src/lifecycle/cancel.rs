//! Cancels pending sends, usually because their enrolment (the customer's run through a journey) has ended.
//!
//! A *send* is one message to one customer on one channel. An *overdue* send came due while the cluster was catching up
//! after a restore from a backup, and its enrolment continued without waiting for it.

use std::sync::Arc;

use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::StepId;

use super::end::final_state;
use super::transition::transition;
use crate::context::PolicyContext;
use crate::enrolment_data::EnrolmentData;
use crate::ledger::{DetachedSend, SendLedger};
use crate::send_decision::SendDecision;

/// Ends the pending sends of an enrolment that has ended. Each becomes `cancelled`, or `unknown` if an attempt may have
/// delivered it.
pub fn cancel(
    enrolment: EnrolmentId,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Vec<SendDecision> {
    // The enrolment has counted its overdue sends as sent, so they survive if it completes the journey or exceeds its
    // evaluation budget.
    let before = Arc::clone(ledger);
    let survives = |send: &OutboundMessage| {
        matches!(reason.code, ReasonCode::Completed | ReasonCode::StepBudget) && before.is_overdue(send.id)
    };
    cancel_enrolment_sends(|send| send.enrolment == enrolment && !survives(send), reason, ledger, context)
}

/// Marks an enrolment's pending transactional sends as overdue, so that they survive when it ends for exceeding its
/// evaluation budget.
pub fn detach_transactional(enrolment: EnrolmentId, enrolment_data: &EnrolmentData, ledger: &mut Arc<SendLedger>) {
    let attached =
        ledger.pending().filter(|send| send.enrolment == enrolment && !ledger.detached().contains_key(&send.id));
    let transactional: Vec<OutboundMessage> =
        attached.filter(|send| send.kind.category == Category::Transactional).cloned().collect();
    for send in transactional {
        let detached = DetachedSend { origin: send.id, enrolment_data: Some(enrolment_data.clone()) };
        Arc::make_mut(ledger).put_detached(send, detached);
    }
}

/// Ends the pending sends of one visit to a step that the enrolment abandons.
pub fn cancel_visit(
    enrolment: EnrolmentId,
    step: &StepId,
    visit: Visit,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Vec<SendDecision> {
    let belongs_to_visit =
        |send: &OutboundMessage| send.enrolment == enrolment && send.kind.step == *step && send.visit == visit;
    cancel_enrolment_sends(belongs_to_visit, reason, ledger, context)
}

/// Ends the pending sends that match `predicate`, including an operator's retries and resends.
pub fn cancel_where(
    predicate: impl Fn(&OutboundMessage) -> bool,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Vec<SendDecision> {
    let pending: Vec<_> = ledger.pending().filter(|send| predicate(send)).map(|send| send.id).collect();
    pending.into_iter().filter_map(|id| cancel_one(id, reason, ledger, context)).collect()
}

fn cancel_enrolment_sends(
    predicate: impl Fn(&OutboundMessage) -> bool,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Vec<SendDecision> {
    // An operator's resends and retries do not belong to the enrolment.
    let should_cancel = |send: &&OutboundMessage| predicate(send) && !ledger.is_resend_or_retry(send.id);
    let pending: Vec<_> = ledger.pending().filter(should_cancel).map(|send| send.id).collect();
    pending.into_iter().filter_map(|id| cancel_one(id, reason, ledger, context)).collect()
}

fn cancel_one(
    id: SendId,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let mut send = ledger.get(id)?;
    let before = send.state.clone();
    send.state = final_state(&send, SendState::Cancelled { at: context.at, reason: reason.clone() }, context);
    Some(transition(send, Some(&before), Vec::new(), ledger, context))
}
