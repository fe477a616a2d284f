//! Handles the outcome of a delivery attempt.

use baton_governance::{AttemptId, AttemptOutcome, ProviderReply};
use baton_model::decision::DecisionCause;
use baton_model::ids::SendId;

use super::report;
use crate::phases::{fire_timers, pass};
use crate::steps::call;
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, HistoryInput};

/// Applies the outcome to the send, and lets journeys react.
pub(super) fn run(
    turn: &mut Turn<'_>,
    send: SendId,
    attempt: Option<AttemptId>,
    outcome: &AttemptOutcome,
    provider_reply: ProviderReply,
) -> Result<CommandResponse, AbortReason> {
    if !is_new_outcome(turn, send, attempt, outcome) {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    record_input(turn, send, outcome.clone(), provider_reply, false);
    let decided = turn
        .govern(|ledger, policy_context, _| baton_governance::settle(send, outcome.clone(), ledger, policy_context));
    turn.record_send_decisions(decided);
    report::bounce_if_unreachable(turn, send, outcome);
    if let AttemptOutcome::Responded(response) = outcome {
        call::on_response(turn, send, response);
    }
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

/// Adds the outcome to the history, with the provider's response if there is one.
/// `only_noted` means that journeys do not react.
pub(super) fn record_input(
    turn: &mut Turn<'_>,
    send: SendId,
    outcome: AttemptOutcome,
    provider_reply: ProviderReply,
    only_noted: bool,
) {
    turn.count_attempt(send, &provider_reply.provider, &outcome);
    let input = if provider_reply != ProviderReply::default() {
        HistoryInput::Attempted { send, outcome, provider_reply, only_noted }
    } else if only_noted {
        HistoryInput::OutcomeNoted { send, outcome }
    } else {
        HistoryInput::Outcome { send, outcome }
    };
    turn.open_input(DecisionCause::Outcome(send), input);
}

/// Whether the send exists, and this outcome of the attempt has not been recorded yet.
pub(super) fn is_new_outcome(
    turn: &Turn<'_>,
    send: SendId,
    attempt: Option<AttemptId>,
    outcome: &AttemptOutcome,
) -> bool {
    let send = turn.state.ledger.get(send);
    send.is_some_and(|send| attempt.is_none_or(|attempt| attempt.would_change(outcome, &send.state)))
}
