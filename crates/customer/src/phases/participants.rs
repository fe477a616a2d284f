//! Adds customers to experiments as *participants*, and counts the value of their conversions. Costs are counted with
//! the statistics of messages.
//!
//! A *design* identifies one configuration of an experiment. A *cohort* groups the participants who got their arms
//! under the same weights.

use std::sync::Arc;

use baton_governance::PolicyTrial;
use baton_journey::design::trial_design;
use baton_journey::experiment::{ENFORCED, ENTERED, HELD_OUT, WAIVED};
use baton_journey::journey::Journey;
use baton_journey::step::split::{SplitStep, SplitUnit};
use baton_learning::to_parts;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, PolicyId};
use baton_model::value::EncodedFields;
use baton_stats::{
    AssignmentWeighting, CounterValue, ExperimentCohort, ObservationHorizon, ParticipantStat, VariantRef,
};
use jiff::Timestamp;

use super::experiments::{VariantAllocation, compared_segments, experiments_mut, matches_in_trial};
use super::goals::{self, GoalMatch, GoalSignal, GoalWatcher};
use crate::contribution::StandingChange;
use crate::state::experiments::{ExperimentState, TrialStratum};
use crate::state::participant::{Participant, ParticipantKind, ParticipantOwner};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{ConversionValue, Enrolments};

/// An occasion on which a customer is given an arm, or keeps it.
#[derive(Clone, Copy)]
pub(super) struct ExperimentEntry<'e> {
    pub journey: &'e Journey,
    pub key: Option<&'e CorrelationKey>,
    pub context: &'e EncodedFields,
    /// `None` if the customer was kept out.
    pub enrolment: Option<EnrolmentId>,
}

/// How a customer has got an arm.
struct ArmAllocation<'a> {
    version: DefinitionsVersion,
    cohort: ExperimentCohort,
    arm: &'a str,
    kind: ParticipantKind,
    /// The probability of getting this arm, or 0 if it is no longer known.
    chance: f64,
}

/// Adds a customer who qualifies for a journey to its hold-out experiment. The caller includes customers whom only
/// re-entry rules refuse, because those rules never refuse their counterparts in the hold-out.
pub(super) fn join_holdout(turn: &mut Turn<'_>, entry: ExperimentEntry<'_>, held_out: bool, is_returning: bool) {
    let journey = entry.journey;
    if journey.holdout.share <= 0.0 || !journey.has_event_goal() || (is_returning && !journey.allows_reentry()) {
        return;
    }
    let design = journey.design(None);
    if !reenter(turn, entry, design) {
        let version = turn.current.version;
        let since = turn.environment.library.last_changed(&journey.id, version);
        let (arm, chance) =
            if held_out { (HELD_OUT, journey.holdout.share) } else { (ENTERED, 1.0 - journey.holdout.share) };
        let cohort = ExperimentCohort { is_returning, ..cohort(design, since, None) };
        join(turn, entry, ArmAllocation { version, cohort, arm, kind: ParticipantKind::Side, chance });
    }
}

/// Adds an enrolment that passes a split for the first time. `counted` is set if the customer or enrolment is new to
/// the experiment.
pub(super) fn join_split(
    turn: &mut Turn<'_>,
    id: EnrolmentId,
    variant: &VariantRef,
    counted: Option<&VariantAllocation<'_>>,
) -> Option<()> {
    let enrolments = Arc::clone(&turn.state.enrolments);
    let enrolment = enrolments.live.get(&id)?;
    let journey = &*turn.journey_of(enrolment)?;
    let split = split_of(journey, variant).filter(|split| !split.has_shared_units())?;
    let design = journey.design(Some(split));
    let entry =
        ExperimentEntry { journey, key: enrolment.key.as_ref(), context: enrolment.context(), enrolment: Some(id) };
    if reenter(turn, entry, design) {
        return None;
    }
    let library = turn.environment.library;
    let (kind, cohort) = if let Some(VariantAllocation { version, adapted, .. }) = counted {
        let kind = if matches!(split.unit, SplitUnit::Enrolment) {
            ParticipantKind::Enrolment
        } else {
            ParticipantKind::Customer
        };
        (
            kind,
            cohort(design, library.last_changed(&journey.id, *version), adapted.as_ref().map(|(stratum, _)| stratum)),
        )
    } else {
        (ParticipantKind::Customer, original_cohort(turn, journey, split, variant)?)
    };
    let chance = match counted {
        Some(VariantAllocation { adapted: Some((_, chance)), .. }) => *chance,
        Some(counted) => split_of(counted.journey, variant)?.variants.iter().find(|it| it.id == variant.id)?.weight,
        // The probability is unknown for a returning customer, because those whose variant was stopped or removed are
        // missing from the cohort.
        None => 0.0,
    };
    join(turn, entry, ArmAllocation { version: enrolment.version, cohort, arm: &variant.id, kind, chance })
}

