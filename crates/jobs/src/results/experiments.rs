//! The results of experiments. Each node counts its shards' participants by period, and the node that received the call
//! adds them up and compares the arms.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::PolicyTrial;
use baton_journey::definitions::Definitions;
use baton_journey::design::trial_design;
use baton_journey::experiment::{self, ENFORCED, ExperimentStratum, HELD_OUT, VerdictObstacle, WAIVED};
use baton_journey::goal;
use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::split::SplitStep;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{PolicyId, SegmentId};
use baton_stats::{
    ArmTotals, AssignmentWeighting, CounterKey, CounterKind, CounterMap, ExperimentEvidence, ExperimentMetric,
    StatsQuery, StratifiedExperiment, VariantRef,
};
use baton_wire::pb::v1 as pb;

use super::participants::ParticipantCounts;
use super::verdicts;
use crate::string_or_empty;

/// The groups of the trial of a policy, the control first.
const TRIAL_ARMS: [&str; 2] = [WAIVED, ENFORCED];

/// The counts of the experiments of a journey as it has been since `version`. [`judge`] completes them.
pub fn experiments(
    library: &DefinitionsLibrary,
    version: DefinitionsVersion,
    journey: &Journey,
    query: &StatsQuery,
    participants: &ParticipantCounts,
) -> Vec<pb::Experiment> {
    let compared = journey.compare.iter().filter(|_| query.by.segment && query.segment.is_none());
    let segments: Vec<_> = [query.segment.as_ref()].into_iter().chain(compared.map(Some)).collect();
    let mut all = Vec::new();
    for experiment in journey.experiments() {
        let strata = experiment.strata(library, journey, version);
        for segment in &segments {
            let fixed = strata.iter().map(|stratum| period(stratum, *segment, None, participants));
            let periods: Vec<_> = fixed.chain(adapted_periods(&strata, *segment, participants)).collect();
            let mut counted = pb::Experiment {
                since_version: periods.iter().map(|period| period.since_version).min().unwrap_or(version.0),
                segment: string_or_empty(*segment),
                periods,
                ..outline(journey, &experiment, &strata[0])
            };
            let split = experiment.splits.first().map(|(_, split)| *split);
            let evidence_of = |designs: &BTreeSet<u64>| {
                let mut evidence = ExperimentEvidence::default();
                for design in designs {
                    evidence.add(&participants.evidence.for_design(*design, *segment));
                }
                evidence
            };
            let present = original_design(library, version, journey, split).into_iter().chain([journey.design(split)]);
            let present = present.collect();
            verdicts::prepare(&mut counted, library, version, journey, split, &evidence_of(&present));
            if split.is_none() {
                let earlier = &holdout_designs(library, journey, &participants.evidence) - &present;
                verdicts::prepare_earlier(&mut counted, &evidence_of(&earlier));
            }
            all.push(counted);
        }
    }
    all
}

/// Returns the design that a broadcast was published with, if prices or the definition of revenue have changed it
/// since. Nobody enters a broadcast twice, so its verdict could never start again.
fn original_design(
    library: &DefinitionsLibrary,
    version: DefinitionsVersion,
    journey: &Journey,
    split: Option<&SplitStep>,
) -> Option<u64> {
    journey.entry.broadcast()?;
    let original = library.version(version)?.journeys.get(&journey.id)?;
    let design = original.design(split);
    (design != journey.design(split) && currency(original) == currency(journey)).then_some(design)
}

/// Returns the designs of a journey's hold-out whose amounts can be added to those of the present one. A shared
/// hold-out has also measured the other journeys.
fn holdout_designs(library: &DefinitionsLibrary, journey: &Journey, evidence: &ExperimentEvidence) -> BTreeSet<u64> {
    let has_value = |journey: &Journey| journey.goal.as_ref().is_some_and(|goal| goal.value.is_some());
    let is_comparable = |definitions: &Arc<Definitions>| {
        definitions.journeys.get(&journey.id).is_some_and(|then| {
            has_value(then) == has_value(journey)
                && currency(then) == currency(journey)
                && !definitions.journeys.values().any(|other| then.shares_holdout_with(other))
        })
    };
    let cohorts = evidence.cohorts_with(HELD_OUT).into_iter();
    cohorts.filter(|cohort| library.version(cohort.version).is_some_and(is_comparable)).map(|it| it.design).collect()
}

