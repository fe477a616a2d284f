//! A three-way merge of one document, which brings *their* changes into *our* text and keeps all of our comments.
//!
//! It compares values, not lines. Maps are merged by field, and lists whose items have ids, such as steps, by id. Any
//! other value that both sides have changed is a conflict. That includes the same change: our text may only be older
//! than the base, and version control would then undo their change when it catches up.

use std::collections::BTreeSet;

use serde_json::Value;

use super::spans::SourceSpans;
use super::{NotEditableError, get, insert, remove, set};
use crate::text::path::DocumentPath;
use crate::text::{SourceText, yaml};

/// Why two texts cannot be merged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    /// There is no common text, or one of the texts is not valid YAML.
    #[error("the two texts differ, and have no version in common")]
    Unrelated,
    /// Both sides have changed this value.
    #[error("both have changed `{0}`")]
    Conflict(DocumentPath),
    /// Both sides have the same new value.
    #[error("the files have that change already: if your checkout is behind, update it first")]
    SameChange,
    /// Both sides have changes, and our text cannot take theirs.
    #[error("`{}` is written in a way that cannot be changed automatically, such as with an anchor", .0.path)]
    NotEditable(#[from] NotEditableError),
}

/// Returns `ours` with the changes that lead from `base` to `theirs`.
pub fn merge(ours: &str, base: Option<&str>, theirs: &str) -> Result<String, MergeError> {
    let root = DocumentPath::root();
    let values = |text| get(text, &root).ok_or(MergeError::Unrelated);
    let our_values = values(ours)?;
    let their_values = values(theirs)?;
    let Some(base) = base else {
        return if our_values == their_values { Ok(ours.to_owned()) } else { Err(MergeError::Unrelated) };
    };
    let merged = merge_values(Some(&our_values), Some(&values(base)?), Some(&their_values), &root)?.unwrap_or_default();
    // Their text has their comments and layout too, so it is the best result if it loses nothing of ours.
    let replacement = in_place_of(ours, theirs).filter(|text| get(text, &root).as_ref() == Some(&merged));
    let is_untouched = without_marker(ours).trim_end().lines().eq(without_marker(base).trim_end().lines());
    let text = match replacement {
        Some(text) if is_untouched && lost_comments(ours, &text).is_empty() => text,
        replacement => patch(ours, &root, &our_values, &merged).or_else(|error| replacement.ok_or(error))?,
    };
    Ok(with_comments_of(ours, &text))
}

/// Whether two documents differ at most in comments and layout.
pub fn has_same_values(one: &str, other: &str) -> bool {
    let root = DocumentPath::root();
    one == other || get(one, &root).is_some_and(|values| Some(values) == get(other, &root))
}

/// Returns a document without the `---` that may precede it.
pub fn without_marker(text: &str) -> &str {
    let Some(rest) = text.strip_prefix("---") else { return text };
    let rest = rest.trim_start_matches([' ', '\t', '\r']);
    rest.strip_prefix('\n').unwrap_or(rest)
}

/// `None` stands for a field or an item that is absent.
fn merge_values(
    ours: Option<&Value>,
    base: Option<&Value>,
    theirs: Option<&Value>,
    path: &DocumentPath,
) -> Result<Option<Value>, MergeError> {
    if let Some(changed) = changed_side(ours, base, theirs) {
        return Ok(changed.cloned());
    }
    match (ours, base, theirs) {
        _ if ours == theirs => Err(MergeError::SameChange),
        (Some(Value::Object(ours)), Some(Value::Object(base)), Some(Value::Object(theirs))) => {
            let mut merged = serde_json::Map::new();
            for name in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
                let value = merge_values(ours.get(name), base.get(name), theirs.get(name), &path.field(name))?;
                merged.extend(value.map(|value| (name.clone(), value)));
            }
            Ok(Some(merged.into()))
        }
        (Some(Value::Array(ours)), Some(Value::Array(base)), Some(Value::Array(theirs))) => {
            merge_lists(ours, base, theirs, path).map(Some)
        }
        _ => Err(MergeError::Conflict(path.clone())),
    }
}

/// Only one side may add, remove or reorder items, because the order of steps has a meaning.
fn merge_lists(ours: &[Value], base: &[Value], theirs: &[Value], path: &DocumentPath) -> Result<Value, MergeError> {
    let conflict = || MergeError::Conflict(path.clone());
    let ids = |items| unique_ids(items).ok_or_else(conflict);
    let order = changed_side(ids(ours)?, ids(base)?, ids(theirs)?).ok_or_else(conflict)?;
    let removed = ids(base)?.into_iter().filter(|id| !order.contains(id));
    let mut merged = Vec::new();
    for id in order.iter().copied().chain(removed) {
        let position = |items: &[Value]| items.iter().position(|item| item["id"] == id);
        let [our_item, base_item, their_item] = [ours, base, theirs].map(|items| items.get(position(items)?));
        let at = position(ours).map_or_else(|| path.clone(), |index| path.item(index));
        merged.extend(merge_values(our_item, base_item, their_item, &at)?);
    }
    Ok(merged.into())
}

