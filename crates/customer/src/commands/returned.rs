//! Restores the opt-outs and the run counter that survived an erasure, before the first event of a returning customer.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::erasure::RetainedState;
use baton_model::profile::Profile;

use crate::turn::Turn;
use crate::{HistoryInput, profile};

/// The source of the restored opt-outs.
const SOURCE: &str = "before the erasure";

pub(super) fn run(turn: &mut Turn<'_>, kept: RetainedState) {
    let mut stated = Profile::default();
    for statement in kept.statements(SOURCE) {
        stated.record(statement);
    }
    profile::replace(turn, stated);
    Arc::make_mut(&mut turn.state.enrolments).runs_floor = kept.runs_floor;
    turn.open_input(DecisionCause::Operator("erasure".to_owned()), |_| HistoryInput::Returned(kept));
}
