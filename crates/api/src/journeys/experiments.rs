//! The results of a journey's experiments: each node counts its shards' participants by period, and the asked node adds them up and
//! compares the arms.

use std::collections::BTreeMap;

use baton_journey::experiment::{self, HELD_OUT, Obstacle, Stratum};
use baton_journey::goal;
use baton_journey::journey::Journey;
use baton_journey::library::Library;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::SegmentId;
use baton_stats::{Arm, Counts, Experiment, Outcome, Query, Variant};
use baton_wire::pb::v1 as pb;

use crate::text;

/// The statistics of a journey's experiments, by version.
#[derive(Default)]
pub(super) struct Participants {
    pub all: BTreeMap<DefinitionsVersion, Counts>,
    /// Of those whose window has not ended.
    pub open: BTreeMap<DefinitionsVersion, Counts>,
}

/// Adds the part of `counts` that is about experiments.
pub(super) fn add_counts(sum: &mut BTreeMap<DefinitionsVersion, Counts>, version: DefinitionsVersion, counts: Counts) {
    for (figure, amount) in counts.into_iter().filter(|(figure, _)| figure.measure.is_of_experiment()) {
        sum.entry(version).or_default().entry(figure).or_default().add(&amount);
    }
}

/// The counts of the experiments of a journey as it has been since `version`. [`judge`] completes them.
pub(super) fn experiments(
    library: &Library,
    (version, journey): (DefinitionsVersion, &Journey),
    query: &Query,
    participants: &Participants,
) -> Vec<pb::Experiment> {
    let compared = journey.compare.iter().filter(|_| query.by.segment && query.segment.is_none());
    let segments: Vec<_> = [query.segment.as_ref()].into_iter().chain(compared.map(Some)).collect();
    let mut all = Vec::new();
    for experiment in journey.experiments() {
        let strata = experiment.strata(library, journey, version);
        for segment in &segments {
            let periods: Vec<_> = strata.iter().map(|stratum| period(stratum, *segment, participants)).collect();
            all.push(pb::Experiment {
                since_version: periods.iter().map(|period| period.since_version).min().unwrap_or(version.0),
                segment: text(*segment),
                periods,
                ..outline(journey, &experiment, &strata[0])
            });
        }
    }
    all
}

fn outline(journey: &Journey, experiment: &experiment::Experiment<'_>, newest: &Stratum) -> pb::Experiment {
    let (step, split) = experiment.splits.first().copied().unzip();
    let arm =
        |(name, share): &(String, f64)| pb::ExperimentArm { name: name.clone(), share: *share, ..Default::default() };
    let is_by_value = journey.goal.as_ref().is_some_and(|goal| goal.outcome == goal::Outcome::Value);
    pb::Experiment {
        split: text(step),
        arms: newest.arms.iter().map(arm).collect(),
        name: experiment.name.to_owned(),
        seed: experiment.seed.to_owned(),
        outcome: if is_by_value { "value" } else { "conversion" }.to_owned(),
        obstacle: text(experiment.obstacle.map(|obstacle| match obstacle {
            Obstacle::NoWindow => "no_window",
            Obstacle::SharedUnits => "shared_units",
        })),
        closed_windows_only: experiment.is_staggered,
        winner: text(split.and_then(|split| Some(&split.variants.get(split.winner?)?.id))),
        segment_count: journey.compare.len().try_into().unwrap_or(u32::MAX),
        ..Default::default()
    }
}

fn period(stratum: &Stratum, segment: Option<&SegmentId>, participants: &Participants) -> pb::ExperimentPeriod {
    let arms = |counted: &BTreeMap<DefinitionsVersion, Counts>| {
        let arm = |(name, share): &(String, f64)| {
            let places = stratum.places.iter().filter_map(|(version, step)| {
                let variant = step.clone().map(|split| Variant { split, id: name.clone() });
                Some(Arm::counted(counted.get(version)?, variant.as_ref(), step.is_none() && name == HELD_OUT, segment))
            });
            to_pb(name.clone(), places.fold(Arm { share: *share, ..Arm::default() }, Arm::plus))
        };
        stratum.arms.iter().map(arm).collect()
    };
    pb::ExperimentPeriod {
        since_version: stratum.places.last().map_or(0, |(version, _)| version.0),
        has_value: stratum.has_value,
        arms: arms(&participants.all),
        open: arms(&participants.open),
    }
}

