//! Applies a publish to running enrolments. Depending on the journey's `running` policy, they stay on their version or
//! move to the new one.
//!
//! An enrolment that keeps its step also keeps its arrival time, so the new deadline counts from the original start.
//! Messages that it has already created are not created again.

use std::mem::discriminant;
use std::sync::Arc;

use baton_journey::journey::{Journey, RunningEnrolments, RunningPolicy};
use baton_journey::step::{JourneyStep, StepKind};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::text_id::StepId;

use super::enrolments::in_priority_order;
use super::exits::{EnrolmentExit, exit};
use super::pass;
use super::transitions::arrive;
use super::withdrawal::cancelling_version;
use crate::steps::{self, approval};
use crate::turn::Turn;
use crate::{Enrolment, WaitState};

/// The name of the exit of enrolments that end because their journey was deleted.
const DELETED: &str = "journey_deleted";
/// The name of the exit of enrolments whose broadcast was cancelled.
const CANCELLED: &str = "broadcast_cancelled";

const WAS_DELETED: &str = "the journey was deleted";

/// Handles every enrolment of an earlier version. Those that move advance at once, because the next event may be the
/// one that they now wait for, and their new deadlines may have passed.
///
/// `previous` is the version of the customer's last decision. `withdrawn` are enrolments in edited broadcasts, which
/// must exit.
pub(crate) fn migrate_enrolments(turn: &mut Turn<'_>, previous: DefinitionsVersion, withdrawn: &[EnrolmentId]) {
    let current = Arc::clone(&turn.current);
    let previous_due = turn.due;
    turn.due = turn.at;
    let mut moved = Vec::new();
    for id in in_priority_order(turn) {
        let Some(enrolment) = turn.enrolment(id).filter(|enrolment| enrolment.version < current.version) else {
            continue;
        };
        if current.deletions.ends(&enrolment.journey, enrolment.version) {
            let remains = cancelling_version(turn, &enrolment.journey)
                .is_some_and(|set| set.journeys.contains_key(&enrolment.journey));
            let (name, detail) =
                if remains { (CANCELLED, "the broadcast was cancelled") } else { (DELETED, WAS_DELETED) };
            exit(
                turn,
                id,
                EnrolmentExit {
                    name: name.to_owned(),
                    ..EnrolmentExit::from_code(ReasonCode::WorkflowChanged, detail)
                },
            );
            moved.push(id);
            continue;
        }
        if withdrawn.contains(&id) {
            exit(
                turn,
                id,
                EnrolmentExit::from_code(ReasonCode::WorkflowChanged, "the broadcast's time or audience was changed"),
            );
            moved.push(id);
            continue;
        }
        // An enrolment whose journey was deleted finishes on its own version.
        let Some(journey) = current.journeys.get(&enrolment.journey).cloned() else { continue };
        let moves = match journey.running.policy {
            RunningPolicy::Pin => {
                apply_drain_deadline(turn, id, &journey);
                false
            }
            RunningPolicy::Follow | RunningPolicy::Migrate => migrate(turn, id, &journey),
        };
        moved.extend(moves.then_some(id));
    }
    if !withdrawn.is_empty() {
        // The customer may enter again, and must then reach the goal only once.
        let goals = &mut Arc::make_mut(&mut turn.state.enrolments).open_goals;
        goals.retain(|goal| goal.is_reached || !withdrawn.contains(&goal.enrolment));
    }
    // Retries and resends outlive their enrolment. Those that were requested after the deletion stay.
    let is_ended = |send: &OutboundMessage| current.deletions.ends(&send.kind.journey, previous);
    if turn.state.ledger.pending().any(is_ended) {
        let reason = Reason::new(ReasonCode::WorkflowChanged, WAS_DELETED);
        let decided = turn.govern(|ledger, policy_context, _| {
            baton_governance::cancel_where(is_ended, &reason, ledger, policy_context)
        });
        turn.record_send_decisions(decided);
    }
    if !moved.is_empty() {
        pass::advance_migrated(turn, &moved);
    }
    turn.due = previous_due;
}

/// Brings the enrolment's expiry forward to `drain_by`, unless its journey is unchanged.
fn apply_drain_deadline(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let Some(by) = journey.running.drain_by.map(|by| by.instant(&turn.zone_for(journey))) else { return };
    let before = turn.enrolment(id).and_then(|enrolment| turn.journey_of(enrolment));
    if before.is_some_and(|before| before.digest == journey.digest) {
        return;
    }
    let sooner = turn.enrolment(id).is_some_and(|enrolment| enrolment.expires_at.is_none_or(|expires| by < expires));
    if let Some(enrolment) = turn.enrolment_mut(id).filter(|_| sooner) {
        enrolment.expires_at = Some(by);
    }
}

/// How an enrolment continues after a publish.
enum Continuation {
    /// At the same step of the new version.
    SameStep,
    /// At this step of the new version.
    Redirect(StepId),
    /// It exits, because its step was removed without a redirect.
    Exit,
    /// On its old version.
    KeepVersion,
}

