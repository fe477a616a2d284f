//! Comparisons with `now` in rules whose next change must be known. Compared with a fixed instant, `now` changes the
//! result once or twice.
//!
//! `now <op> t` is stored as written, and `now - t <op> d` as the equivalent `now <op> t + d`.

use jiff::Timestamp;
use std::cmp::Ordering;

use baton_model::time::{saturating_add, to_millis};

use super::datum::{Datum, EvaluationError, EvaluationResult};
use super::evaluate::ExpressionEvaluator;
use super::kind::ValueKind;
use super::node::ExpressionNode;
use super::operator::{BinaryOperator, add};
use crate::outcome::earlier;
use crate::trace::EvaluationTrace;

/// `now <operator> bound`, or `now <operator> bound + offset`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct NowComparison {
    /// One of the six comparisons.
    pub(crate) operator: BinaryOperator,
    /// An instant that does not depend on `now`.
    pub(crate) bound: ExpressionNode,
    /// A duration that is added to `bound`. It does not depend on `now`.
    pub(crate) offset: Option<ExpressionNode>,
}

impl NowComparison {
    /// Returns the result at `now`, and when it can next change.
    fn at(&self, now: Timestamp, bound: Timestamp) -> (bool, Option<Timestamp>) {
        let value = self.operator.accepts(now.cmp(&bound));
        let reached = ceil_to_millis(bound);
        let passed = saturating_add(to_millis(bound), jiff::SignedDuration::from_millis(1));
        let changes: &[Timestamp] = match self.operator {
            BinaryOperator::Less | BinaryOperator::GreaterOrEqual => &[reached],
            BinaryOperator::LessOrEqual | BinaryOperator::Greater => &[passed],
            _ => &[reached, passed],
        };
        (value, changes.iter().copied().find(|&change| change > now))
    }
}

/// The first whole millisecond not before `instant`.
fn ceil_to_millis(instant: Timestamp) -> Timestamp {
    let floor = to_millis(instant);
    if floor == instant { floor } else { saturating_add(floor, jiff::SignedDuration::from_millis(1)) }
}

impl<'a, T: EvaluationTrace> ExpressionEvaluator<'a, '_, T> {
    /// Compares and notes when the comparison changes.
    pub(super) fn now_comparison(&mut self, comparison: &'a NowComparison) -> EvaluationResult<'a> {
        let mut bound = self.node(&comparison.bound)?.resolve_instant(self.facts.zone);
        self.record_mismatch(&comparison.bound, &bound, ValueKind::Instant);
        if let Some(offset) = &comparison.offset {
            let offset = self.node(offset)?;
            bound = add(&bound, &offset)?;
        }
        let Some(instant) = bound.instant() else {
            return Err(EvaluationError::InvalidOperand(format!(
                "`now` must be compared with a timestamp, not {}",
                bound.kind()
            )));
        };
        let (value, change) = comparison.at(self.scope.at, instant);
        self.flip = earlier(self.flip, change);
        self.trace.operand("now", || Datum::Instant(self.scope.at).into_value());
        Ok(Datum::owned(value))
    }
}

impl BinaryOperator {
    /// Whether the comparison is true for operands in that order. Always false for other operators.
    pub(super) fn accepts(self, order: Ordering) -> bool {
        match self {
            Self::Less => order == Ordering::Less,
            Self::LessOrEqual => order != Ordering::Greater,
            Self::Greater => order == Ordering::Greater,
            Self::GreaterOrEqual => order != Ordering::Less,
            Self::Equal => order == Ordering::Equal,
            Self::NotEqual => order != Ordering::Equal,
            _ => false,
        }
    }
}
