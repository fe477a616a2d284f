//! Decides whether an arm of an experiment earns more than the control after costs, or converts more often if its goal
//! has no value.
//!
//! Re-entries can depend on the arm, so they never decide which orders count. Participants are observed either for
//! their first window or continuously. The first window has less noise, and is used unless re-entries are common.

mod sums;
#[cfg(test)]
mod tests;

use self::sums::Strata;
use crate::evidence::{ExperimentCohort, ExperimentEvidence, ObservationHorizon, ParticipantStat};
use crate::experiment::{
    ArmFinding, ArmTotals, ExperimentMetric, Lift, StratifiedExperiment, StratumWeighting, to_f64,
};

/// Up to this share of conversions may lack a value. They are taken to be worth as much as the others.
const UNVALUED_SHARE_MAX: f64 = 0.1;

/// Without a value, a variant that costs this share more than another cannot be ranked above it.
const COST_TOLERANCE: f64 = 0.1;

/// The arms to compare, and how to compare them.
#[derive(Debug, Clone)]
pub struct AnalysisOptions<'t> {
    /// The names of the arms, with the control first.
    pub arms: Vec<&'t str>,
    /// The share of a value that is profit. `None` if the goal has no value.
    pub margin: Option<f64>,
    /// Whether the control is a hold-out.
    pub is_holdout: bool,
    /// The number of analyses that share the error.
    pub looks: usize,
}

/// The results of an experiment.
#[derive(Debug, Clone)]
pub struct ExperimentAnalysis {
    /// For how long participants were observed.
    pub horizon: ObservationHorizon,
    /// The cap on each participant's total value. It is set only if there would be no interval without it.
    pub cap: Option<f64>,
    /// All participants with a closed window, without those who returned from an earlier design.
    pub newcomers: u64,
    /// The conversions that should have had a value.
    pub conversions: u64,
    /// The number of those conversions that had no value.
    pub unvalued: u64,
    /// The arms of each cohort, with capped values.
    pub strata: Vec<(ExperimentCohort, Vec<ArmTotals>)>,
    /// A verdict for each arm except the control.
    pub verdicts: Vec<ArmVerdict>,
}

/// An arm against the control. All differences are per participant.
#[derive(Debug, Clone, Copy)]
pub struct ArmVerdict {
    /// The conclusion from the other fields.
    pub conclusion: ArmConclusion,
    /// The participants of the arm who were compared.
    pub units: u64,
    /// The lift in conversions during the first window.
    pub conversion: Option<Lift>,
    /// The lift in capped value.
    pub value: Option<Lift>,
    /// The estimate without the cap.
    pub uncapped_value: f64,
    /// The difference in cost. Costs are treated as exact, so they widen no interval.
    pub cost: f64,
    /// The lift in profit: the value times the profit margin, minus the cost.
    pub net: Option<Lift>,
}

/// The overall conclusion about an arm.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ArmConclusion {
    /// The finding about its net value, or about its conversions if the goal has no value.
    Compared(ArmFinding),
    /// Too many conversions have no value.
    MissingValues,
    /// The uncapped value contradicts the capped one, or conversions without a value contradict the cost.
    Conflicting,
}

impl ArmConclusion {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Compared(finding) => finding.name(),
            Self::MissingValues => "missing_values",
            Self::Conflicting => "conflicting",
        }
    }
}

impl ExperimentAnalysis {
    /// Compares the arms of one design.
    pub fn from_evidence(evidence: &ExperimentEvidence, terms: &AnalysisOptions<'_>) -> Self {
        let strata = Strata::from_evidence(evidence, &terms.arms);
        let horizon = strata.horizon();
        let weights = if terms.is_holdout { StratumWeighting::Size } else { StratumWeighting::Precision };
        let findings =
            |experiment: &StratifiedExperiment, outcome| experiment.weighted_findings(outcome, terms.looks, weights);
        let intervals = |cap| {
            findings(&strata.experiment(horizon, cap), ExperimentMetric::Value)
                .iter()
                .filter_map(|it| it.lift())
                .count()
        };
        // `max_by_key` returns the last maximum: the highest of the caps that give the most intervals.
        let cap = strata.caps(horizon).map(Some).chain([None]).max_by_key(|cap| intervals(*cap)).flatten();
        let capped = strata.experiment(horizon, cap);
        let uncapped = strata.experiment(horizon, None);
        let pending = strata.pending_costs(horizon);
        let unvalued = strata.count(horizon, ParticipantStat::Unvalued);
        let conversions = unvalued + strata.count(horizon, ParticipantStat::Valued);
        let lacks_values = to_f64(unvalued) > UNVALUED_SHARE_MAX * to_f64(conversions);
        let by_conversion =
            findings(&strata.experiment(ObservationHorizon::FirstWindow, None), ExperimentMetric::Conversion);
        let by_value = findings(&capped, ExperimentMetric::Value);
        let verdict = |arm: usize| {
            let conversion = by_conversion[arm - 1];
            let value = by_value[arm - 1].lift().filter(|_| !lacks_values);
            let cost = capped.difference(arm, weights, |arm| arm.cost);
            let uncapped_value = uncapped.difference(arm, weights, |arm| arm.value);
            let margin = terms.margin.unwrap_or_default();
            let net = value.map(|it| Lift { estimate: margin * it.estimate - cost, margin: margin * it.margin });
            let conclusion = match net {
                Some(net) => {
                    by_net_value(net, pending.difference(arm, weights, |arm| arm.cost), margin * uncapped_value - cost)
                }
                None if lacks_values => ArmConclusion::MissingValues,
                None if terms.margin.is_some() => ArmConclusion::Compared(by_value[arm - 1]),
                None if terms.is_holdout => ArmConclusion::Compared(conversion),
                None => without_value(conversion, cost, &capped),
            };
            let units = capped.pairs(arm).map(|(_, arm)| arm.units).sum();
            ArmVerdict { conclusion, units, conversion: conversion.lift(), value, uncapped_value, cost, net }
        };
        let verdicts = (1..terms.arms.len()).map(verdict).collect();
        let newcomers = strata.newcomers();
        let strata = strata.cohorts().cloned().zip(capped.strata).collect();
        Self { horizon, cap, newcomers, conversions, unvalued, strata, verdicts }
    }
}

/// Concludes from the net value. The finding must stay true if the latest messages later earn their cost, and must
/// agree with the uncapped estimate.
fn by_net_value(net: Lift, pending_cost: f64, uncapped: f64) -> ArmConclusion {
    let finding = if net.estimate + pending_cost.min(0.0) > net.margin {
        ArmFinding::Better(net)
    } else if net.estimate + pending_cost.max(0.0) < -net.margin {
        ArmFinding::Worse(net)
    } else {
        return ArmConclusion::Compared(ArmFinding::Unclear(net));
    };
    if net.estimate * uncapped > 0.0 { ArmConclusion::Compared(finding) } else { ArmConclusion::Conflicting }
}

fn without_value(conversion: ArmFinding, cost: f64, experiment: &StratifiedExperiment) -> ArmConclusion {
    let all = experiment.strata.iter().flatten().copied().fold(ArmTotals::default(), ArmTotals::plus);
    let tolerance = COST_TOLERANCE * all.cost / to_f64(all.units.max(1));
    match conversion {
        ArmFinding::Better(_) if cost > tolerance => ArmConclusion::Conflicting,
        ArmFinding::Worse(_) if cost < -tolerance => ArmConclusion::Conflicting,
        finding => ArmConclusion::Compared(finding),
    }
}
