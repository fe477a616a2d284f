//! A compiled rule.

mod aggregate;
mod compile;
mod condition;
mod did;
mod event_part;
pub(crate) mod expired;
mod membership;
mod message;
pub(crate) mod named_number;
mod occurrences;
mod permission;
mod reachable;
pub(crate) mod score;
pub(crate) mod selector;
mod sequence;
pub(crate) mod state;
mod ticket;
pub(crate) mod track;

use std::sync::Arc;

use baton_model::explain::RuleExplanation;
use baton_model::text_id::ScoreId;

use self::compile::RuleCompiler;
use self::condition::{RuleCondition, RuleEvaluator};
use crate::budget::EvaluationBudget;
use crate::document::RuleDocument;
use crate::error::{RuleError, RuleErrors};
use crate::facts::{CustomerFacts, RuleScope};
use crate::names::RuleNames;
use crate::outcome::RuleOutcome;
use crate::reads::RuleReads;
use crate::reference::{HasReferences, RuleReference};
use crate::site::RuleSite;
use crate::trace::{NoopTrace, RecordingTrace};

/// A rule that was checked and can be evaluated any number of times.
#[derive(Debug, Clone, PartialEq)]
pub struct Rule {
    condition: RuleCondition,
    reads: RuleReads,
    references: Arc<[RuleReference]>,
    /// Whether Baton waits for the rule to change, so that evaluations must compute when it can.
    awaited: bool,
}

impl Rule {
    /// Validates and compiles a rule, or returns all its errors. `site` determines which variables it can use.
    pub fn compile(document: &RuleDocument, site: RuleSite, names: &RuleNames<'_>) -> Result<Self, Vec<RuleError>> {
        let mut errors = RuleErrors::default();
        let mut reads = RuleReads::default();
        let condition = RuleCompiler::new(site, names, &mut errors, &mut reads).condition(document);
        let references = std::mem::take(&mut errors.references).into();
        let rule = condition.map(|condition| Self { condition, reads, references, awaited: site.is_awaited() });
        if let Some(name) = rule.as_ref().and_then(Self::repeated_name) {
            errors.add(format!("two numbers have `as: {name}`: rename one of them"));
        }
        errors.finish(rule)
    }

    /// Returns the value at `scope.at`, and when it can next change. The value is false if the budget is exhausted.
    pub fn evaluate(
        &self,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
        budget: &mut EvaluationBudget,
    ) -> RuleOutcome {
        RuleEvaluator { facts, scope, budget, awaited: self.awaited }.condition(&self.condition, &mut NoopTrace)
    }

    /// Like [`Self::evaluate`], but also records every operand that was read.
    pub fn explain(
        &self,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
        budget: &mut EvaluationBudget,
    ) -> RuleExplanation {
        let mut evaluation = RuleEvaluator { facts, scope, budget, awaited: self.awaited };
        RecordingTrace::record(self.condition.to_string(), |trace| evaluation.condition(&self.condition, trace))
    }

    /// Its outermost part as its author would recognise it, such as `did: Order Completed within 60d`.
    pub fn name(&self) -> String {
        self.condition.to_string()
    }

    /// The scores that it reads.
    pub fn scores(&self) -> Vec<ScoreId> {
        let mut ids = Vec::new();
        self.condition.walk(&mut |condition| {
            if let RuleCondition::Score(scored) = condition {
                ids.push(scored.score.id.clone());
            }
        });
        ids
    }

    /// Whether the text of one of its expressions contains `word`.
    pub fn mentions(&self, word: &str) -> bool {
        let mut is_found = false;
        self.condition.walk(&mut |condition| {
            is_found |= matches!(condition, RuleCondition::Expr(_)) && condition.to_string().contains(word);
        });
        is_found
    }

    /// Returns a copy in which each condition on an untrained score favours `result`. The copy has the opposite value
    /// only if no score could change that.
    #[must_use]
    pub fn with_unfitted_scores_for(&self, result: bool) -> Self {
        let mut rule = self.clone();
        rule.condition.assume_unfitted(result);
        rule
    }

    /// Whether Baton waits for the rule to change, as for a segment or a `wait_for` step.
    pub fn is_awaited(&self) -> bool {
        self.awaited
    }

    /// Returns the facts that the rule reads.
    pub fn reads(&self) -> &RuleReads {
        &self.reads
    }
}

impl HasReferences for Rule {
    fn references(&self) -> Vec<RuleReference> {
        self.references.to_vec()
    }
}

#[cfg(test)]
mod tests;
