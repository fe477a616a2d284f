//! Whether an arm of an experiment converts more often, or earns more, than its control.
//!
//! Arms are compared only within strata, which are periods of equal weights. Pooling them would take a drift of the base rate for an
//! effect. The differences are combined with the Mantel-Haenszel weights n₁n₀/(n₁+n₀).
//!
//! The interval is the asymptotic confidence sequence of Waudby-Smith, Arbour, Sinha, Kennedy and Ramdas ("Time-uniform central limit
//! theory and asymptotic confidence sequences", 2024). All intervals of an experiment hold together, however often and whenever somebody
//! looks; several arms share the error by Bonferroni's rule. Pearson's chi-squared test finds a sample ratio mismatch in any stratum.

use baton_model::money::Money;
use statrs::distribution::{ChiSquared, ContinuousCDF};

use crate::figure::{Counts, Figure, Measure, add_values};

/// The chance that some interval of an experiment ever misses the truth.
const ALPHA: f64 = 0.05;

/// The number of units at which the interval is narrowest beside one that may be looked at only once.
const TUNED_FOR: f64 = 5_000.0;

/// So many goals, and as many misses, have to be expected in both arms before the normal approximation holds.
const EXPECTED_MIN: f64 = 25.0;

/// Arms whose sizes are less likely than this were not filled by chance.
const MISMATCH_BELOW: f64 = 0.001;

/// The chi-squared test needs so many units to be expected in each arm of a stratum.
const EXPECTED_UNITS_MIN: f64 = 5.0;

/// Arms that are compared.
#[derive(Debug, Clone, PartialEq)]
pub struct Experiment {
    /// How many arms are compared, including the control.
    pub arms: usize,
    /// The arms of each stratum: the control, the compared ones in order, and then any that no longer exist.
    pub strata: Vec<Vec<Arm>>,
}

/// Units that were treated alike.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Arm {
    /// The share of all units that it is meant to get.
    pub share: f64,
    /// How many it has.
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
pub enum Outcome {
    /// Whether it reached the goal.
    Conversion,
    /// Its total value.
    Value,
}

/// By how much an arm is above the control, per unit. For conversions, 0.01 is one percentage point.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Lift {
    /// As measured.
    pub estimate: f64,
    /// The truth is no further from that, with 95 % confidence.
    pub margin: f64,
}

/// What can be said of an arm.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Finding {
    /// There are too few goals for an interval.
    TooEarly,
    /// The sizes of the arms do not fit their shares, so they may differ in more than their treatment.
    Mismatch,
    /// The interval includes zero.
    Unclear(Lift),
    /// It lies above zero.
    Better(Lift),
    /// It lies below zero.
    Worse(Lift),
}

impl Finding {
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

impl Arm {
    /// The units of an arm in the statistics of one version. `units` is the figure that counts them. The share is known only if that has
    /// a weighting.
    pub fn counted(counts: &Counts, units: &Figure) -> Self {
        let held_out = units.measure == Measure::Units { held_out: true };
        let measures =
            [units.measure.clone(), Measure::Converted { held_out }, Measure::Squares { held_out }, Measure::Spent];
        let [(units, chances), (goals, value), (_, squares), (spent, _)] = measures.map(|measure| {
            let amount = counts.get(&Figure { measure, ..units.clone() });
            amount.map_or((0, 0.0), |amount| (amount.count.try_into().unwrap_or(0), amount.value))
        });
        Self { share: chances / real(units.max(1)), units, goals, value, squares, cost: Money(spent).amount() }
    }

    /// With further units, which had the same share if it is known.
    #[must_use]
    pub fn plus(self, more: Self) -> Self {
        let value = add_values(self.value, more.value);
        let squares = add_values(self.squares, more.squares);
        let share = self.share.max(more.share);
        let cost = self.cost + more.cost;
        Self { share, units: self.units + more.units, goals: self.goals + more.goals, value, squares, cost }
    }

    /// Without some of its units.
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
    pub(crate) fn moments(self, outcome: Outcome) -> (f64, f64) {
        let goals = real(self.goals.min(self.units));
        let (sum, squares) = if outcome == Outcome::Value { (self.value, self.squares) } else { (goals, goals) };
        let mean = sum / real(self.units);
        (mean, (squares / real(self.units) - mean * mean).max(0.0))
    }
}

impl Experiment {
    /// Of each compared arm but the control, in order. The error is shared with `looks` analyses in all, such as one for each segment.
    pub fn findings(&self, outcome: Outcome, looks: usize) -> Vec<Finding> {
        self.weighted_findings(outcome, looks, Weights::Precision)
    }

