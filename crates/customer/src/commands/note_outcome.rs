//! Records the outcome of a delivery attempt when the normal decision about it has failed, or the customer's decisions
//! are suspended.
//!
//! No step runs. The enrolment that waits for the send is marked as faulted, and continues after a publish or when an
//! operator resumes the customer.

use baton_governance::{AttemptId, AttemptOutcome, ProviderReply};
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;

use super::settle;
use crate::steps::call;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, Enrolment, StepPosition, WaitState};

/// The explanation that is stored with the faulted enrolment.
const FAULT_DETAIL: &str = "the message reached a final state, but deciding the next step failed";

/// Records the outcome in the customer's ledger of sends.
pub(super) fn run(
    turn: &mut Turn<'_>,
    send: SendId,
    attempt: Option<AttemptId>,
    outcome: &AttemptOutcome,
    provider_reply: ProviderReply,
) -> Result<CommandResponse, AbortReason> {
    if !settle::is_new_outcome(turn, send, attempt, outcome) {
        return Err(AbortReason::Unknown);
    }
    settle::record_input(turn, send, outcome.clone(), provider_reply, true);
    let decided = turn
        .govern(|ledger, policy_context, _| baton_governance::settle(send, outcome.clone(), ledger, policy_context));
    turn.record_send_decisions(decided);
    if let AttemptOutcome::Responded(response) = outcome {
        call::on_response(turn, send, response);
    }
    fault_waiting_enrolment(turn, send, matches!(outcome, AttemptOutcome::Responded(_)));
    Ok(CommandResponse::Done)
}

/// Marks the enrolment that waits for a send as faulted, if the send has ended. After the response to a call, it is
/// faulted at the step that the response led to. An enrolment that is already finishing exits with the next input.
pub(super) fn fault_waiting_enrolment(turn: &mut Turn<'_>, send: SendId, has_response: bool) {
    let Some(send) = turn.state.ledger.get(send).filter(OutboundMessage::is_final) else { return };
    if turn.state.ledger.is_resend_or_retry(send.id) {
        return;
    }
    let waits = |enrolment: &&mut Enrolment| {
        let StepPosition { step, visit, waiting, .. } = &enrolment.position;
        let waits = matches!(waiting, WaitState::Sends { .. }) && *step == send.kind.step && *visit == send.visit;
        waits || (has_response && *waiting == WaitState::Arriving)
    };
    if let Some(enrolment) = turn.enrolment_mut(send.enrolment).filter(waits) {
        enrolment.position.waiting = WaitState::Faulted { dead_letter: FAULT_DETAIL.to_owned() };
    }
}
