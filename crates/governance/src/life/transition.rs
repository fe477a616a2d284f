//! One send moves to its next state: the ledger, the outbox and the record change together.

use std::sync::Arc;

use baton_model::decision::{CheckRecord, DecisionOutcome, EnrolmentRef, SendStatusChange};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState};

use super::wake::wake_of;
use crate::decided::{Decided, OutboxChange};
use crate::ledger::Ledger;
use crate::world::World;

/// Puts `send` as it is now and says what was decided; `before` is the state that senders know of.
pub(super) fn transition(
    send: OutboundMessage,
    before: Option<&SendState>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Decided {
    let fate = fate(&send.state);
    transition_as(fate, send, before, checks, ledger, world)
}

/// [`transition`] with a fate that the state alone does not tell.
pub(super) fn transition_as(
    fate: SendStatusChange,
    send: OutboundMessage,
    before: Option<&SendState>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Decided {
    let outbox = match (before.is_some_and(is_in_outbox), is_in_outbox(&send.state)) {
        (false, true) => Some(OutboxChange::Release(send.id)),
        (true, false) => Some(OutboxChange::Withdraw(send.id)),
        _ => None,
    };
    let decided = Decided {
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
            fate,
        },
        checks,
        next: wake_of(&send, world),
        outbox,
    };
    Arc::make_mut(ledger).put(send);
    decided
}

/// Whether a sender may ask for a permit.
fn is_in_outbox(state: &SendState) -> bool {
    matches!(state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
}

/// What a record says of a send that came to that state.
pub(super) fn fate(state: &SendState) -> SendStatusChange {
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
