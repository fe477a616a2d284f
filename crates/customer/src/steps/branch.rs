//! The `branch` step: takes the first case whose rule is true, without waiting.

use baton_journey::step::branch::BranchStep;

use super::{StepOutcome, StepVisit};
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// Chooses the case.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, branch: &BranchStep) -> StepOutcome {
    let view = EvaluationView::for_enrolment(step_visit.journey, step_visit.id);
    for (index, case) in branch.cases.iter().enumerate() {
        if turn.evaluate(&case.when, view).value {
            let name = format!("case {}", index + 1);
            let check = turn.check_rule(&name, &case.when, view);
            return StepOutcome::Advance(Transition::to(case.then, name, step_visit.position.base).with_check(check));
        }
    }
    StepOutcome::Advance(Transition::to(branch.otherwise, "else", step_visit.position.base))
}
