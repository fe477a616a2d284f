//! The `time_window` step: passes while the window is open, and otherwise waits for its next opening.

use baton_journey::step::time_window::TimeWindowStep;
use jiff::Timestamp;

use super::{StepOutcome, StepVisit};
use crate::WaitState;
use crate::calendar::window::{WindowOpening, opening};
use crate::phases::transitions::Transition;
use crate::turn::Turn;

/// Passes or waits. It tests the actual time, not the time at which the previous step was due.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, window: &TimeWindowStep) -> StepOutcome {
    pass_or_wait(turn, step_visit, window, turn.at)
}

fn pass_or_wait(
    turn: &Turn<'_>,
    step_visit: StepVisit<'_>,
    window: &TimeWindowStep,
    instant: Timestamp,
) -> StepOutcome {
    let zone = window.timezone.clone().unwrap_or_else(|| turn.zone_for(step_visit.journey));
    match opening(window, instant, &zone) {
        WindowOpening::Now => {
            StepOutcome::Advance(Transition::to(step_visit.step.next, "open", step_visit.position.base))
        }
        WindowOpening::At(deadline) => StepOutcome::Wait(WaitState::Until { deadline }, Some(deadline)),
    }
}

/// Checks the window again in the customer's new time zone, unless the window has its own.
pub(crate) fn on_zone_change(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    window: &TimeWindowStep,
) -> Option<StepOutcome> {
    // An enrolment that arrived late must not be checked as of an earlier time.
    let instant = turn.due.max(step_visit.position.entered_at);
    window.timezone.is_none().then(|| pass_or_wait(turn, step_visit, window, instant))
}
