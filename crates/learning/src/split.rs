//! The weights of a split that learns: Thompson sampling in batches, above a floor.
//!
//! The outcome of a participant is modelled as a level of their period plus an effect of their variant, which least
//! squares separate. A season therefore does not favour the variant that happened to have most of the weight then.

use baton_model::text_id::SegmentId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use statrs::distribution::{ContinuousCDF, Normal};

use crate::fit::FitQuality;
use crate::guardrail::StoppedVariant;
use crate::{WHOLE, rounded, to_f64, to_parts};

/// Each variant needs this many participants, and all of them together [`GOALS_MIN`] conversions, for the normal
/// approximation to hold.
pub const UNITS_MIN: u64 = 100;

/// See [`UNITS_MIN`].
pub const GOALS_MIN: u64 = 25;

/// The most rounds of alternating least squares between periods and variants. It usually converges within twenty.
const ROUNDS_MAX: usize = 500;

/// The points at which the chance of being the best is integrated.
const QUANTILES: u32 = 400;

/// What is known about the variants of one A/B test.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SplitFit {
    /// The seed of the experiment. The fit does not apply after the seed has changed.
    pub seed: String,
    /// The learned weights. They apply only while the split has exactly these variants.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub weights: Vec<LearnedWeight>,
    /// The variants that have exceeded a guardrail.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<StoppedVariant>,
}

/// The learned weight of one variant.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "LearnedWeight")]
pub struct LearnedWeight {
    /// The segment that it is for. Without one, it is for the customers whose segment has no weights of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segment: Option<SegmentId>,
    /// The id of the variant.
    pub variant: String,
    /// Its share of new participants, in ten-thousandths.
    pub weight: u32,
    /// The number of its participants that it was learned from.
    pub units: u64,
    /// Its estimated outcome per participant, after costs.
    pub outcome: f64,
    /// The probability that it is the best variant.
    pub chance_best: f64,
}

/// The participants of one variant in one period whose windows have ended.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct VariantTally {
    /// Their number.
    pub units: u64,
    /// How many of them converted.
    pub goals: u64,
    /// The sum of their outcomes.
    pub sum: f64,
    /// The sum of the squares of their outcomes.
    pub squares: f64,
    /// What their messages cost, in the unit of the outcomes.
    pub cost: f64,
}

/// Participants who were assigned under the same weights, with one tally for each variant.
pub type PeriodTallies = Vec<VariantTally>;

/// Returns the weights for one segment, or `None` if there is too little data. Each variant is `(id, is_stopped)`, and
/// stopped ones do not compete.
pub fn learn(
    periods: &[&PeriodTallies],
    variants: &[(&str, bool)],
    floor: f64,
    segment: Option<&SegmentId>,
) -> Option<Vec<LearnedWeight>> {
    let total =
        |variant: usize, of: fn(&VariantTally) -> u64| periods.iter().map(|period| of(&period[variant])).sum::<u64>();
    let running: Vec<usize> = (0..variants.len()).filter(|variant| !variants[*variant].1).collect();
    let goals: u64 = running.iter().map(|variant| total(*variant, |tally| tally.goals)).sum();
    if goals < GOALS_MIN || running.iter().any(|variant| total(*variant, |tally| tally.units) < UNITS_MIN) {
        return None;
    }
    let means = means(periods, variants.len());
    let errors = standard_errors(periods, variants.len());
    let chances = chances_of_being_best(&running.iter().map(|it| (means[*it], errors[*it])).collect::<Vec<_>>());
    let rest = 1.0 - floor * to_f64(running.len() as u64);
    let weight = |(index, (variant, _)): (usize, &(&str, bool))| {
        let chance = running.iter().position(|known| *known == index).map_or(0.0, |position| chances[position]);
        LearnedWeight {
            segment: segment.cloned(),
            variant: (*variant).to_owned(),
            // A stopped variant has the floor, too, which it gets as soon as its stop is lifted.
            weight: to_parts(floor + rest * chance).clamp(1, WHOLE),
            units: total(index, |tally| tally.units),
            outcome: rounded(means[index]),
            chance_best: rounded(chance),
        }
    };
    Some(variants.iter().enumerate().map(weight).collect())
}

