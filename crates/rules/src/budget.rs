//! The work that one evaluation may do, counted in steps, so that no document and no customer can hold up a shard.

/// Steps left for one evaluation. A step is a node of a rule or expression, an element of a list, an event of the history, 64
/// bytes of text that are made or searched, or 256 bytes of packed fields that are passed over.
///
/// Once a step could not be paid, the budget stays exhausted. What was being evaluated then has no value, and is returned as false.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    granted: u64,
    left: u64,
    lack: Option<Lack>,
}

/// Why an evaluation has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lack {
    /// It is too expensive.
    Steps,
    /// Its state is not built yet.
    State,
    /// It reads a segment that has no value.
    Segment,
}

impl Budget {
    /// The steps of one evaluation: at most about 50 ms.
    pub const STEPS_MAX: u64 = 200_000;

    /// A budget of that many steps.
    pub fn new(steps: u64) -> Self {
        Self { granted: steps, left: steps, lack: None }
    }

    /// Takes `steps`, to be called before they are made; `false`, and exhausted from then on, if fewer are left.
    #[must_use]
    pub fn charge(&mut self, steps: u64) -> bool {
        if self.is_exhausted() || steps > self.left {
            self.fail(Lack::Steps);
            return false;
        }
        self.left -= steps;
        true
    }

    /// Whether some step could not be paid: the values computed with this budget must not be acted on.
    pub fn is_exhausted(&self) -> bool {
        self.lack.is_some()
    }

    /// The steps left.
    pub fn left(&self) -> u64 {
        self.left
    }

    pub(crate) fn spent(&self) -> u64 {
        self.granted - self.left
    }

    /// Exhausts it, unless it is exhausted already.
    pub(crate) fn fail(&mut self, lack: Lack) {
        self.lack.get_or_insert(lack);
    }

    pub(crate) fn lack(&self) -> Option<Lack> {
        self.lack
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self::new(Self::STEPS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::Budget;

    #[test]
    fn what_could_not_be_paid_once_stays_unpaid() {
        let mut budget = Budget::new(10);
        assert!(budget.charge(10));
        assert!(budget.charge(0));
        assert!(!budget.charge(1));
        assert!(!budget.charge(0));
        assert!(budget.is_exhausted());
    }
}
