//! Expressions over customer data in the Common Expression Language (CEL), such as `event.properties.total * 2`.
//!
//! ```text
//! text ──parse (cel)──▶ syntax tree ──lower──▶ ExpressionNode ──evaluate──▶ Datum, and when time next changes it
//! ```
//!
//! The language and its parser are CEL's; the evaluation is our own, because it must borrow the customer's data instead
//! of converting it, charge each step, know when `now` matters, and follow the bundled time zones. A property test
//! compares it with the evaluator of the `cel` crate.
//!
//! * A missing field or a type mismatch leaves the whole expression without a value, which as a rule is false. As CEL
//!   defines, `&&`, `||`, `all` and `exists` ignore an operand without a value if another one determines the result.
//! * Some expressions that fail in CEL have a value: integers and floats can be mixed; a string with a timestamp or a
//!   local date is converted where an instant is needed; `has(a.b.c)` is false if `b` is missing.
//! * `2026-03-10` is a date, not a subtraction.
//! * Not supported: unsigned numbers, bytes, message types, computed regular expressions.

mod brackets;
mod call;
mod datum;
mod evaluate;
mod event_part;
mod formula;
mod function;
mod kind;
mod lower;
mod mismatch;
mod node;
mod now;
mod operator;
mod parse;
mod path;
mod references;

use baton_model::value::Value;
use jiff::Timestamp;

use self::datum::{Datum, EvaluationResult};
use self::evaluate::ExpressionEvaluator;
use self::kind::ValueKind;
use self::lower::ExpressionCompiler;
use self::node::ExpressionNode;
use crate::budget::EvaluationBudget;
use crate::error::{RuleError, RuleErrors};
use crate::facts::{CustomerFacts, RuleScope};
use crate::outcome::RuleOutcome;
use crate::reads::RuleReads;
use crate::site::RuleSite;
use crate::trace::{EvaluationTrace, NoopTrace};

pub use self::formula::{Formula, FormulaError};
pub(crate) use self::operator::equal_values;
pub(crate) use self::path::lookup_steps;

/// A compiled CEL expression.
#[derive(Debug, Clone, PartialEq)]
pub struct Expression {
    source: String,
    node: ExpressionNode,
    reads: RuleReads,
}

impl Expression {
    /// Validates and compiles an expression, or returns all its errors. `site` determines which variables it can use.
    pub fn compile(source: &str, site: RuleSite) -> Result<Self, Vec<RuleError>> {
        let mut errors = RuleErrors::default();
        let compiled = Self::lower(source, site, &mut errors);
        errors.finish(compiled)
    }

    /// Evaluates the expression. Returns `None` for a missing field, a type mismatch, a non-finite number or an
    /// exhausted budget. An instant becomes an RFC 3339 string, and a duration an ISO 8601 string.
    pub fn evaluate(
        &self,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
        budget: &mut EvaluationBudget,
    ) -> Option<Value> {
        let value = self.run(facts, scope, budget, &mut NoopTrace).0.ok()?.into_value();
        if matches!(value, Value::Double(number) if !number.is_finite()) { None } else { Some(value) }
    }

    /// Evaluates the expression to an instant. A string result is parsed as one.
    pub fn instant(
        &self,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
        budget: &mut EvaluationBudget,
    ) -> Option<Timestamp> {
        let instant = self.run(facts, scope, budget, &mut NoopTrace).0.ok()?.resolve_instant(facts.zone).instant()?;
        Some(baton_model::time::to_millis(instant))
    }

    /// The text it was compiled from.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns the facts that the expression reads.
    pub fn reads(&self) -> &RuleReads {
        &self.reads
    }

    /// Returns `false` if the value can never be an instant or a date string. `is_date` tests a literal string.
    pub fn may_be_date(&self, is_date: impl Fn(&str) -> bool) -> bool {
        match self.node.kind() {
            None | Some(ValueKind::Instant) => true,
            Some(ValueKind::Text) => {
                !matches!(&self.node, ExpressionNode::Literal(Value::String(text)) if !is_date(text))
            }
            // A number from customer data may be a Unix time. A constant such as `31-01-2026` is just a subtraction.
            Some(ValueKind::Number) => self.reads != RuleReads::default(),
            Some(_) => false,
        }
    }

    /// Compiles an expression, and records its errors.
    fn lower(source: &str, site: RuleSite, errors: &mut RuleErrors) -> Option<Self> {
        let tree = parse::parse(source, errors)?;
        let mut reads = RuleReads::default();
        let node = ExpressionCompiler {
            source,
            site,
            errors,
            reads: &mut reads,
            items: Vec::new(),
            formula_variables: 0,
            depth: 0,
        }
        .node(&tree)?;
        Some(Self { source: source.to_owned(), node, reads })
    }

    /// Compiles an expression that must be boolean, and records its errors.
    pub(crate) fn compile_condition(source: &str, site: RuleSite, errors: &mut RuleErrors) -> Option<Self> {
        let expression = Self::lower(source, site, errors)?;
        match expression.node.kind() {
            None | Some(ValueKind::Bool) => Some(expression),
            Some(kind) => {
                errors.add(format!("`{source}` is {}, not true or false: add a comparison", kind.name()));
                None
            }
        }
    }

    /// Returns whether the expression is true, and when that can next change.
    pub(crate) fn evaluate_condition<T: EvaluationTrace>(
        &self,
        facts: &CustomerFacts<'_>,
        scope: &RuleScope<'_>,
        budget: &mut EvaluationBudget,
        trace: &mut T,
    ) -> RuleOutcome {
        let (evaluated, next_flip) = self.run(facts, scope, budget, trace);
        let value = match evaluated {
            Ok(datum) if datum.value() == Some(&Value::Bool(true)) => true,
            Ok(datum) if datum.value() == Some(&Value::Bool(false)) => false,
            Ok(datum) => {
                mismatch::trace_mismatch(trace, &self.node, &datum, ValueKind::Bool);
                trace.operand("false because", || format!("the value is {}", datum.kind()).as_str().into());
                false
            }
            Err(error) => {
                trace.operand("false because", || error.to_string().as_str().into());
                false
            }
        };
        RuleOutcome { value, next_flip }
    }

    fn run<'a, T: EvaluationTrace>(
        &'a self,
        facts: &CustomerFacts<'a>,
        scope: &RuleScope<'a>,
        budget: &mut EvaluationBudget,
        trace: &mut T,
    ) -> (EvaluationResult<'a>, Option<Timestamp>) {
        let mut evaluation =
            ExpressionEvaluator { facts: *facts, scope: *scope, budget, trace, items: Vec::new(), flip: None };
        let evaluated: Result<Datum<'a>, _> = evaluation.node(&self.node);
        (evaluated, evaluation.flip)
    }
}

#[cfg(test)]
mod tests;
