//! Filters of lists. Anything else counts as a list with one item, nil as one with none.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::{FilterInput, FilterResult, VALUE_BYTES_MAX, too_long};
use crate::html::plain;
use crate::number::LiquidNumber;
use crate::order::order;
use crate::render::budget::{RenderBudget, VALUE_BYTES};
use crate::value::{LiquidValue, pair, range_length};

/// What copying an item of an existing list costs.
const ITEM_BYTES: usize = 8;

/// What sorting an item, or looking it up among the others, costs besides its bytes.
const ORDERING_BYTES: usize = 32;

/// The items of a value, including those of lists inside it.
pub(super) fn items(value: &LiquidValue, budget: &RenderBudget) -> Result<Vec<LiquidValue>, String> {
    let mut items = Vec::new();
    flatten(value, budget, &mut items)?;
    Ok(items)
}

/// The items of a filter that reads its arguments again for each of them, and does `item_bytes` of other work.
pub(super) fn keyed_items(input: &FilterInput<'_>, item_bytes: usize) -> Result<Vec<LiquidValue>, String> {
    let items = items(&input.value, input.budget)?;
    input.budget.charge_each(items.len(), item_bytes + input.arguments_weight() / 4)?;
    Ok(items)
}

fn flatten(value: &LiquidValue, budget: &RenderBudget, items: &mut Vec<LiquidValue>) -> Result<(), String> {
    match value {
        LiquidValue::List(list) => {
            budget.charge_each(list.len(), ITEM_BYTES)?;
            for item in list.iter() {
                if let LiquidValue::List(_) = item { flatten(item, budget, items)? } else { items.push(item.clone()) }
            }
        }
        LiquidValue::Range(first, last) => {
            let length = range_length(*first, *last);
            if length > VALUE_BYTES_MAX {
                return Err(too_long());
            }
            budget.charge_each(length, VALUE_BYTES)?;
            items.extend((*first..=*last).map(|number| LiquidValue::Number(LiquidNumber::Integer(number))));
        }
        LiquidValue::Nil | LiquidValue::Missing(_) | LiquidValue::Empty | LiquidValue::Blank => {}
        other => items.push(other.clone()),
    }
    Ok(())
}

pub(super) fn identity(input: &FilterInput<'_>) -> FilterResult {
    Ok(input.value.clone())
}

pub(super) fn join(input: &FilterInput<'_>) -> FilterResult {
    let between = input.arguments.first().map_or(" ".into(), LiquidValue::to_text);
    let items = items(&input.value, input.budget)?;
    if items.len().saturating_mul(between.len()) > VALUE_BYTES_MAX {
        return Err(too_long());
    }
    Ok(LiquidValue::text(items.iter().map(LiquidValue::to_text).collect::<Vec<_>>().join(&between)))
}

/// Returns the first item of a list, or the first character of a string.
pub(super) fn first(input: &FilterInput<'_>) -> FilterResult {
    Ok(match &input.value {
        LiquidValue::Text(text) => LiquidValue::text(text.chars().next().map_or_default(String::from)),
        LiquidValue::Map(fields) => fields.iter().next().map_or_default(|(name, value)| pair(name, value)),
        value => value.field("first").unwrap_or_default(),
    })
}

pub(super) fn last(input: &FilterInput<'_>) -> FilterResult {
    Ok(match &input.value {
        LiquidValue::Text(text) => LiquidValue::text(text.chars().next_back().map_or_default(String::from)),
        LiquidValue::Map(_) => LiquidValue::Nil,
        value => value.field("last").unwrap_or_default(),
    })
}

pub(super) fn size(input: &FilterInput<'_>) -> FilterResult {
    Ok(match &input.value {
        LiquidValue::Map(fields) => LiquidValue::count(fields.len()),
        LiquidValue::List(_) | LiquidValue::Range(..) => input.value.field("size").unwrap_or_default(),
        value => LiquidValue::count(value.to_text().chars().count()),
    })
}

