//! Unhold: a kill switch was turned off before its end. What waited for that goes on.

use baton_model::decision::DecisionCause;

use crate::phases::{fire, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Answer, Input};

/// Looks at everything that may have been held.
pub(super) fn run(turn: &mut Turn<'_>) -> Answer {
    fire::due(turn);
    turn.open_input(DecisionCause::Operator("kill switch".to_owned()), |_| Input::Unheld);
    pass::react(turn, Stimulus::Fact);
    Answer::Done
}
