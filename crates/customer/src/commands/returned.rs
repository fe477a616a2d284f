//! An erased customer returns: before their first event, they get back what survived the erasure.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::erasure::RetainedState;
use baton_model::profile::Profile;

use crate::turn::Turn;
use crate::{Input, profile};

/// The source of the restored opt-outs.
const SOURCE: &str = "before the erasure";

pub(super) fn run(turn: &mut Turn<'_>, kept: RetainedState) {
    let mut stated = Profile::default();
    for statement in kept.statements(SOURCE) {
        stated.record(statement);
    }
    profile::take(turn, stated);
    Arc::make_mut(&mut turn.state.enrolments).runs_floor = kept.runs_floor;
    turn.open_input(DecisionCause::Operator("erasure".to_owned()), |_| Input::Returned(kept));
}
