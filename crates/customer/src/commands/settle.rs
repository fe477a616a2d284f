//! Settle: an attempt ended.

use baton_governance::{Asked, Attempt, AttemptOutcome};
use baton_model::decision::DecisionCause;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;

use super::report;
use crate::phases::{fire, pass};
use crate::steps::call;
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Input};

/// Takes the end of an attempt.
pub(super) fn run(
    turn: &mut Turn<'_>,
    send: SendId,
    attempt: Option<Attempt>,
    outcome: &AttemptOutcome,
    asked: Asked,
) -> Result<Answer, GivenUp> {
    if !is_news(turn, send, attempt, outcome) {
        return Err(GivenUp::Unknown);
    }
    fire::due(turn);
    open(turn, send, outcome.clone(), asked, false);
    let decided = turn.govern(|ledger, world, _| baton_governance::settle(send, outcome.clone(), ledger, world));
    turn.take_decided(decided);
    report::refused(turn, send, outcome);
    if let AttemptOutcome::Answered(answer) = outcome {
        call::answered(turn, send, answer);
    }
    pass::react(turn, Stimulus::Fact);
    Ok(Answer::Done)
}

/// Keeps how the attempt ended, and who was asked if all nodes read that.
pub(super) fn open(turn: &mut Turn<'_>, send: SendId, outcome: AttemptOutcome, asked: Asked, only_noted: bool) {
    let format = turn.environment.settings.format;
    turn.open_input(DecisionCause::Outcome(send), |_| {
        if format >= DataFormat::ATTEMPT_RESPONSES && asked != Asked::default() {
            Input::Attempted { send, outcome, asked, only_noted }
        } else if format >= DataFormat::NOTED_OUTCOMES && only_noted {
            Input::OutcomeNoted { send, outcome }
        } else {
            Input::Outcome { send, outcome }
        }
    });
}

/// Whether the customer knows the send, and has not heard of that end of that attempt before.
pub(super) fn is_news(turn: &Turn<'_>, send: SendId, attempt: Option<Attempt>, outcome: &AttemptOutcome) -> bool {
    let send = turn.state.ledger.get(send);
    send.is_some_and(|send| attempt.is_none_or(|attempt| attempt.is_news(outcome, &send.state)))
}
