//! String filters. Other values are first converted to their printed form.

use unicode_segmentation::UnicodeSegmentation;

use super::{FilterInput, FilterResult, VALUE_BYTES_MAX, list, too_long};
use crate::number::LiquidNumber;
use crate::value::LiquidValue;

pub(super) fn append(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text() + &*input.argument(0).to_text()))
}

pub(super) fn prepend(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.argument(0).to_text() + &*input.value.to_text()))
}

/// Only the first letter changes: `McDonald` stays as it is.
pub(super) fn capitalize(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    Ok(LiquidValue::text(first.chain(letters).collect::<String>()))
}

pub(super) fn downcase(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().to_lowercase()))
}

pub(super) fn upcase(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().to_uppercase()))
}

pub(super) fn strip(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().trim()))
}

pub(super) fn lstrip(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().trim_start()))
}

pub(super) fn rstrip(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().trim_end()))
}

pub(super) fn strip_newlines(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().replace(['\r', '\n'], "")))
}

/// Implements `replace`, and also `remove`, whose replacement is empty.
pub(super) fn replace(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    let added = text.matches(&*from).count().saturating_mul(to.len());
    if added > VALUE_BYTES_MAX { Err(too_long()) } else { Ok(LiquidValue::text(text.replace(&*from, &to))) }
}

pub(super) fn replace_first(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    Ok(LiquidValue::text(text.replacen(&*from, &to, 1)))
}

pub(super) fn replace_last(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    let Some((before, after)) = text.rsplit_once(&*from) else { return Ok(input.value.clone()) };
    Ok(LiquidValue::text(format!("{before}{to}{after}")))
}

/// Splits at a separator: at any white space for `" "`, and into characters for `""`. Trailing empty items are dropped,
/// as in Liquid.
pub(super) fn split(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let at = input.argument(0).to_text();
    let part = |text: &str| input.budget.charge(0).map(|()| LiquidValue::text(text));
    let parts: Result<Vec<LiquidValue>, String> = match &*at {
        " " => text.split_whitespace().map(part).collect(),
        "" => text.split_inclusive(|_| true).map(part).collect(),
        at => text.split(at).map(part).collect(),
    };
    let mut parts = parts?;
    while parts.last().is_some_and(LiquidValue::is_empty) {
        parts.pop();
    }
    Ok(LiquidValue::list(parts))
}

/// Truncates to a number of characters, which includes the ellipsis.
pub(super) fn truncate(input: &FilterInput<'_>) -> FilterResult {
    let length = input.arguments.first().map_or(Ok(50), LiquidNumber::integer_from_value)?;
    let end = input.arguments.get(1).map_or("...".into(), LiquidValue::to_text);
    let text = input.value.to_text();
    let length = usize::try_from(length).unwrap_or(0);
    if text.graphemes(true).nth(length).is_none() {
        return Ok(input.value.clone());
    }
    let kept = length.saturating_sub(end.graphemes(true).count());
    Ok(LiquidValue::text(text.graphemes(true).take(kept).collect::<String>() + &*end))
}

pub(super) fn truncatewords(input: &FilterInput<'_>) -> FilterResult {
    let words = input.arguments.first().map_or(Ok(15), LiquidNumber::integer_from_value)?;
    let words = usize::try_from(words).unwrap_or(0).max(1);
    let end = input.arguments.get(1).map_or("...".into(), LiquidValue::to_text);
    let text = input.value.to_text();
    if text.split_whitespace().nth(words).is_none() {
        return Ok(input.value.clone());
    }
    Ok(LiquidValue::text(text.split_whitespace().take(words).collect::<Vec<_>>().join(" ") + &*end))
}

/// Returns a range of a string's characters or a list's items. A negative offset counts from the end.
pub(super) fn slice(input: &FilterInput<'_>) -> FilterResult {
    let start = LiquidNumber::integer_from_value(input.argument(0))?;
    let length = if input.argument(1).is_nil() { 1 } else { LiquidNumber::integer_from_value(input.argument(1))? };
    let window = |count: usize| {
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        let start = if start < 0 { count.saturating_add(start) } else { start };
        let length = if start < 0 { 0 } else { length };
        (usize::try_from(start).unwrap_or(0), usize::try_from(length).unwrap_or(0))
    };
    if matches!(input.value, LiquidValue::List(_) | LiquidValue::Range(..)) {
        let items = list::items(&input.value, input.budget)?;
        let (start, length) = window(items.len());
        return Ok(LiquidValue::list(items.into_iter().skip(start).take(length).collect()));
    }
    let text = input.value.to_text();
    let (start, length) = window(text.chars().count());
    Ok(LiquidValue::text(text.chars().skip(start).take(length).collect::<String>()))
}
