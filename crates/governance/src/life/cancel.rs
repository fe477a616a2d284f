//! Cancel: an enrolment ended, so its pending sends end with it.

use std::sync::Arc;

use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::StepId;

use super::end::end;
use super::transition::transition;
use crate::carried::Carried;
use crate::decided::Decided;
use crate::ledger::{Ledger, Resend};
use crate::world::World;

/// Ends the pending sends of an enrolment that ended: `cancelled`, or `unknown` where an attempt may have been delivered.
pub fn cancel(enrolment: EnrolmentId, reason: &Reason, ledger: &mut Arc<Ledger>, world: &World<'_>) -> Vec<Decided> {
    // The enrolment has counted its overdue sends as sent, so completing the journey does not cancel them.
    let before = Arc::clone(ledger);
    let stays = |send: &OutboundMessage| {
        matches!(reason.code, ReasonCode::Completed | ReasonCode::StepBudget) && before.is_overdue(send.id)
    };
    cancel_all(|send| send.enrolment == enrolment && !stays(send), reason, ledger, world)
}

/// Lets the pending transactional sends of an enrolment outlive it, as overdue sends do, when it ends for lack of budget.
pub fn detach_transactional(enrolment: EnrolmentId, carried: &Carried, ledger: &mut Arc<Ledger>) {
    let own = ledger.pending().filter(|send| send.enrolment == enrolment && !ledger.resends().contains_key(&send.id));
    let kept: Vec<OutboundMessage> =
        own.filter(|send| send.kind.category == Category::Transactional).cloned().collect();
    for send in kept {
        let detached = Resend { of: send.id, carried: Some(carried.clone()) };
        Arc::make_mut(ledger).put_resend(send, detached);
    }
}

/// Ends the pending sends of one visit to a step that an enrolment gives up.
pub fn cancel_visit(
    (enrolment, step, visit): (EnrolmentId, &StepId, Visit),
    reason: &Reason,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Vec<Decided> {
    let is_of_it =
        |send: &OutboundMessage| send.enrolment == enrolment && send.kind.step == *step && send.visit == visit;
    cancel_all(is_of_it, reason, ledger, world)
}

/// Ends the pending sends that `which` selects, retries and resends included.
pub fn cancel_where(
    which: impl Fn(&OutboundMessage) -> bool,
    reason: &Reason,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Vec<Decided> {
    let pending: Vec<_> = ledger.pending().filter(|send| which(send)).map(|send| send.id).collect();
    pending.into_iter().filter_map(|id| cancel_one(id, reason, ledger, world)).collect()
}

fn cancel_all(
    which: impl Fn(&OutboundMessage) -> bool,
    reason: &Reason,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Vec<Decided> {
    // Those that somebody asked for do not belong to the enrolment.
    let ends = |send: &&OutboundMessage| which(send) && !ledger.is_requested(send.id);
    let pending: Vec<_> = ledger.pending().filter(ends).map(|send| send.id).collect();
    pending.into_iter().filter_map(|id| cancel_one(id, reason, ledger, world)).collect()
}

fn cancel_one(id: SendId, reason: &Reason, ledger: &mut Arc<Ledger>, world: &World<'_>) -> Option<Decided> {
    let mut send = ledger.get(id)?;
    let before = send.state.clone();
    send.state = end(&send, SendState::Cancelled { at: world.at, reason: reason.clone() }, world);
    Some(transition(send, Some(&before), Vec::new(), ledger, world))
}