/// Returns the result of a merge, unless both sides have changed.
fn changed_side<T: PartialEq>(ours: T, base: T, theirs: T) -> Option<T> {
    match (ours, base, theirs) {
        (ours, base, theirs) if ours == base => Some(theirs),
        (ours, base, theirs) if theirs == base => Some(ours),
        _ => None,
    }
}

fn unique_ids(items: &[Value]) -> Option<Vec<&str>> {
    let ids: Vec<_> = items.iter().map(|item| item["id"].as_str()).collect::<Option<_>>()?;
    (ids.iter().collect::<BTreeSet<_>>().len() == ids.len()).then_some(ids)
}

/// Changes the value at `path` from `old` to `new`, with edits that are as small as possible.
fn patch(text: &str, path: &DocumentPath, old: &Value, new: &Value) -> Result<String, NotEditableError> {
    // A path cannot express every name.
    let is_plain = |name: &String| !name.is_empty() && !name.contains(['.', '[', ']']);
    let patched = match (old, new) {
        _ if old == new => return Ok(text.to_owned()),
        (Value::Object(old), Value::Object(new)) if old.keys().chain(new.keys()).all(is_plain) => {
            let changed = new.iter().try_fold(text.to_owned(), |text, (name, value)| match old.get(name) {
                Some(before) => patch(&text, &path.field(name), before, value),
                None => set(&text, &path.field(name), value),
            });
            let mut removed = old.keys().filter(|name| !new.contains_key(*name));
            changed.and_then(|text| removed.try_fold(text, |text, name| remove(&text, &path.field(name))))
        }
        (Value::Array(old), Value::Array(new)) => patch_list(text, path, old, new),
        _ => return set(text, path, new),
    };
    patched.or_else(|error| if path.is_root() { Err(error) } else { set(text, path, new) })
}

fn patch_list(text: &str, path: &DocumentPath, old: &[Value], new: &[Value]) -> Result<String, NotEditableError> {
    let is_same = |one: &Value, other: &Value| one == other || !one["id"].is_null() && one["id"] == other["id"];
    let mut text = text.to_owned();
    let mut rest = old;
    for (index, wanted) in new.iter().enumerate() {
        let at = path.item(index);
        let is_replaced = rest.first().is_some_and(|next| !new[index..].iter().any(|later| is_same(next, later)));
        let Some(skipped) = rest.iter().position(|item| is_same(item, wanted)).or(is_replaced.then_some(0)) else {
            text = insert(&text, &at, wanted)?;
            continue;
        };
        text = (0..skipped).try_fold(text, |text, _| remove(&text, &at))?;
        text = patch(&text, &at, &rest[skipped], wanted)?;
        rest = &rest[skipped + 1..];
    }
    rest.iter().try_fold(text, |text, _| remove(&text, &path.item(new.len())))
}

/// Returns their text with our document marker and line ends, unless it would turn JSON into YAML.
fn in_place_of(ours: &str, theirs: &str) -> Option<String> {
    let is_json = |text: &str| serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let marker = if ours.starts_with("---") { "---\n" } else { "" };
    let lines = without_marker(theirs).lines().flat_map(|line| [line, "\n"]);
    let text = [marker].into_iter().chain(lines).collect::<String>().replace('\n', line_end(ours));
    (is_json(&text) || !is_json(ours)).then_some(text)
}

/// Returns `text` with the comments of `ours` that it lacks at its top.
fn with_comments_of(ours: &str, text: &str) -> String {
    let lost: String = lost_comments(ours, text).into_iter().flat_map(|comment| [comment, line_end(ours)]).collect();
    let body = without_marker(text);
    [&text[..text.len() - body.len()], &lost, body].concat()
}

fn lost_comments<'t>(ours: &'t str, text: &str) -> Vec<&'t str> {
    let kept = comments(text);
    comments(ours).into_iter().filter(|comment| !kept.contains(comment)).collect()
}

fn comments(text: &str) -> Vec<&str> {
    let spans = yaml::parse(&SourceText::new("", text)).ok().and_then(|tree| SourceSpans::scan(text, &tree));
    spans.into_iter().flat_map(|spans| spans.comments).filter_map(|range| text.get(range)).collect()
}

fn line_end(text: &str) -> &'static str {
    if text.contains("\r\n") { "\r\n" } else { "\n" }
}

#[cfg(test)]
mod tests;
