//! Handles a send that would have been attempted at the instant which the catch-up after a restore has reached.
//!
//! The enrolment continues as if the message had been sent then, so that later events find it at the same step as in
//! the lost cluster. A call is different, because the journey needs its response: the enrolment waits until the call is
//! really made.

use baton_journey::step::call::CALL_CHANNEL;
use baton_model::decision::DecisionCause;
use baton_model::ids::SendId;

use super::permit;
use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{CommandResponse, HistoryInput, PermitResponse, WaitState};

/// Keeps or drops the send. For a dropped send, returns the permit (the data for rendering) that it would have had, so
/// that the message can be shown later.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, drop: bool) -> CommandResponse {
    fire_timers::fire_due(turn);
    turn.open_input(DecisionCause::Operator("catch-up".to_owned()), HistoryInput::Overdue { send, drop });
    let enrolment_data = permit::enrolment_data(turn, send);
    let permitted = if drop { permit::preview_permit(turn, send) } else { None };
    let decided = turn.govern(|ledger, policy_context, budget| {
        baton_governance::resolve_overdue(send, drop, enrolment_data, ledger, policy_context, budget)
    });
    turn.record_send_decisions(decided);
    let message = turn.state.ledger.get(send);
    // The call is made only after the catch-up, so it must not time out before then.
    if let Some(call) = message.as_ref().filter(|message| message.kind.channel.as_str() == CALL_CHANNEL)
        && let Some(enrolment) = turn.enrolment_mut(call.enrolment)
        && let WaitState::Sends { deadline } = &mut enrolment.position.waiting
    {
        *deadline = None;
    }
    pass::react(turn, Stimulus::FactsChanged);
    let dropped = permitted.filter(|_| message.is_some_and(|message| message.counted_at().is_some()));
    dropped
        .map_or(CommandResponse::Done, |permitted| CommandResponse::Permit(PermitResponse::Given(Box::new(permitted))))
}
