//! Experiments: who is in which arm, and whether they reach the goal. One watch serves hold-outs and A/B tests. It begins when the unit
//! gets its arm and ignores what the enrolment does afterwards, so that the arms differ in nothing but their treatment.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_model::format::Format;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, SegmentId};
use baton_model::value::Packed;
use baton_stats::{Amount, Fact, Figure, Measure, Scope, Subject, Variant};
use jiff::Timestamp;

use super::goals::{self, Signal, Watcher};
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::{Analytics, Arm, Assignment, Experiments, Side, Trial, Watch};

/// Notes the customer's side of a journey's hold-out, unless they have one.
pub(super) fn take_side(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
    held_out: bool,
) {
    if journey.holdout.share <= 0.0 || turn.environment.settings.format < Format::FIGURES {
        return;
    }
    let (known, id) = (&turn.state.enrolments.experiments.holdouts, (journey.id.clone(), journey.holdout.seed.clone()));
    if known.contains_key(&id) || known.len() >= Experiments::HOLDOUTS_MAX {
        return;
    }
    // The side is noted even if it cannot be counted. After a goal is added, re-entry rules treat the two sides differently.
    let watch = journey.has_event_goal().then(|| watch_goal(turn, journey, key, &event.properties)).flatten();
    let trial = new_trial(turn.current.version, compared_segments(turn, journey), watch.unwrap_or(Watch::Closed));
    if trial.watch != Watch::Closed {
        count_unit(turn, Arm::of_side(&journey.id, held_out), &trial);
    }
    changed(turn).holdouts.insert(id, Side { held_out, trial });
}

/// Notes the variant of an enrolment, the first time that it passes the step. If its unit is new to the experiment, `counted_in` is
/// the version of the journey whose weights chose the variant.
pub(crate) fn assign(
    turn: &mut Turn<'_>,
    id: EnrolmentId,
    variant: Variant,
    counted_in: Option<(DefinitionsVersion, &Journey)>,
) {
    let (enrolments, format) = (Arc::clone(&turn.state.enrolments), turn.environment.settings.format);
    let Some(enrolment) = enrolments.live.get(&id).filter(|_| format >= Format::FIGURES) else { return };
    let known = &enrolments.experiments.assignments;
    if known.iter().any(|known| known.enrolment == id && known.variant.split == variant.split) {
        return;
    }
    if known.len() >= Experiments::ASSIGNMENTS_MAX {
        let is_over = |known: &Assignment| {
            let until = known.trial.as_ref().and_then(|trial| trial.watch.until());
            enrolments.live.get(&known.enrolment).is_none() && until.is_none_or(|until| until < turn.at)
        };
        let Some(oldest) = known.iter().position(is_over) else { return };
        changed(turn).assignments.remove(oldest);
    }
    let trial = counted_in.and_then(|(version, journey)| {
        let watch = if journey.goal.is_some() && format >= Format::TRIALS {
            watch_goal(turn, journey, enrolment.key.as_ref(), enrolment.context())?
        } else {
            Watch::Enrolment
        };
        Some(new_trial(version, enrolments.analytics.segments_of(id).to_vec(), watch))
    });
    let assignment = Assignment { enrolment: id, journey: enrolment.journey.clone(), variant, at: turn.at, trial };
    if let Some(trial) = &assignment.trial {
        count_unit(turn, assignment.arm(), trial);
    }
    changed(turn).assignments.push(assignment);
}

/// Notes which of the compared segments an enrolment begins in.
pub(super) fn note_cohort(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let segments = compared_segments(turn, journey);
    if segments.is_empty() {
        return;
    }
    let enrolments = Arc::make_mut(&mut turn.state.enrolments);
    let cohorts = &mut enrolments.analytics.cohorts;
    if cohorts.len() >= Analytics::COHORTS_MAX
        && let Some(oldest) = cohorts.iter().position(|(known, _)| enrolments.live.get(known).is_none())
    {
        cohorts.remove(oldest);
    }
    cohorts.push((id, segments));
}

/// Converts the trials whose goal the signal reaches, and closes those whose window has ended.
pub(super) fn watch(turn: &mut Turn<'_>, signal: Signal<'_>) {
    update(turn, |turn, arm, trial| {
        let Watch::Goal { until, key, context } = &trial.watch else { return None };
        if until.is_some_and(|until| turn.at > until) {
            return Some(Trial { watch: Watch::Closed, segments: Vec::new(), ..trial.clone() });
        }
        let journey = turn.environment.library.version(trial.version)?.journeys.get(arm.journey)?;
        let view = View { journey: Some(journey), context: context.as_ref(), ..View::default() };
        let conversion = goals::converts(turn, Watcher { view, enrolment: arm.enrolment, key: key.as_ref() }, signal)?;
        let has_value = journey.goal.as_ref()?.value.is_some() && turn.environment.settings.format >= Format::TRIALS;
        let value = goals::worth(conversion.value.as_ref()).filter(|_| has_value).unwrap_or_default();
        Some(convert(turn, arm, trial, value, has_value && until.is_some()))
    });
}

