//! Arithmetic filters.

use std::cmp::Ordering;

use super::{FilterInput, FilterResult};
use crate::number::{ArithmeticOperation, LiquidNumber};
use crate::value::LiquidValue;

/// The maximum number of decimal places that `round` keeps.
const PLACES_MAX: i64 = 20;

pub(super) fn plus(input: &FilterInput<'_>) -> FilterResult {
    compute(input, ArithmeticOperation::Plus)
}

pub(super) fn minus(input: &FilterInput<'_>) -> FilterResult {
    compute(input, ArithmeticOperation::Minus)
}

pub(super) fn times(input: &FilterInput<'_>) -> FilterResult {
    compute(input, ArithmeticOperation::Times)
}

pub(super) fn divided_by(input: &FilterInput<'_>) -> FilterResult {
    compute(input, ArithmeticOperation::DividedBy)
}

pub(super) fn modulo(input: &FilterInput<'_>) -> FilterResult {
    compute(input, ArithmeticOperation::Modulo)
}

fn compute(input: &FilterInput<'_>, operation: ArithmeticOperation) -> FilterResult {
    LiquidNumber::from_value(&input.value)?
        .compute(operation, LiquidNumber::from_value(input.argument(0))?)
        .map(LiquidValue::Number)
}

pub(super) fn at_least(input: &FilterInput<'_>) -> FilterResult {
    clamp(input, Ordering::Less)
}

pub(super) fn at_most(input: &FilterInput<'_>) -> FilterResult {
    clamp(input, Ordering::Greater)
}

/// Returns the input, or the bound in the argument if the input compares to it as `beyond`.
fn clamp(input: &FilterInput<'_>, beyond: Ordering) -> FilterResult {
    let number = LiquidNumber::from_value(&input.value)?;
    let bound = LiquidNumber::from_value(input.argument(0))?;
    Ok(LiquidValue::Number(if number.order(bound) == Some(beyond) { bound } else { number }))
}

pub(super) fn abs(input: &FilterInput<'_>) -> FilterResult {
    LiquidNumber::from_value(&input.value)?.abs().map(LiquidValue::Number)
}

pub(super) fn ceil(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::Number(LiquidNumber::from_value(&input.value)?.ceil()))
}

pub(super) fn floor(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::Number(LiquidNumber::from_value(&input.value)?.floor()))
}

pub(super) fn round(input: &FilterInput<'_>) -> FilterResult {
    let places = LiquidNumber::from_value(input.argument(0))?.truncate().clamp(0, PLACES_MAX);
    Ok(LiquidValue::Number(LiquidNumber::from_value(&input.value)?.rounded(u32::try_from(places).unwrap_or(0))))
}
