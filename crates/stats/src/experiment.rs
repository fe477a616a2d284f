//! Whether an arm of an experiment reaches the goal more often than its control.
//!
//! The interval is the asymptotic confidence sequence of Waudby-Smith, Arbour, Sinha, Kennedy and Ramdas ("Time-uniform central limit
//! theory and asymptotic confidence sequences", 2024) for the difference of two rates. All intervals of an experiment hold together, however
//! often and whenever somebody looks; several arms share the error by Bonferroni's rule. Pearson's chi-squared test finds a sample ratio
//! mismatch.

use statrs::distribution::{ChiSquared, ContinuousCDF};

/// The chance that some interval of an experiment ever misses the truth.
const ALPHA: f64 = 0.05;

/// The number of units at which the interval is narrowest beside one that may be looked at only once.
const TUNED_FOR: f64 = 5_000.0;

/// So many goals, and as many misses, have to be expected in both arms before the normal approximation holds.
const EXPECTED_MIN: f64 = 25.0;

/// Arms whose sizes are less likely than this were not filled by chance.
const MISMATCH_BELOW: f64 = 0.001;

/// Arms that are compared. The first is the control.
#[derive(Debug, Clone, PartialEq)]
pub struct Experiment(pub Vec<Arm>);

/// Units that were treated alike.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Arm {
    /// The share of all units that it is meant to get.
    pub share: f64,
    /// How many it has.
    pub units: u64,
    /// How many of them reached the goal.
    pub goals: u64,
}

/// By how much the rate of an arm is above that of the control: 0.01 is one percentage point.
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

impl Experiment {
    /// Of each arm but the control, in order.
    pub fn findings(&self) -> Vec<Finding> {
        let Some((control, others)) = self.0.split_first() else { return Vec::new() };
        let (alpha, is_mismatch) = (ALPHA / real(others.len() as u64), self.chance_of_sizes() < MISMATCH_BELOW);
        let finding = |arm| match lift(control, arm, alpha) {
            None => Finding::TooEarly,
            Some(_) if is_mismatch => Finding::Mismatch,
            Some(lift) if lift.estimate > lift.margin => Finding::Better(lift),
            Some(lift) if lift.estimate < -lift.margin => Finding::Worse(lift),
            Some(lift) => Finding::Unclear(lift),
        };
        others.iter().map(finding).collect()
    }

    /// How likely it is that chance makes the arms differ so much from their shares, or more.
    fn chance_of_sizes(&self) -> f64 {
        let (all, arms) =
            (self.0.iter().map(|arm| real(arm.units)).sum::<f64>(), self.0.iter().filter(|arm| arm.share > 0.0));
        let statistic: f64 =
            arms.clone().map(|arm| (real(arm.units) - all * arm.share).powi(2) / (all * arm.share)).sum();
        let distribution = ChiSquared::new(real(arms.count() as u64) - 1.0).ok().filter(|_| statistic.is_finite());
        distribution.map_or(1.0, |distribution| distribution.sf(statistic))
    }
}

fn lift(control: &Arm, arm: &Arm, alpha: f64) -> Option<Lift> {
    let units = real(control.units) + real(arm.units);
    let pooled = (real(control.goals) + real(arm.goals)) / units.max(1.0);
    if real(control.units.min(arm.units)) * pooled.min(1.0 - pooled) < EXPECTED_MIN {
        return None;
    }
    let rate = |arm: &Arm| (real(arm.goals) / real(arm.units)).min(1.0);
    let variance = |arm: &Arm| rate(arm) * (1.0 - rate(arm)) / real(arm.units);
    let standard_error = (variance(control) + variance(arm)).sqrt();
    Some(Lift { estimate: rate(arm) - rate(control), margin: standard_error * boundary(units, alpha) })
}

/// The margin in standard errors, where a single look would take 1.96.
fn boundary(units: f64, alpha: f64) -> f64 {
    let level = -2.0 * alpha.ln();
    let time = units * (level + level.ln_1p()) / TUNED_FOR;
    ((time + 1.0) / time * (time.ln_1p() + level)).sqrt()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn real(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests;
