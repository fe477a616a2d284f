//! Tests whether an arm of an experiment converts more often, or earns more, than its control. A unit is one
//! participant.
//!
//! Arms are compared only within strata, which are periods of equal weights. Pooling them would mistake a drift of the
//! base rate for an effect. The differences are combined with the Mantel-Haenszel weights n₁n₀/(n₁+n₀).
//!
//! The interval is the asymptotic confidence sequence of Waudby-Smith, Arbour, Sinha, Kennedy and Ramdas ("Time-uniform
//! central limit theory and asymptotic confidence sequences", 2024). All intervals of an experiment are valid
//! simultaneously, however often the results are inspected. Several arms share the error by Bonferroni's rule.
//! Pearson's chi-squared test finds a sample ratio mismatch in any stratum.

use baton_model::money::Money;
use statrs::distribution::{ChiSquared, ContinuousCDF};

use crate::counter::{CounterKey, CounterKind, CounterMap, add_values};

/// The probability that any interval of an experiment ever misses the true value.
const ALPHA: f64 = 0.05;

/// The number of units at which the interval is narrowest relative to a fixed-sample interval.
const TUNED_FOR_UNITS: f64 = 5_000.0;

/// The normal approximation needs this many expected conversions, and as many non-conversions, in both arms.
const EXPECTED_MIN: f64 = 25.0;

/// Arm sizes with a lower p-value than this are a sample ratio mismatch.
const MISMATCH_P_VALUE: f64 = 0.001;

/// The chi-squared test needs this many expected units in each arm of a stratum.
const EXPECTED_UNITS_MIN: f64 = 5.0;

/// The totals of an experiment's arms, by stratum.
#[derive(Debug, Clone, PartialEq)]
pub struct StratifiedExperiment {
    /// How many arms are compared, including the control.
    pub arms: usize,
    /// The arms of each stratum: the control, the compared ones in order, and then any that no longer exist.
    pub strata: Vec<Vec<ArmTotals>>,
}

/// The totals over the units that got the same treatment.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct ArmTotals {
    /// The share of all units that it is meant to get.
    pub share: f64,
    /// The number of units.
    pub units: u64,
    /// How many of them reached the goal.
    pub goals: u64,
    /// The sum of each unit's total value.
    pub value: f64,
    /// The sum of the squares of those totals.
    pub squares: f64,
    /// What their messages cost, if that is counted.
    pub cost: f64,
}

/// What is compared, per unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExperimentMetric {
    /// Whether it reached the goal.
    Conversion,
    /// Its total value.
    Value,
}

/// By how much an arm is above the control, per unit. For conversions, 0.01 is one percentage point.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Lift {
    /// The measured difference.
    pub estimate: f64,
    /// The half-width of the 95 % confidence interval.
    pub margin: f64,
}

/// The result of comparing an arm with the control.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ArmFinding {
    /// There are too few goals for an interval.
    TooEarly,
    /// The sizes of the arms do not fit their shares, so they may differ in more than their treatment.
    Mismatch,
    /// The interval includes zero.
    Unclear(Lift),
    /// The interval is above zero.
    Better(Lift),
    /// The interval is below zero.
    Worse(Lift),
}

impl ArmFinding {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::TooEarly => "too_early",
            Self::Mismatch => "mismatch",
            Self::Unclear(_) => "unclear",
            Self::Better(_) => "better",
            Self::Worse(_) => "worse",
        }
    }

    /// Its interval, if it has one.
    pub fn lift(self) -> Option<Lift> {
        match self {
            Self::TooEarly | Self::Mismatch => None,
            Self::Unclear(lift) | Self::Better(lift) | Self::Worse(lift) => Some(lift),
        }
    }
}

impl ArmTotals {
    /// Reads an arm from the statistics of one version. `units` is the key that counts its units. The share is known
    /// only if that key has a weighting.
    pub fn from_counts(counts: &CounterMap, units: &CounterKey) -> Self {
        let held_out = units.measure == CounterKind::Units { held_out: true };
        let measures = [
            units.measure.clone(),
            CounterKind::Converted { held_out },
            CounterKind::Squares { held_out },
            CounterKind::Spent,
        ];
        let [(units, chances), (goals, value), (_, squares), (spent, _)] = measures.map(|measure| {
            let amount = counts.get(&CounterKey { measure, ..units.clone() });
            amount.map_or((0, 0.0), |amount| (amount.count.try_into().unwrap_or(0), amount.value))
        });
        Self { share: chances / to_f64(units.max(1)), units, goals, value, squares, cost: Money(spent).amount() }
    }