pub(super) fn reverse(input: &FilterInput<'_>) -> FilterResult {
    items(&input.value, input.budget).map(|items| LiquidValue::list(items.into_iter().rev().collect()))
}

pub(super) fn concat(input: &FilterInput<'_>) -> FilterResult {
    let other = input.argument(0);
    if !matches!(other, LiquidValue::List(_) | LiquidValue::Range(..)) {
        return Err(format!("`concat` takes a list, not `{}`", other.to_text()));
    }
    let mut items = items(&input.value, input.budget)?;
    flatten(other, input.budget, &mut items)?;
    Ok(LiquidValue::list(items))
}

/// Removes the items that are nil, or whose given field is nil.
pub(super) fn compact(input: &FilterInput<'_>) -> FilterResult {
    let mut items = keyed_items(input, 0)?;
    items.retain(|item| !key(item, input).is_nil());
    Ok(LiquidValue::list(items))
}

/// Removes duplicates, comparing whole items or the given field.
pub(super) fn uniq(input: &FilterInput<'_>) -> FilterResult {
    let mut items = keyed_items(input, ORDERING_BYTES)?;
    let mut seen = BTreeSet::new();
    items.retain(|item| {
        let key = key(item, input);
        let written = match &key {
            LiquidValue::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
            key => key.to_json(),
        };
        seen.insert(written)
    });
    Ok(LiquidValue::list(items))
}

/// Sorts numbers first, then strings, then nil.
pub(super) fn sort(input: &FilterInput<'_>) -> FilterResult {
    let items = keyed_items(input, ORDERING_BYTES)?;
    // Markup is removed once, not for each comparison.
    let plain_key = |item: &LiquidValue| match key(item, input) {
        LiquidValue::Text(text) => LiquidValue::text(plain(&text)),
        key => key,
    };
    let mut keyed: Vec<(LiquidValue, LiquidValue)> = items.into_iter().map(|item| (plain_key(&item), item)).collect();
    let has_order = |(key, _): &(LiquidValue, LiquidValue)| rank(key).is_some();
    if let Some((key, _)) = keyed.iter().find(|keyed| !has_order(keyed)).filter(|_| keyed.len() > 1) {
        let advice = "name a field that is a number or a string, such as `sort: \"price\"`";
        return Err(format!("`{}` cannot be sorted: {advice}", key.to_text()));
    }
    keyed.sort_by(|(left, _), (right, _)| match (left, right) {
        (LiquidValue::Text(left), LiquidValue::Text(right)) => left.cmp(right),
        _ => rank(left).cmp(&rank(right)).then_with(|| order(left, right).unwrap_or(Ordering::Equal)),
    });
    Ok(LiquidValue::list(keyed.into_iter().map(|(_, item)| item).collect()))
}

/// Returns the sort rank of a value's type, or `None` if it cannot be sorted. NaN comes last.
fn rank(value: &LiquidValue) -> Option<u8> {
    match value {
        LiquidValue::Number(number) if number.to_f64().is_nan() => Some(3),
        LiquidValue::Number(_) => Some(0),
        LiquidValue::Text(_) => Some(1),
        LiquidValue::Nil | LiquidValue::Missing(_) => Some(2),
        _ => None,
    }
}

/// Sorts case-insensitively.
pub(super) fn sort_natural(input: &FilterInput<'_>) -> FilterResult {
    let mut items = keyed_items(input, ORDERING_BYTES)?;
    items.sort_by_cached_key(|item| {
        let key = key(item, input);
        (key.is_nil(), plain(&key.to_text()).to_lowercase())
    });
    Ok(LiquidValue::list(items))
}

/// The field of an item that the first argument names, or the item itself.
fn key(item: &LiquidValue, input: &FilterInput<'_>) -> LiquidValue {
    match input.argument(0) {
        LiquidValue::Nil => item.clone(),
        name => item.at(name).unwrap_or_default(),
    }
}
