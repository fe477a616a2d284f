//! The `message` step. It requests a message from governance (the consent and policy checks), and advances according to
//! the resulting *sends*, one per channel.

use baton_governance::{SendIntent, VisitStatus, visit_status};
use baton_journey::step::StepKind;
use baton_journey::step::message::{MessageAdvance, MessageStep, OnNotSent};
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, apply_outcome, call};
use crate::phases::exits::{EnrolmentExit, complete};
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolment, WaitState};

/// Queues the request. Governance decides the messages of all runnable enrolments together.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, _message: &MessageStep) -> StepOutcome {
    let Some(enrolment) = turn.enrolment(step_visit.id) else {
        return StepOutcome::Error("the enrolment has ended".to_owned());
    };
    let intent = SendIntent {
        enrolment: enrolment.id,
        journey: enrolment.journey.clone(),
        version: enrolment.version,
        step: step_visit.step.id.clone(),
        visit: step_visit.position.visit,
    };
    turn.no_send_reasons.remove(&step_visit.id);
    turn.intents.push(intent);
    StepOutcome::Wait(WaitState::Sends { deadline: None }, None)
}

/// Advances every enrolment whose sends allow it. Returns whether any did.
pub(crate) fn advance_all(turn: &mut Turn<'_>) -> bool {
    let live = turn.state.enrolments.live.values();
    let waits = |enrolment: &&Enrolment| {
        let sends = matches!(enrolment.position.waiting, WaitState::Sends { .. } | WaitState::Finishing { .. });
        sends && enrolment.paused_departure.is_none()
    };
    let waiting: Vec<EnrolmentId> = live.filter(waits).map(|enrolment| enrolment.id).collect();
    let mut moved = false;
    for id in waiting {
        moved |= advance(turn, id).is_some();
    }
    moved
}

/// Advances one enrolment. Returns `None` if it must keep waiting.
fn advance(turn: &mut Turn<'_>, id: EnrolmentId) -> Option<()> {
    let enrolment = turn.enrolment(id)?;
    if let WaitState::Finishing { reason, goal } = &enrolment.position.waiting {
        let ending = EnrolmentExit::natural(reason.as_str(), *goal);
        complete(turn, id, ending);
        return turn.enrolment(id).is_none().then_some(());
    }
    let position = enrolment.position.clone();
    let journey = turn.journey_of(enrolment)?;
    let (_, step) = journey.find(&position.step)?;
    if let StepKind::Call(call) = &step.kind {
        let step_visit = StepVisit { id, journey: &journey, step, position: &position };
        let outcome = match visit_status(&turn.state.ledger, id, &step.id, position.visit) {
            VisitStatus::Waiting => return None,
            VisitStatus::Accepted { .. } => next_step(turn, step_visit, "accepted"),
            VisitStatus::Failed { reason } => call::on_failure(turn, call, &reason),
            VisitStatus::NotSent { reason } => {
                call::on_failure(turn, call, &reason.unwrap_or_else(|| Reason::new(ReasonCode::Unreachable, "")))
            }
        };
        apply_outcome(turn, step_visit, outcome);
        return Some(());
    }
    let StepKind::Message(message) = &step.kind else {
        return None;
    };
    let step_visit = StepVisit { id, journey: &journey, step, position: &position };
    let outcome = outcome(turn, step_visit, message)?;
    let moved = !matches!(outcome, StepOutcome::Wait(..));
    apply_outcome(turn, step_visit, outcome);
    moved.then_some(())
}

/// Returns the step's outcome for the state of its sends, or `None` if the wait is unchanged.
fn outcome(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, message: &MessageStep) -> Option<StepOutcome> {
    let step = &step_visit.step.id;
    let visit = step_visit.position.visit;
    match visit_status(&turn.state.ledger, step_visit.id, step, visit) {
        VisitStatus::Waiting => {
            let ledger = &turn.state.ledger;
            let is_overdue = || {
                !ledger.detached().is_empty()
                    && ledger
                        .visit_sends(step_visit.id, step, visit)
                        .all(|send| send.is_final() || ledger.is_overdue(send.id))
            };
            (message.advance == MessageAdvance::OnDecision || is_overdue())
                .then(|| next_step(turn, step_visit, "decided"))
        }
        VisitStatus::Accepted { at } => on_accepted(turn, step_visit, message, at),
        VisitStatus::Failed { reason } => Some(on_refused(turn, step_visit, message.on_failed, reason)),
        VisitStatus::NotSent { reason } => {
            let no_send = turn.no_send_reasons.get(&step_visit.id).cloned();
            let reason = reason.or(no_send).unwrap_or_else(|| Reason::new(ReasonCode::Unreachable, ""));
            Some(on_refused(turn, step_visit, handling(message, reason.code), reason))
        }
    }
}

fn on_accepted(
    turn: &Turn<'_>,
    step_visit: StepVisit<'_>,
    message: &MessageStep,
    at: Timestamp,
) -> Option<StepOutcome> {
    let MessageAdvance::OnDelivered { timeout } = &message.advance else {
        return Some(next_step(turn, step_visit, "accepted"));
    };
    let step = &step_visit.step.id;
    let visit = step_visit.position.visit;
    let mut sends =
        turn.state.ledger.visit_sends(step_visit.id, step, visit).filter(|send| send.counted_at().is_some());
    if sends.all(|send| send.engagement.get().delivered.is_some()) {
        return Some(next_step(turn, step_visit, "delivered"));
    }
    if step_visit.position.waiting != (WaitState::Sends { deadline: None }) {
        return None;
    }
    let deadline = timeout.after(at, &turn.zone_for(step_visit.journey));
    if super::is_past(deadline, at, turn.due) {
        return Some(StepOutcome::Advance(Transition::to(step_visit.step.next, "timeout", deadline.max(at))));
    }
    Some(StepOutcome::Wait(WaitState::Sends { deadline: Some(deadline) }, Some(deadline)))
}

/// Advances to the next step, whose deadlines count from now.
fn next_step(turn: &Turn<'_>, step_visit: StepVisit<'_>, edge: &str) -> StepOutcome {
    StepOutcome::Advance(Transition::to(step_visit.step.next, edge, turn.at))
}

/// Returns the outcome for a message that will never be sent.
fn on_refused(turn: &Turn<'_>, step_visit: StepVisit<'_>, handling: OnNotSent, reason: Reason) -> StepOutcome {
    let edge = format!("not sent: {}", reason.name());
    match handling {
        OnNotSent::Goto(target) => StepOutcome::Advance(Transition::to(target, edge, turn.at)),
        OnNotSent::Exit => StepOutcome::Exit(EnrolmentExit {
            name: reason.code.as_str().to_owned(),
            checks: vec![check("message", false, reason.to_string())],
            reason,
            goal: false,
        }),
        OnNotSent::Defer | OnNotSent::Drop | OnNotSent::Alternate => {
            StepOutcome::Advance(Transition::to(step_visit.step.next, edge, turn.at))
        }
    }
}

/// Returns the step's setting for this refusal. After other refusals, such as a false guard or missing consent, the
/// enrolment continues with `next`.
fn handling(message: &MessageStep, code: ReasonCode) -> OnNotSent {
    match code {
        ReasonCode::FrequencyCap | ReasonCode::MinGap | ReasonCode::QuietHours | ReasonCode::Outranked => {
            message.on_capped
        }
        ReasonCode::SuppressWhile => message.on_suppressed,
        ReasonCode::Unreachable | ReasonCode::ChannelRole => message.on_unreachable,
        _ => OnNotSent::Drop,
    }
}
