//! The work of all rules of one decision. Each evaluation has a budget of its own, so a rule that is too expensive
//! fails alone.

use baton_model::explain::{RuleExplanation, RuleOperand};
use baton_model::send::Category;
use baton_model::time::saturating_add;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};

use crate::budget::{EvaluationBudget, NoValueReason};
use crate::expression::Expression;
use crate::facts::{CustomerFacts, RuleScope};
use crate::outcome::RuleOutcome;
use crate::rule::Rule;

/// After failed evaluations of one kind of document have taken this many steps in a decision, further evaluations of
/// that kind get only [`REDUCED_STEPS`]. This bounds the time for which many failing rules can delay a shard.
const WASTED_STEPS_MAX: u64 = 2_000_000;

/// The corresponding limit for all evaluations of one kind of document, failed or not. It amounts to several seconds.
const KIND_STEPS_MAX: u64 = 50_000_000;

/// Enough for any ordinary rule, so that expensive rules cannot make it fail.
const REDUCED_STEPS: u64 = 5_000;

/// How long until an awaited rule without a value is evaluated again, unless an input affects it earlier.
const RETRY_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// The retry delay for a rule whose incremental state is still being built.
const CONTINUE_AFTER: SignedDuration = SignedDuration::from_mins(1);

/// The document that a rule belongs to.
#[derive(Debug, Clone, Copy)]
pub struct RuleOwner<'a> {
    /// `journey`, `segment` or `policy`.
    pub kind: &'static str,
    /// Its id.
    pub id: &'a str,
    /// Whether it is a transactional journey.
    pub is_transactional: bool,
}

impl<'a> RuleOwner<'a> {
    /// Any document but a transactional journey.
    pub fn new(kind: &'static str, id: &'a str) -> Self {
        Self { kind, id, is_transactional: false }
    }

    /// A journey of that category.
    pub fn journey(id: &'a str, category: Category) -> Self {
        Self { kind: "journey", id, is_transactional: category == Category::Transactional }
    }

    /// Returns the index of this kind's counters. Each kind has its own limits, so that segments and policies cannot
    /// use up the steps of journeys.
    fn account_index(self) -> usize {
        match self.kind {
            "journey" if self.is_transactional => 3,
            "journey" => 0,
            "segment" => 1,
            _ => 2,
        }
    }
}

/// Gives each evaluation of a decision its budget, and notes the evaluations that had no value.
///
/// Such an evaluation returns false or `None`. Where that could cause a message, the caller compares
/// [`DecisionBudget::failures`] before and after.
#[derive(Debug, Clone, Default)]
pub struct DecisionBudget {
    /// The steps of all evaluations, indexed by [`RuleOwner::account_index`]. `wasted` counts only those of failed
    /// evaluations.
    spent: [u64; 4],
    wasted: [u64; 4],
    failures: u32,
    too_expensive: Vec<(&'static str, String)>,
}

impl DecisionBudget {
    /// Evaluates a rule.
    #[inline]
    pub fn evaluate(
        &mut self,
        document: RuleOwner<'_>,
        rule: &Rule,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
    ) -> RuleOutcome {
        let mut budget = self.grant(document);
        let outcome = rule.evaluate(facts, scope, &mut budget);
        self.settle(document, &budget)
            .map_or(outcome, |reason| RuleOutcome { value: false, next_flip: retry_at(reason, rule, scope) })
    }

    /// Evaluates a rule and explains the result.
    pub fn explain(
        &mut self,
        document: RuleOwner<'_>,
        rule: &Rule,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
    ) -> RuleExplanation {
        let mut budget = self.grant(document);
        let mut explain = rule.explain(facts, scope, &mut budget);
        if let Some(reason) = self.settle(document, &budget) {
            let why = match reason {
                NoValueReason::TooExpensive => "it is too expensive",
                NoValueReason::StateNotBuilt => "it has not processed the customer's whole history yet",
                NoValueReason::UndecidedSegment => "it reads a segment that has no value",
            };
            // Drop the operands recorded so far: they are incomplete, and would mislead the reader.
            explain = RuleExplanation {
                operands: vec![RuleOperand::new("no value because", why)],
                ..RuleExplanation::leaf(explain.rule, false)
            };
            explain.next_flip = retry_at(reason, rule, scope);
        }
        explain
    }

    /// Evaluates an expression.
    #[inline]
    pub fn value(
        &mut self,
        document: RuleOwner<'_>,
        expression: &Expression,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
    ) -> Option<Value> {
        let mut budget = self.grant(document);
        let value = expression.evaluate(facts, scope, &mut budget);
        if self.settle(document, &budget).is_some() { None } else { value }
    }

    /// Notes that something else had no value, because it depends on a segment that has none.
    pub fn note_failure(&mut self) {
        self.failures += 1;
    }

    /// How many evaluations had no value so far.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// The steps of all evaluations so far.
    pub fn spent(&self) -> u64 {
        self.spent.iter().sum()
    }

    /// The documents with a rule that was too expensive, each once.
    pub fn too_expensive(&self) -> impl Iterator<Item = RuleOwner<'_>> {
        self.too_expensive.iter().map(|(kind, id)| RuleOwner::new(kind, id))
    }

    /// The budget of an evaluation after `spent` steps of others.
    pub(crate) fn budget_after(spent: u64) -> EvaluationBudget {
        EvaluationBudget::new(if spent < WASTED_STEPS_MAX { EvaluationBudget::STEPS_MAX } else { REDUCED_STEPS })
    }

    fn grant(&self, document: RuleOwner<'_>) -> EvaluationBudget {
        let account = document.account_index();
        if self.has_failed(document) || self.spent[account] >= KIND_STEPS_MAX {
            return EvaluationBudget::new(REDUCED_STEPS);
        }
        // The failures of other journeys must not cost a customer their receipt.
        Self::budget_after(if document.is_transactional { 0 } else { self.wasted[account] })
    }

    fn has_failed(&self, document: RuleOwner<'_>) -> bool {
        self.too_expensive.iter().any(|(kind, id)| *kind == document.kind && id == document.id)
    }

    fn settle(&mut self, document: RuleOwner<'_>, budget: &EvaluationBudget) -> Option<NoValueReason> {
        self.spent[document.account_index()] += budget.spent();
        let reason = budget.failure()?;
        self.wasted[document.account_index()] += budget.spent();
        self.failures += 1;
        if reason != NoValueReason::UndecidedSegment && !self.has_failed(document) {
            self.too_expensive.push((document.kind, document.id.to_owned()));
        }
        Some(reason)
    }
}

fn retry_at(reason: NoValueReason, rule: &Rule, scope: &RuleScope<'_>) -> Option<Timestamp> {
    rule.is_awaited().then(|| {
        saturating_add(scope.at, if reason == NoValueReason::StateNotBuilt { CONTINUE_AFTER } else { RETRY_AFTER })
    })
}