fn currency(journey: &Journey) -> Option<&str> {
    journey.revenue().map(|revenue| revenue.currency.as_str())
}

fn outline(
    journey: &Journey,
    experiment: &experiment::JourneyExperiment<'_>,
    newest: &ExperimentStratum,
) -> pb::Experiment {
    let (step, split) = experiment.splits.first().copied().unzip();
    let arm =
        |(name, share): &(String, f64)| pb::ExperimentArm { name: name.clone(), share: *share, ..Default::default() };
    let is_by_value = journey.goal.as_ref().is_some_and(|goal| goal.outcome == goal::GoalMetric::Value);
    pb::Experiment {
        split: string_or_empty(step),
        arms: newest.arms.iter().map(arm).collect(),
        name: experiment.name.to_owned(),
        seed: experiment.seed.to_owned(),
        outcome: if is_by_value { "value" } else { "conversion" }.to_owned(),
        obstacle: string_or_empty(experiment.obstacle.map(|obstacle| match obstacle {
            VerdictObstacle::NoWindow => "no_window",
            VerdictObstacle::SharedUnits => "shared_units",
            VerdictObstacle::LateMessages => "late_messages",
        })),
        closed_windows_only: true,
        winner: string_or_empty(split.and_then(|split| Some(&split.variants.get(split.winner?)?.id))),
        is_adaptive: split.is_some_and(|split| split.adaptation.is_some()),
        segment_count: journey.compare.len().try_into().unwrap_or(u32::MAX),
        ..Default::default()
    }
}

/// The participants of a stratum, or those of them who had a `weighting`.
fn period(
    stratum: &ExperimentStratum,
    segment: Option<&SegmentId>,
    weighting: Option<&Arc<AssignmentWeighting>>,
    participants: &ParticipantCounts,
) -> pb::ExperimentPeriod {
    let arms = |counted: &BTreeMap<DefinitionsVersion, CounterMap>| {
        let arm = |(name, share): &(String, f64)| {
            let totals = stratum.versions.iter().filter_map(|(version, step)| {
                let units = CounterKey {
                    variant: step.clone().map(|split| VariantRef { split, id: name.clone() }),
                    segment: segment.cloned(),
                    weighting: weighting.cloned(),
                    ..CounterKey::new(CounterKind::Units { held_out: step.is_none() && name == HELD_OUT })
                };
                Some(ArmTotals::from_counts(counted.get(version)?, &units))
            });
            let share = if weighting.is_some() { 0.0 } else { *share };
            to_pb(name.clone(), totals.fold(ArmTotals { share, ..ArmTotals::default() }, ArmTotals::plus))
        };
        stratum.arms.iter().map(arm).collect()
    };
    let (fit, group) = match weighting.map(Arc::as_ref) {
        None | Some(AssignmentWeighting::Arm { .. }) => (None, String::new()),
        Some(AssignmentWeighting::Fit { number, group }) => (Some(*number), string_or_empty(group.as_ref())),
        Some(AssignmentWeighting::Trial { waived, .. }) => (None, baton_learning::to_share(*waived).to_string()),
    };
    pb::ExperimentPeriod {
        since_version: stratum.versions.last().map_or(0, |(version, _)| version.0),
        has_value: stratum.has_value,
        arms: arms(&participants.all),
        open: arms(&participants.open),
        fit,
        group,
    }
}

