//! Filters that look at one field of each item: `where: "kind", "book"`. Without a value the field only has to be there.

use super::{Input, Made, list};
use crate::html::plain;
use crate::number::{Number, Operation};
use crate::order::is_equal;
use crate::render::budget::VALUE_BYTES;
use crate::value::Value;

pub(super) fn filter_where(input: &Input<'_>) -> Made {
    kept(input, true)
}

pub(super) fn reject(input: &Input<'_>) -> Made {
    kept(input, false)
}

fn kept(input: &Input<'_>, wanted: bool) -> Made {
    let Some(judged) = judged(input)? else { return Ok(Value::Nil) };
    Ok(Value::list(judged.into_iter().filter(|(_, fits)| *fits == wanted).map(|(item, _)| item).collect()))
}

pub(super) fn find(input: &Input<'_>) -> Made {
    let found = judged(input)?.and_then(|judged| judged.into_iter().find(|(_, fits)| *fits));
    Ok(found.map(|(item, _)| item).unwrap_or_default())
}

pub(super) fn find_index(input: &Input<'_>) -> Made {
    let found = judged(input)?.and_then(|judged| judged.iter().position(|(_, fits)| *fits));
    Ok(found.map(Value::count).unwrap_or_default())
}

pub(super) fn has(input: &Input<'_>) -> Made {
    let found = judged(input)?.map(|judged| judged.iter().any(|(_, fits)| *fits));
    Ok(found.map(Value::Bool).unwrap_or_default())
}

/// Each item, and whether it is one of those that are asked for. Nothing, if there is an item that can have no fields.
fn judged(input: &Input<'_>) -> Result<Option<Vec<(Value, bool)>>, String> {
    let wanted = input.argument(1);
    let mut judged = Vec::new();
    for item in list::keyed_items(input, 0)? {
        let Some(field) = field(&item, input.argument(0))? else { return Ok(None) };
        let fits = if wanted.is_nil() { field.is_truthy() } else { is_equal(&field, wanted) };
        judged.push((item, fits));
    }
    Ok(Some(judged))
}

/// The field of each item.
pub(super) fn map(input: &Input<'_>) -> Made {
    let fields =
        list::keyed_items(input, 0)?.into_iter().map(|item| Ok(field(&item, input.argument(0))?.unwrap_or_default()));
    fields.collect::<Result<_, String>>().map(Value::list)
}

/// Of the items, or of one field of theirs.
pub(super) fn sum(input: &Input<'_>) -> Made {
    let mut sum = Number::Whole(0);
    for item in list::keyed_items(input, VALUE_BYTES)? {
        let item = if input.arguments.is_empty() { item } else { field(&item, input.argument(0))?.unwrap_or_default() };
        sum = sum.compute(Operation::Plus, Number::of(&item)?)?;
    }
    Ok(Value::Number(sum))
}

/// What an item has under a name. As in Liquid, a text has what it contains; nil has nothing, not even fields.
fn field(item: &Value, name: &Value) -> Result<Option<Value>, String> {
    match item {
        Value::Map(fields) => Ok(Some(fields.get(&*plain(&name.to_text())).cloned().unwrap_or_default())),
        Value::Text(text) => {
            let is_there = !name.is_nil() && plain(text).contains(&*plain(&name.to_text()));
            Ok(Some(if is_there { name.clone() } else { Value::Nil }))
        }
        Value::Number(number) => Err(format!("the number `{number}` has no field `{}`", name.to_text())),
        _ => Ok(None),
    }
}
