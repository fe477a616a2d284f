//! Evaluates the constant parts of a template at publish. An error there would occur for every customer.

use crate::error::LiquidError;
use crate::filters::FilterInput;
use crate::number::LiquidNumber;
use crate::order::order;
use crate::render::budget::RenderBudget;
use crate::syntax::condition::{ComparisonOperator, LiquidComparison};
use crate::syntax::expression::{FilterCall, FilteredExpression};
use crate::syntax::node::LiquidBody;
use crate::syntax::walk::{SyntaxItem, walk};
use crate::value::LiquidValue;

/// Filters that accept any number as input. If one fails for the input 0, its arguments must be wrong.
const NUMERIC_FILTERS: [&str; 16] = [
    "at_least",
    "at_most",
    "concat",
    "date",
    "divided_by",
    "local_date",
    "local_money",
    "local_number",
    "minus",
    "modulo",
    "money",
    "plus",
    "round",
    "slice",
    "times",
    "truncate",
];

/// The work allowed per byte of source, so that publishing takes time in proportion to the size of the documents.
const WORK_PER_SOURCE_BYTE: usize = 256;

/// Reports constant expressions that fail. Those that exceed the budget are left to rendering.
pub(crate) fn check(body: &LiquidBody, source_bytes: usize, is_html: bool, errors: &mut Vec<LiquidError>) {
    let budget = RenderBudget::new(source_bytes * WORK_PER_SOURCE_BYTE);
    walk(body, &mut |seen| match seen {
        SyntaxItem::Filtered(value) => {
            errors.extend(check_filtered(value, is_html, &budget).err().filter(|_| !budget.is_exhausted()));
        }
        SyntaxItem::Comparison(comparison) => errors.extend(check_comparison(comparison).err()),
        _ => {}
    });
}

fn check_filtered(value: &FilteredExpression, is_html: bool, budget: &RenderBudget) -> Result<(), LiquidError> {
    let mut known = value.value.literal().cloned();
    for call in &value.calls {
        let literals: Option<Vec<LiquidValue>> =
            call.arguments.iter().map(|argument| argument.literal().cloned()).collect();
        let Some(arguments) = literals.filter(|_| !["default", "where_exp"].contains(&call.filter.name)) else {
            known = None;
            continue;
        };
        known = match known {
            Some(value) => Some(run(call, value, arguments, is_html, budget)?),
            None if NUMERIC_FILTERS.contains(&call.filter.name) => {
                run(call, LiquidValue::Number(LiquidNumber::Integer(0)), arguments, is_html, budget)?;
                None
            }
            None => None,
        };
    }
    Ok(())
}

fn run(
    call: &FilterCall,
    value: LiquidValue,
    arguments: Vec<LiquidValue>,
    is_html: bool,
    budget: &RenderBudget,
) -> Result<LiquidValue, LiquidError> {
    let some_time = LiquidValue::text("2000-01-01T00:00:00Z");
    let is_first_literal = matches!(arguments.first(), Some(LiquidValue::Text(_)));
    let input = FilterInput {
        value,
        arguments,
        is_first_literal,
        now: Some(&some_time),
        message: None,
        prints_times: false,
        budget,
    };
    call.filter.run(input, is_html).map_err(|reason| LiquidError::new(call.at, reason))
}

/// Rejects an ordering comparison between a string and a number.
fn check_comparison(comparison: &LiquidComparison) -> Result<(), LiquidError> {
    let Some((operator, right)) = &comparison.right else { return Ok(()) };
    let is_order =
        !matches!(operator, ComparisonOperator::Equal | ComparisonOperator::Unequal | ComparisonOperator::Contains);
    let Some((left, right)) = comparison.left.literal().zip(right.literal()).filter(|_| is_order) else {
        return Ok(());
    };
    let have_kinds = matches!(
        (left, right),
        (LiquidValue::Text(_), LiquidValue::Number(_)) | (LiquidValue::Number(_), LiquidValue::Text(_))
    );
    if have_kinds && order(left, right).is_none() {
        let reason = format!(
            "`{}` and `{}` cannot be compared: one is a string and the other is a number",
            left.to_text(),
            right.to_text()
        );
        return Err(LiquidError::new(comparison.at, reason));
    }
    Ok(())
}
