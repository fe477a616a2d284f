//! Lets an operator retry or drop a dead letter: a send whose automatic retries are exhausted.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::ids::SendId;
use baton_model::text_id::Owner;

use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, HistoryInput};

/// Retries the send if `retry` is set, and drops it otherwise.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, retry: bool, by: Owner) -> Result<CommandResponse, AbortReason> {
    if turn.state.ledger.get(send).is_none() {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    let operator = by.as_str().to_owned();
    turn.open_input(DecisionCause::Operator(operator.clone()), HistoryInput::Redelivered { send, retry, by });
    if retry {
        readdress(turn, send);
    }
    let decided = turn.govern(|ledger, policy_context, _| {
        if retry {
            baton_governance::retry_dead(send, &operator, ledger, policy_context)
        } else {
            baton_governance::drop_dead(send, &operator, ledger, policy_context)
        }
    });
    turn.record_send_decisions(decided);
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

/// Applies a corrected address. A retried dead letter keeps its id, so the address is replaced in the event that it is
/// rendered from.
fn readdress(turn: &mut Turn<'_>, id: SendId) -> Option<()> {
    let send = turn.state.ledger.get(id)?;
    let event = super::resend::with_corrected_address(turn, &send, &super::permit::enrolment_data(turn, id)?.event);
    match Arc::make_mut(&mut turn.state.ledger).enrolment_data_mut(id) {
        Some(enrolment_data) => enrolment_data.event = event,
        None => turn.enrolment_mut(send.enrolment)?.event = event,
    }
    Some(())
}
