//! Handles the response of a person or a model to an `approval`, `escalate` or `recommend` step.

use baton_journey::step::StepKind;
use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::Owner;

use crate::phases::{fire_timers, pass};
use crate::steps::{self, StepVisit, approval, recommend};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, HistoryInput, ModelChoice, WaitState};

/// A response to the step. Only a model sets `choice`.
#[derive(Debug, Clone)]
pub(crate) struct ApprovalResponse {
    pub approved: bool,
    pub by: Owner,
    pub reason: String,
    pub choice: Option<ModelChoice>,
}

/// Records the response, and moves the enrolment on accordingly.
pub(super) fn run(
    turn: &mut Turn<'_>,
    enrolment: EnrolmentId,
    response: &ApprovalResponse,
) -> Result<CommandResponse, AbortReason> {
    if !awaits_approval(turn, enrolment) {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    if !awaits_approval(turn, enrolment) {
        // The step timed out in this decision.
        return Ok(CommandResponse::Unknown);
    }
    let ApprovalResponse { approved, by, reason, choice } = response.clone();
    let cause = DecisionCause::Operator(by.as_str().to_owned());
    turn.open_input(cause, HistoryInput::Approved { enrolment, approved, by, reason, choice });
    apply_response(turn, enrolment, response);
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

fn awaits_approval(turn: &Turn<'_>, id: EnrolmentId) -> bool {
    let is_approval = |waiting: &WaitState| matches!(waiting, WaitState::Approval { .. });
    turn.enrolment(id)
        .is_some_and(|enrolment| enrolment.paused_departure.is_none() && is_approval(&enrolment.position.waiting))
}

pub(super) fn apply_response(turn: &mut Turn<'_>, id: EnrolmentId, response: &ApprovalResponse) {
    let Some(enrolment) = turn.enrolment(id) else { return };
    let position = enrolment.position.clone();
    let journey = turn.journey_of(enrolment);
    let journey_and_step = journey.as_ref().and_then(|journey| Some((journey, journey.find(&position.step)?.1)));
    let Some((journey, step)) = journey_and_step else {
        return steps::mark_faulted(turn, id, "the step does not exist in the enrolment's version");
    };
    let step_visit = StepVisit { id, journey, step, position: &position };
    let ApprovalResponse { approved, by, reason, .. } = response;
    let outcome = match &step.kind {
        StepKind::Approval(approval) => approval::on_response(turn.at, approval, *approved, by, reason),
        StepKind::Recommend(step) => recommend::on_response(turn, step_visit, step, response),
        _ => return,
    };
    steps::apply_outcome(turn, step_visit, outcome);
}
