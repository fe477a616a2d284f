//! Filters of lists. Anything else counts as a list with one item, nil as one with none.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::{Input, Made, VALUE_BYTES_MAX, too_long};
use crate::html::plain;
use crate::number::Number;
use crate::order::order;
use crate::render::budget::{Budget, VALUE_BYTES};
use crate::value::{Value, pair, range_length};

/// What copying an item of an existing list costs.
const ITEM_BYTES: usize = 8;

/// What sorting an item, or looking it up among the others, costs besides its bytes.
const ORDERING_BYTES: usize = 32;

/// The items of a value, including those of lists inside it.
pub(super) fn items(value: &Value, budget: &Budget) -> Result<Vec<Value>, String> {
    let mut items = Vec::new();
    flatten(value, budget, &mut items)?;
    Ok(items)
}

/// The items of a filter that reads its arguments again for each of them, and does `item_bytes` of other work.
pub(super) fn keyed_items(input: &Input<'_>, item_bytes: usize) -> Result<Vec<Value>, String> {
    let items = items(&input.value, input.budget)?;
    input.budget.each(items.len(), item_bytes + input.arguments_weight() / 4)?;
    Ok(items)
}

fn flatten(value: &Value, budget: &Budget, items: &mut Vec<Value>) -> Result<(), String> {
    match value {
        Value::List(list) => {
            budget.each(list.len(), ITEM_BYTES)?;
            for item in list.iter() {
                if let Value::List(_) = item { flatten(item, budget, items)? } else { items.push(item.clone()) }
            }
        }
        Value::Range(first, last) => {
            let length = range_length(*first, *last);
            if length > VALUE_BYTES_MAX {
                return Err(too_long());
            }
            budget.each(length, VALUE_BYTES)?;
            items.extend((*first..=*last).map(|number| Value::Number(Number::Whole(number))));
        }
        Value::Nil | Value::Missing(_) | Value::Empty | Value::Blank => {}
        other => items.push(other.clone()),
    }
    Ok(())
}

pub(super) fn as_is(input: &Input<'_>) -> Made {
    Ok(input.value.clone())
}

pub(super) fn join(input: &Input<'_>) -> Made {
    let between = input.arguments.first().map_or(" ".into(), Value::to_text);
    let items = items(&input.value, input.budget)?;
    if items.len().saturating_mul(between.len()) > VALUE_BYTES_MAX {
        return Err(too_long());
    }
    Ok(Value::text(items.iter().map(Value::to_text).collect::<Vec<_>>().join(&between)))
}

/// Of a text, its first letter.
pub(super) fn first(input: &Input<'_>) -> Made {
    Ok(match &input.value {
        Value::Text(text) => Value::text(text.chars().next().map(String::from).unwrap_or_default()),
        Value::Map(fields) => fields.iter().next().map(pair).unwrap_or_default(),
        value => value.field("first").unwrap_or_default(),
    })
}

pub(super) fn last(input: &Input<'_>) -> Made {
    Ok(match &input.value {
        Value::Text(text) => Value::text(text.chars().next_back().map(String::from).unwrap_or_default()),
        Value::Map(_) => Value::Nil,
        value => value.field("last").unwrap_or_default(),
    })
}

pub(super) fn size(input: &Input<'_>) -> Made {
    Ok(match &input.value {
        Value::Map(fields) => Value::count(fields.len()),
        Value::List(_) | Value::Range(..) => input.value.field("size").unwrap_or_default(),
        value => Value::count(value.to_text().chars().count()),
    })
}

pub(super) fn reverse(input: &Input<'_>) -> Made {
    items(&input.value, input.budget).map(|items| Value::list(items.into_iter().rev().collect()))
}

pub(super) fn concat(input: &Input<'_>) -> Made {
    let other = input.argument(0);
    if !matches!(other, Value::List(_) | Value::Range(..)) {
        return Err(format!("`concat` takes a list, not `{}`", other.to_text()));
    }
    let mut items = items(&input.value, input.budget)?;
    flatten(other, input.budget, &mut items)?;
    Ok(Value::list(items))
}

/// Without those that are nil, or whose field is.
pub(super) fn compact(input: &Input<'_>) -> Made {
    let mut items = keyed_items(input, 0)?;
    items.retain(|item| !key(item, input).is_nil());
    Ok(Value::list(items))
}

/// Without those that were there before, or whose field was.
pub(super) fn uniq(input: &Input<'_>) -> Made {
    let mut items = keyed_items(input, ORDERING_BYTES)?;
    let mut seen = BTreeSet::new();
    items.retain(|item| {
        let key = key(item, input);
        let written = match &key {
            Value::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
            key => key.to_json(),
        };
        seen.insert(written)
    });
    Ok(Value::list(items))
}

/// Numbers before texts, and both before nil.
pub(super) fn sort(input: &Input<'_>) -> Made {
    let items = keyed_items(input, ORDERING_BYTES)?;
    // Markup is removed once, not for each comparison.
    let plain_key = |item: &Value| match key(item, input) {
        Value::Text(text) => Value::text(plain(&text)),
        key => key,
    };
    let mut keyed: Vec<(Value, Value)> = items.into_iter().map(|item| (plain_key(&item), item)).collect();
    let has_order = |(key, _): &(Value, Value)| rank(key).is_some();
    if let Some((key, _)) = keyed.iter().find(|keyed| !has_order(keyed)).filter(|_| keyed.len() > 1) {
        let advice = "name a field that is a number or a string, such as `sort: \"price\"`";
        return Err(format!("`{}` cannot be sorted: {advice}", key.to_text()));
    }
    keyed.sort_by(|(left, _), (right, _)| match (left, right) {
        (Value::Text(left), Value::Text(right)) => left.cmp(right),
        _ => rank(left).cmp(&rank(right)).then_with(|| order(left, right).unwrap_or(Ordering::Equal)),
    });
    Ok(Value::list(keyed.into_iter().map(|(_, item)| item).collect()))
}

/// The kinds of values that have an order, one after the other. What is no number, such as the result of a faulty sensor, is last.
fn rank(value: &Value) -> Option<u8> {
    match value {
        Value::Number(number) if number.value().is_nan() => Some(3),
        Value::Number(_) => Some(0),
        Value::Text(_) => Some(1),
        Value::Nil | Value::Missing(_) => Some(2),
        _ => None,
    }
}

/// Upper and lower case are alike.
pub(super) fn sort_natural(input: &Input<'_>) -> Made {
    let mut items = keyed_items(input, ORDERING_BYTES)?;
    items.sort_by_cached_key(|item| {
        let key = key(item, input);
        (key.is_nil(), plain(&key.to_text()).to_lowercase())
    });
    Ok(Value::list(items))
}

/// The field of an item that the first argument names, or the item itself.
fn key(item: &Value, input: &Input<'_>) -> Value {
    match input.argument(0) {
        Value::Nil => item.clone(),
        name => item.at(name).unwrap_or_default(),
    }
}
