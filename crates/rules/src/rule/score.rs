//! `score`: a sum of points for the signals that hold. It changes only when a signal does.

use std::cmp::Reverse;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use baton_model::text_id::ScoreId;
use jiff::Timestamp;

use super::Rule;
use super::condition::{Condition, Evaluation};
use crate::budget::Budget;
use crate::facts::{Facts, Scope};
use crate::outcome::{Outcome, earlier};
use crate::trace::{Silent, Trace};

/// The most signals that an explanation names.
const NAMED_MAX: usize = 8;

/// Signals and their points.
#[derive(Debug, Clone, PartialEq)]
pub struct Score {
    /// Its id.
    pub id: ScoreId,
    /// At most [`Score::SIGNALS_MAX`].
    pub signals: Vec<Signal>,
    /// How points become its value.
    pub scale: Scale,
}

/// A rule that adds points while it holds.
#[derive(Debug, Clone, PartialEq)]
pub struct Signal {
    /// Unique within its score.
    pub name: String,
    /// When it holds.
    pub rule: Rule,
    /// May be negative.
    pub points: i32,
}

/// How points become the value of a score.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scale {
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
pub(super) struct Scored {
    pub(super) score: Arc<Score>,
    pub(super) range: RangeInclusive<i64>,
    /// Its result while the score has no fit.
    pub(super) without_fit: bool,
}

impl Score {
    /// The most signals: each has a bit in a pattern.
    pub const SIGNALS_MAX: usize = 64;

    /// The signals that held at an instant, the first as the lowest bit. `None` if they are too expensive.
    pub fn pattern(&self, facts: &Facts<'_>, at: Timestamp) -> Option<u64> {
        let scope = Scope::at(at);
        let mut budget = Budget::default();
        let mut evaluation = Evaluation { facts, scope: &scope, budget: &mut budget, awaited: false };
        let bits = self.signals.iter().rev().map(|signal| evaluation.condition(&signal.rule.condition, &mut Silent));
        let pattern = bits.fold(0, |pattern, outcome| pattern << 1 | u64::from(outcome.value));
        (!budget.is_exhausted()).then_some(pattern)
    }
}

impl Condition {
    pub(super) fn assume_unfitted(&mut self, result: bool) {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter_mut().for_each(|part| part.assume_unfitted(result)),
            Self::Not(part) => part.assume_unfitted(!result),
            Self::Score(scored) => scored.without_fit = result,
            _ => {}
        }
    }
}

impl Evaluation<'_, '_> {
    pub(super) fn score<T: Trace>(&mut self, Scored { score, range, without_fit }: &Scored, trace: &mut T) -> Outcome {
        if score.scale == Scale::Unfitted {
            trace.operand("fit", || "none yet".into());
            return Outcome::steady(*without_fit);
        }
        let mut sum = 0;
        let mut next_flip = None;
        let mut causes = Vec::new();
        for signal in score.signals.iter().filter(|signal| signal.points != 0) {
            let outcome = self.condition(&signal.rule.condition, &mut Silent);
            next_flip = earlier(next_flip, outcome.next_flip);
            sum += i64::from(signal.points) * i64::from(outcome.value);
            // What raises a chance is a signal that holds, or a reassuring one that does not.
            let counts = outcome.value != (score.scale != Scale::Points && signal.points < 0);
            if T::KEEPS && counts {
                causes.push((signal, outcome.value));
            }
        }
        let value = if let Scale::Chance { base, .. } = score.scale { chance(sum + i64::from(base)) } else { sum };
        trace.operand("score", || value.into());
        if let Scale::Chance { fit, .. } = score.scale {
            trace.operand("fit", || i64::from(fit).into());
        }
        causes.sort_by_key(|(signal, _)| Reverse(signal.points.unsigned_abs()));
        for (signal, holds) in causes.into_iter().take(NAMED_MAX) {
            let (not, points) =
                if holds { ("", i64::from(signal.points)) } else { ("not ", -i64::from(signal.points)) };
            trace.operand(&format!("points for {not}{}", signal.name), || points.into());
        }
        Outcome { value: range.contains(&value), next_flip }
    }
}

/// In per cent. `libm` gives the same result on every platform, which the standard library does not promise.
#[expect(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "points and per cent are small")]
fn chance(points: i64) -> i64 {
    (100.0 / (1.0 + libm::exp2(points as f64 / -100.0))).round() as i64
}

impl fmt::Display for Scored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = &self.score.id;
        match (*self.range.start(), *self.range.end()) {
            (least, i64::MAX) => write!(f, "{id} at least {least}"),
            (i64::MIN, most) => write!(f, "{id} at most {most}"),
            (least, most) => write!(f, "{id} from {least} to {most}"),
        }
    }
}
