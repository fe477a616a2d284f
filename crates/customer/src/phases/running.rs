//! What a publish does to running enrolments: as their journey says, they stay on their version, or go on under the new one.
//!
//! Whoever goes on keeps the step and when it was come to, so that its deadline is that of the new documents from the old beginning;
//! messages that were asked for are not asked for again.

use std::mem::discriminant;
use std::sync::Arc;

use baton_journey::journey::{Journey, Running, RunningPolicy};
use baton_journey::step::{Step, StepKind};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::text_id::StepId;

use super::depart::arrive;
use super::enrolments::in_order;
use super::exits::{Ending, exit};
use super::pass;
use super::withdrawal::cancelling_version;
use crate::steps::{self, approval};
use crate::turn::Turn;
use crate::{Enrolment, Waiting};

/// The name of the exit of enrolments that end because their journey was deleted.
const DELETED: &str = "journey_deleted";
/// The same for a broadcast that was cancelled, and not deleted.
const CANCELLED: &str = "broadcast_cancelled";

const WAS_DELETED: &str = "the journey was deleted";

/// Looks at every enrolment of an earlier version. Those that move go on before anything else happens: what they wait for now may come
/// with the very next event, and their new deadlines may have passed long ago.
/// `previous` is the version of the customer's last decision.
pub(crate) fn follow(turn: &mut Turn<'_>, previous: DefinitionsVersion, withdrawn: &[EnrolmentId]) {
    let current = Arc::clone(&turn.current);
    let last = turn.due;
    turn.due = turn.at;
    let mut moved = Vec::new();
    for id in in_order(turn) {
        let Some(enrolment) = turn.enrolment(id).filter(|enrolment| enrolment.version < current.version) else {
            continue;
        };
        if current.deletions.ends(&enrolment.journey, enrolment.version) {
            let remains = cancelling_version(turn, &enrolment.journey)
                .is_some_and(|set| set.journeys.contains_key(&enrolment.journey));
            let (name, detail) =
                if remains { (CANCELLED, "the broadcast was cancelled") } else { (DELETED, WAS_DELETED) };
            exit(turn, id, Ending { name: name.to_owned(), ..Ending::of(ReasonCode::WorkflowChanged, detail) });
            moved.push(id);
            continue;
        }
        if withdrawn.contains(&id) {
            exit(turn, id, Ending::of(ReasonCode::WorkflowChanged, "the broadcast's time or audience was changed"));
            moved.push(id);
            continue;
        }
        // One whose journey is gone finishes on its version.
        let Some(journey) = current.journeys.get(&enrolment.journey).cloned() else { continue };
        let moves = match journey.running.policy {
            RunningPolicy::Pin => drain(turn, id, &journey),
            RunningPolicy::Follow | RunningPolicy::Migrate => go_on(turn, id, &journey),
        };
        moved.extend(moves.then_some(id));
    }
    // Retries and resends outlive their enrolment. Those that were requested after the deletion stay.
    let is_ended = |send: &OutboundMessage| current.deletions.ends(&send.kind.journey, previous);
    if turn.state.ledger.pending().any(is_ended) {
        let reason = Reason::new(ReasonCode::WorkflowChanged, WAS_DELETED);
        let decided = turn.govern(|ledger, world, _| baton_governance::cancel_where(is_ended, &reason, ledger, world));
        turn.take_decided(decided);
    }
    if !moved.is_empty() {
        pass::go_on(turn, &moved);
    }
    turn.due = last;
}

/// Ends the enrolment no later than the journey says; it is its age that ends it. One that began under this very journey is not meant.
fn drain(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) -> bool {
    let Some(by) = journey.running.drain_by.map(|by| by.instant(&turn.zone_for(journey))) else { return false };
    let before = turn.enrolment(id).and_then(|enrolment| turn.journey_of(enrolment));
    if before.is_some_and(|before| before.digest == journey.digest) {
        return false;
    }
    let sooner = turn.enrolment(id).is_some_and(|enrolment| enrolment.expires_at.is_none_or(|expires| by < expires));
    if let Some(enrolment) = turn.enrolment_mut(id).filter(|_| sooner) {
        enrolment.expires_at = Some(by);
    }
    false
}

/// Where an enrolment goes on.
enum Continuation {
    /// On its step.
    Here,
    /// On another one.
    To(StepId),
    /// Its step is gone, and nothing leads on.
    Nowhere,
    /// On its version.
    AsBefore,
}

