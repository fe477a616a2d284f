//! The verdicts of experiments. Each node prepares its evidence, and the node that received the call judges the sum.

use std::collections::BTreeSet;
use std::ops::Range;

use baton_governance::PolicyTrial;
use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::split::SplitStep;
use baton_model::ids::DefinitionsVersion;
use baton_stats::{
    AnalysisOptions, ArmTotals, ArmVerdict, ExperimentAnalysis, ExperimentCohort, ExperimentEvidence,
    ObservationHorizon,
};
use baton_storage::records::{decode_evidence, encode_evidence};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

use super::activity::JourneyActivity;
use super::experiments::to_pb;
use super::participants::{AwaitedEvents, waiting_days, window_days};
use crate::string_or_empty;

/// Adds what follows from the documents, and this node's evidence.
pub(super) fn prepare(
    experiment: &mut pb::Experiment,
    library: &DefinitionsLibrary,
    version: DefinitionsVersion,
    journey: &Journey,
    split: Option<&SplitStep>,
    evidence: &ExperimentEvidence,
) {
    let current = library.current();
    let forms = library.revisions(&journey.id, DefinitionsVersion(0), version);
    let oldest = forms.take_while(|(_, form)| form.design(split) == journey.design(split)).last();
    let sharing = current.journeys.values().filter(|other| split.is_none() && journey.shares_holdout_with(other));
    let has_value = journey.goal.as_ref().is_some_and(|goal| goal.value.is_some());
    experiment.basis = Some(pb::VerdictBasis {
        since_version: oldest.map_or(version, |(since, _)| since).0,
        window_days: window_days(journey.window()).into(),
        grace_days: waiting_days(journey, AwaitedEvents::Orders).into(),
        currency: string_or_empty(current.revenue.as_ref().map(|revenue| &revenue.currency)),
        profit_margin: has_value
            .then(|| journey.revenue().map_or(1.0, |own| current.revenue.as_deref().unwrap_or(own).margin)),
        shared_with: sharing.map(|other| other.id.to_string()).collect(),
        partial_counts: encode_evidence(evidence).into(),
        ..Default::default()
    });
    let stops = split.map_or_default(|split| split.stops(split.fit(current)));
    for (index, arm) in experiment.arms.iter_mut().enumerate() {
        let stopped = stops.iter().any(|stop| stop.variant == arm.name).then_some("stopped");
        let finding = string_or_empty(stopped.or((index > 0).then_some(&experiment.obstacle)));
        arm.verdict = Some(pb::Verdict { finding, ..Default::default() });
    }
}

/// Adds this node's evidence about the other designs of a hold-out, after [`prepare`].
pub(super) fn prepare_earlier(experiment: &mut pb::Experiment, evidence: &ExperimentEvidence) {
    if let Some(basis) = &mut experiment.basis {
        basis.earlier_partial_counts = encode_evidence(evidence).into();
    }
}

/// Like [`prepare`], for the trial of a policy. Its goal has its own value, so all of that counts as profit.
pub(super) fn prepare_trial(experiment: &mut pb::Experiment, trial: &PolicyTrial, evidence: &ExperimentEvidence) {
    experiment.basis = Some(pb::VerdictBasis {
        window_days: window_days(Some(trial.within)).into(),
        profit_margin: trial.value.is_some().then_some(1.0),
        partial_counts: encode_evidence(evidence).into(),
        ..Default::default()
    });
    for arm in &mut experiment.arms {
        arm.verdict = Some(pb::Verdict::default());
    }
}

/// Adds the evidence of another node.
pub(super) fn add(basis: &mut pb::VerdictBasis, more: &pb::VerdictBasis) {
    if more.since_version == basis.since_version {
        basis.partial_counts = encode_evidence(&sum(&basis.partial_counts, &more.partial_counts)).into();
        let earlier = sum(&basis.earlier_partial_counts, &more.earlier_partial_counts);
        basis.earlier_partial_counts = encode_evidence(&earlier).into();
    }
}

pub(super) fn judge(experiment: &mut pb::Experiment, looks: usize) {
    let pb::Experiment { arms, basis: Some(basis), split, policy, .. } = experiment else { return };
    let names = arms.iter().map(|arm| arm.name.as_str()).collect();
    let terms = AnalysisOptions { arms: names, margin: basis.profit_margin, is_holdout: split.is_empty(), looks };
    let analysis = ExperimentAnalysis::from_evidence(&evidence(&basis.partial_counts), &terms);
    let earlier = std::mem::take(&mut basis.earlier_partial_counts);
    if !evidence(&earlier).selected.is_empty() {
        let all = ExperimentAnalysis::from_evidence(&sum(&basis.partial_counts, &earlier), &terms);
        basis.combined_verdict = combined_verdict(&all);
    }
    let period = |(cohort, counts): (ExperimentCohort, Vec<ArmTotals>)| {
        let waived_share = cohort.fit.filter(|_| !policy.is_empty()).map(baton_learning::to_share);
        pb::ExperimentPeriod {
            since_version: cohort.version.0,
            has_value: terms.margin.is_some(),
            arms: arms.iter().zip(counts).map(|(arm, counts)| to_pb(arm.name.clone(), counts)).collect(),
            open: Vec::new(),
            fit: cohort.fit.filter(|_| waived_share.is_none()),
            group: waived_share.map_or_else(|| string_or_empty(cohort.group), |share| share.to_string()),
        }
    };
    basis.partial_counts.clear();
    basis.periods = analysis.strata.into_iter().map(period).collect();
    basis.is_continuous = analysis.horizon == ObservationHorizon::Continuous;
    basis.value_cap = analysis.cap;
    basis.conversions = analysis.conversions;
    basis.unvalued = analysis.unvalued;
    let closed: u64 = arms.iter().map(|arm| arm.units.saturating_sub(arm.open_units)).sum();
    basis.has_earlier_results =
        analysis.newcomers < closed || (closed > 0 && analysis.verdicts.iter().all(|it| it.units == 0));
    for (arm, verdict) in arms.iter_mut().skip(1).zip(analysis.verdicts) {
        if let Some(open) = arm.verdict.as_mut().filter(|known| known.finding.is_empty()) {
            *open = verdict_to_pb(verdict, analysis.cap.is_some());
        }
    }
}

