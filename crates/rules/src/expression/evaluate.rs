//! Evaluates a compiled expression. Each step is charged to the budget before it runs.

use std::borrow::Cow;

use baton_model::value::{Fields, Value};
use jiff::Timestamp;

use super::datum::{Datum, EvaluationError, EvaluationResult, steps};
use super::function::CelFunction;
use super::kind::ValueKind;
use super::node::{Comprehension, ExpressionNode, LoopKind, RegexPattern};
use crate::budget::EvaluationBudget;
use crate::facts::{CustomerFacts, RuleScope};
use crate::trace::EvaluationTrace;

/// Searching one byte takes a step for this many bytes of the compiled pattern, all of whose states may be active at
/// once.
const PATTERN_BYTES_PER_STEP: u64 = 8 * 1024;

/// One evaluation of one expression.
pub(super) struct ExpressionEvaluator<'a, 'b, T> {
    pub(super) facts: CustomerFacts<'a>,
    pub(super) scope: RuleScope<'a>,
    pub(super) budget: &'b mut EvaluationBudget,
    pub(super) trace: &'b mut T,
    /// The variables of the loops around the current node, outermost first.
    pub(super) items: Vec<Datum<'a>>,
    /// The earliest instant at which any comparison with `now` evaluated so far changes its result.
    pub(super) flip: Option<Timestamp>,
}