/// Adds a customer who is new to the trial of a policy, and whose window ends at `until`.
pub(super) fn join_trial(turn: &mut Turn<'_>, policy: &PolicyId, trial: &PolicyTrial, until: Timestamp) {
    if !make_room(turn) {
        return;
    }
    let (arm, chance) = if trial.waives(turn.id) { (WAIVED, trial.share) } else { (ENFORCED, 1.0 - trial.share) };
    let cohort = ExperimentCohort {
        fit: Some(to_parts(trial.share)),
        ..cohort(trial_design(policy, trial), DefinitionsVersion(0), None)
    };
    let participant = Participant {
        owner: ParticipantOwner::Policy(policy.clone()),
        version: turn.current.version,
        cohort,
        arm: arm.to_owned(),
        kind: ParticipantKind::Side,
        segments: Vec::new(),
        since: turn.at,
        until,
        enrolment: None,
        entries: Vec::new(),
        converted: false,
        value: 0.0,
        total: None,
        first_window: Vec::new(),
        continuous: Vec::new(),
    };
    add(turn, participant, chance);
}

/// Adds a signal to the participants whose goal it reaches, and returns whether there are any.
pub(super) fn observe(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> bool {
    if turn.state.enrolments.experiments.participants.is_empty() {
        return false;
    }
    let before = Arc::clone(&turn.state.enrolments);
    let all = &before.experiments.participants;
    let next = |(index, participant)| Some((index, with_signal(turn, participant, all, signal)?));
    let changed: Vec<_> = all.iter().enumerate().filter_map(next).collect();
    drop(before);
    let has_changed = !changed.is_empty();
    for (index, next) in changed {
        experiments_mut(turn).participants[index] = next;
    }
    has_changed
}

fn with_signal(
    turn: &mut Turn<'_>,
    participant: &Participant,
    all: &[Participant],
    signal: GoalSignal<'_>,
) -> Option<Participant> {
    let at = signal.at;
    let has_joined = |participant: &Participant| {
        signal.is_within(turn, participant.owner.journey(), participant.since, at.max(participant.until))
    };
    let is_in_first_window = at <= participant.until && (!signal.is_recalled() || participant.converted);
    let continues = participant.total.is_some_and(|total| !signal.is_recalled() || total != 0.0)
        && participant.continues(signal.definitions(turn), at, all.iter().filter(|other| has_joined(other)));
    if !(is_in_first_window || continues) || !has_joined(participant) {
        return None;
    }
    let observation = matches(turn, participant, signal)?.observation(signal);
    let mut next = participant.clone();
    let mut is_added = false;
    for (horizon, start, observations) in next.series_mut() {
        let is_observed = if horizon == ObservationHorizon::FirstWindow { is_in_first_window } else { continues };
        is_added |=
            is_observed && start.observe(observations, observation, &turn.state.enrolments.analytics.conversions);
    }
    is_added.then_some(next)
}

/// Brings the participants up to date with the log of conversions, and counts the difference.
pub(super) fn count_changes(turn: &mut Turn<'_>) {
    let Enrolments { experiments, analytics, .. } = Arc::make_mut(&mut turn.state.enrolments);
    for participant in &mut experiments.participants {
        let mut changes = Vec::new();
        // An id that is merged into another participant counts only for its first window, whenever the merge happens.
        let end = (participant.kind == ParticipantKind::Enrolment).then_some(participant.until);
        for (horizon, start, observations) in participant.series_mut() {
            let ended = end.map_or_default(|end| start.end_at(observations, end));
            let updated = start.update(observations, &analytics.conversions);
            changes.extend(ended.into_iter().chain(updated).map(|change| (horizon, change)));
        }
        for (horizon, (sign, StandingChange { at, value, before, after })) in changes {
            let valued = match value {
                ConversionValue::Undefined => None,
                ConversionValue::Known(_) => Some(ParticipantStat::Valued),
                ConversionValue::Unknown(_) => Some(ParticipantStat::Unvalued),
            };
            let counts = valued.into_iter().chain((!before.converted).then_some(ParticipantStat::Converted));
            let counts = counts.map(|statistic| (statistic, CounterValue::from_count(sign.into())));
            let (from, to) = if sign > 0 { (before.total, after.total) } else { (after.total, before.total) };
            for (statistic, amount) in counts.chain(ParticipantStat::deltas_for_change(from, to)) {
                turn.output.counted.extend(participant.facts(horizon, at, statistic, amount));
            }
        }
    }
}

/// Returns the match if the signal reaches the goal of the participant's experiment.
fn matches(turn: &mut Turn<'_>, participant: &Participant, signal: GoalSignal<'_>) -> Option<GoalMatch> {
    let library = turn.environment.library;
    let id = match &participant.owner {
        ParticipantOwner::Journey(id) => id,
        ParticipantOwner::Policy(id) => {
            let trial = library.version(participant.version)?.policies.get(id)?.trial.as_ref()?;
            return matches_in_trial(turn, id, trial, signal);
        }
    };
    let definitions = signal.definitions(turn);
    let at = signal.at;
    // An earlier design can be observed for a long time, during which other events must not load its version.
    let present_goal = participant.recurring_holdout(definitions, at).and_then(|journey| journey.goal.as_ref());
    if at > participant.until && present_goal.is_some_and(|goal| !goals::concerns(turn, goal, signal)) {
        return None;
    }
    let running = participant.running_journey(definitions, at);
    let journey = running.or_else(|| library.version(participant.version)?.journeys.get(id))?;
    participant.entries.iter().rev().find_map(|(key, context)| {
        let view = EvaluationView { journey: Some(journey), context: context.as_ref(), ..EvaluationView::default() };
        goals::matches(turn, GoalWatcher { view, enrolment: participant.enrolment, key: key.as_ref() }, signal)
    })
}

fn join(turn: &mut Turn<'_>, entry: ExperimentEntry<'_>, allocation: ArmAllocation<'_>) -> Option<()> {
    let ArmAllocation { version, cohort, arm, kind, chance } = allocation;
    let journey = entry.journey;
    let window = journey.window()?;
    if !make_room(turn) {
        return None;
    }
    let has_value = journey.has_event_goal() && journey.goal.as_ref()?.value.is_some();
    let at_entry = |id| turn.state.enrolments.analytics.segments_of(id).to_vec();
    let participant = Participant {
        owner: ParticipantOwner::Journey(journey.id.clone()),
        version,
        cohort,
        arm: arm.to_owned(),
        kind,
        segments: entry.enrolment.map_or_else(|| compared_segments(turn, journey), at_entry),
        since: turn.at,
        until: window.after(turn.at, &turn.zone_for(journey)),
        enrolment: entry.enrolment,
        entries: vec![goal_inputs(turn, entry)?],
        converted: false,
        value: 0.0,
        total: (has_value && journey.allows_reentry() && kind != ParticipantKind::Enrolment).then_some(0.0),
        first_window: Vec::new(),
        continuous: Vec::new(),
    };
    add(turn, participant, chance);
    Some(())
}

/// Returns whether there is room for another participant, if need be instead of finished ones.
fn make_room(turn: &mut Turn<'_>) -> bool {
    super::experiments::make_room(turn);
    turn.state.enrolments.experiments.participants.len() < ExperimentState::PARTICIPANTS_MAX
}

/// Stores and counts a new participant, who got their arm with this `chance`.
fn add(turn: &mut Turn<'_>, participant: Participant, chance: f64) {
    let unit = CounterValue { value: chance, ..CounterValue::from_count(1) };
    for horizon in
        [ObservationHorizon::FirstWindow].into_iter().chain(participant.total.map(|_| ObservationHorizon::Continuous))
    {
        turn.output.counted.extend(participant.facts(horizon, turn.at, ParticipantStat::Units, unit.clone()));
    }
    experiments_mut(turn).participants.push(participant);
}

/// Notes a further entry, and returns whether the customer takes part already.
fn reenter(turn: &mut Turn<'_>, entry: ExperimentEntry<'_>, design: u64) -> bool {
    let all = &turn.state.enrolments.experiments.participants;
    let Some(index) = all.iter().position(|it| it.cohort.design == design && it.kind != ParticipantKind::Enrolment)
    else {
        return false;
    };
    let participant = &all[index];
    if entry.enrolment.is_some_and(|id| participant.enrolment != Some(id))
        && participant.continues(&turn.current, turn.at, all.iter())
    {
        turn.output.counted.extend(participant.facts(
            ObservationHorizon::FirstWindow,
            turn.at,
            ParticipantStat::Reentries,
            CounterValue::from_count(1),
        ));
    }
    if let Some(inputs) = goal_inputs(turn, entry).filter(|inputs| !participant.entries.contains(inputs)) {
        let entries = &mut experiments_mut(turn).participants[index].entries;
        if entries.len() == Participant::ENTRIES_MAX {
            entries.remove(0);
        }
        entries.push(inputs);
    }
    true
}

/// Returns the entry's key and context, each only if the goal reads it. Returns `None` if there is no goal, or no room
/// for the context.
fn goal_inputs(turn: &Turn<'_>, entry: ExperimentEntry<'_>) -> Option<(Option<CorrelationKey>, Option<EncodedFields>)> {
    let goal = entry.journey.goal.as_ref()?;
    let context = goal.reads_context().then_some(entry.context);
    let has_room = context.is_none_or(|context| turn.state.enrolments.experiments.has_room_for(context));
    has_room.then(|| (entry.key.filter(|_| goal.matches_key()).cloned(), context.cloned()))
}

/// Returns the cohort of a customer who has kept an earlier variant. They are compared with those who got theirs under
/// the same weights.
fn original_cohort(
    turn: &Turn<'_>,
    journey: &Journey,
    split: &SplitStep,
    variant: &VariantRef,
) -> Option<ExperimentCohort> {
    let design = journey.design(Some(split));
    if matches!(split.unit, SplitUnit::Enrolment) || !turn.current.journeys.get(&journey.id)?.is_testing(design) {
        return None;
    }
    let assignments = turn.state.enrolments.experiments.assignments.iter().rev();
    let trial =
        assignments.filter(|it| it.journey == journey.id && it.variant == *variant).find_map(|it| it.trial.as_ref())?;
    let since = turn.environment.library.last_changed(&journey.id, trial.version);
    Some(ExperimentCohort { is_returning: true, ..cohort(design, since, trial.stratum.as_ref()) })
}

fn cohort(design: u64, version: DefinitionsVersion, adapted: Option<&TrialStratum>) -> ExperimentCohort {
    let fixed = ExperimentCohort { design, version, fit: None, group: None, is_returning: false };
    match adapted.map(|stratum| (stratum.version, &*stratum.weighting)) {
        Some((version, AssignmentWeighting::Fit { number, group })) => {
            ExperimentCohort { version, fit: Some(*number), group: group.clone(), ..fixed }
        }
        _ => fixed,
    }
}

fn split_of<'j>(journey: &'j Journey, variant: &VariantRef) -> Option<&'j SplitStep> {
    journey.splits().find(|(step, _)| **step == variant.split).map(|(_, split)| split)
}

/// Removes the participants for whom nothing from `earliest` on can count, and who cannot join the same design again.
pub(super) fn forget_before(turn: &mut Turn<'_>, earliest: Timestamp) {
    let library = turn.environment.library;
    let enrolments = Arc::clone(&turn.state.enrolments);
    let joined_before = |at: Timestamp| enrolments.experiments.participants.iter().filter(move |it| it.since < at);
    let is_needed = |participant: &Participant| {
        let awaits_next_design = || {
            participant.recurring_holdout(library.current(), earliest).is_some()
                && participant.continues(library.current(), earliest, joined_before(earliest))
        };
        let may_return =
            || participant.running_journey(library.current(), earliest).is_some_and(|journey| journey.allows_reentry());
        earliest <= participant.until
            || (participant.kind != ParticipantKind::Enrolment && may_return())
            || awaits_next_design()
            // A roll-out ends the observation, but the orders before it can still be refunded.
            || !participant.continuous.is_empty()
            || enrolments.analytics.orders.last().is_some_and(|order| earliest <= order.occurred_at)
    };
    if !enrolments.experiments.participants.iter().all(is_needed) {
        experiments_mut(turn).participants.retain(is_needed);
    }
}