    /// Adds further units, which had the same share if it is known.
    #[must_use]
    pub fn plus(self, more: Self) -> Self {
        let value = add_values(self.value, more.value);
        let squares = add_values(self.squares, more.squares);
        let share = self.share.max(more.share);
        let cost = self.cost + more.cost;
        Self { share, units: self.units + more.units, goals: self.goals + more.goals, value, squares, cost }
    }

    /// Subtracts some of the arm's units.
    #[must_use]
    pub fn minus(self, part: Self) -> Self {
        let units = self.units.saturating_sub(part.units);
        let goals = self.goals.saturating_sub(part.goals);
        let value = self.value - part.value;
        let squares = self.squares - part.squares;
        let cost = self.cost - part.cost;
        Self { units, goals, value, squares, cost, ..self }
    }

    /// The mean of the outcome, and its variance among the units.
    pub(crate) fn moments(self, outcome: ExperimentMetric) -> (f64, f64) {
        let goals = to_f64(self.goals.min(self.units));
        let (sum, squares) =
            if outcome == ExperimentMetric::Value { (self.value, self.squares) } else { (goals, goals) };
        let mean = sum / to_f64(self.units);
        (mean, (squares / to_f64(self.units) - mean * mean).max(0.0))
    }
}

impl StratifiedExperiment {
    /// Returns a finding for each compared arm except the control, in order. The error is shared among `looks`
    /// analyses, such as one for each segment.
    pub fn findings(&self, outcome: ExperimentMetric, looks: usize) -> Vec<ArmFinding> {
        self.weighted_findings(outcome, looks, StratumWeighting::Precision)
    }

    pub(crate) fn weighted_findings(
        &self,
        outcome: ExperimentMetric,
        looks: usize,
        weights: StratumWeighting,
    ) -> Vec<ArmFinding> {
        let alpha = ALPHA / to_f64((self.arms.saturating_sub(1) * looks) as u64);
        let chances: Vec<f64> = self.strata.iter().filter_map(|arms| sample_ratio_p_value(arms)).collect();
        let is_mismatch = chances.iter().any(|chance| chance * to_f64(chances.len() as u64) < MISMATCH_P_VALUE);
        let finding = |arm| match self.lift(arm, outcome, alpha, weights) {
            None => ArmFinding::TooEarly,
            Some(_) if is_mismatch => ArmFinding::Mismatch,
            Some(lift) if lift.estimate > lift.margin => ArmFinding::Better(lift),
            Some(lift) if lift.estimate < -lift.margin => ArmFinding::Worse(lift),
            Some(lift) => ArmFinding::Unclear(lift),
        };
        (1..self.arms).map(finding).collect()
    }

    /// By how much a sum is higher in an arm than in the control, per unit.
    pub(crate) fn difference(&self, arm: usize, weights: StratumWeighting, sum: fn(&ArmTotals) -> f64) -> f64 {
        let mean = |arm: ArmTotals| sum(&arm) / to_f64(arm.units);
        let weighted = self.pairs(arm).map(|(control, arm)| weights.weight(control, arm) * (mean(arm) - mean(control)));
        let weight: f64 = self.pairs(arm).map(|(control, arm)| weights.weight(control, arm)).sum();
        if weight > 0.0 { weighted.sum::<f64>() / weight } else { 0.0 }
    }

    /// The control and an arm, in each stratum that has both.
    pub(crate) fn pairs(&self, arm: usize) -> impl Iterator<Item = (ArmTotals, ArmTotals)> {
        let pairs = self.strata.iter().filter_map(move |arms| Some((*arms.first()?, *arms.get(arm)?)));
        pairs.filter(|(control, arm)| control.units > 0 && arm.units > 0)
    }

