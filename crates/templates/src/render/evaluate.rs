//! Evaluates Liquid expressions, filters and conditions.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::filters::FilterInput;
use crate::number::LiquidNumber;
use crate::order::{contains, is_equal, order};
use crate::render::{LiquidRenderer, RenderPartError};
use crate::syntax::condition::{ComparisonOperator, Connective, LiquidComparison, LiquidCondition};
use crate::syntax::expression::{FilterCall, FilteredExpression, LiquidExpression, LiquidPath, PathStep};
use crate::value::LiquidValue;

impl LiquidRenderer<'_, '_> {
    pub(super) fn expression(&mut self, expression: &LiquidExpression) -> Result<LiquidValue, RenderPartError> {
        self.budget.charge(0)?;
        match expression {
            LiquidExpression::Literal(value) => Ok(value.clone()),
            LiquidExpression::Path(path) => self.path(path),
            LiquidExpression::Range(ends) => {
                let first = self.operand(&ends.0)?;
                let last = self.operand(&ends.1)?;
                match (first, last) {
                    (missing @ LiquidValue::Missing(_), _) | (_, missing @ LiquidValue::Missing(_)) => Ok(missing),
                    (first, last) => Ok(LiquidValue::Range(range_bound(&first), range_bound(&last))),
                }
            }
        }
    }

    /// Evaluates an expression, and charges for reading its whole value.
    pub(super) fn operand(&mut self, expression: &LiquidExpression) -> Result<LiquidValue, RenderPartError> {
        let value = self.expression(expression)?;
        self.budget.charge_each(1, value.weight())?;
        Ok(value)
    }

    fn path(&mut self, path: &LiquidPath) -> Result<LiquidValue, RenderPartError> {
        self.budget.step()?;
        let root = match &path.root {
            PathStep::Name(name) => name.clone(),
            PathStep::Key(key) => match self.operand(key)? {
                missing @ LiquidValue::Missing(_) => return Ok(missing),
                key => key.to_text().into(),
            },
        };
        let name_bytes = |step: &PathStep| if let PathStep::Name(name) = step { 1 + name.len() } else { 1 };
        self.budget.charge_each(1, root.len() + path.steps.iter().map(name_bytes).sum::<usize>())?;
        let mut steps = &path.steps[..];
        let mut value = match (self.scope.find(&root), self.roots.values.get(&*root)) {
            (Some(value), _) => value,
            (None, Some(value)) => {
                steps = skip_traits_prefix(&root, value, steps);
                value.clone()
            }
            (None, None) => return Ok(LiquidValue::Missing(root)),
        };
        for step in steps {
            match &value {
                LiquidValue::Missing(_) => return Ok(value),
                // The size of a string requires counting its characters.
                LiquidValue::Text(text) => self.budget.charge(text.len())?,
                _ => {}
            }
            let found = match step {
                PathStep::Name(name) => value.field(name),
                PathStep::Key(key) => match self.operand(key)? {
                    missing @ LiquidValue::Missing(_) => return Ok(missing),
                    key => value.at(&key),
                },
            };
            let Some(found) = found else { return self.missing(&root, &path.steps) };
            value = found;
        }
        Ok(value)
    }

    /// Returns a missing value that carries the full path, for error messages.
    fn missing(&mut self, root: &str, steps: &[PathStep]) -> Result<LiquidValue, RenderPartError> {
        let mut name = root.to_owned();
        for step in steps {
            name.push('.');
            match step {
                PathStep::Name(field) => name.push_str(field),
                PathStep::Key(key) => name.push_str(&self.operand(key)?.to_text()),
            }
        }
        Ok(LiquidValue::Missing(name.into()))
    }

    /// Applies a chain of filters. A missing value passes through unchanged, until `default` replaces it or it is
    /// printed.
    pub(super) fn filtered(&mut self, filtered: &FilteredExpression) -> Result<LiquidValue, RenderPartError> {
        let mut value = self.expression(&filtered.value)?;
        for call in &filtered.calls {
            self.budget.charge(0)?;
            value = match (&call.condition, call.filter.name) {
                (_, "default") => self.default(call, value)?,
                _ if matches!(value, LiquidValue::Missing(_)) => value,
                (Some((name, condition)), _) => self.items_where(name, condition, &value)?,
                _ => self.call(call, value)?,
            };
        }
        Ok(value)
    }