/// Moves an enrolment to the current version if it can. Returns whether it continues under a changed journey, or has
/// exited.
fn migrate(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Arc<Journey>) -> bool {
    let Some(enrolment) = turn.enrolment(id) else { return false };
    let before = turn.journey_of(enrolment);
    let from = enrolment.version;
    let step = enrolment.position.step.clone();
    let visit = enrolment.position.visit;
    let paused_target = enrolment.paused_departure.as_ref().map(|departure| departure.to.is_some());
    if matches!(enrolment.position.waiting, WaitState::Finishing { .. }) || paused_target == Some(false) {
        // No steps remain: it only waits for its messages, or for the end of a pause.
        return false;
    }
    if before.as_ref().is_some_and(|before| before.digest == journey.digest) {
        // The journey is unchanged, but its templates may have changed.
        set_current_version(turn, id);
        return false;
    }
    let old_step = before.as_ref().and_then(|before| Some(before.find(&step)?.1));
    let to = match choose_continuation(enrolment, old_step, journey) {
        Continuation::KeepVersion => return false,
        Continuation::Exit => {
            exit(turn, id, EnrolmentExit::from_code(ReasonCode::WorkflowChanged, format!("step {step} was removed")));
            return true;
        }
        Continuation::SameStep => {
            stay_on_step(turn, id, journey);
            step.clone()
        }
        Continuation::Redirect(to) => {
            let reason = Reason::new(ReasonCode::WorkflowChanged, format!("step {step} was replaced by {to}"));
            if paused_target.is_none() {
                turn.cancel_visit(id, &step, visit, &reason);
            }
            if let Some(before) = &before {
                approval::release_pause(turn, id, before);
            }
            set_current_version(turn, id);
            if let Some(enrolment) = turn.enrolment_mut(id) {
                enrolment.paused_departure = None;
            }
            arrive(turn, id, journey, to.clone(), turn.at);
            to
        }
    };
    refresh_exits(turn, id, journey);
    if let Some(enrolled) = turn.enrolment(id).map(Enrolment::enrolled) {
        turn.record(DecisionOutcome::Followed { enrolled, from, step, to }, Vec::new(), None);
    }
    true
}

fn choose_continuation(enrolment: &Enrolment, old_step: Option<&JourneyStep>, journey: &Journey) -> Continuation {
    let still_exists = |step: &StepId| {
        let is_same_kind =
            |kind: &StepKind| old_step.is_none_or(|old_step| discriminant(&old_step.kind) == discriminant(kind));
        journey.find(step).is_some_and(|(_, step)| is_same_kind(&step.kind))
    };
    // A paused enrolment with a stored transition has already left its step.
    let paused_target = enrolment.paused_departure.as_ref().and_then(|departure| departure.to.as_ref());
    let step = paused_target.unwrap_or(&enrolment.position.step);
    let stays = if paused_target.is_some() { journey.find(step).is_some() } else { still_exists(step) };
    let RunningEnrolments { policy, redirects, .. } = &journey.running;
    match (policy, redirects.get(step)) {
        (_, Some(to)) if to == step && stays => Continuation::SameStep,
        (RunningPolicy::Follow, _) if stays => Continuation::SameStep,
        (_, Some(to)) => Continuation::Redirect(to.clone()),
        (RunningPolicy::Migrate, None) => Continuation::KeepVersion,
        (_, None) => Continuation::Exit,
    }
}

/// Keeps the step and its start time. The step is run again to recompute its wait, unless that would repeat an effect.
fn stay_on_step(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    set_current_version(turn, id);
    let Some(enrolment) = turn.enrolment(id) else { return };
    let kind = journey.find(&enrolment.position.step).map(|(_, step)| &step.kind);
    let must_rerun = match (&enrolment.position.waiting, kind) {
        // Keep the items of a digest, and a model's choice that a person is reviewing.
        (WaitState::Until { .. }, Some(StepKind::Digest(_))) => false,
        (WaitState::Approval { who, .. }, Some(StepKind::Recommend(recommend))) => {
            recommend.requires_approval.as_ref() != Some(who)
        }
        (WaitState::Until { .. } | WaitState::Conditions { .. } | WaitState::Approval { .. }, _) => true,
        _ => false,
    };
    if must_rerun && let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.position.waiting = WaitState::Arriving;
    }
    // A paused enrolment cannot advance, but it must still react to events and approvals.
    let waits = turn.enrolment(id).filter(|enrolment| must_rerun && turn.is_paused(enrolment));
    let paused_step = waits.and_then(|enrolment| journey.find(&enrolment.position.step)).map(|(_, step)| &step.kind);
    if matches!(paused_step, Some(StepKind::WaitFor(_) | StepKind::Approval(_) | StepKind::Recommend(_))) {
        steps::run(turn, id);
    }
}

fn set_current_version(turn: &mut Turn<'_>, id: EnrolmentId) {
    let version = turn.current.version;
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.version = version;
    }
}

/// Marks the new exit rules as due, and applies the new `max_age`.
fn refresh_exits(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let due = turn.due;
    let zone = turn.zone_for(journey);
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.exit_flip = Some(due);
        enrolment.expires_at = journey.limits.max_age.map(|age| age.after(enrolment.entered_at, &zone));
    }
}
