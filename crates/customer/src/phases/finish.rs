//! The last phase of a decision: records exceeded limits, applies retention, arms timers, and checks that something
//! will wake every enrolment.

use std::sync::Arc;

use baton_model::reason::{Reason, ReasonCode};

use super::retention::ExpiredRows;
use super::{arm_timers, conversions, retention, wake_sources};
use crate::turn::{AbortReason, Turn, TurnOutput};
use crate::{HistoryInput, TimerChange, WakeViolation};

/// The results of the last phase.
#[derive(Debug)]
pub(crate) struct FinishOutput {
    /// Rows that are too old.
    pub removed: ExpiredRows,
    /// Timer rows to change.
    pub timers: Vec<TimerChange>,
    /// Enrolments that nothing would wake.
    pub wake_violations: Vec<WakeViolation>,
    /// The documents with a rule that was too expensive.
    pub too_expensive: Vec<String>,
}

/// Completes the decision. Aborts it if its only input was a lifted kill switch that did not affect the customer.
pub(crate) fn finish(turn: &mut Turn<'_>) -> Result<FinishOutput, AbortReason> {
    // A decision that only records a failure stays on the old version. It must not run the event filters of the newest
    // rules, which may have caused that failure.
    if turn.state.head.version == turn.current.version {
        turn.update_rule_state();
    }
    let too_expensive: Vec<_> = turn.budget.too_expensive().map(|it| format!("{} {}", it.kind, it.id)).collect();
    for document in &too_expensive {
        turn.record_limit_reached(Reason::new(
            ReasonCode::StepBudget,
            format!("{document}: a rule is too expensive and has no value"),
        ));
    }
    crate::conversation::finish(turn);
    conversions::finish(turn);
    let removed = retention::apply(turn);
    let has_stale_rules = !turn.changed_facts.is_empty();
    if turn.state.enrolments.has_stale_rules != has_stale_rules {
        Arc::make_mut(&mut turn.state.enrolments).has_stale_rules = has_stale_rules;
    }
    let timers = arm_timers::rearm(turn, &removed);
    let TurnOutput { rows, records, outbox, .. } = &turn.output;
    let is_only_unhold = matches!(rows.as_slice(), [row] if row.input == HistoryInput::Unheld);
    if is_only_unhold && records.is_empty() && outbox.is_empty() && timers.is_empty() {
        return Err(AbortReason::NoChange);
    }
    let wake_violations = wake_sources::violations(turn);
    Ok(FinishOutput { removed, timers, wake_violations, too_expensive })
}
