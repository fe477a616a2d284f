//! Records which arm of an experiment a customer is in, and whether they convert. This covers hold-outs, A/B tests and
//! the trials of policies.
//!
//! A *unit* is the customer or enrolment that gets an arm, and its *trial* watches for the goal. The trial begins with
//! the assignment and ignores what the enrolment does afterwards, so that the arms differ only in their treatment. A
//! *stratum* groups the units that were assigned under the same weights.

use std::sync::Arc;

use baton_governance::PolicyTrial;
use baton_journey::journey::Journey;
use baton_journey::revenue::GRACE_MAX;
use baton_learning::to_parts;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, PolicyId, SegmentId};
use baton_model::time::saturating_add;
use baton_model::value::EncodedFields;
use baton_stats::{AssignmentWeighting, CounterDelta, CounterKey, CounterKind, CounterValue, StatsSubject, VariantRef};
use jiff::Timestamp;

use super::goals::{self, GoalMatch, GoalSignal, GoalWatcher};
use super::participants;
use crate::state::experiments::ExperimentOwner;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{
    AnalyticsState, ConversionWatch, EnrolmentVariant, ExperimentState, HoldoutSide, Standing, TrialArm, TrialStratum,
    UnitTrial,
};

/// Under which weights a unit that is new to an A/B test got its variant.
pub(crate) struct VariantAllocation<'a> {
    /// The version of the journey that chose the variant.
    pub version: DefinitionsVersion,
    pub journey: &'a Journey,
    /// For a split that adapts: the stratum, and the chance that the variant had.
    pub adapted: Option<(TrialStratum, f64)>,
}

/// Records the customer's *side*: whether they are held out of the journey for comparison. The first side stays.
pub(super) fn record_holdout_side(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
    held_out: bool,
) {
    if journey.holdout.share <= 0.0 {
        return;
    }
    let known = &turn.state.enrolments.experiments.holdouts;
    let id = (journey.id.clone(), journey.holdout.seed.clone());
    if known.contains_key(&id) || known.len() >= ExperimentState::HOLDOUTS_MAX {
        return;
    }
    make_room(turn);
    // The side is recorded even without a goal, so that the customer is not counted as new if one is added. By then the
    // sides are no longer comparable, because re-entry rules refuse only customers who have entered.
    let watch = journey.has_event_goal().then(|| watch_goal(turn, journey, key, &event.properties)).flatten();
    let trial = UnitTrial::new(turn.current.version, watch.unwrap_or(ConversionWatch::Closed));
    let trial = UnitTrial { segments: compared_segments(turn, journey), ..trial };
    if trial.watch != ConversionWatch::Closed {
        count_unit(turn, TrialArm::for_holdout(&journey.id, held_out), &trial, 0.0);
    }
    experiments_mut(turn).holdouts.insert(id, HoldoutSide { held_out, trial });
}

/// Adds the customer to the trial of a policy that would block their message, unless they already take part.
pub(super) fn join_trial(turn: &mut Turn<'_>, policy: &PolicyId) {
    let current = Arc::clone(&turn.current);
    let Some(design) = current.policies.get(policy).and_then(|policy| policy.trial.as_ref()) else { return };
    let known = &turn.state.enrolments.experiments.policies;
    let id = (policy.clone(), design.seed.clone());
    if known.contains_key(&id) || known.len() >= ExperimentState::HOLDOUTS_MAX {
        return;
    }
    let zone = turn.state.zone.get().unwrap_or(&turn.environment.settings.fallback_zone);
    let held_out = design.waives(turn.id);
    let end = design.within.after(turn.at, zone);
    participants::join_trial(turn, policy, design, end);
    let until = Some(end);
    let weighting =
        Arc::new(AssignmentWeighting::Trial { design: design.design_key(), waived: to_parts(design.share) });
    let stratum = Some(TrialStratum { version: DefinitionsVersion(0), weighting, until });
    let trial = UnitTrial {
        stratum,
        ..UnitTrial::new(current.version, ConversionWatch::Goal { until, key: None, context: None })
    };
    count_unit(
        turn,
        TrialArm::for_policy(policy, held_out),
        &trial,
        if held_out { design.share } else { 1.0 - design.share },
    );
    experiments_mut(turn).policies.insert(id, HoldoutSide { held_out, trial });
}

