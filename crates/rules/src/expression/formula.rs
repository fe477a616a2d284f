//! A *formula* is an expression over data other than a customer, such as a payload. It has only the variables that it
//! is given. There is no `now`, so its result does not depend on the time. Dates are in UTC.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::LazyLock;

use baton_model::history::EventHistory;
use baton_model::profile::Profile;
use baton_model::sends::CustomerSends;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId};
use baton_model::value::Value;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::datum::{Datum, EvaluationError};
use super::evaluate::ExpressionEvaluator;
use super::kind::ValueKind;
use super::lower::ExpressionCompiler;
use super::node::ExpressionNode;
use super::parse::parse;
use crate::budget::EvaluationBudget;
use crate::error::{RuleError, RuleErrors};
use crate::facts::{CustomerFacts, RuleScope};
use crate::reads::RuleReads;
use crate::site::RuleSite;
use crate::trace::NoopTrace;

/// A compiled CEL expression over named values.
#[derive(Debug, Clone, PartialEq)]
pub struct Formula {
    source: String,
    node: ExpressionNode,
}

/// Why a formula has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FormulaError<'a> {
    /// The field of that path is missing.
    Missing(&'a str),
    /// A type mismatch, a number out of range, or a string that cannot be parsed.
    InvalidOperand(String),
    /// The budget is exhausted.
    Exhausted,
}

impl Formula {
    /// Validates and compiles an expression, or returns all its errors. `variables` must not be empty.
    pub fn compile(source: &str, variables: &[&str]) -> Result<Self, Vec<RuleError>> {
        let mut errors = RuleErrors::default();
        let items = variables.iter().map(|&name| name.to_owned()).collect();
        let node = parse(source, &mut errors).and_then(|tree| {
            let errors = &mut errors;
            let reads = &mut RuleReads::default();
            let given = variables.len();
            ExpressionCompiler {
                source,
                site: RuleSite::STEP,
                errors,
                reads,
                items,
                formula_variables: given,
                depth: 0,
            }
            .node(&tree)
        });
        errors.finish(node.map(|node| Self { source: source.to_owned(), node }))
    }

    /// Returns the type of the result, or `None` if it is known only at runtime.
    pub fn kind(&self) -> Option<ValueKind> {
        self.node.kind()
    }

    /// The text it was compiled from.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Evaluates the formula. `values` has the variables in their declared order. An instant is returned as an RFC 3339
    /// string.
    pub fn evaluate<'a>(
        &'a self,
        values: &[&'a Value],
        budget: &mut EvaluationBudget,
    ) -> Result<Cow<'a, Value>, FormulaError<'a>> {
        let items = values.iter().copied().map(Datum::borrowed).collect();
        let facts = EMPTY_CUSTOMER.facts();
        let scope = RuleScope::at(Timestamp::UNIX_EPOCH);
        match (ExpressionEvaluator { facts, scope, budget, trace: &mut NoopTrace, items, flip: None }).node(&self.node)
        {
            Ok(Datum::Value(value)) => Ok(value),
            Ok(time) => Ok(Cow::Owned(time.into_value())),
            Err(EvaluationError::Missing(path)) => Err(FormulaError::Missing(path)),
            Err(EvaluationError::InvalidOperand(reason)) => Err(FormulaError::InvalidOperand(reason)),
            Err(EvaluationError::Exhausted) => Err(FormulaError::Exhausted),
        }
    }
}

impl fmt::Display for FormulaError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(path) => write!(f, "{path} is missing"),
            Self::InvalidOperand(reason) => f.write_str(reason),
            Self::Exhausted => f.write_str("the expression is too expensive to evaluate"),
        }
    }
}

/// A placeholder for the customer that the evaluator requires. A formula cannot refer to it.
static EMPTY_CUSTOMER: LazyLock<EmptyCustomer> = LazyLock::new(|| EmptyCustomer {
    id: CustomerId::new("nobody").expect("the built-in id is valid"),
    profile: Profile::default(),
    history: EventHistory::default(),
    sends: CustomerSends::default(),
    segments: BTreeMap::new(),
    live_journeys: BTreeSet::new(),
    taxonomy: Taxonomy::default(),
    zone: TimeZone::UTC,
});

struct EmptyCustomer {
    id: CustomerId,
    profile: Profile,
    history: EventHistory,
    sends: CustomerSends,
    segments: BTreeMap<SegmentId, Timestamp>,
    live_journeys: BTreeSet<JourneyId>,
    taxonomy: Taxonomy,
    zone: TimeZone,
}

impl EmptyCustomer {
    fn facts(&self) -> CustomerFacts<'_> {
        let Self { id, profile, history, sends, segments, live_journeys, taxonomy, zone } = self;
        CustomerFacts { customer: id, profile, history, sends, segments, undecided: &[], live_journeys, taxonomy, zone }
    }
}
