//! Filters that compute.

use std::cmp::Ordering;

use super::{Input, Made};
use crate::number::{Number, Operation};
use crate::value::Value;

/// What has more places than this is rounded to them.
const PLACES_MAX: i64 = 20;

pub(super) fn plus(input: &Input<'_>) -> Made {
    compute(input, Operation::Plus)
}

pub(super) fn minus(input: &Input<'_>) -> Made {
    compute(input, Operation::Minus)
}

pub(super) fn times(input: &Input<'_>) -> Made {
    compute(input, Operation::Times)
}

pub(super) fn divided_by(input: &Input<'_>) -> Made {
    compute(input, Operation::DividedBy)
}

pub(super) fn modulo(input: &Input<'_>) -> Made {
    compute(input, Operation::Modulo)
}

fn compute(input: &Input<'_>, operation: Operation) -> Made {
    Number::of(&input.value)?.compute(operation, Number::of(input.argument(0))?).map(Value::Number)
}

pub(super) fn at_least(input: &Input<'_>) -> Made {
    unless(input, Ordering::Less)
}

pub(super) fn at_most(input: &Input<'_>) -> Made {
    unless(input, Ordering::Greater)
}

/// The number, or the bound if it is beyond it.
fn unless(input: &Input<'_>, beyond: Ordering) -> Made {
    let number = Number::of(&input.value)?;
    let bound = Number::of(input.argument(0))?;
    Ok(Value::Number(if number.order(bound) == Some(beyond) { bound } else { number }))
}

pub(super) fn abs(input: &Input<'_>) -> Made {
    Number::of(&input.value)?.abs().map(Value::Number)
}

pub(super) fn ceil(input: &Input<'_>) -> Made {
    Ok(Value::Number(Number::of(&input.value)?.ceil()))
}

pub(super) fn floor(input: &Input<'_>) -> Made {
    Ok(Value::Number(Number::of(&input.value)?.floor()))
}

pub(super) fn round(input: &Input<'_>) -> Made {
    let places = Number::of(input.argument(0))?.cut().clamp(0, PLACES_MAX);
    Ok(Value::Number(Number::of(&input.value)?.rounded(u32::try_from(places).unwrap_or(0))))
}
