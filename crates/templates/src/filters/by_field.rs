//! Filters that read one field of each list item, such as `where: "kind", "book"`. Without a value to compare with,
//! they test whether the field is set.

use super::{FilterInput, FilterResult, list};
use crate::html::plain;
use crate::number::{ArithmeticOperation, LiquidNumber};
use crate::order::is_equal;
use crate::render::budget::VALUE_BYTES;
use crate::value::LiquidValue;

pub(super) fn filter_where(input: &FilterInput<'_>) -> FilterResult {
    select_items(input, true)
}

pub(super) fn reject(input: &FilterInput<'_>) -> FilterResult {
    select_items(input, false)
}

fn select_items(input: &FilterInput<'_>, wanted: bool) -> FilterResult {
    let Some(matched) = match_items(input)? else { return Ok(LiquidValue::Nil) };
    Ok(LiquidValue::list(
        matched.into_iter().filter(|(_, is_match)| *is_match == wanted).map(|(item, _)| item).collect(),
    ))
}

pub(super) fn find(input: &FilterInput<'_>) -> FilterResult {
    let found = match_items(input)?.and_then(|matched| matched.into_iter().find(|(_, is_match)| *is_match));
    Ok(found.map_or_default(|(item, _)| item))
}

pub(super) fn find_index(input: &FilterInput<'_>) -> FilterResult {
    let found = match_items(input)?.and_then(|matched| matched.iter().position(|(_, is_match)| *is_match));
    Ok(found.map_or_default(LiquidValue::count))
}

pub(super) fn has(input: &FilterInput<'_>) -> FilterResult {
    let found = match_items(input)?.map(|matched| matched.iter().any(|(_, is_match)| *is_match));
    Ok(found.map_or_default(LiquidValue::Bool))
}

/// Returns each item with whether it matches the arguments, or `None` if some item cannot have fields.
fn match_items(input: &FilterInput<'_>) -> Result<Option<Vec<(LiquidValue, bool)>>, String> {
    let wanted = input.argument(1);
    let mut matched = Vec::new();
    for item in list::keyed_items(input, 0)? {
        let Some(field) = field(&item, input.argument(0))? else { return Ok(None) };
        let is_match = if wanted.is_nil() { field.is_truthy() } else { is_equal(&field, wanted) };
        matched.push((item, is_match));
    }
    Ok(Some(matched))
}

/// The field of each item.
pub(super) fn map(input: &FilterInput<'_>) -> FilterResult {
    let fields =
        list::keyed_items(input, 0)?.into_iter().map(|item| Ok(field(&item, input.argument(0))?.unwrap_or_default()));
    fields.collect::<Result<_, String>>().map(LiquidValue::list)
}

/// Sums the items, or one field of each.
pub(super) fn sum(input: &FilterInput<'_>) -> FilterResult {
    let mut sum = LiquidNumber::Integer(0);
    for item in list::keyed_items(input, VALUE_BYTES)? {
        let item = if input.arguments.is_empty() { item } else { field(&item, input.argument(0))?.unwrap_or_default() };
        sum = sum.compute(ArithmeticOperation::Plus, LiquidNumber::from_value(&item)?)?;
    }
    Ok(LiquidValue::Number(sum))
}

/// Returns a field of an item. As in Liquid, a string's fields are its substrings. Returns `None` for an item that
/// cannot have fields, such as nil.
fn field(item: &LiquidValue, name: &LiquidValue) -> Result<Option<LiquidValue>, String> {
    match item {
        LiquidValue::Map(fields) => Ok(Some(fields.get(&*plain(&name.to_text())).cloned().unwrap_or_default())),
        LiquidValue::Text(text) => {
            let is_there = !name.is_nil() && plain(text).contains(&*plain(&name.to_text()));
            Ok(Some(if is_there { name.clone() } else { LiquidValue::Nil }))
        }
        LiquidValue::Number(number) => Err(format!("the number `{number}` has no field `{}`", name.to_text())),
        _ => Ok(None),
    }
}
