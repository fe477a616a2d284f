//! Checks that no enrolment waits forever: each must have a timer, a condition, an approval or a pending send, or be
//! paused or faulted.

use baton_governance::{VisitStatus, visit_status};

use crate::turn::Turn;
use crate::{Enrolment, TimerKey, WaitState, WakeViolation};

/// Returns the live enrolments that nothing would wake. Any result indicates a bug.
pub(crate) fn violations(turn: &Turn<'_>) -> Vec<WakeViolation> {
    let live = turn.state.enrolments.live.values();
    live.filter_map(|enrolment| {
        let missing = missing(turn, enrolment)?;
        let detail = format!("{} {}: {missing}", enrolment.journey, enrolment.position.step);
        Some(WakeViolation { enrolment: enrolment.id, detail })
    })
    .collect()
}

fn missing(turn: &Turn<'_>, enrolment: &Enrolment) -> Option<&'static str> {
    let paused = turn.is_paused(enrolment);
    let timer = turn.state.timers.armed.contains_key(&TimerKey::Step(enrolment.id));
    if enrolment.paused_departure.is_some() {
        return (!paused).then_some("its next transition is paused, but no pause is active");
    }
    match &enrolment.position.waiting {
        WaitState::Arriving => (!paused).then_some("it is ready to run, but is not running"),
        WaitState::Queued => {
            let is_blocked = turn.state.ledger.pending().len() > 0
                || turn.state.enrolments.live.values().any(|live| !live.is_queued());
            (!is_blocked && !turn.state.enrolments.has_stale_rules)
                .then_some("it is waiting for a place, but all are free")
        }
        WaitState::Until { .. }
        | WaitState::Retry { .. }
        | WaitState::Conditions { deadline: Some(_), .. }
        | WaitState::Sends { deadline: Some(_) }
        | WaitState::Approval { deadline: Some(_), .. } => (!timer).then_some("its deadline has no timer"),
        // A `wait_for` has at least one condition, which every input checks. An approval without a deadline stays
        // listed until it gets a response.
        WaitState::Conditions { deadline: None, .. }
        | WaitState::Approval { deadline: None, .. }
        | WaitState::Faulted { .. } => None,
        WaitState::Sends { deadline: None } => {
            let position = &enrolment.position;
            let status = visit_status(&turn.state.ledger, enrolment.id, &position.step, position.visit);
            let waits = paused || status == VisitStatus::Waiting;
            (!waits).then_some("it is waiting for messages that have already finished")
        }
        WaitState::Finishing { .. } => {
            let pending = turn.state.ledger.has_pending_sends(enrolment.id);
            // If the decision left changes unhandled, the next input ends the enrolment.
            (!pending && !turn.state.enrolments.has_stale_rules)
                .then_some("its messages have finished, but it has not exited")
        }
    }
}