    pub(crate) fn weighted_findings(&self, outcome: Outcome, looks: usize, weights: Weights) -> Vec<Finding> {
        let alpha = ALPHA / real((self.arms.saturating_sub(1) * looks) as u64);
        let chances: Vec<f64> = self.strata.iter().filter_map(|arms| chance_of_sizes(arms)).collect();
        let is_mismatch = chances.iter().any(|chance| chance * real(chances.len() as u64) < MISMATCH_BELOW);
        let finding = |arm| match self.lift(arm, outcome, alpha, weights) {
            None => Finding::TooEarly,
            Some(_) if is_mismatch => Finding::Mismatch,
            Some(lift) if lift.estimate > lift.margin => Finding::Better(lift),
            Some(lift) if lift.estimate < -lift.margin => Finding::Worse(lift),
            Some(lift) => Finding::Unclear(lift),
        };
        (1..self.arms).map(finding).collect()
    }

    /// By how much a sum is higher in an arm than in the control, per unit.
    pub(crate) fn difference(&self, arm: usize, weights: Weights, sum: fn(&Arm) -> f64) -> f64 {
        let mean = |arm: Arm| sum(&arm) / real(arm.units);
        let weighted = self.pairs(arm).map(|(control, arm)| weights.of(control, arm) * (mean(arm) - mean(control)));
        let weight: f64 = self.pairs(arm).map(|(control, arm)| weights.of(control, arm)).sum();
        if weight > 0.0 { weighted.sum::<f64>() / weight } else { 0.0 }
    }

    /// The control and an arm, in each stratum that has both.
    pub(crate) fn pairs(&self, arm: usize) -> impl Iterator<Item = (Arm, Arm)> {
        let pairs = self.strata.iter().filter_map(move |arms| Some((*arms.first()?, *arms.get(arm)?)));
        pairs.filter(|(control, arm)| control.units > 0 && arm.units > 0)
    }

    fn lift(&self, arm: usize, outcome: Outcome, alpha: f64, weights: Weights) -> Option<Lift> {
        let compare =
            |(control, arm)| Comparison { weight: weights.of(control, arm), ..Comparison::of(control, arm, outcome) };
        let compared: Vec<_> = self.pairs(arm).map(compare).collect();
        let sum = |term: fn(&Comparison) -> f64| compared.iter().map(term).sum::<f64>();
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
pub(crate) enum Weights {
    /// For the narrowest interval.
    Precision,
    /// By the size of the arm, so that its lift times its units is what it has caused.
    Size,
}

impl Weights {
    fn of(self, control: Arm, arm: Arm) -> f64 {
        match self {
            Self::Precision => real(control.units) * real(arm.units) / real(control.units + arm.units),
            Self::Size => real(arm.units),
        }
    }
}

/// An arm against the control, within one stratum.
struct Comparison {
    units: f64,
    weight: f64,
    difference: f64,
    /// Of the difference.
    variance: f64,
    /// The goals that the smaller arm can expect, or its misses if those matter and are fewer.
    expected: f64,
}

impl Comparison {
    fn of(control: Arm, arm: Arm, outcome: Outcome) -> Self {
        let both = control.plus(arm);
        let sizes = [control.units, arm.units].map(real);
        let units = real(both.units);
        let (rate, _) = both.moments(Outcome::Conversion);
        let weight = sizes[0] * sizes[1] / units;
        // The effective number of values. Conversions without a value add nothing to it, such as those of an earlier release.
        let valued = if both.squares > 0.0 { both.value.powi(2) / both.squares } else { 0.0 };
        let expected =
            sizes[0].min(sizes[1]) * rate.min(if outcome == Outcome::Value { valued / units } else { 1.0 - rate });
        let [(base, base_variance), (mean, variance)] = [control, arm].map(|arm| arm.moments(outcome));
        let separate = base_variance / sizes[0] + variance / sizes[1];
        // An arm underestimates its own variance if it is small, or happens to lack the rare large values. The variance that the
        // difference has under random assignment alone is then the lower limit.
        let pooled = both.moments(outcome).1 * units / (units - 1.0) / weight;
        let is_reliable = outcome == Outcome::Conversion && expected >= EXPECTED_MIN;
        let variance = if is_reliable { separate } else { separate.max(pooled) };
        Self { units, weight, difference: mean - base, variance, expected }
    }
}

/// How likely it is that chance makes the arms of a stratum differ so much from their shares, or more. `None` if they are too small.
fn chance_of_sizes(arms: &[Arm]) -> Option<f64> {
    let all = arms.iter().map(|arm| real(arm.units)).sum::<f64>();
    let arms = arms.iter().filter(|arm| arm.share > 0.0);
    if arms.clone().any(|arm| all * arm.share < EXPECTED_UNITS_MIN) {
        return None;
    }
    let statistic: f64 = arms.clone().map(|arm| (real(arm.units) - all * arm.share).powi(2) / (all * arm.share)).sum();
    Some(ChiSquared::new(real(arms.count() as u64) - 1.0).ok()?.sf(statistic))
}

/// The margin in standard errors, where a single look would take 1.96.
fn boundary(units: f64, alpha: f64) -> f64 {
    let level = -2.0 * alpha.ln();
    let time = units * (level + level.ln_1p()) / TUNED_FOR;
    ((time + 1.0) / time * (time.ln_1p() + level)).sqrt()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn real(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests;
