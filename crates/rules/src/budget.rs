//! The work that one evaluation may do, counted in steps, so that no document and no customer can hold up a shard.

/// The steps left for one evaluation. A step is one node of a rule or expression, one list element, one event of the
/// history, 64 bytes of a string that is built or searched, or 256 bytes of encoded fields that are skipped.
///
/// Once a charge fails, the budget stays exhausted. The rule being evaluated then has no value, and is returned as
/// false.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EvaluationBudget {
    granted: u64,
    left: u64,
    failure: Option<NoValueReason>,
}

/// Why an evaluation has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoValueReason {
    /// It is too expensive.
    TooExpensive,
    /// The rule's incremental state has not been built from the history yet.
    StateNotBuilt,
    /// It reads a segment that has no value.
    UndecidedSegment,
}

impl EvaluationBudget {
    /// The steps of one evaluation: at most about 50 ms.
    pub const STEPS_MAX: u64 = 200_000;

    /// A budget of that many steps.
    pub fn new(steps: u64) -> Self {
        Self { granted: steps, left: steps, failure: None }
    }

    /// Charges `steps` before the work is done. If fewer are left, returns `false` and stays exhausted.
    #[must_use]
    pub fn charge(&mut self, steps: u64) -> bool {
        if self.is_exhausted() || steps > self.left {
            self.fail(NoValueReason::TooExpensive);
            return false;
        }
        self.left -= steps;
        true
    }

    /// Whether the evaluation has failed. If so, values computed with this budget must not be acted on.
    pub fn is_exhausted(&self) -> bool {
        self.failure.is_some()
    }

    /// The steps left.
    pub fn left(&self) -> u64 {
        self.left
    }

    pub(crate) fn spent(&self) -> u64 {
        self.granted - self.left
    }

    /// Marks the budget as exhausted. The first reason is kept.
    pub(crate) fn fail(&mut self, reason: NoValueReason) {
        self.failure.get_or_insert(reason);
    }

    pub(crate) fn failure(&self) -> Option<NoValueReason> {
        self.failure
    }
}

impl Default for EvaluationBudget {
    fn default() -> Self {
        Self::new(Self::STEPS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::EvaluationBudget;

    #[test]
    fn exhausted_budget_stays_exhausted() {
        let mut budget = EvaluationBudget::new(10);
        assert!(budget.charge(10));
        assert!(budget.charge(0));
        assert!(!budget.charge(1));
        assert!(!budget.charge(0));
        assert!(budget.is_exhausted());
    }
}
