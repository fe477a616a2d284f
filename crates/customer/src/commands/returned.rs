//! Restores the opt-outs and the run counter that survived an erasure, before the first event of a returning customer.
//!
//! The run counter numbers enrolments. Continuing it keeps the ids of enrolments and messages unique.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::erasure::RetainedState;
use baton_model::profile::Profile;

use crate::turn::Turn;
use crate::{HistoryInput, profile};

/// The source of the restored opt-outs.
const SOURCE: &str = "before the erasure";

pub(super) fn run(turn: &mut Turn<'_>, retained: RetainedState) {
    let mut stated = Profile::default();
    for statement in retained.statements(SOURCE) {
        stated.record(statement);
    }
    profile::replace(turn, stated);
    Arc::make_mut(&mut turn.state.enrolments).runs_floor = retained.runs_floor;
    turn.open_input(DecisionCause::Operator("erasure".to_owned()), HistoryInput::Returned(retained));
}