/// The periods in which a split adapted. They are found in the counts, so that no old fit has to be loaded.
fn adapted_periods(
    strata: &[ExperimentStratum],
    segment: Option<&SegmentId>,
    participants: &ParticipantCounts,
) -> Vec<pb::ExperimentPeriod> {
    let mut periods = Vec::new();
    for (version, counts) in &participants.all {
        let versions = strata.iter().flat_map(|stratum| stratum.versions.iter().map(move |entry| (stratum, entry)));
        let in_force = versions.filter(|(_, (since, _))| since <= version).max_by_key(|(_, (since, _))| *since);
        let Some((stratum, (_, Some(step)))) = in_force else { continue };
        let of_split = counts.keys().filter(|counter| counter.variant.as_ref().is_some_and(|it| it.split == *step));
        let stratum = ExperimentStratum { versions: vec![(*version, Some(step.clone()))], ..stratum.clone() };
        for weighting in of_split.filter_map(|counter| counter.weighting.as_ref()).collect::<BTreeSet<_>>() {
            periods.push(period(&stratum, segment, Some(weighting), participants));
        }
    }
    periods
}

/// The counts of the trial of a policy. [`judge`] completes them.
pub fn trial(policy: &PolicyId, trial: &PolicyTrial, participants: &ParticipantCounts) -> pb::Experiment {
    let arms = vec![(HELD_OUT.to_owned(), trial.share), (String::new(), 1.0 - trial.share)];
    let stratum =
        ExperimentStratum { arms, has_value: trial.value.is_some(), versions: vec![(DefinitionsVersion(0), None)] };
    let design = trial.design_key();
    let counters = participants.all.values().flat_map(CounterMap::keys);
    let is_current = |it: &&Arc<AssignmentWeighting>| {
        matches!(
            &***it,
            AssignmentWeighting::Trial { design: known, .. } if *known == design
        )
    };
    let weightings: BTreeSet<_> =
        counters.filter_map(|counter| counter.weighting.as_ref()).filter(is_current).collect();
    let mut periods: Vec<_> = weightings.into_iter().map(|it| period(&stratum, None, Some(it), participants)).collect();
    for arms in periods.iter_mut().flat_map(|period| [&mut period.arms, &mut period.open]) {
        arms.iter_mut().zip(TRIAL_ARMS).for_each(|(arm, name)| name.clone_into(&mut arm.name));
    }
    let arm = |(name, (_, share)): (&str, &(String, f64))| pb::ExperimentArm {
        name: name.to_owned(),
        share: *share,
        ..Default::default()
    };
    let mut counted = pb::Experiment {
        policy: policy.to_string(),
        name: format!("trial {policy}"),
        seed: trial.seed.clone(),
        outcome: if trial.value.is_some() { "value" } else { "conversion" }.to_owned(),
        closed_windows_only: true,
        arms: TRIAL_ARMS.into_iter().zip(&stratum.arms).map(arm).collect(),
        periods,
        ..Default::default()
    };
    verdicts::prepare_trial(&mut counted, trial, &participants.evidence.for_design(trial_design(policy, trial), None));
    counted
}

fn arm_from_pb(&pb::ArmCounts { share, units, goals, value, value_squares, cost, .. }: &pb::ArmCounts) -> ArmTotals {
    ArmTotals { share, units, goals, value, squares: value_squares, cost }
}

pub(super) fn to_pb(name: String, ArmTotals { share, units, goals, value, squares, cost }: ArmTotals) -> pb::ArmCounts {
    pb::ArmCounts { name, share, units, goals, value, value_squares: squares, cost }
}