fn to_pb(name: String, Arm { share, units, goals, value, squares }: Arm) -> pb::ArmCounts {
    pb::ArmCounts { name, share, units, goals, value, value_squares: squares }
}

fn from_pb(&pb::ArmCounts { share, units, goals, value, value_squares, .. }: &pb::ArmCounts) -> Arm {
    Arm { share, units, goals, value, squares: value_squares }
}

/// Adds what another node has counted. One that has not heard of the newest documents may mean another experiment, for a moment.
pub(super) fn add(all: &mut [pb::Experiment], mut more: pb::Experiment) {
    let identity = |it: &pb::Experiment| (it.split.clone(), it.segment.clone(), it.since_version);
    let Some(known) = all.iter_mut().find(|known| identity(known) == identity(&more)) else { return };
    if more.periods.is_empty() {
        // The node runs a release that has only one period.
        let arms =
            more.arms.iter().map(|arm| pb::ArmCounts { units: arm.units, goals: arm.goals, ..Default::default() });
        more.periods = vec![pb::ExperimentPeriod { arms: arms.collect(), ..Default::default() }];
    } else if more.periods.len() != known.periods.len() {
        return;
    }
    for (period, more) in known.periods.iter_mut().zip(&more.periods) {
        for (arm, more) in period.arms.iter_mut().zip(&more.arms).chain(period.open.iter_mut().zip(&more.open)) {
            *arm = to_pb(std::mem::take(&mut arm.name), from_pb(arm).plus(from_pb(more)));
        }
    }
}

/// Sums each arm over the periods.
pub(super) fn total(experiment: &mut pb::Experiment) {
    for (place, arm) in experiment.arms.iter_mut().enumerate() {
        let sum = |of: fn(&pb::ExperimentPeriod) -> &[pb::ArmCounts]| {
            experiment
                .periods
                .iter()
                .filter_map(|period| of(period).get(place))
                .map(from_pb)
                .fold(Arm::default(), Arm::plus)
        };
        let (all, open) = (sum(|period| &period.arms), sum(|period| &period.open));
        (arm.units, arm.goals, arm.value, arm.open_units) = (all.units, all.goals, all.value, open.units);
    }
}

/// Compares each arm with the control.
pub(super) fn judge(experiment: &mut pb::Experiment) {
    total(experiment);
    let pb::Experiment { arms, periods, closed_windows_only, obstacle, outcome, .. } = experiment;
    if !obstacle.is_empty() {
        return arms.iter_mut().skip(1).for_each(|arm| arm.finding.clone_from(obstacle));
    }
    let looks = if experiment.segment.is_empty() { 1 } else { experiment.segment_count.max(1) as usize };
    let stratum = |period: &pb::ExperimentPeriod| {
        let left_out = |open| if *closed_windows_only { from_pb(open) } else { Arm::default() };
        period.arms.iter().zip(&period.open).map(|(all, open)| from_pb(all).minus(left_out(open))).collect()
    };
    let [by_conversion, by_value] = [Outcome::Conversion, Outcome::Value].map(|outcome| {
        let strata = periods.iter().filter(|period| period.has_value || outcome == Outcome::Conversion);
        Experiment { arms: arms.len(), strata: strata.map(stratum).collect() }.findings(outcome, looks)
    });
    for ((arm, conversion), value) in arms.iter_mut().skip(1).zip(by_conversion).zip(by_value) {
        (if outcome == "value" { value } else { conversion }).name().clone_into(&mut arm.finding);
        (arm.lift, arm.margin) = conversion.lift().map(|lift| (lift.estimate, lift.margin)).unzip();
        (arm.value_lift, arm.value_margin) = value.lift().map(|lift| (lift.estimate, lift.margin)).unzip();
    }
}
