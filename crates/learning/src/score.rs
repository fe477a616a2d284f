//! The points of a score, by logistic regression on counts of customers.

mod regression;
#[cfg(test)]
mod tests;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fit::FitQuality;
use crate::{rounded, to_f64};

/// A fit needs this many customers with the outcome, and as many without it.
pub const CASES_MIN: u64 = 100;

/// The points that double the odds.
const POINTS_PER_DOUBLING: f64 = 100.0;

/// The learned points of a score. With 0 points the chance is 50%, and every 100 points double the odds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScoreFit {
    /// Identifies the `predicts` and `signals` that it was learned for. It does not apply to others.
    pub digest: String,
    /// The points of a customer for whom no signal holds.
    pub base: i32,
    /// The signals, in the order of the score.
    pub signals: Vec<SignalPoints>,
}

/// What one signal adds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SignalPoints {
    /// The name of the signal.
    pub name: String,
    /// The points that it adds while it holds.
    pub points: i32,
}

/// A group of customers for whom the same signals were true.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SignalPattern {
    /// A bit for each signal, the first one lowest.
    pub signals: u64,
    /// Whether these customers are in the test set, which the trial fit leaves out.
    pub is_test: bool,
    /// The number of customers, at least one.
    pub customers: u64,
    /// How many of them had the predicted outcome.
    pub outcomes: u64,
}

/// A fit and how well it does.
#[derive(Debug, Clone, PartialEq)]
pub struct LearnedScore {
    /// The fit, learned from all customers.
    pub fit: ScoreFit,
    /// The quality metrics. The first is how well the method ranks the test customers.
    pub quality: Vec<FitQuality>,
    /// By how much the mean customer's chance differs from that under the previous fit, from 0 to 1. Without one, it
    /// is 1.
    pub change: f64,
}

/// Fits the signals of those names. `None` if there are too few customers with the outcome, or too few without it.
pub fn learn(
    patterns: &[SignalPattern],
    names: &[&str],
    digest: &str,
    previous: Option<&ScoreFit>,
) -> Option<LearnedScore> {
    let (customers, outcomes) = totals(patterns);
    if outcomes.min(customers - outcomes) < CASES_MIN {
        return None;
    }
    let (test, training): (Vec<_>, Vec<_>) = patterns.iter().partition(|pattern| pattern.is_test);
    let tried = ScoreFit::from_patterns(&training, names, digest);
    let fit = ScoreFit::from_patterns(patterns, names, digest);
    let mean = |among: &[SignalPattern], of: &dyn Fn(u64) -> f64| {
        among.iter().map(|it| to_f64(it.customers) * of(it.signals)).sum::<f64>() / to_f64(totals(among).0.max(1))
    };
    // A season shifts all chances, which only an older fit can show.
    let (metric, forecast, judged) = previous
        .map_or(("Mean chance", &tried, &test[..]), |previous| ("Mean chance by the previous fit", previous, patterns));
    let (cases, actual) = totals(judged);
    let calibration = FitQuality {
        metric: metric.to_owned(),
        fit: rounded(mean(judged, &|signals| forecast.chance(signals))),
        baseline: rounded(to_f64(actual) / to_f64(cases.max(1))),
        baseline_method: "what happened".to_owned(),
        cases,
    };
    let change =
        previous.map_or(1.0, |old| mean(patterns, &|signals| (fit.chance(signals) - old.chance(signals)).abs()));
    Some(LearnedScore { quality: vec![ranking(&tried, &training, &test), calibration], fit, change })
}

/// Returns the number of customers, and the number with the outcome.
pub fn totals(patterns: &[SignalPattern]) -> (u64, u64) {
    patterns.iter().fold((0, 0), |(customers, outcomes), it| (customers + it.customers, outcomes + it.outcomes))
}

impl ScoreFit {
    fn from_patterns(patterns: &[SignalPattern], names: &[&str], digest: &str) -> Self {
        #[expect(clippy::cast_possible_truncation, reason = "the penalty keeps weights small")]
        let points = |weight: f64| (weight * POINTS_PER_DOUBLING / std::f64::consts::LN_2).round() as i32;
        let weights = regression::weights(patterns, names.len());
        let signals = names.iter().zip(&weights);
        Self {
            digest: digest.to_owned(),
            base: points(weights[names.len()]),
            signals: signals
                .map(|(name, weight)| SignalPoints { name: (*name).to_owned(), points: points(*weight) })
                .collect(),
        }
    }

    /// Returns the probability of the outcome for a bit set of signals.
    fn chance(&self, signals: u64) -> f64 {
        let active = self.signals.iter().enumerate().filter(|(bit, _)| has_signal(signals, *bit));
        let points = f64::from(self.base) + active.map(|(_, signal)| f64::from(signal.points)).sum::<f64>();
        1.0 / (1.0 + (-points / POINTS_PER_DOUBLING).exp2())
    }
}

fn has_signal(signals: u64, bit: usize) -> bool {
    signals >> bit & 1 == 1
}

/// Measures how well a fit ranks the test customers. The baseline is the single signal that ranks the training
/// customers best.
fn ranking(fit: &ScoreFit, training: &[SignalPattern], test: &[SignalPattern]) -> FitQuality {
    let of_rule = |among, (bit, is_set)| auc(among, |signals| f64::from(has_signal(signals, bit) == is_set));
    let rules = (0..fit.signals.len()).flat_map(|bit| [(bit, true), (bit, false)]);
    let best = rules.map(|rule| (of_rule(training, rule), rule)).max_by(|one, other| one.0.total_cmp(&other.0));
    let (bit, is_set) = best.map_or((0, true), |(_, rule)| rule);
    let name = fit.signals.get(bit).map_or("", |signal| &signal.name);
    FitQuality {
        metric: "Area under the ROC curve".to_owned(),
        fit: rounded(auc(test, |signals| fit.chance(signals))),
        baseline: rounded(of_rule(test, (bit, is_set))),
        baseline_method: format!("the best single rule, {}{name}", if is_set { "" } else { "not " }),
        cases: totals(test).0,
    }
}

/// The probability that a customer with the outcome ranks above one without it. Ties count half.
fn auc(patterns: &[SignalPattern], rank: impl Fn(u64) -> f64) -> f64 {
    let mut ranked: Vec<_> = patterns.iter().map(|it| (rank(it.signals), it)).collect();
    ranked.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut wins = 0.0;
    let mut with = 0.0;
    let mut without = 0.0;
    for tie in ranked.chunk_by(|one, other| one.0.total_cmp(&other.0).is_eq()) {
        let outcomes: f64 = tie.iter().map(|(_, it)| to_f64(it.outcomes)).sum();
        let others: f64 = tie.iter().map(|(_, it)| to_f64(it.customers - it.outcomes)).sum();
        wins += outcomes * (without + others / 2.0);
        with += outcomes;
        without += others;
    }
    if with * without > 0.0 { wins / (with * without) } else { 0.5 }
}