/// Adds another node's counts. A node that lacks the newest documents may briefly report a different experiment.
pub fn add(all: &mut [pb::Experiment], mut more: pb::Experiment) {
    let identity = |it: &pb::Experiment| (it.split.clone(), it.policy.clone(), it.segment.clone(), it.since_version);
    let Some(known) = all.iter_mut().find(|known| identity(known) == identity(&more)) else { return };
    if let Some((known, more)) = known.basis.as_mut().zip(more.basis.as_ref()) {
        verdicts::add(known, more);
    }
    // Every node has the periods that follow from the documents, in the same order. It has the others only if it has
    // counted in them.
    let is_fixed = |period: &pb::ExperimentPeriod| period.fit.is_none() && period.group.is_empty();
    let fixed = |it: &pb::Experiment| it.periods.iter().take_while(|period| is_fixed(period)).count();
    if more.periods.is_empty() && more.policy.is_empty() {
        // The node runs a release that has only one period.
        let arms =
            more.arms.iter().map(|arm| pb::ArmCounts { units: arm.units, goals: arm.goals, ..Default::default() });
        more.periods = vec![pb::ExperimentPeriod { arms: arms.collect(), ..Default::default() }];
    } else if fixed(&more) != fixed(known) {
        return;
    }
    for (index, more) in more.periods.into_iter().enumerate() {
        let is_same = |it: &pb::ExperimentPeriod| {
            (it.since_version, it.fit, &it.group) == (more.since_version, more.fit, &more.group)
        };
        let index = if is_fixed(&more) { Some(index) } else { known.periods.iter().position(is_same) };
        let Some(period) = index.and_then(|index| known.periods.get_mut(index)) else {
            known.periods.push(more);
            continue;
        };
        for (arm, more) in period.arms.iter_mut().zip(&more.arms).chain(period.open.iter_mut().zip(&more.open)) {
            *arm = to_pb(std::mem::take(&mut arm.name), arm_from_pb(arm).plus(arm_from_pb(more)));
        }
    }
}

/// Sums each arm over the periods.
pub fn total(experiment: &mut pb::Experiment) {
    for (index, arm) in experiment.arms.iter_mut().enumerate() {
        let sum = |of: fn(&pb::ExperimentPeriod) -> &[pb::ArmCounts]| {
            experiment
                .periods
                .iter()
                .filter_map(|period| of(period).get(index))
                .map(arm_from_pb)
                .fold(ArmTotals::default(), ArmTotals::plus)
        };
        let all = sum(|period| &period.arms);
        let open = sum(|period| &period.open);
        arm.units = all.units;
        arm.goals = all.goals;
        arm.value = all.value;
        arm.open_units = open.units;
    }
}

/// Compares each arm with the control.
pub fn judge(experiment: &mut pb::Experiment) {
    total(experiment);
    let looks = if experiment.segment.is_empty() { 1 } else { experiment.segment_count.max(1) as usize };
    verdicts::judge(experiment, looks);
    compare_first_windows(experiment, looks);
    verdicts::copy_to_arms(experiment);
}

/// Compares the first windows of all versions. That gives the provisional lift, and the results from before the
/// verdict began.
fn compare_first_windows(experiment: &mut pb::Experiment, looks: usize) {
    let pb::Experiment { arms, periods, obstacle, outcome, .. } = experiment;
    if !obstacle.is_empty() {
        return arms.iter_mut().skip(1).for_each(|arm| arm.finding.clone_from(obstacle));
    }
    let stratum = |period: &pb::ExperimentPeriod| {
        period.arms.iter().zip(&period.open).map(|(all, open)| arm_from_pb(all).minus(arm_from_pb(open))).collect()
    };
    let [by_conversion, by_value] = [ExperimentMetric::Conversion, ExperimentMetric::Value].map(|outcome| {
        let strata = periods.iter().filter(|period| period.has_value || outcome == ExperimentMetric::Conversion);
        StratifiedExperiment { arms: arms.len(), strata: strata.map(stratum).collect() }.findings(outcome, looks)
    });
    let strata = periods.iter().map(|period| period.arms.iter().map(arm_from_pb).collect()).collect();
    let with_open = StratifiedExperiment { arms: arms.len(), strata }.findings(ExperimentMetric::Conversion, looks);
    for (((arm, provisional), conversion), value) in
        arms.iter_mut().skip(1).zip(with_open).zip(by_conversion).zip(by_value)
    {
        (if outcome == "value" { value } else { conversion }).name().clone_into(&mut arm.finding);
        (arm.lift, arm.margin) = conversion.lift().map(|lift| (lift.estimate, lift.margin)).unzip();
        arm.provisional_lift = provisional.lift().filter(|_| arm.lift.is_none()).map(|lift| lift.estimate);
        (arm.value_lift, arm.value_margin) = value.lift().map(|lift| (lift.estimate, lift.margin)).unzip();
    }
}
