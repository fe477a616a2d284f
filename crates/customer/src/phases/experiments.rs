//! Experiments: who is in which arm, and whether they reach the goal. One watch serves those who enter and those who are held out, so
//! that they differ in nothing but the journey.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_model::format::Format;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_stats::Variant;

use super::patterns;
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::{Assignment, Experiments, Trial, TrialGoal};

/// Begins the customer's trial of a journey, unless they have had it.
pub(super) fn begin_trial(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
    held_out: bool,
) {
    let Some(goal) = journey.goal.as_ref().filter(|_| journey.holdout > 0.0 && are_kept(turn)) else { return };
    if turn.state.enrolments.experiments.trials.contains_key(&journey.id) {
        return;
    }
    let span = goal.within.as_ref().or(journey.limits.max_age.as_ref());
    let until = span.map(|span| span.after(turn.at, &turn.zone_for(journey)));
    let reads_context = goal.pattern.filter.as_ref().is_some_and(|filter| filter.reads().context);
    let reads_context = reads_context && turn.state.enrolments.experiments.has_room_for(&event.properties);
    let goal =
        TrialGoal::Watched { until, key: key.cloned(), context: reads_context.then(|| event.properties.clone()) };
    let trial = Trial { version: turn.current.version, held_out, goal };
    changed(turn).trials.insert(journey.id.clone(), trial);
}

/// Ends the trials whose goal the event is, and those whose time is over.
pub(crate) fn watch(turn: &mut Turn<'_>, event: &StoredEvent) {
    if turn.state.enrolments.experiments.trials.is_empty() {
        return;
    }
    let before = Arc::clone(&turn.state.enrolments);
    for (journey, trial) in &before.experiments.trials {
        if let Some(goal) = outcome(turn, journey, trial, event) {
            changed(turn).trials.insert(journey.clone(), Trial { goal, ..*trial });
        }
    }
}

fn outcome(turn: &mut Turn<'_>, journey: &JourneyId, trial: &Trial, event: &StoredEvent) -> Option<TrialGoal> {
    let TrialGoal::Watched { until, key, context } = &trial.goal else { return None };
    if until.is_some_and(|until| turn.at > until) {
        return Some(TrialGoal::Missed);
    }
    let journey = turn.environment.library.version(trial.version)?.journeys.get(journey)?;
    let view = View { journey: Some(journey), event: Some(event), context: context.as_ref(), ..View::default() };
    patterns::matches_in(turn, &journey.goal.as_ref()?.pattern, journey, view, key.as_ref(), event)
        .then_some(TrialGoal::Reached)
}

/// Notes the variant of an enrolment, the first time that it passes the step.
pub(crate) fn assign(turn: &mut Turn<'_>, id: EnrolmentId, variant: Variant, is_first: bool) {
    let Some(enrolled) = turn.enrolment(id).filter(|_| are_kept(turn)).map(crate::Enrolment::enrolled) else { return };
    let (known, live) = (&turn.state.enrolments.experiments.assignments, &turn.state.enrolments.live);
    if known.iter().any(|known| known.enrolment == id && known.variant.split == variant.split) {
        return;
    }
    if known.len() >= Experiments::ASSIGNMENTS_MAX {
        let Some(oldest) = known.iter().position(|known| live.get(&known.enrolment).is_none()) else { return };
        changed(turn).assignments.remove(oldest);
    }
    let (journey, version, at) = (enrolled.journey, enrolled.version, turn.at);
    changed(turn).assignments.push(Assignment {
        enrolment: id,
        journey,
        version,
        variant,
        at,
        is_first,
        reached: false,
    });
}

/// An enrolment has reached its goal.
pub(super) fn reach(turn: &mut Turn<'_>, id: EnrolmentId) {
    if turn.state.enrolments.experiments.assignments.iter().any(|known| known.enrolment == id) {
        for known in changed(turn).assignments.iter_mut().filter(|known| known.enrolment == id) {
            known.reached = true;
        }
    }
}

fn are_kept(turn: &Turn<'_>) -> bool {
    turn.environment.settings.format >= Format::FIGURES
}

fn changed<'t>(turn: &'t mut Turn<'_>) -> &'t mut Experiments {
    &mut Arc::make_mut(&mut turn.state.enrolments).experiments
}