/// An enrolment has reached its goal.
pub(super) fn reach(turn: &mut Turn<'_>, id: EnrolmentId) {
    update(turn, |turn, arm, trial| {
        (arm.enrolment == Some(id) && trial.watch == Watch::Enrolment).then(|| convert(turn, arm, trial, 0.0, false))
    });
}

/// Replaces the trials for which `next` gives another.
fn update(turn: &mut Turn<'_>, mut next: impl FnMut(&mut Turn<'_>, Arm<'_>, &Trial) -> Option<Trial>) {
    let Experiments { holdouts, assignments } = &turn.state.enrolments.experiments;
    if holdouts.is_empty() && assignments.is_empty() {
        return;
    }
    let before = Arc::clone(&turn.state.enrolments);
    for (place, (arm, trial)) in before.experiments.trials().enumerate() {
        if let Some(next) = next(turn, arm, trial)
            && let Some(trial) = changed(turn).trials_mut().nth(place)
        {
            *trial = next;
        }
    }
}

/// The watch of a trial that begins now. `None` if there is no room for the context: the unit could never convert, so it is not counted.
fn watch_goal(turn: &Turn<'_>, journey: &Journey, key: Option<&CorrelationKey>, context: &Packed) -> Option<Watch> {
    let context = Some(context).filter(|_| journey.goal.as_ref().is_some_and(baton_journey::goal::Goal::reads_context));
    let until = journey.window().map(|window| window.after(turn.at, &turn.zone_for(journey)));
    let has_room = context.is_none_or(|context| turn.state.enrolments.experiments.has_room_for(context));
    has_room.then(|| Watch::Goal { until, key: key.cloned(), context: context.cloned() })
}

fn new_trial(version: DefinitionsVersion, segments: Vec<SegmentId>, watch: Watch) -> Trial {
    Trial { version, segments, converted: false, value: 0.0, watch }
}

/// Counts a conversion, and gives the trial after it. One that `stays_open` adds up the value of further conversions.
fn convert(turn: &mut Turn<'_>, arm: Arm<'_>, trial: &Trial, value: f64, stays_open: bool) -> Trial {
    let (total, held_out) = (trial.value + value, arm.held_out);
    let converted = Amount { value, ..Amount::of((!trial.converted).into()) };
    let squares = Amount { value: total * total - trial.value * trial.value, ..Amount::default() };
    count(turn, arm, trial, &Measure::Converted { held_out }, &converted);
    count(turn, arm, trial, &Measure::Squares { held_out }, &squares);
    let watch = if stays_open { trial.watch.clone() } else { Watch::Closed };
    Trial { converted: true, value: total, watch, ..trial.clone() }
}

fn count_unit(turn: &mut Turn<'_>, arm: Arm<'_>, trial: &Trial) {
    count(turn, arm, trial, &Measure::Units { held_out: arm.held_out }, &Amount::of(1));
}

/// Counts for the whole arm and for each of the trial's segments, on the day on which its window ends.
fn count(turn: &mut Turn<'_>, arm: Arm<'_>, trial: &Trial, measure: &Measure, amount: &Amount) {
    let version = turn.environment.library.since(arm.journey, trial.version);
    let at: Option<Timestamp> = trial.watch.until().filter(|_| turn.environment.settings.format >= Format::TRIALS);
    for segment in [None].into_iter().chain(trial.segments.iter().cloned().map(Some)) {
        let subject = Subject { scope: Scope::Journey(arm.journey.clone()), version };
        let figure = Figure { variant: arm.variant.cloned(), segment, ..Figure::of(measure.clone()) };
        turn.output.counted.push(Fact { subject, at, figure, amount: amount.clone() });
    }
}

fn compared_segments(turn: &Turn<'_>, journey: &Journey) -> Vec<SegmentId> {
    journey.compare.iter().filter(|segment| turn.state.segments.members.contains_key(*segment)).cloned().collect()
}

fn changed<'t>(turn: &'t mut Turn<'_>) -> &'t mut Experiments {
    &mut Arc::make_mut(&mut turn.state.enrolments).experiments
}
