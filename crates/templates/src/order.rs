//! Which values are equal, and which comes first. Who wrote a text makes no difference.

use std::cmp::Ordering;

use crate::html::plain;
use crate::value::Value;

pub(crate) fn is_equal(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Empty | Value::Blank, Value::Empty | Value::Blank) => {
            std::mem::discriminant(left) == std::mem::discriminant(right)
        }
        (Value::Empty, other) | (other, Value::Empty) => other.is_empty(),
        (Value::Blank, other) | (other, Value::Blank) => other.is_blank(),
        (Value::Bool(left), Value::Bool(right)) => left == right,
        (Value::Number(left), Value::Number(right)) => left.order(*right) == Some(Ordering::Equal),
        (Value::Text(left), Value::Text(right)) => plain(left) == plain(right),
        (Value::List(left), Value::List(right)) => {
            left.len() == right.len() && left.iter().zip(&**right).all(|(left, right)| is_equal(left, right))
        }
        (Value::Map(left), Value::Map(right)) => {
            let same = |((name, value), (other, theirs))| name == other && is_equal(value, theirs);
            left.len() == right.len() && left.iter().zip(&**right).all(same)
        }
        (Value::Range(first, last), Value::Range(other, end)) => (first, last) == (other, end),
        _ => left.is_nil() && right.is_nil(),
    }
}

/// Of two numbers or two texts; other values have no order.
pub(crate) fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) => left.order(*right),
        (Value::Text(left), Value::Text(right)) => Some(plain(left).cmp(&plain(right))),
        _ => None,
    }
}

/// Whether a text has a part, a list an item, an object a field.
pub(crate) fn contains(whole: &Value, part: &Value) -> bool {
    match whole {
        _ if !part.is_truthy() => false,
        Value::Text(text) => plain(text).contains(&*plain(&part.to_text())),
        Value::List(items) => items.iter().any(|item| is_equal(item, part)),
        Value::Map(fields) => fields.contains_key(&*plain(&part.to_text())),
        Value::Range(first, last) => matches!(part, Value::Number(number) if
            number.rounded(0).order(*number) == Some(Ordering::Equal) && (*first..=*last).contains(&number.cut())),
        _ => false,
    }
}
