//! Expressions to values, conditions to yes or no.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::filters::Input;
use crate::number::Number;
use crate::order::{contains, is_equal, order};
use crate::render::{Failure, Renderer};
use crate::syntax::condition::{Comparison, Condition, Joint, Operator};
use crate::syntax::expression::{Call, Expression, Filtered, Path, Step};
use crate::value::Value;

impl Renderer<'_, '_> {
    pub(super) fn expression(&mut self, expression: &Expression) -> Result<Value, Failure> {
        self.budget.work(0)?;
        match expression {
            Expression::Literal(value) => Ok(value.clone()),
            Expression::Path(path) => self.path(path),
            Expression::Range(ends) => {
                let first = self.operand(&ends.0)?;
                let last = self.operand(&ends.1)?;
                match (first, last) {
                    (missing @ Value::Missing(_), _) | (_, missing @ Value::Missing(_)) => Ok(missing),
                    (first, last) => Ok(Value::Range(end(&first), end(&last))),
                }
            }
        }
    }

    /// A value that is about to be read whole.
    pub(super) fn operand(&mut self, expression: &Expression) -> Result<Value, Failure> {
        let value = self.expression(expression)?;
        self.budget.each(1, value.weight())?;
        Ok(value)
    }

    fn path(&mut self, path: &Path) -> Result<Value, Failure> {
        self.budget.step()?;
        let root = match &path.root {
            Step::Name(name) => name.clone(),
            Step::Key(key) => match self.operand(key)? {
                missing @ Value::Missing(_) => return Ok(missing),
                key => key.to_text().into(),
            },
        };
        let name_bytes = |step: &Step| if let Step::Name(name) = step { 1 + name.len() } else { 1 };
        self.budget.each(1, root.len() + path.steps.iter().map(name_bytes).sum::<usize>())?;
        let mut steps = &path.steps[..];
        let mut value = match (self.scope.find(&root), self.roots.values.get(&*root)) {
            (Some(value), _) => value,
            (None, Some(value)) => {
                steps = past_traits(&root, value, steps);
                value.clone()
            }
            (None, None) => return Ok(Value::Missing(root)),
        };
        for step in steps {
            match &value {
                Value::Missing(_) => return Ok(value),
                // Its letters are counted.
                Value::Text(text) => self.budget.work(text.len())?,
                _ => {}
            }
            let found = match step {
                Step::Name(name) => value.field(name),
                Step::Key(key) => match self.operand(key)? {
                    missing @ Value::Missing(_) => return Ok(missing),
                    key => value.at(&key),
                },
            };
            let Some(found) = found else { return self.missing(&root, &path.steps) };
            value = found;
        }
        Ok(value)
    }

    /// The whole path, as an error says it.
    fn missing(&mut self, root: &str, steps: &[Step]) -> Result<Value, Failure> {
        let mut name = root.to_owned();
        for step in steps {
            name.push('.');
            match step {
                Step::Name(field) => name.push_str(field),
                Step::Key(key) => name.push_str(&self.operand(key)?.to_text()),
            }
        }
        Ok(Value::Missing(name.into()))
    }

    /// A missing value goes through filters as it is, up to `default` or to where it is printed.
    pub(super) fn filtered(&mut self, filtered: &Filtered) -> Result<Value, Failure> {
        let mut value = self.expression(&filtered.value)?;
        for call in &filtered.calls {
            self.budget.work(0)?;
            value = match (&call.condition, call.filter.name) {
                (_, "default") => self.default(call, value)?,
                _ if matches!(value, Value::Missing(_)) => value,
                (Some((name, condition)), _) => self.items_where(name, condition, &value)?,
                _ => self.call(call, value)?,
            };
        }
        Ok(value)
    }

    fn call(&mut self, call: &Call, value: Value) -> Result<Value, Failure> {
        let mut arguments = Vec::with_capacity(call.arguments.len());
        for argument in &call.arguments {
            match self.expression(argument)? {
                missing @ Value::Missing(_) => return Ok(missing),
                argument => arguments.push(argument),
            }
        }
        let is_first_literal = matches!(call.arguments.first(), Some(Expression::Literal(Value::Text(_))));
        let input = Input { value, arguments, is_first_literal, now: self.roots.now.as_ref(), budget: &self.budget };
        Ok(call.filter.run(input, self.is_html)?)
    }

    /// What stands for a value that is missing, nil, false or empty.
    fn default(&mut self, call: &Call, value: Value) -> Result<Value, Failure> {
        let allows_false = match &call.allow_false {
            Some(allowed) => self.expression(allowed)?.is_truthy(),
            None => false,
        };
        let is_there = match value {
            Value::Bool(false) => allows_false,
            Value::Blank => false,
            _ => value.is_truthy() && !value.is_empty(),
        };
        match call.arguments.first() {
            _ if is_there => Ok(value),
            Some(argument) => self.expression(argument),
            None => Ok(Value::text("")),
        }
    }

    /// `where_exp`: the items for which a condition holds.
    fn items_where(&mut self, name: &Arc<str>, condition: &Condition, list: &Value) -> Result<Value, Failure> {
        let items = self.items(list)?;
        let mut kept = Vec::new();
        for index in 0..items.len() {
            self.budget.step()?;
            let depth = self.scope.enter(items.turn(name, index));
            let holds = self.holds(condition);
            self.scope.leave(depth);
            if holds? {
                kept.push(items.get(index));
            }
        }
        Ok(Value::list(kept))
    }

    /// From the left, as far as it matters: `a and …` is decided by an `a` that is false, `a or …` by one that is true.
    pub(super) fn holds(&mut self, condition: &Condition) -> Result<bool, Failure> {
        let mut holds = false;
        for (joint, comparison) in &condition.comparisons {
            match joint {
                Joint::And if !holds => return Ok(false),
                Joint::Or if holds => return Ok(true),
                _ => holds = self.compares(comparison)?,
            }
        }
        Ok(holds)
    }

    fn compares(&mut self, comparison: &Comparison) -> Result<bool, Failure> {
        let left = self.expression(&comparison.left)?;
        let Some((operator, right)) = &comparison.right else { return Ok(left.is_truthy()) };
        let right = self.expression(right)?;
        self.budget.work(left.weight() + right.weight())?;
        if let (Operator::Contains, Value::List(items)) = (operator, &left) {
            self.budget.each(items.len(), right.weight() / 8)?;
        }
        Ok(compare(*operator, &left, &right))
    }
}

/// Values that have no order are neither more nor less.
fn compare(operator: Operator, left: &Value, right: &Value) -> bool {
    match operator {
        Operator::Equal => is_equal(left, right),
        Operator::Unequal => !is_equal(left, right),
        Operator::Contains => contains(left, right),
        Operator::Less => order(left, right) == Some(Ordering::Less),
        Operator::Greater => order(left, right) == Some(Ordering::Greater),
        Operator::AtMost => order(left, right).is_some_and(Ordering::is_le),
        Operator::AtLeast => order(left, right).is_some_and(Ordering::is_ge),
    }
}

/// An end of a range; what is no number is 0, as in Liquid.
fn end(value: &Value) -> i64 {
    Number::of(value).map_or(0, Number::cut)
}

/// Rules say `customer.traits.name`; templates may, too.
fn past_traits<'a>(root: &str, customer: &Value, steps: &'a [Step]) -> &'a [Step] {
    match steps {
        [Step::Name(name), rest @ ..]
            if root == "customer" && &**name == "traits" && customer.field(name).is_none() =>
        {
            rest
        }
        _ => steps,
    }
}