/// Notes the variant of an enrolment, the first time that it passes the step. It is `counted` if its unit is new to the
/// experiment.
pub(crate) fn assign(
    turn: &mut Turn<'_>,
    id: EnrolmentId,
    variant: VariantRef,
    counted: Option<VariantAllocation<'_>>,
) {
    make_room(turn);
    let enrolments = Arc::clone(&turn.state.enrolments);
    let Some(enrolment) = enrolments.live.get(&id) else { return };
    let known = &enrolments.experiments.assignments;
    if known.iter().any(|known| known.enrolment == id && known.variant.split == variant.split) {
        return;
    }
    participants::join_split(turn, id, &variant, counted.as_ref());
    if known.len() >= ExperimentState::ASSIGNMENTS_MAX {
        let is_over = |known: &EnrolmentVariant| {
            let until = known.trial.as_ref().and_then(|trial| trial.watch.until());
            enrolments.live.get(&known.enrolment).is_none() && until.is_none_or(|until| until < turn.at)
        };
        // Prefer to evict an assignment without a trial, because the trial records under which weights a returning
        // customer got their variant.
        let repeated = known.iter().position(|known| known.trial.is_none() && is_over(known));
        let Some(oldest) = repeated.or_else(|| known.iter().position(is_over)) else { return };
        experiments_mut(turn).assignments.remove(oldest);
    }
    let chance = counted.as_ref().and_then(|counted| counted.adapted.as_ref()).map_or(0.0, |(_, chance)| *chance);
    let trial = counted.and_then(|VariantAllocation { version, journey, adapted }| {
        let watch = if journey.goal.is_some() {
            watch_goal(turn, journey, enrolment.key.as_ref(), enrolment.context())?
        } else {
            ConversionWatch::Enrolment
        };
        let stratum = adapted.map(|(stratum, _)| TrialStratum { until: watch.until(), ..stratum });
        Some(UnitTrial {
            segments: enrolments.analytics.segments_of(id).to_vec(),
            stratum,
            ..UnitTrial::new(version, watch)
        })
    });
    let assignment =
        EnrolmentVariant { enrolment: id, journey: enrolment.journey.clone(), variant, at: turn.at, trial };
    if let Some(trial) = &assignment.trial {
        count_unit(turn, assignment.arm(), trial, chance);
    }
    experiments_mut(turn).assignments.push(assignment);
}

/// Records which of the journey's `compare` segments the customer is in at entry.
pub(super) fn note_cohort(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey) {
    let segments = compared_segments(turn, journey);
    if segments.is_empty() {
        return;
    }
    let enrolments = Arc::make_mut(&mut turn.state.enrolments);
    let cohorts = &mut enrolments.analytics.cohorts;
    if cohorts.len() >= AnalyticsState::COHORTS_MAX
        && let Some(oldest) = cohorts.iter().position(|(known, _)| enrolments.live.get(known).is_none())
    {
        cohorts.remove(oldest);
    }
    cohorts.push((id, segments));
}

