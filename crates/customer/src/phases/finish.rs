//! The end of a turn: bounds, retention, timers, and the check of wake sources.

use std::sync::Arc;

use baton_model::format::DataFormat;
use baton_model::reason::{Reason, ReasonCode};

use super::retention::Removed;
use super::{arm, retention, wake_sources};
use crate::turn::{GivenUp, Output, Turn};
use crate::{Input, TimerChange, WakeViolation};

/// What the end of a turn adds to it.
#[derive(Debug)]
pub(crate) struct Finished {
    /// Rows that are too old.
    pub removed: Removed,
    /// Timer rows to change.
    pub timers: Vec<TimerChange>,
    /// Enrolments that nothing would wake.
    pub wake_violations: Vec<WakeViolation>,
    /// The documents with a rule that was too expensive.
    pub too_expensive: Vec<String>,
}

/// Ends a turn; gives it up if somebody was asked who waited for nothing.
pub(crate) fn finish(turn: &mut Turn<'_>) -> Result<Finished, GivenUp> {
    // A failure is recorded without adopting the documents, because their filters may have caused it.
    if turn.state.head.version == turn.current.version {
        turn.update_rule_state();
    }
    let too_expensive: Vec<_> = turn.budget.too_expensive().map(|it| format!("{} {}", it.kind, it.id)).collect();
    for document in &too_expensive {
        turn.record_bound(Reason::new(
            ReasonCode::StepBudget,
            format!("{document}: a rule is too expensive and has no value"),
        ));
    }
    crate::conversation::finish(turn);
    let removed = retention::apply(turn);
    // Earlier formats do not store which segments have no value, so the next decision finds that out again.
    let is_unstored =
        !turn.state.segments.undecided.is_empty() && turn.environment.settings.format < DataFormat::RULE_STATE;
    let is_behind = is_unstored || !turn.touched.is_empty();
    if turn.state.enrolments.is_behind != is_behind {
        Arc::make_mut(&mut turn.state.enrolments).is_behind = is_behind;
    }
    let timers = arm::rearm(turn, &removed);
    let Output { rows, records, outbox, .. } = &turn.output;
    let asked_only = matches!(rows.as_slice(), [row] if row.input == Input::Unheld);
    if asked_only && records.is_empty() && outbox.is_empty() && timers.is_empty() {
        return Err(GivenUp::Nothing);
    }
    let wake_violations = wake_sources::violations(turn);
    Ok(Finished { removed, timers, wake_violations, too_expensive })
}
