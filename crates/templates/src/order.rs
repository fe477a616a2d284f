//! Equality and ordering of Liquid values. Strings compare the same whether or not they are marked as HTML markup.

use std::cmp::Ordering;

use crate::html::plain;
use crate::value::LiquidValue;

pub(crate) fn is_equal(left: &LiquidValue, right: &LiquidValue) -> bool {
    match (left, right) {
        (LiquidValue::Empty | LiquidValue::Blank, LiquidValue::Empty | LiquidValue::Blank) => {
            std::mem::discriminant(left) == std::mem::discriminant(right)
        }
        (LiquidValue::Empty, other) | (other, LiquidValue::Empty) => other.is_empty(),
        (LiquidValue::Blank, other) | (other, LiquidValue::Blank) => other.is_blank(),
        (LiquidValue::Bool(left), LiquidValue::Bool(right)) => left == right,
        (LiquidValue::Number(left), LiquidValue::Number(right)) => left.order(*right) == Some(Ordering::Equal),
        (LiquidValue::Text(left), LiquidValue::Text(right)) => plain(left) == plain(right),
        (LiquidValue::List(left), LiquidValue::List(right)) => {
            left.len() == right.len() && left.iter().zip(&**right).all(|(left, right)| is_equal(left, right))
        }
        (LiquidValue::Map(left), LiquidValue::Map(right)) => {
            let same = |((name, value), (other, theirs))| name == other && is_equal(value, theirs);
            left.len() == right.len() && left.iter().zip(&**right).all(same)
        }
        (LiquidValue::Range(first, last), LiquidValue::Range(other, end)) => (first, last) == (other, end),
        _ => left.is_nil() && right.is_nil(),
    }
}

/// Compares two numbers or two strings. Other values have no order.
pub(crate) fn order(left: &LiquidValue, right: &LiquidValue) -> Option<Ordering> {
    match (left, right) {
        (LiquidValue::Number(left), LiquidValue::Number(right)) => left.order(*right),
        (LiquidValue::Text(left), LiquidValue::Text(right)) => Some(plain(left).cmp(&plain(right))),
        _ => None,
    }
}

/// Whether a string contains a substring, a list an item, or an object a field.
pub(crate) fn contains(whole: &LiquidValue, part: &LiquidValue) -> bool {
    match whole {
        _ if !part.is_truthy() => false,
        LiquidValue::Text(text) => plain(text).contains(&*plain(&part.to_text())),
        LiquidValue::List(items) => items.iter().any(|item| is_equal(item, part)),
        LiquidValue::Map(fields) => fields.contains_key(&*plain(&part.to_text())),
        LiquidValue::Range(first, last) => matches!(part, LiquidValue::Number(number) if
            number.rounded(0).order(*number) == Some(Ordering::Equal) && (*first..=*last).contains(&number.truncate())),
        _ => false,
    }
}
