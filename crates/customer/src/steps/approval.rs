//! The `approval` and `escalate` steps: the enrolment waits for a person's response.

use std::collections::BTreeMap;

use baton_journey::binding::ValueBinding;
use baton_journey::journey::Journey;
use baton_journey::step::approval::ApprovalStep;
use baton_journey::step::{StepKind, StepTarget};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::EnrolmentId;
use baton_model::profile::{Profile, SendingPause};
use baton_model::text_id::Owner;
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit};
use crate::phases::exits::EnrolmentExit;
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record::check;
use crate::{Enrolment, WaitState};

/// The most bytes of what a person is shown.
const SHOWN_WEIGHT_MAX: usize = 8 * 1024;

/// Marks the pause of a customer who was handed over to a person by this step. It is stored and compared, so it must
/// not be reworded.
const PAUSE_REASON_PREFIX: &str = "handed over to ";

/// Starts waiting for the response. Depending on the step, it also opens a conversation or pauses the customer.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, approval: &ApprovalStep) -> StepOutcome {
    let shown = match values_to_show(turn, step_visit, &approval.show, Fields::new()) {
        Ok(shown) => shown,
        Err(why) => return StepOutcome::Error(why),
    };
    let zone = turn.zone_for(step_visit.journey);
    let deadline = approval.timeout.as_ref().map(|timeout| timeout.after(step_visit.position.base, &zone));
    if let Some(deadline) = deadline.filter(|deadline| super::is_past(*deadline, step_visit.position.base, turn.due)) {
        return timed_out(step_visit, approval, deadline);
    }
    if approval.is_escalation {
        crate::conversation::escalate(turn, step_visit.journey, approval, deadline);
    }
    if approval.pauses_customer {
        pause_customer(turn, step_visit.journey, approval, deadline);
    }
    StepOutcome::Wait(WaitState::Approval { who: approval.assignee.clone(), shown, deadline }, deadline)
}

/// Evaluates the step's `show` values, and adds them to `initial`.
pub(super) fn values_to_show(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    show: &BTreeMap<String, ValueBinding>,
    initial: Fields,
) -> Result<EncodedFields, String> {
    let mut shown = initial;
    for (name, binding) in show {
        let value = turn.binding_value(binding, EvaluationView::for_enrolment(step_visit.journey, step_visit.id));
        shown.insert(name.clone(), value.ok_or_else(|| format!("the expression for `{name}` has no value"))?);
    }
    let shown = EncodedFields::from(shown);
    if shown.weight() > SHOWN_WEIGHT_MAX {
        return Err(format!("the values to show exceed {SHOWN_WEIGHT_MAX} bytes"));
    }
    Ok(shown)
}

/// Pauses the customer, unless they are already paused.
fn pause_customer(turn: &mut Turn<'_>, journey: &Journey, approval: &ApprovalStep, until: Option<Timestamp>) {
    let Ok(by) = Owner::new(journey.id.as_str()) else { return };
    if turn.state.profile.pause.is_some() {
        return;
    }
    let since = turn.at;
    let reason = format!("{PAUSE_REASON_PREFIX}{}", approval.assignee);
    set_pause(turn, Some(SendingPause { by, reason, since, until }));
}

/// Ends a pause that this journey has set, unless another of its enrolments still needs it.
pub(crate) fn release_pause(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let pause = turn.state.profile.pause.as_ref();
    let is_set_by_journey = pause
        .is_some_and(|pause| pause.by.as_str() == journey.id.as_str() && pause.reason.starts_with(PAUSE_REASON_PREFIX));
    let needs_pause = |other: &Enrolment| {
        // The other enrolment may run on another version.
        let pauses = turn.journey_of(other).is_some_and(|journey| {
            let step = journey.find(&other.position.step).map(|(_, step)| &step.kind);
            matches!(step, Some(StepKind::Approval(approval)) if approval.pauses_customer)
        });
        other.id != id
            && other.journey == journey.id
            && matches!(other.position.waiting, WaitState::Approval { .. })
            && pauses
    };
    if is_set_by_journey && !turn.state.enrolments.live.values().any(needs_pause) {
        set_pause(turn, None);
    }
}

fn set_pause(turn: &mut Turn<'_>, pause: Option<SendingPause>) {
    let mut profile = Profile::clone(&turn.state.profile);
    let before = std::mem::replace(&mut profile.pause, pause);
    let held = profile.pause.is_some();
    let changed_pause = before.or_else(|| profile.pause.clone());
    let reason = changed_pause.map_or_else(String::new, |pause| format!("{}: {}", pause.by, pause.reason));
    let until = profile.pause.as_ref().and_then(|pause| pause.until);
    turn.state.set_profile(profile);
    turn.record(DecisionOutcome::Paused { held, reason }, Vec::new(), until);
}

/// Returns the outcome when no response has arrived by the deadline.
pub(crate) fn timed_out(step_visit: StepVisit<'_>, approval: &ApprovalStep, deadline: Timestamp) -> StepOutcome {
    match approval.on_timeout {
        Some(target) => StepOutcome::Advance(Transition { target, ..super::elapsed(step_visit, "timeout", deadline) }),
        None => StepOutcome::Complete(EnrolmentExit::natural("not_approved", false)),
    }
}

/// Returns the outcome of an approval or rejection.
pub(crate) fn on_response(
    at: Timestamp,
    approval: &ApprovalStep,
    approved: bool,
    by: &Owner,
    reason: &str,
) -> StepOutcome {
    let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let approval_check = check("approval", approved, format!("by {by}{because}"));
    let go = |target: StepTarget, edge: &str| {
        StepOutcome::Advance(Transition::to(target, edge, at).with_check(approval_check.clone()))
    };
    match (approved, approval.on_reject) {
        (true, _) => go(approval.on_approve, "approved"),
        (false, Some(target)) => go(target, "rejected"),
        (false, None) => StepOutcome::Complete(EnrolmentExit {
            checks: vec![approval_check],
            ..EnrolmentExit::natural("rejected", false)
        }),
    }
}