    fn call(&mut self, call: &FilterCall, value: LiquidValue) -> Result<LiquidValue, RenderPartError> {
        let mut arguments = Vec::with_capacity(call.arguments.len());
        for argument in &call.arguments {
            match self.expression(argument)? {
                missing @ LiquidValue::Missing(_) => return Ok(missing),
                argument => arguments.push(argument),
            }
        }
        let is_first_literal = matches!(call.arguments.first(), Some(LiquidExpression::Literal(LiquidValue::Text(_))));
        let input = FilterInput {
            value,
            arguments,
            is_first_literal,
            now: self.roots.now.as_ref(),
            message: self.roots.values.get("message"),
            prints_times: self.roots.prints_times,
            budget: &self.budget,
        };
        Ok(call.filter.run(input, self.is_html)?)
    }

    /// Implements `default`, which replaces a value that is missing, nil, false or empty.
    fn default(&mut self, call: &FilterCall, value: LiquidValue) -> Result<LiquidValue, RenderPartError> {
        let allows_false = match &call.allow_false {
            Some(allowed) => self.expression(allowed)?.is_truthy(),
            None => false,
        };
        let is_there = match value {
            LiquidValue::Bool(false) => allows_false,
            LiquidValue::Blank => false,
            _ => value.is_truthy() && !value.is_empty(),
        };
        match call.arguments.first() {
            _ if is_there => Ok(value),
            Some(argument) => self.expression(argument),
            None => Ok(LiquidValue::text("")),
        }
    }

    /// `where_exp`: the items for which a condition holds.
    fn items_where(
        &mut self,
        name: &Arc<str>,
        condition: &LiquidCondition,
        list: &LiquidValue,
    ) -> Result<LiquidValue, RenderPartError> {
        let items = self.items(list)?;
        let mut kept = Vec::new();
        for index in 0..items.len() {
            self.budget.step()?;
            let depth = self.scope.enter(items.iteration_variables(name, index));
            let holds = self.evaluate_condition(condition);
            self.scope.leave(depth);
            if holds? {
                kept.push(items.get(index));
            }
        }
        Ok(LiquidValue::list(kept))
    }

    /// Evaluates from left to right. `and` short-circuits on false, and `or` on true.
    pub(super) fn evaluate_condition(&mut self, condition: &LiquidCondition) -> Result<bool, RenderPartError> {
        let mut holds = false;
        for (joint, comparison) in &condition.comparisons {
            match joint {
                Connective::And if !holds => return Ok(false),
                Connective::Or if holds => return Ok(true),
                _ => holds = self.evaluate_comparison(comparison)?,
            }
        }
        Ok(holds)
    }

    fn evaluate_comparison(&mut self, comparison: &LiquidComparison) -> Result<bool, RenderPartError> {
        let left = self.expression(&comparison.left)?;
        let Some((operator, right)) = &comparison.right else { return Ok(left.is_truthy()) };
        let right = self.expression(right)?;
        self.budget.charge(left.weight() + right.weight())?;
        if let (ComparisonOperator::Contains, LiquidValue::List(items)) = (operator, &left) {
            self.budget.charge_each(items.len(), right.weight() / 8)?;
        }
        Ok(compare(*operator, &left, &right))
    }
}

/// Applies a comparison operator. Ordering comparisons are false for values that have no order.
fn compare(operator: ComparisonOperator, left: &LiquidValue, right: &LiquidValue) -> bool {
    match operator {
        ComparisonOperator::Equal => is_equal(left, right),
        ComparisonOperator::Unequal => !is_equal(left, right),
        ComparisonOperator::Contains => contains(left, right),
        ComparisonOperator::Less => order(left, right) == Some(Ordering::Less),
        ComparisonOperator::Greater => order(left, right) == Some(Ordering::Greater),
        ComparisonOperator::AtMost => order(left, right).is_some_and(Ordering::is_le),
        ComparisonOperator::AtLeast => order(left, right).is_some_and(Ordering::is_ge),
    }
}

/// Converts a value to the bound of a range. As in Liquid, a non-numeric value is 0.
fn range_bound(value: &LiquidValue) -> i64 {
    LiquidNumber::from_value(value).map_or(0, LiquidNumber::truncate)
}

/// Skips `traits` in a path, so that templates can write `customer.traits.name` as rules do.
fn skip_traits_prefix<'a>(root: &str, customer: &LiquidValue, steps: &'a [PathStep]) -> &'a [PathStep] {
    match steps {
        [PathStep::Name(name), rest @ ..]
            if root == "customer" && &**name == "traits" && customer.field(name).is_none() =>
        {
            rest
        }
        _ => steps,
    }
}
