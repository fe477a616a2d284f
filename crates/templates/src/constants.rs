//! What can be computed without a customer is computed when a set is published. What fails then would fail for everybody.

use crate::fault::Fault;
use crate::filters::Input;
use crate::number::Number;
use crate::order::order;
use crate::render::budget::Budget;
use crate::syntax::condition::{Comparison, Operator};
use crate::syntax::expression::{Call, Filtered};
use crate::syntax::node::Body;
use crate::syntax::walk::{Seen, walk};
use crate::value::Value;

/// Filters that take any number, so that an error over 0 is one of their arguments.
const TAKE_NUMBERS: [&str; 13] = [
    "at_least",
    "at_most",
    "concat",
    "date",
    "divided_by",
    "minus",
    "modulo",
    "money",
    "plus",
    "round",
    "slice",
    "times",
    "truncate",
];

/// The work that each byte of a source pays for, so that publishing takes time in proportion to the documents.
const WORK_PER_SOURCE_BYTE: usize = 256;

/// What would take too long is left to rendering.
pub(crate) fn check(body: &Body, source_bytes: usize, is_html: bool, faults: &mut Vec<Fault>) {
    let budget = Budget::new(source_bytes * WORK_PER_SOURCE_BYTE);
    walk(body, &mut |seen| match seen {
        Seen::Filtered(value) => {
            faults.extend(check_filtered(value, is_html, &budget).err().filter(|_| !budget.is_exhausted()));
        }
        Seen::Comparison(comparison) => faults.extend(check_comparison(comparison).err()),
        _ => {}
    });
}

fn check_filtered(value: &Filtered, is_html: bool, budget: &Budget) -> Result<(), Fault> {
    let mut known = value.value.literal().cloned();
    for call in &value.calls {
        let literals: Option<Vec<Value>> = call.arguments.iter().map(|argument| argument.literal().cloned()).collect();
        let Some(arguments) = literals.filter(|_| !["default", "where_exp"].contains(&call.filter.name)) else {
            known = None;
            continue;
        };
        known = match known {
            Some(value) => Some(run(call, value, arguments, is_html, budget)?),
            None if TAKE_NUMBERS.contains(&call.filter.name) => {
                run(call, Value::Number(Number::Whole(0)), arguments, is_html, budget)?;
                None
            }
            None => None,
        };
    }
    Ok(())
}

fn run(call: &Call, value: Value, arguments: Vec<Value>, is_html: bool, budget: &Budget) -> Result<Value, Fault> {
    let some_time = Value::text("2000-01-01T00:00:00Z");
    let is_first_literal = matches!(arguments.first(), Some(Value::Text(_)));
    let input = Input { value, arguments, is_first_literal, now: Some(&some_time), budget };
    call.filter.run(input, is_html).map_err(|reason| Fault::new(call.at, reason))
}

/// A text is neither more nor less than a number.
fn check_comparison(comparison: &Comparison) -> Result<(), Fault> {
    let Some((operator, right)) = &comparison.right else { return Ok(()) };
    let is_order = !matches!(operator, Operator::Equal | Operator::Unequal | Operator::Contains);
    let Some((left, right)) = comparison.left.literal().zip(right.literal()).filter(|_| is_order) else {
        return Ok(());
    };
    let have_kinds = matches!((left, right), (Value::Text(_), Value::Number(_)) | (Value::Number(_), Value::Text(_)));
    if have_kinds && order(left, right).is_none() {
        let reason = format!(
            "`{}` and `{}` cannot be compared: one is a string and the other is a number",
            left.to_text(),
            right.to_text()
        );
        return Err(Fault::new(comparison.at, reason));
    }
    Ok(())
}