impl<'a, T: EvaluationTrace> ExpressionEvaluator<'a, '_, T> {
    /// The value of a node.
    pub(super) fn node(&mut self, node: &'a ExpressionNode) -> EvaluationResult<'a> {
        self.charge(1)?;
        match node {
            ExpressionNode::Literal(value) => Ok(Datum::borrowed(value)),
            ExpressionNode::Instant(instant) => Ok(Datum::Instant(*instant)),
            ExpressionNode::Duration(duration) => Ok(Datum::Duration(*duration)),
            ExpressionNode::Path(path) => self.path(path),
            ExpressionNode::Has(path) => self.has(path),
            ExpressionNode::Field { operand, field } => {
                let operand = self.node(operand)?;
                operand.field(field).ok_or(EvaluationError::Missing(field))
            }
            ExpressionNode::HasField { operand, field } => {
                let operand = self.node(operand)?;
                Ok(Datum::owned(operand.field(field).is_some()))
            }
            ExpressionNode::Index { operand, index } => self.index(operand, index),
            ExpressionNode::Not(operand) => self.boolean(operand).map(|value| Datum::owned(!value)),
            ExpressionNode::Negate(operand) => self.negate(operand),
            ExpressionNode::And(left, right) => self.logical(left, right, false),
            ExpressionNode::Or(left, right) => self.logical(left, right, true),
            ExpressionNode::Conditional { condition, then, otherwise } => {
                let holds = self.boolean(condition)?;
                self.node(if holds { then } else { otherwise })
            }
            ExpressionNode::Binary { operator, left, right } => self.binary(*operator, left, right),
            ExpressionNode::Now(comparison) => self.now_comparison(comparison),
            ExpressionNode::Call { function, arguments } => self.call(*function, arguments),
            ExpressionNode::Matches { text, pattern } => self.matches(text, pattern),
            ExpressionNode::List(items) => self.list(items),
            ExpressionNode::Map(entries) => self.map(entries),
            ExpressionNode::Loop(each) => self.comprehension(each),
        }
    }

    /// Takes steps from the budget.
    pub(super) fn charge(&mut self, steps: u64) -> Result<(), EvaluationError<'a>> {
        if self.budget.charge(steps) { Ok(()) } else { Err(EvaluationError::Exhausted) }
    }

    /// The value of a node that must be true or false.
    fn boolean(&mut self, node: &'a ExpressionNode) -> Result<bool, EvaluationError<'a>> {
        let datum = self.node(node)?;
        if let Some(Value::Bool(value)) = datum.value() {
            return Ok(*value);
        }
        self.record_mismatch(node, &datum, ValueKind::Bool);
        Err(EvaluationError::InvalidOperand(format!("{} is neither true nor false", datum.kind())))
    }

    /// Evaluates `&&` (`decisive` is false) or `||` (`decisive` is true). An operand that equals `decisive` determines
    /// the result, even if the other one has no value.
    fn logical(&mut self, left: &'a ExpressionNode, right: &'a ExpressionNode, decisive: bool) -> EvaluationResult<'a> {
        let left = self.boolean(left);
        if left == Ok(decisive) || left == Err(EvaluationError::Exhausted) {
            return left.map(Datum::owned);
        }
        let right = self.boolean(right)?;
        if right == decisive { Ok(Datum::owned(decisive)) } else { left.map(Datum::owned) }
    }

    fn negate(&mut self, operand: &'a ExpressionNode) -> EvaluationResult<'a> {
        let datum = self.node(operand)?;
        match datum.value() {
            Some(Value::Double(number)) => Ok(Datum::owned(-number)),
            Some(Value::Int(number)) if *number != i64::MIN => Ok(Datum::owned(-number)),
            _ => {
                self.record_mismatch(operand, &datum, ValueKind::Number);
                Err(EvaluationError::InvalidOperand(format!("`-` cannot be applied to {}", datum.kind())))
            }
        }
    }

    fn call(&mut self, function: CelFunction, nodes: &'a [ExpressionNode]) -> EvaluationResult<'a> {
        let arguments = self.nodes(nodes)?;
        self.charge(arguments.iter().map(Datum::steps).sum())?;
        let value = function.call(&arguments, self.facts.zone);
        if T::IS_RECORDING && value.is_err() {
            let meant = std::iter::once(function.expected_kind()).chain(std::iter::repeat(ValueKind::Text));
            for ((node, argument), meant) in nodes.iter().zip(&arguments).zip(meant) {
                self.record_mismatch(node, argument, meant);
            }
        }
        value
    }

    fn nodes(&mut self, nodes: &'a [ExpressionNode]) -> Result<Vec<Datum<'a>>, EvaluationError<'a>> {
        nodes.iter().map(|node| self.node(node)).collect()
    }

    fn index(&mut self, operand: &'a ExpressionNode, index: &'a ExpressionNode) -> EvaluationResult<'a> {
        let operand = self.node(operand)?;
        let index = self.node(index)?;
        self.charge(index.steps())?;
        let outside =
            || EvaluationError::InvalidOperand(format!("the index or key does not exist in {}", operand.kind()));
        match (&operand, index.value()) {
            (Datum::Value(Cow::Borrowed(Value::List(items))), Some(Value::Int(position))) => {
                let item = usize::try_from(*position).ok().and_then(|position| items.get(position));
                item.map(Datum::borrowed).ok_or_else(outside)
            }
            (Datum::Value(Cow::Owned(Value::List(items))), Some(Value::Int(position))) => {
                let item =
                    usize::try_from(*position).ok().and_then(|position| items.get(position)).ok_or_else(outside)?;
                self.charge(steps(item.weight()))?;
                Ok(Datum::owned(item.clone()))
            }
            (Datum::Value(object), Some(Value::String(name))) if matches!(object.as_ref(), Value::Map(_)) => {
                let missing = outside();
                operand.field(name).ok_or(missing)
            }
            _ => Err(outside()),
        }
    }

    fn matches(&mut self, text: &'a ExpressionNode, pattern: &'a RegexPattern) -> EvaluationResult<'a> {
        let datum = self.node(text)?;
        self.record_mismatch(text, &datum, ValueKind::Text);
        let Some(text) = datum.text() else {
            return Err(EvaluationError::InvalidOperand(format!("`matches` cannot be applied to {}", datum.kind())));
        };
        self.charge(text.len() as u64 * pattern.size as u64 / PATTERN_BYTES_PER_STEP)?;
        Ok(Datum::owned(pattern.regex.is_match(text)))
    }

    fn list(&mut self, nodes: &'a [ExpressionNode]) -> EvaluationResult<'a> {
        let mut items = Vec::with_capacity(nodes.len());
        for datum in self.nodes(nodes)? {
            self.charge(datum.copy_steps())?;
            items.push(datum.into_value());
        }
        Ok(Datum::owned(Value::List(items)))
    }

    fn map(&mut self, entries: &'a [(ExpressionNode, ExpressionNode)]) -> EvaluationResult<'a> {
        let mut fields = Fields::new();
        for (name, value) in entries {
            let name = self.node(name)?;
            let value = self.node(value)?;
            self.charge(name.steps() + value.copy_steps())?;
            let Some(name) = name.text() else {
                return Err(EvaluationError::InvalidOperand(format!(
                    "a field name must be a string, not {}",
                    name.kind()
                )));
            };
            fields.insert(name.to_owned(), value.into_value());
        }
        Ok(Datum::owned(Value::Map(fields)))
    }

    fn comprehension(&mut self, each: &'a Comprehension) -> EvaluationResult<'a> {
        let range = self.node(&each.range)?;
        if range.kind() != ValueKind::Map {
            self.record_mismatch(&each.range, &range, ValueKind::List);
        }
        match range {
            Datum::Value(Cow::Borrowed(Value::List(items))) => self.iterate(each, items.iter().map(Datum::borrowed)),
            Datum::Value(Cow::Owned(Value::List(items))) => self.iterate(each, items.into_iter().map(Datum::owned)),
            Datum::Value(Cow::Borrowed(Value::Map(fields))) => {
                self.iterate(each, fields.keys().map(|name| Datum::owned(name.as_str())))
            }
            Datum::Value(Cow::Owned(Value::Map(fields))) => {
                self.iterate(each, fields.into_iter().map(|(name, _)| Datum::owned(Value::String(name))))
            }
            other => Err(EvaluationError::InvalidOperand(format!(
                "a loop requires a list or an object, not {}",
                other.kind()
            ))),
        }
    }

    /// Runs a loop over the items. In `all` and `exists`, one decisive item determines the result, even if others have
    /// no value.
    fn iterate(&mut self, each: &'a Comprehension, items: impl Iterator<Item = Datum<'a>>) -> EvaluationResult<'a> {
        let mut fault = None;
        let mut match_count = 0_usize;
        let mut results = Vec::new();
        for item in items {
            self.charge(item.steps())?;
            self.items.push(item);
            let turn = self.iteration(each, &mut results);
            let item = self.items.pop();
            match (each.kind, turn) {
                (LoopKind::All, Ok(false)) => return Ok(Datum::owned(false)),
                (LoopKind::Exists, Ok(true)) => return Ok(Datum::owned(true)),
                (LoopKind::Filter, Ok(true)) => results.extend(item.map(Datum::into_value)),
                (_, Ok(holds)) => match_count += usize::from(holds),
                (LoopKind::All | LoopKind::Exists, Err(error)) if error != EvaluationError::Exhausted => {
                    fault = Some(error);
                }
                (_, Err(error)) => return Err(error),
            }
        }
        match (each.kind, fault) {
            (_, Some(fault)) => Err(fault),
            (LoopKind::All, None) => Ok(Datum::owned(true)),
            (LoopKind::Exists, None) => Ok(Datum::owned(false)),
            (LoopKind::ExistsOne, None) => Ok(Datum::owned(match_count == 1)),
            (LoopKind::Map | LoopKind::Filter, None) => Ok(Datum::owned(Value::List(results))),
        }
    }

    /// Returns whether the body is true for the current item. For `map`, collects the body's value.
    fn iteration(&mut self, each: &'a Comprehension, results: &mut Vec<Value>) -> Result<bool, EvaluationError<'a>> {
        if each.kind != LoopKind::Map {
            return self.boolean(&each.body);
        }
        let taken = match &each.filter {
            Some(filter) => self.boolean(filter)?,
            None => true,
        };
        if taken {
            let datum = self.node(&each.body)?;
            self.charge(datum.copy_steps())?;
            results.push(datum.into_value());
        }
        Ok(taken)
    }
}