/// What learned weights have achieved in these periods, beside what the `fixed` weights would have. The weights of a
/// period were chosen before its outcomes were known. Periods in which some variant had no participant cannot be
/// compared.
pub fn quality(periods: &[&PeriodTallies], fixed: &[f64], metric: &str) -> Option<FitQuality> {
    let mut sums = [0.0; 2];
    let mut cases = 0;
    for period in periods.iter().filter(|period| period.iter().all(|tally| tally.units > 0)) {
        let units: u64 = period.iter().map(|tally| tally.units).sum();
        for (tally, weight) in period.iter().zip(fixed) {
            sums[0] += tally.net();
            sums[1] += to_f64(units) * weight * tally.net() / to_f64(tally.units);
        }
        cases += units;
    }
    FitQuality::from_sums(metric, "the weights in the document", sums, cases)
}

impl VariantTally {
    fn net(&self) -> f64 {
        self.sum - self.cost
    }
}

/// The outcome that each variant would have had per participant, after costs, if it had got all of them.
fn means(periods: &[&PeriodTallies], variants: usize) -> Vec<f64> {
    let ratio = |(sum, units): (f64, u64)| if units == 0 { 0.0 } else { sum / to_f64(units) };
    let add = |(sum, units): (f64, u64), (tally, known): (&VariantTally, &f64)| {
        (sum + tally.net() - to_f64(tally.units) * known, units + tally.units)
    };
    let mut effects = vec![0.0; variants];
    let mut levels = Vec::new();
    for _ in 0..ROUNDS_MAX {
        levels = periods.iter().map(|period| ratio(period.iter().zip(&effects).fold((0.0, 0), add))).collect();
        let effect = |variant| ratio(periods.iter().map(|period| &period[variant]).zip(&levels).fold((0.0, 0), add));
        let next: Vec<f64> = (0..variants).map(effect).collect();
        let has_settled = next.iter().zip(&effects).all(|(next, last)| (next - last).abs() <= 1e-7 * next.abs());
        effects = next;
        if has_settled {
            break;
        }
    }
    let sizes = periods.iter().map(|period| period.iter().map(|tally| tally.units).sum::<u64>());
    let level = ratio(
        sizes.zip(levels).fold((0.0, 0), |(sum, all), (units, level)| (sum + to_f64(units) * level, all + units)),
    );
    effects.into_iter().map(|effect| level + effect).collect()
}

/// The standard errors of the means, as if those were independent. That is exact for two variants, and for equal
/// weights. A participant informs about a variant only to the extent that their period has other variants to compare
/// with.
fn standard_errors(periods: &[&PeriodTallies], variants: usize) -> Vec<f64> {
    let all = || periods.iter().flat_map(|period| period.iter());
    let units = to_f64(all().map(|tally| tally.units).sum());
    let mean = all().map(|tally| tally.sum).sum::<f64>() / units;
    let variance = (all().map(|tally| tally.squares).sum::<f64>() / units - mean * mean).max(f64::EPSILON);
    let error = |variant: usize| {
        let informative = |period: &&PeriodTallies| {
            let own = to_f64(period[variant].units);
            own * (1.0 - own / to_f64(period.iter().map(|tally| tally.units).sum::<u64>().max(1)))
        };
        let scale = to_f64(variants as u64) / to_f64(variants as u64 - 1);
        (variance / (periods.iter().map(informative).sum::<f64>() * scale).max(1.0)).sqrt()
    };
    (0..variants).map(error).collect()
}

/// For independent normal distributions, each with its mean and standard deviation, the chance that each gives the
/// largest value.
fn chances_of_being_best(beliefs: &[(f64, f64)]) -> Vec<f64> {
    let normal = Normal::standard();
    let points: Vec<f64> =
        (0..QUANTILES).map(|step| normal.inverse_cdf((f64::from(step) + 0.5) / f64::from(QUANTILES))).collect();
    let chance = |(own, (mean, error)): (usize, &(f64, f64))| {
        let others = || beliefs.iter().enumerate().filter(|(other, _)| *other != own);
        let beats_all =
            |value: f64| others().map(|(_, (mean, error))| normal.cdf((value - mean) / error)).product::<f64>();
        points.iter().map(|point| beats_all(mean + error * point)).sum::<f64>()
    };
    let chances: Vec<f64> = beliefs.iter().enumerate().map(chance).collect();
    let sum: f64 = chances.iter().sum();
    chances.into_iter().map(|chance| chance / sum).collect()
}

#[cfg(test)]
mod tests;
