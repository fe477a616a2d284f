//! Approve: somebody answers a step that asks: a person, or a model.

use baton_journey::step::StepKind;
use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::Owner;

use crate::phases::{fire, pass};
use crate::steps::{self, Visiting, approval, recommend};
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Choice, Input, Waiting};

/// What somebody answered.
#[derive(Debug, Clone)]
pub(crate) struct Said {
    pub approved: bool,
    pub by: Owner,
    pub reason: String,
    pub choice: Option<Choice>,
}

/// Lets the enrolment go on as the answer says.
pub(super) fn run(turn: &mut Turn<'_>, enrolment: EnrolmentId, said: &Said) -> Result<Answer, GivenUp> {
    if !waits(turn, enrolment) {
        return Err(GivenUp::Unknown);
    }
    fire::due(turn);
    if !waits(turn, enrolment) {
        // Its time was up just now.
        return Ok(Answer::Unknown);
    }
    let Said { approved, by, reason, choice } = said.clone();
    let cause = DecisionCause::Operator(by.as_str().to_owned());
    turn.open_input(cause, |_| Input::Approved { enrolment, approved, by, reason, choice });
    answer(turn, enrolment, said);
    pass::react(turn, Stimulus::Fact);
    Ok(Answer::Done)
}

fn waits(turn: &Turn<'_>, id: EnrolmentId) -> bool {
    let asks = |waiting: &Waiting| matches!(waiting, Waiting::Approval { .. });
    turn.enrolment(id).is_some_and(|enrolment| enrolment.held.is_none() && asks(&enrolment.position.waiting))
}

pub(super) fn answer(turn: &mut Turn<'_>, id: EnrolmentId, said: &Said) {
    let Some(enrolment) = turn.enrolment(id) else { return };
    let position = enrolment.position.clone();
    let journey = turn.journey_of(enrolment);
    let found = journey.as_ref().and_then(|journey| Some((journey, journey.find(&position.step)?.1)));
    let Some((journey, step)) = found else {
        return steps::park(turn, id, "the step does not exist in the enrolment's version");
    };
    let visiting = Visiting { id, journey, step, position: &position };
    let Said { approved, by, reason, .. } = said;
    let outcome = match &step.kind {
        StepKind::Approval(approval) => approval::answered(turn.at, approval, *approved, by, reason),
        StepKind::Recommend(step) => recommend::answered(turn, visiting, step, said),
        _ => return,
    };
    steps::follow(turn, visiting, outcome);
}
