//! Note an outcome: an attempt ended, and nobody can decide what follows.
//!
//! Only the send changes. The enrolment that waits for it is set aside, and goes on from there once somebody has it tried again.

use baton_governance::{Asked, Attempt, AttemptOutcome};
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;

use super::settle;
use crate::steps::call;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Enrolment, Position, Waiting};

/// What is said of an enrolment that waits for somebody to have it tried again.
const SET_ASIDE: &str = "the message reached a final state, but deciding the next step failed";

/// Takes the end of an attempt into the ledger.
pub(super) fn run(
    turn: &mut Turn<'_>,
    send: SendId,
    attempt: Option<Attempt>,
    outcome: &AttemptOutcome,
    asked: Asked,
) -> Result<Answer, GivenUp> {
    if !settle::is_news(turn, send, attempt, outcome) {
        return Err(GivenUp::Unknown);
    }
    settle::open(turn, send, outcome.clone(), asked, true);
    let decided = turn.govern(|ledger, world, _| baton_governance::settle(send, outcome.clone(), ledger, world));
    turn.take_decided(decided);
    if let AttemptOutcome::Answered(answer) = outcome {
        call::answered(turn, send, answer);
    }
    set_aside_who_waits(turn, send, matches!(outcome, AttemptOutcome::Answered(_)));
    Ok(Answer::Done)
}

/// Sets the enrolment aside that waits for a send, if the send has ended; after an answer, on the step to which that led it. One that has
/// come to its end is over with the next input.
pub(super) fn set_aside_who_waits(turn: &mut Turn<'_>, send: SendId, is_answered: bool) {
    let Some(send) = turn.state.ledger.get(send).filter(OutboundMessage::is_final) else { return };
    if turn.state.ledger.is_requested(send.id) {
        return;
    }
    let waits = |enrolment: &&mut Enrolment| {
        let Position { step, visit, waiting, .. } = &enrolment.position;
        let waits = matches!(waiting, Waiting::Sends { .. }) && *step == send.kind.step && *visit == send.visit;
        waits || (is_answered && *waiting == Waiting::Arriving)
    };
    if let Some(enrolment) = turn.enrolment_mut(send.enrolment).filter(waits) {
        enrolment.position.waiting = Waiting::Faulted { dead_letter: SET_ASIDE.to_owned() };
    }
}
