//! A compiled rule.

mod aggregate;
mod compile;
mod condition;
mod did;
mod event_part;
mod membership;
mod message;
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

use self::compile::Compiler;
use self::condition::{Condition, Evaluation};
use crate::budget::Budget;
use crate::document::RuleDocument;
use crate::error::{Faults, RuleError};
use crate::facts::{Facts, Scope};
use crate::names::Names;
use crate::outcome::Outcome;
use crate::place::RulePlace;
use crate::reads::Reads;
use crate::reference::{Reference, Referrer};
use crate::trace::{Recording, Silent};

/// A rule that was checked and can be evaluated any number of times.
#[derive(Debug, Clone, PartialEq)]
pub struct Rule {
    condition: Condition,
    reads: Reads,
    references: Arc<[Reference]>,
    /// It stands where somebody waits for it.
    awaited: bool,
}

impl Rule {
    /// Checks and compiles a rule of that place; every fault is listed.
    pub fn compile(document: &RuleDocument, place: RulePlace, names: &Names<'_>) -> Result<Self, Vec<RuleError>> {
        let mut faults = Faults::default();
        let mut reads = Reads::default();
        let condition = Compiler::new(place, names, &mut faults, &mut reads).condition(document);
        let references = std::mem::take(&mut faults.references).into();
        faults.finish(condition.map(|condition| Self { condition, reads, references, awaited: place.is_awaited() }))
    }

    /// Its value at `scope.at` and until when it stays. False once the budget is exhausted.
    pub fn evaluate(&self, facts: &Facts<'_>, scope: &Scope<'_>, budget: &mut Budget) -> Outcome {
        Evaluation { facts, scope, budget, awaited: self.awaited }.condition(&self.condition, &mut Silent)
    }

    /// The same value and flip, with every operand that was seen.
    pub fn explain(&self, facts: &Facts<'_>, scope: &Scope<'_>, budget: &mut Budget) -> RuleExplanation {
        let mut evaluation = Evaluation { facts, scope, budget, awaited: self.awaited };
        Recording::record(self.condition.to_string(), |trace| evaluation.condition(&self.condition, trace))
    }

    /// Its outermost part as its author would recognise it, such as `did: Order Completed within 60d`.
    pub fn name(&self) -> String {
        self.condition.to_string()
    }

    /// The scores that it reads.
    pub fn scores(&self) -> Vec<ScoreId> {
        let mut ids = Vec::new();
        self.condition.walk(&mut |condition| {
            if let Condition::Score(scored) = condition {
                ids.push(scored.score.id.clone());
            }
        });
        ids
    }

    /// The same rule, in which each condition on a score without a fit counts towards `result`. It has the other value
    /// only if no score could change that.
    #[must_use]
    pub fn with_unfitted_scores_for(&self, result: bool) -> Self {
        let mut rule = self.clone();
        rule.condition.assume_unfitted(result);
        rule
    }

    /// Whether somebody waits for it to change.
    pub fn is_awaited(&self) -> bool {
        self.awaited
    }

    /// What it looks at.
    pub fn reads(&self) -> &Reads {
        &self.reads
    }
}

impl Referrer for Rule {
    fn references(&self) -> Vec<Reference> {
        self.references.to_vec()
    }
}

#[cfg(test)]
mod tests;
