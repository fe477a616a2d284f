//! The `score` condition. A score sums the points of its true signals, so it changes only when a signal does. Learned
//! points come from a *fit*.

use std::cmp::Reverse;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use baton_model::text_id::ScoreId;
use jiff::Timestamp;

use super::Rule;
use super::condition::{RuleCondition, RuleEvaluator};
use crate::budget::EvaluationBudget;
use crate::facts::{CustomerFacts, RuleScope};
use crate::outcome::{RuleOutcome, earlier};
use crate::trace::{EvaluationTrace, NoopTrace};

/// The most signals that an explanation names.
const EXPLAINED_SIGNALS_MAX: usize = 8;

/// Signals and their points.
#[derive(Debug, Clone, PartialEq)]
pub struct ScoreModel {
    /// Its id.
    pub id: ScoreId,
    /// The signals, at most [`Self::SIGNALS_MAX`].
    pub signals: Vec<ScoreSignal>,
    /// How points become its value.
    pub scale: ScoreScale,
}

/// A rule that adds points while it holds.
#[derive(Debug, Clone, PartialEq)]
pub struct ScoreSignal {
    /// Unique within its score.
    pub name: String,
    /// The rule that must be true.
    pub rule: Rule,
    /// The points to add, which may be negative.
    pub points: i32,
}

/// How points become the value of a score.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScoreScale {
    /// The value is their sum.
    Points,
    /// The value is a chance in per cent, whose odds double with every 100 points.
    Chance {
        /// The number of the fit.
        fit: u32,
        /// The points without any signal. With 0 points, the chance is 50.
        base: i32,
    },
    /// The points are still to be learned, so there is no value.
    Unfitted,
}

/// The value of a score must be in a range.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ScoreCondition {
    pub(super) score: Arc<ScoreModel>,
    pub(super) range: RangeInclusive<i64>,
    /// Its result while the score has no fit.
    pub(super) without_fit: bool,
}

impl ScoreModel {
    /// The most signals: each has a bit in a pattern.
    pub const SIGNALS_MAX: usize = 64;

    /// The signals that held at an instant, the first as the lowest bit. `None` if they are too expensive.
    pub fn pattern(&self, facts: &CustomerFacts<'_>, at: Timestamp) -> Option<u64> {
        let scope = RuleScope::at(at);
        let mut budget = EvaluationBudget::default();
        let mut evaluation = RuleEvaluator { facts, scope: &scope, budget: &mut budget, awaited: false };
        let bits = self.signals.iter().rev().map(|signal| evaluation.condition(&signal.rule.condition, &mut NoopTrace));
        let pattern = bits.fold(0, |pattern, outcome| pattern << 1 | u64::from(outcome.value));
        (!budget.is_exhausted()).then_some(pattern)
    }
}

impl RuleCondition {
    pub(super) fn assume_unfitted(&mut self, result: bool) {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter_mut().for_each(|part| part.assume_unfitted(result)),
            Self::Not(part) => part.assume_unfitted(!result),
            Self::Score(scored) => scored.without_fit = result,
            _ => {}
        }
    }
}

impl RuleEvaluator<'_, '_> {
    pub(super) fn score<T: EvaluationTrace>(
        &mut self,
        ScoreCondition { score, range, without_fit }: &ScoreCondition,
        trace: &mut T,
    ) -> RuleOutcome {
        if score.scale == ScoreScale::Unfitted {
            trace.operand("fit", || "none yet".into());
            return RuleOutcome::steady(*without_fit);
        }
        let mut sum = 0;
        let mut next_flip = None;
        let mut causes = Vec::new();
        for signal in score.signals.iter().filter(|signal| signal.points != 0) {
            let outcome = self.condition(&signal.rule.condition, &mut NoopTrace);
            next_flip = earlier(next_flip, outcome.next_flip);
            sum += i64::from(signal.points) * i64::from(outcome.value);
            // A probability is raised by a positive signal that is true, or by a negative one that is false.
            let counts = outcome.value != (score.scale != ScoreScale::Points && signal.points < 0);
            if T::IS_RECORDING && counts {
                causes.push((signal, outcome.value));
            }
        }
        let value = if let ScoreScale::Chance { base, .. } = score.scale { chance(sum + i64::from(base)) } else { sum };
        trace.operand("score", || value.into());
        if let ScoreScale::Chance { fit, .. } = score.scale {
            trace.operand("fit", || i64::from(fit).into());
        }
        causes.sort_by_key(|(signal, _)| Reverse(signal.points.unsigned_abs()));
        for (signal, holds) in causes.into_iter().take(EXPLAINED_SIGNALS_MAX) {
            let (not, points) =
                if holds { ("", i64::from(signal.points)) } else { ("not ", -i64::from(signal.points)) };
            trace.operand(&format!("points for {not}{}", signal.name), || points.into());
        }
        RuleOutcome { value: range.contains(&value), next_flip }
    }
}

/// Converts points to a percentage. `libm` gives the same result on every platform, which the standard library does not
/// promise.
#[expect(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "points and per cent are small")]
fn chance(points: i64) -> i64 {
    (100.0 / (1.0 + libm::exp2(points as f64 / -100.0))).round() as i64
}

impl fmt::Display for ScoreCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = &self.score.id;
        match (*self.range.start(), *self.range.end()) {
            (least, i64::MAX) => write!(f, "{id} at least {least}"),
            (i64::MIN, most) => write!(f, "{id} at most {most}"),
            (least, most) => write!(f, "{id} from {least} to {most}"),
        }
    }
}
