//! A compiled `branch` step.

use baton_rules::Rule;

use crate::step::StepTarget;

/// Immediately takes the first case whose rule is true.
#[derive(Debug, Clone)]
pub struct BranchStep {
    /// The cases in order; never empty.
    pub cases: Vec<BranchCase>,
    /// The target if no rule is true.
    pub otherwise: StepTarget,
}

/// One case of a branch.
#[derive(Debug, Clone)]
pub struct BranchCase {
    /// The rule that selects this case.
    pub when: Rule,
    /// Where the enrolment continues.
    pub then: StepTarget,
}