/// Adds a signal to the trials whose goal it reaches, and returns whether there are any.
pub(super) fn observe(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> bool {
    update(turn, |turn, arm, trial| {
        let ConversionWatch::Goal { until, key, context } = &trial.watch else { return None };
        let has_converted = trial.converted || !trial.observations.is_empty();
        // Without a window, only the first conversion counts.
        if until.map_or(has_converted, |until| until < signal.at) || (signal.is_recalled() && !trial.converted) {
            return None;
        }
        let definitions = turn.environment.library.version(trial.version)?;
        let (matched, window, zone) = match arm.owner {
            ExperimentOwner::Journey(id) => {
                let journey = definitions.journeys.get(id)?;
                let view =
                    EvaluationView { journey: Some(journey), context: context.as_ref(), ..EvaluationView::default() };
                let watcher = GoalWatcher { view, enrolment: arm.enrolment, key: key.as_ref() };
                (goals::matches(turn, watcher, signal)?, journey.window(), turn.zone_for(journey))
            }
            ExperimentOwner::Policy(id) => {
                let design = definitions.policies.get(id)?.trial.as_ref()?;
                let zone = turn.state.zone.get().unwrap_or(&turn.environment.settings.fallback_zone).clone();
                (matches_in_trial(turn, id, design, signal)?, Some(design.within), zone)
            }
        };
        let is_within = match until.zip(window) {
            Some((until, window)) => signal.is_within(turn, arm.scope().journey(), window.before(until, &zone), until),
            // The start of the trial is not known, so only recent events count.
            None => signal.event().is_none_or(|event| {
                !event.historical
                    && turn.at.duration_since(event.occurred_at) <= turn.environment.settings.trigger_max_age
            }),
        };
        let mut next = is_within.then(|| trial.clone())?;
        trial
            .start()
            .observe(&mut next.observations, matched.observation(signal), &turn.state.enrolments.analytics.conversions)
            .then_some(next)
    })
}

/// Brings the trials up to date with the log of conversions, and counts the difference.
pub(super) fn count_changes(turn: &mut Turn<'_>) {
    update(turn, |turn, arm, trial| {
        let mut observations = trial.observations.clone();
        let changes = trial.start().update(&mut observations, &turn.state.enrolments.analytics.conversions);
        for (sign, change) in &changes {
            count_change(turn, arm, trial, *sign, change.before, change.after);
        }
        (observations != trial.observations).then(|| UnitTrial { observations, ..trial.clone() })
    });
}

/// Returns the present total of each series of observations, in the order of [`ExperimentState::update_series`].
pub(super) fn totals(turn: &mut Turn<'_>) -> Vec<f64> {
    let mut totals = Vec::new();
    experiments_mut(turn).update_series(|start, observations| {
        totals.push(start.after(observations).total);
        start
    });
    totals
}

/// Replaces the total that each series starts from. `start_of` gets its position, its start and its present total.
pub(super) fn rebase(turn: &mut Turn<'_>, start_of: impl Fn(usize, Standing, f64) -> f64) {
    let mut positions = 0..;
    experiments_mut(turn).update_series(|start, observations| {
        let total = start_of(positions.next().unwrap_or_default(), start, start.after(observations).total);
        Standing { total, ..start }
    });
}

/// Makes the observations before `cutoff` final.
pub(super) fn absorb_before(turn: &mut Turn<'_>, cutoff: Timestamp) {
    experiments_mut(turn).update_series(|start, observations| start.absorb_before(observations, cutoff));
}

/// Closes the trials, and forgets the participants, for which nothing after `cutoff` can count.
pub(super) fn close_before(turn: &mut Turn<'_>, cutoff: Timestamp) {
    update(turn, |_, _, trial| {
        let ConversionWatch::Goal { until, .. } = trial.watch else { return None };
        let is_over = trial.observations.is_empty() && until.map_or(trial.converted, |until| until < cutoff);
        is_over.then(|| UnitTrial { watch: ConversionWatch::Closed, segments: Vec::new(), ..trial.clone() })
    });
    if turn.state.enrolments.experiments.absorbed.iter().any(|(_, side)| side.trial.watch == ConversionWatch::Closed) {
        experiments_mut(turn).absorbed.retain(|(_, side)| side.trial.watch != ConversionWatch::Closed);
    }
    participants::forget_before(turn, cutoff);
}

/// If a further experiment might not fit, gives up the windows for which no verdict waits any more.
pub(super) fn make_room(turn: &mut Turn<'_>) {
    if turn.state.enrolments.experiments.is_crowded() {
        let refund = turn.current.revenue.as_ref().and_then(|revenue| revenue.refund.as_ref());
        let awaited = refund.map_or(GRACE_MAX, |refund| refund.return_period.max(GRACE_MAX));
        let cutoff = saturating_add(turn.at, -awaited);
        absorb_before(turn, cutoff);
        close_before(turn, cutoff);
    }
}

/// Returns the match if the signal reaches the goal of a policy's trial.
pub(super) fn matches_in_trial(
    turn: &mut Turn<'_>,
    policy: &PolicyId,
    design: &PolicyTrial,
    signal: GoalSignal<'_>,
) -> Option<GoalMatch> {
    let event = signal.event().filter(|_| !signal.is_recalled())?;
    let view = EvaluationView { policy: Some(policy), event: Some(event), ..EvaluationView::default() };
    let is_goal = turn.has_name(event, &design.event)
        && design.filter.as_ref().is_none_or(|rule| turn.evaluate(rule, view).value);
    is_goal.then(|| GoalMatch::from_expression(turn, design.value.as_ref(), view))
}

/// Converts the trials that wait for this enrolment to reach a goal.
pub(super) fn convert_enrolment(turn: &mut Turn<'_>, id: EnrolmentId) {
    update(turn, |turn, arm, trial| {
        (arm.enrolment == Some(id) && trial.watch == ConversionWatch::Enrolment).then(|| {
            count_change(turn, arm, trial, 1, trial.start(), Standing { converted: true, ..trial.start() });
            UnitTrial { converted: true, watch: ConversionWatch::Closed, ..trial.clone() }
        })
    });
}

/// Replaces the trials for which `next` gives another, and returns whether there are any.
fn update(
    turn: &mut Turn<'_>,
    mut next: impl FnMut(&mut Turn<'_>, TrialArm<'_>, &UnitTrial) -> Option<UnitTrial>,
) -> bool {
    if turn.state.enrolments.experiments.trials().next().is_none() {
        return false;
    }
    let before = Arc::clone(&turn.state.enrolments);
    let trials = before.experiments.trials().enumerate();
    let changed: Vec<_> = trials.filter_map(|(index, (arm, trial))| Some((index, next(turn, arm, trial)?))).collect();
    drop(before);
    let has_changed = !changed.is_empty();
    for (index, next) in changed {
        if let Some(trial) = experiments_mut(turn).trials_mut().nth(index) {
            *trial = next;
        }
    }
    has_changed
}

/// Returns what a new trial waits for, or `None` if there is no room for the context. The unit could then never
/// convert, so it is not counted.
fn watch_goal(
    turn: &Turn<'_>,
    journey: &Journey,
    key: Option<&CorrelationKey>,
    context: &EncodedFields,
) -> Option<ConversionWatch> {
    let context = journey.goal.as_ref().is_some_and(baton_journey::goal::Goal::reads_context).then_some(context);
    let until = journey.window().map(|window| window.after(turn.at, &turn.zone_for(journey)));
    let has_room = context.is_none_or(|context| turn.state.enrolments.experiments.has_room_for(context));
    has_room.then(|| ConversionWatch::Goal { until, key: key.cloned(), context: context.cloned() })
}

/// Counts a change of a unit's standing, or takes it back.
fn count_change(
    turn: &mut Turn<'_>,
    arm: TrialArm<'_>,
    trial: &UnitTrial,
    sign: i8,
    before: Standing,
    after: Standing,
) {
    let held_out = arm.held_out;
    let signed = |count: bool, value: f64| CounterValue {
        value: f64::from(sign) * value,
        ..CounterValue::from_count(i64::from(sign) * i64::from(count))
    };
    let squares = after.total * after.total - before.total * before.total;
    count(
        turn,
        arm,
        trial,
        &CounterKind::Converted { held_out },
        &signed(!before.converted, after.total - before.total),
    );
    count(turn, arm, trial, &CounterKind::Squares { held_out }, &signed(false, squares));
}

/// Counts a new unit. If the trial has a stratum, `chance` is the probability with which the unit got its arm.
fn count_unit(turn: &mut Turn<'_>, arm: TrialArm<'_>, trial: &UnitTrial, chance: f64) {
    count(
        turn,
        arm,
        trial,
        &CounterKind::Units { held_out: arm.held_out },
        &CounterValue { value: chance, ..CounterValue::from_count(1) },
    );
}

/// Counts for the whole arm and for each of the trial's segments, on the day on which its window ends.
fn count(turn: &mut Turn<'_>, arm: TrialArm<'_>, trial: &UnitTrial, measure: &CounterKind, amount: &CounterValue) {
    let version = match (&trial.stratum, arm.owner) {
        (Some(stratum), _) => stratum.version,
        (None, ExperimentOwner::Journey(journey)) => turn.environment.library.last_changed(journey, trial.version),
        (None, ExperimentOwner::Policy(_)) => return,
    };
    let at = trial.watch.until();
    for segment in [None].into_iter().chain(trial.segments.iter().cloned().map(Some)) {
        let subject = StatsSubject { scope: arm.scope(), version };
        let weighting = trial.stratum.as_ref().map(|stratum| Arc::clone(&stratum.weighting));
        let counter_key =
            CounterKey { variant: arm.variant.cloned(), segment, weighting, ..CounterKey::new(measure.clone()) };
        turn.output.counted.push(CounterDelta { subject, at, key: counter_key, amount: amount.clone() });
    }
}

pub(super) fn compared_segments(turn: &Turn<'_>, journey: &Journey) -> Vec<SegmentId> {
    journey.compare.iter().filter(|segment| turn.state.segments.members.contains_key(*segment)).cloned().collect()
}

pub(super) fn experiments_mut<'t>(turn: &'t mut Turn<'_>) -> &'t mut ExperimentState {
    &mut Arc::make_mut(&mut turn.state.enrolments).experiments
}
