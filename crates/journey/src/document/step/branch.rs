//! The document syntax of the `branch` step of a journey.

use baton_model::text_id::StepId;
use baton_rules::RuleDocument;

/// The maximum number of cases. A branch with more would be unreadable.
pub(crate) const CASES_MAX: usize = 64;

/// Chooses the next step by rules.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BranchStep")]
pub struct BranchDocument {
    /// The cases, in order. The first one whose rule is true is taken.
    #[schemars(length(min = 1, max = CASES_MAX))]
    pub cases: Vec<CaseDocument>,
    /// The step to continue at if no rule is true.
    #[serde(rename = "else")]
    pub otherwise: StepId,
}

/// One case of a `branch` step.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BranchCase")]
pub struct CaseDocument {
    /// The rule that selects this case.
    pub when: RuleDocument,
    /// The step to continue at.
    pub then: StepId,
}