fn go_on(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Arc<Journey>) -> bool {
    let Some(enrolment) = turn.enrolment(id) else { return false };
    let before = turn.journey_of(enrolment);
    let from = enrolment.version;
    let step = enrolment.position.step.clone();
    let visit = enrolment.position.visit;
    let held = enrolment.held.as_ref().map(|departure| departure.to.is_some());
    if matches!(enrolment.position.waiting, Waiting::Finishing { .. }) || held == Some(false) {
        // It is over: only its messages are on their way, or a pause keeps it from ending.
        return false;
    }
    if before.as_ref().is_some_and(|before| before.digest == journey.digest) {
        // What it names may have changed: templates, and what they say.
        take_version(turn, id);
        return false;
    }
    let known = before.as_ref().and_then(|before| Some(before.find(&step)?.1));
    let to = match way(enrolment, known, journey) {
        Continuation::AsBefore => return false,
        Continuation::Nowhere => {
            exit(turn, id, Ending::of(ReasonCode::WorkflowChanged, format!("step {step} was removed")));
            return true;
        }
        Continuation::Here => {
            stay(turn, id, journey);
            step.clone()
        }
        Continuation::To(to) => {
            let reason = Reason::new(ReasonCode::WorkflowChanged, format!("step {step} was replaced by {to}"));
            if held.is_none() {
                turn.cancel_visit(id, &step, visit, &reason);
            }
            if let Some(before) = &before {
                approval::let_go(turn, id, before);
            }
            take_version(turn, id);
            if let Some(enrolment) = turn.enrolment_mut(id) {
                enrolment.held = None;
            }
            arrive(turn, id, journey, to.clone(), turn.at);
            to
        }
    };
    look_again(turn, id, journey);
    if let Some(enrolled) = turn.enrolment(id).map(Enrolment::enrolled) {
        turn.record(DecisionOutcome::Followed { enrolled, from, step, to }, Vec::new(), None);
    }
    true
}

fn way(enrolment: &Enrolment, known: Option<&Step>, journey: &Journey) -> Continuation {
    let is_there = |step: &StepId| {
        let alike = |kind: &StepKind| known.is_none_or(|known| discriminant(&known.kind) == discriminant(kind));
        journey.find(step).is_some_and(|(_, step)| alike(&step.kind))
    };
    // Whoever a pause holds has left its step already.
    let held = enrolment.held.as_ref().and_then(|departure| departure.to.as_ref());
    let step = held.unwrap_or(&enrolment.position.step);
    let stays = if held.is_some() { journey.find(step).is_some() } else { is_there(step) };
    let Running { policy, redirects, .. } = &journey.running;
    match (policy, redirects.get(step)) {
        (_, Some(to)) if to == step && stays => Continuation::Here,
        (RunningPolicy::Follow, _) if stays => Continuation::Here,
        (_, Some(to)) => Continuation::To(to.clone()),
        (RunningPolicy::Migrate, None) => Continuation::AsBefore,
        (_, None) => Continuation::Nowhere,
    }
}

/// Keeps the step and its beginning. What it waits for is looked up again, unless that would do something twice.
fn stay(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    take_version(turn, id);
    let Some(enrolment) = turn.enrolment(id) else { return };
    let kind = journey.find(&enrolment.position.step).map(|(_, step)| &step.kind);
    let again = match (&enrolment.position.waiting, kind) {
        // What was gathered stays, and so does what a model chose, which a person looks at now.
        (Waiting::Until { .. }, Some(StepKind::Digest(_))) => false,
        (Waiting::Approval { who, .. }, Some(StepKind::Recommend(recommend))) => {
            recommend.requires_approval.as_ref() != Some(who)
        }
        (Waiting::Until { .. } | Waiting::Conditions { .. } | Waiting::Approval { .. }, _) => true,
        _ => false,
    };
    if again && let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.position.waiting = Waiting::Arriving;
    }
    // While a pause holds it, it goes nowhere, but it listens, and whoever was asked may answer.
    let waits = turn.enrolment(id).filter(|enrolment| again && turn.is_held(enrolment));
    let listens = waits.and_then(|enrolment| journey.find(&enrolment.position.step)).map(|(_, step)| &step.kind);
    if matches!(listens, Some(StepKind::WaitFor(_) | StepKind::Approval(_) | StepKind::Recommend(_))) {
        steps::run(turn, id);
    }
}

fn take_version(turn: &mut Turn<'_>, id: EnrolmentId) {
    let version = turn.current.version;
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.version = version;
    }
}

/// The new ways out are looked at, and the new limits hold.
fn look_again(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let due = turn.due;
    let zone = turn.zone_for(journey);
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.exit_flip = Some(due);
        enrolment.expires_at = journey.limits.max_age.map(|age| age.after(enrolment.entered_at, &zone));
    }
}