/// Gives each arm the finding and the lifts of its verdict, unless it has only earlier results.
pub(super) fn copy_to_arms(experiment: &mut pb::Experiment) {
    let has_earlier = experiment.basis.as_ref().is_none_or(|basis| basis.has_earlier_results);
    for arm in experiment.arms.iter_mut().skip(1) {
        let Some(verdict) = arm.verdict.as_ref().filter(|it| !(has_earlier && is_pending(it))) else { continue };
        arm.finding.clone_from(&verdict.finding);
        (arm.lift, arm.margin) = (verdict.lift, verdict.margin);
        (arm.value_lift, arm.value_margin) = (verdict.value_lift, verdict.value_margin);
        arm.provisional_lift.take_if(|_| verdict.lift.is_some());
    }
}

/// Whether a verdict has too little evidence so far.
pub(super) fn is_pending(verdict: &pb::Verdict) -> bool {
    matches!(verdict.finding.as_str(), "" | "too_early")
}

/// Whether a verdict sets costs against values, so that lost events would favour the cheaper arm.
pub fn weighs_costs(experiment: &pb::Experiment) -> bool {
    experiment.basis.as_ref().is_some_and(|basis| basis.conversions > 0)
        && experiment.arms.iter().flat_map(|arm| &arm.verdict).any(|verdict| verdict.cost_lift != 0.0)
}

/// Withholds verdicts that weigh costs if conversions have failed to arrive in the period. `days` has the journey's
/// rows by day and version.
pub fn check_tracking(
    experiment: &mut pb::Experiment,
    days: &[pb::Figures],
    period: &Range<Timestamp>,
    now: Timestamp,
) {
    let Some(basis) = experiment.basis.as_ref().filter(|_| weighs_costs(experiment)) else { return };
    let activity = JourneyActivity::from_rows(days.iter().filter(|row| row.version >= basis.since_version), now);
    if activity.lacks_conversions(basis.window_days as usize, basis.grace_days as usize, period) {
        for verdict in experiment.arms.iter_mut().flat_map(|arm| &mut arm.verdict).filter(|verdict| verdict.units > 0) {
            *verdict = pb::Verdict { finding: "missing_orders".to_owned(), units: verdict.units, ..Default::default() };
        }
        copy_to_arms(experiment);
    }
}

fn evidence(partial_counts: &[u8]) -> ExperimentEvidence {
    decode_evidence(partial_counts).unwrap_or_default()
}

fn sum(partial_counts: &[u8], more: &[u8]) -> ExperimentEvidence {
    let mut sum = evidence(partial_counts);
    sum.add(&evidence(more));
    sum
}

/// The lifts of a hold-out across several designs, if it has any. A customer can take part in each design, and those
/// results are not independent. The variance is at most as many times larger as a customer takes part.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn combined_verdict(all: &ExperimentAnalysis) -> Option<pb::Verdict> {
    let verdict = all.verdicts.first().filter(|verdict| verdict.conversion.or(verdict.value).is_some())?;
    let designs: BTreeSet<_> = all.strata.iter().map(|(cohort, _)| cohort.design).collect();
    let units: u64 = all.strata.iter().flat_map(|(_, arms)| arms).map(|arm| arm.units).sum();
    let repeats = (units as f64 / all.newcomers.max(1) as f64).min(designs.len() as f64).max(1.0);
    let widen = |margin: Option<f64>| margin.map(|margin| margin * repeats.sqrt());
    let verdict = verdict_to_pb(*verdict, all.cap.is_some());
    Some(pb::Verdict {
        finding: String::new(),
        margin: widen(verdict.margin),
        value_margin: widen(verdict.value_margin),
        net_margin: widen(verdict.net_margin),
        ..verdict
    })
}

fn verdict_to_pb(verdict: ArmVerdict, is_capped: bool) -> pb::Verdict {
    let ArmVerdict { conclusion, units, conversion, value, uncapped_value, cost, net } = verdict;
    pb::Verdict {
        finding: conclusion.name().to_owned(),
        units,
        lift: conversion.map(|it| it.estimate),
        margin: conversion.map(|it| it.margin),
        value_lift: value.map(|it| it.estimate),
        value_margin: value.map(|it| it.margin),
        uncapped_value_lift: (is_capped && value.is_some()).then_some(uncapped_value),
        cost_lift: cost,
        net_lift: net.map(|it| it.estimate),
        net_margin: net.map(|it| it.margin),
    }
}
