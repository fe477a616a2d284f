//! Resumes sends and enrolments after a kill switch was turned off early.

use baton_model::decision::DecisionCause;

use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{CommandResponse, HistoryInput};

/// Re-evaluates the sends and enrolments that the kill switch may have paused.
pub(super) fn run(turn: &mut Turn<'_>) -> CommandResponse {
    fire_timers::fire_due(turn);
    turn.open_input(DecisionCause::Operator("kill switch".to_owned()), HistoryInput::Unheld);
    pass::react(turn, Stimulus::FactsChanged);
    CommandResponse::Done
}
