//! An approval: the enrolment waits for a person, who sees what the step shows.

use std::collections::BTreeMap;

use baton_journey::binding::Binding;
use baton_journey::journey::Journey;
use baton_journey::step::approval::Approval;
use baton_journey::step::{StepKind, Target};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::EnrolmentId;
use baton_model::profile::{Profile, SendingPause};
use baton_model::text_id::Owner;
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;

use super::{Outcome, Visiting};
use crate::phases::depart::Transition;
use crate::phases::exits::Ending;
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::turn::record::check;
use crate::{Enrolment, Waiting};

/// The most bytes of what a person is shown.
const SHOWN_WEIGHT_MAX: usize = 8 * 1024;

/// Marks the pause of a customer who was handed over. It is stored and compared, so it must not be reworded.
const HELD_FOR: &str = "handed over to ";

/// Asks.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, approval: &Approval) -> Outcome {
    let shown = match shown(turn, visiting, &approval.show, Fields::new()) {
        Ok(shown) => shown,
        Err(why) => return Outcome::Error(why),
    };
    let zone = turn.zone_for(visiting.journey);
    let deadline = approval.timeout.as_ref().map(|timeout| timeout.after(visiting.position.base, &zone));
    if let Some(deadline) = deadline.filter(|deadline| super::is_past(*deadline, visiting.position.base, turn.due)) {
        return timed_out(visiting, approval, deadline);
    }
    if approval.is_escalation {
        crate::conversation::escalate(turn, visiting.journey, approval, deadline);
    }
    if approval.pauses_customer {
        hold(turn, visiting.journey, approval, deadline);
    }
    Outcome::Wait(Waiting::Approval { who: approval.who.clone(), shown, deadline }, deadline)
}

/// What is shown, after `first`.
pub(super) fn shown(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    show: &BTreeMap<String, Binding>,
    first: Fields,
) -> Result<EncodedFields, String> {
    let mut shown = first;
    for (name, binding) in show {
        let value = turn.bound_value(binding, View::of(visiting.journey, visiting.id));
        shown.insert(name.clone(), value.ok_or_else(|| format!("the expression for `{name}` has no value"))?);
    }
    let shown = EncodedFields::from(shown);
    if shown.weight() > SHOWN_WEIGHT_MAX {
        return Err(format!("the values to show exceed {SHOWN_WEIGHT_MAX} bytes"));
    }
    Ok(shown)
}

/// Holds the customer, unless a person does already.
fn hold(turn: &mut Turn<'_>, journey: &Journey, approval: &Approval, until: Option<Timestamp>) {
    let Ok(by) = Owner::new(journey.id.as_str()) else { return };
    if turn.state.profile.pause.is_some() {
        return;
    }
    let since = turn.at;
    let reason = format!("{HELD_FOR}{}", approval.who);
    set_pause(turn, Some(SendingPause { by, reason, since, until }));
}

/// Lets go of the customer whom an enrolment held, unless another one of its journey does as well.
pub(crate) fn let_go(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let pause = turn.state.profile.pause.as_ref();
    let ours =
        pause.is_some_and(|pause| pause.by.as_str() == journey.id.as_str() && pause.reason.starts_with(HELD_FOR));
    let holds = |other: &Enrolment| {
        // It may stand on another version.
        let pauses = turn.journey_of(other).is_some_and(|journey| {
            let step = journey.find(&other.position.step).map(|(_, step)| &step.kind);
            matches!(step, Some(StepKind::Approval(approval)) if approval.pauses_customer)
        });
        other.id != id
            && other.journey == journey.id
            && matches!(other.position.waiting, Waiting::Approval { .. })
            && pauses
    };
    if ours && !turn.state.enrolments.live.values().any(holds) {
        set_pause(turn, None);
    }
}

fn set_pause(turn: &mut Turn<'_>, pause: Option<SendingPause>) {
    let mut profile = Profile::clone(&turn.state.profile);
    let before = std::mem::replace(&mut profile.pause, pause);
    let held = profile.pause.is_some();
    let of = before.or_else(|| profile.pause.clone());
    let reason = of.map_or_else(String::new, |pause| format!("{}: {}", pause.by, pause.reason));
    let until = profile.pause.as_ref().and_then(|pause| pause.until);
    turn.state.set_profile(profile);
    turn.record(DecisionOutcome::Paused { held, reason }, Vec::new(), until);
}

/// Nobody answered in time.
pub(crate) fn timed_out(visiting: Visiting<'_>, approval: &Approval, deadline: Timestamp) -> Outcome {
    match approval.on_timeout {
        Some(target) => Outcome::Go(Transition { target, ..super::elapsed(visiting, "timeout", deadline) }),
        None => Outcome::Complete(Ending::natural("not_approved", false)),
    }
}

/// A person said yes or no.
pub(crate) fn answered(at: Timestamp, approval: &Approval, approved: bool, by: &Owner, reason: &str) -> Outcome {
    let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let seen = check("approval", approved, format!("by {by}{because}"));
    let go = |target: Target, way: &str| Outcome::Go(Transition::to(target, way, at).because(seen.clone()));
    match (approved, approval.on_reject) {
        (true, _) => go(approval.on_approve, "approved"),
        (false, Some(target)) => go(target, "rejected"),
        (false, None) => Outcome::Complete(Ending { checks: vec![seen], ..Ending::natural("rejected", false) }),
    }
}