    fn lift(&self, arm: usize, outcome: ExperimentMetric, alpha: f64, weights: StratumWeighting) -> Option<Lift> {
        let compare = |(control, arm)| StratumComparison {
            weight: weights.weight(control, arm),
            ..StratumComparison::new(control, arm, outcome)
        };
        let compared: Vec<_> = self.pairs(arm).map(compare).collect();
        let sum = |term: fn(&StratumComparison) -> f64| compared.iter().map(term).sum::<f64>();
        if sum(|one| one.expected) < EXPECTED_MIN {
            return None;
        }
        let weight = sum(|one| one.weight);
        let standard_error = sum(|one| one.weight * one.weight * one.variance).sqrt() / weight;
        let margin = standard_error * boundary(sum(|one| one.units), alpha);
        Some(Lift { estimate: sum(|one| one.weight * one.difference) / weight, margin })
    }
}

/// How strata are combined.
#[derive(Debug, Clone, Copy)]
pub(crate) enum StratumWeighting {
    /// By Mantel-Haenszel weights, which give the narrowest interval.
    Precision,
    /// By the size of the arm, so that its lift times its units is its total effect.
    Size,
}

impl StratumWeighting {
    fn weight(self, control: ArmTotals, arm: ArmTotals) -> f64 {
        match self {
            Self::Precision => to_f64(control.units) * to_f64(arm.units) / to_f64(control.units + arm.units),
            Self::Size => to_f64(arm.units),
        }
    }
}

/// An arm against the control, within one stratum.
struct StratumComparison {
    units: f64,
    weight: f64,
    difference: f64,
    /// The variance of the difference.
    variance: f64,
    /// The goals that the smaller arm can expect, or its misses if those matter and are fewer.
    expected: f64,
}

impl StratumComparison {
    fn new(control: ArmTotals, arm: ArmTotals, outcome: ExperimentMetric) -> Self {
        let both = control.plus(arm);
        let sizes = [control.units, arm.units].map(to_f64);
        let units = to_f64(both.units);
        let (rate, _) = both.moments(ExperimentMetric::Conversion);
        let weight = sizes[0] * sizes[1] / units;
        // The effective number of values. Conversions without a value add nothing to it, such as those of an earlier
        // release.
        let valued = if both.squares > 0.0 { both.value.powi(2) / both.squares } else { 0.0 };
        let expected = sizes[0].min(sizes[1])
            * rate.min(if outcome == ExperimentMetric::Value { valued / units } else { 1.0 - rate });
        let [(base, base_variance), (mean, variance)] = [control, arm].map(|arm| arm.moments(outcome));
        let separate = base_variance / sizes[0] + variance / sizes[1];
        // An arm underestimates its own variance if it is small, or happens to lack the rare large values. The variance
        // that the difference has under random assignment alone is then the lower limit.
        let pooled = both.moments(outcome).1 * units / (units - 1.0) / weight;
        let is_reliable = outcome == ExperimentMetric::Conversion && expected >= EXPECTED_MIN;
        let variance = if is_reliable { separate } else { separate.max(pooled) };
        Self { units, weight, difference: mean - base, variance, expected }
    }
}

/// Returns the p-value of the arms' sizes in a stratum, given their shares. Returns `None` if the arms are too small.
fn sample_ratio_p_value(arms: &[ArmTotals]) -> Option<f64> {
    let all = arms.iter().map(|arm| to_f64(arm.units)).sum::<f64>();
    let arms = arms.iter().filter(|arm| arm.share > 0.0);
    if arms.clone().any(|arm| all * arm.share < EXPECTED_UNITS_MIN) {
        return None;
    }
    let statistic: f64 =
        arms.clone().map(|arm| (to_f64(arm.units) - all * arm.share).powi(2) / (all * arm.share)).sum();
    Some(ChiSquared::new(to_f64(arms.count() as u64) - 1.0).ok()?.sf(statistic))
}

/// Returns the margin in standard errors. A fixed-sample test would use 1.96.
fn boundary(units: f64, alpha: f64) -> f64 {
    let level = -2.0 * alpha.ln();
    let time = units * (level + level.ln_1p()) / TUNED_FOR_UNITS;
    ((time + 1.0) / time * (time.ln_1p() + level)).sqrt()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn to_f64(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests;
