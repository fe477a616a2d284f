//! Filters of texts. Whatever is no text is taken as it prints.

use unicode_segmentation::UnicodeSegmentation;

use super::{Input, Made, VALUE_BYTES_MAX, list, too_long};
use crate::number::Number;
use crate::value::Value;

pub(super) fn append(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text() + &*input.argument(0).to_text()))
}

pub(super) fn prepend(input: &Input<'_>) -> Made {
    Ok(Value::text(input.argument(0).to_text() + &*input.value.to_text()))
}

/// Only the first letter changes: `McDonald` stays as it is.
pub(super) fn capitalize(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    Ok(Value::text(first.chain(letters).collect::<String>()))
}

pub(super) fn downcase(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().to_lowercase()))
}

pub(super) fn upcase(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().to_uppercase()))
}

pub(super) fn strip(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().trim()))
}

pub(super) fn lstrip(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().trim_start()))
}

pub(super) fn rstrip(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().trim_end()))
}

pub(super) fn strip_newlines(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().replace(['\r', '\n'], "")))
}

/// Also `remove`, which puts nothing there.
pub(super) fn replace(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    let added = text.matches(&*from).count().saturating_mul(to.len());
    if added > VALUE_BYTES_MAX { Err(too_long()) } else { Ok(Value::text(text.replace(&*from, &to))) }
}

pub(super) fn replace_first(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    Ok(Value::text(text.replacen(&*from, &to, 1)))
}

pub(super) fn replace_last(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let from = input.argument(0).to_text();
    let to = input.argument(1).to_text();
    let Some((before, after)) = text.rsplit_once(&*from) else { return Ok(input.value.clone()) };
    Ok(Value::text(format!("{before}{to}{after}")))
}

/// At white space for `" "`, into letters for `""`. What is empty at the end is left out, as in Liquid.
pub(super) fn split(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let at = input.argument(0).to_text();
    let part = |text: &str| input.budget.work(0).map(|()| Value::text(text));
    let parts: Result<Vec<Value>, String> = match &*at {
        " " => text.split_whitespace().map(part).collect(),
        "" => text.split_inclusive(|_| true).map(part).collect(),
        at => text.split(at).map(part).collect(),
    };
    let mut parts = parts?;
    while parts.last().is_some_and(Value::is_empty) {
        parts.pop();
    }
    Ok(Value::list(parts))
}

/// To so many letters, with what is put at the end.
pub(super) fn truncate(input: &Input<'_>) -> Made {
    let length = input.arguments.first().map_or(Ok(50), Number::whole)?;
    let end = input.arguments.get(1).map_or("...".into(), Value::to_text);
    let text = input.value.to_text();
    let length = usize::try_from(length).unwrap_or(0);
    if text.graphemes(true).nth(length).is_none() {
        return Ok(input.value.clone());
    }
    let kept = length.saturating_sub(end.graphemes(true).count());
    Ok(Value::text(text.graphemes(true).take(kept).collect::<String>() + &*end))
}

pub(super) fn truncatewords(input: &Input<'_>) -> Made {
    let words = input.arguments.first().map_or(Ok(15), Number::whole)?;
    let words = usize::try_from(words).unwrap_or(0).max(1);
    let end = input.arguments.get(1).map_or("...".into(), Value::to_text);
    let text = input.value.to_text();
    if text.split_whitespace().nth(words).is_none() {
        return Ok(input.value.clone());
    }
    Ok(Value::text(text.split_whitespace().take(words).collect::<Vec<_>>().join(" ") + &*end))
}

/// Letters of a text or items of a list, from a place that counts from the end if it is negative.
pub(super) fn slice(input: &Input<'_>) -> Made {
    let start = Number::whole(input.argument(0))?;
    let length = if input.argument(1).is_nil() { 1 } else { Number::whole(input.argument(1))? };
    let window = |count: usize| {
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        let start = if start < 0 { count.saturating_add(start) } else { start };
        let length = if start < 0 { 0 } else { length };
        (usize::try_from(start).unwrap_or(0), usize::try_from(length).unwrap_or(0))
    };
    if matches!(input.value, Value::List(_) | Value::Range(..)) {
        let items = list::items(&input.value, input.budget)?;
        let (start, length) = window(items.len());
        return Ok(Value::list(items.into_iter().skip(start).take(length).collect()));
    }
    let text = input.value.to_text();
    let (start, length) = window(text.chars().count());
    Ok(Value::text(text.chars().skip(start).take(length).collect::<String>()))
}
