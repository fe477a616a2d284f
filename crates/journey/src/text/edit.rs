//! Changes one value in the text of a document, and keeps its comments, order and style.
//!
//! An edit replaces as few bytes as it can. It is refused unless the new text parses to exactly the intended tree, so a
//! way of writing YAML that this module does not know can never change another value.

mod formatting;
pub mod merge;
mod spans;

use std::ops::Range;

use serde_json::Value;

use self::formatting::YamlStyle;
use self::spans::{EntrySpan, SourceSpans};
use crate::text::node::{YamlField, YamlNode, YamlValue};
use crate::text::path::{DocumentPath, PathSegment};
use crate::text::{SourceText, yaml};

/// A document is written in a way that [`set`] cannot change, such as with an anchor.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{path}` cannot be changed automatically in the way the document is written: edit the document and publish it"
)]
pub struct NotEditableError {
    /// The field.
    pub path: DocumentPath,
}

/// The value at `path` in the text of one document.
pub fn get(text: &str, path: &DocumentPath) -> Option<Value> {
    find(&json(&yaml::parse(&SourceText::new("", text)).ok()?), path).cloned()
}

/// The value at `path` in a document that [`get`] has read.
pub fn find<'v>(document: &'v Value, path: &DocumentPath) -> Option<&'v Value> {
    path.parts().try_fold(document, |value, part| match part {
        PathSegment::Field(name) => value.get(name),
        PathSegment::Item(index) => value.get(index),
    })
}

/// The text of one document with `value` at `path`. Adds the maps that are missing on the way.
pub fn set(text: &str, path: &DocumentPath, value: &Value) -> Result<String, NotEditableError> {
    edit(text, path, |editor, tree, parts| {
        let slot = get_or_insert_at(tree, parts)?;
        if slot == value && !value.is_null() {
            return Some(text.to_owned());
        }
        slot.clone_from(value);
        let (found, entry) = (0..=parts.len()).rev().find_map(|found| Some((found, editor.entry(&parts[..found])?)))?;
        match (parts.get(found), entry.children.len().checked_sub(1)) {
            // A new field goes before the last one, such as `steps` or `variants`.
            (Some(PathSegment::Field(name)), Some(last)) => {
                editor.add(entry, last.max(1), Some(name), get_or_insert_at(tree, &parts[..=found])?)
            }
            _ => editor.replace(entry, get_or_insert_at(tree, &parts[..found])?),
        }
    })
}

/// The text of one document with a new item in an existing list. `path` is the position that the item gets.
pub fn insert(text: &str, path: &DocumentPath, value: &Value) -> Result<String, NotEditableError> {
    edit(text, path, |editor, tree, parts| {
        let (PathSegment::Item(index), above) = parts.split_last()? else { return None };
        let entry = editor.entry(above)?;
        let list = get_or_insert_at(tree, above)?;
        list.as_array_mut().filter(|items| *index <= items.len())?.insert(*index, value.clone());
        if entry.children.is_empty() { editor.replace(entry, list) } else { editor.add(entry, *index, None, value) }
    })
}

/// The text of one document without a field or an item. The comments above it stay.
pub fn remove(text: &str, path: &DocumentPath) -> Result<String, NotEditableError> {
    edit(text, path, |editor, tree, parts| {
        let (last, above) = parts.split_last()?;
        let parent = editor.entry(above)?;
        let rest = get_or_insert_at(tree, above)?;
        let index = parent.position(*last)?;
        match last {
            PathSegment::Field(name) => rest.as_object_mut()?.remove(*name)?,
            PathSegment::Item(_) => rest.as_array_mut()?.remove(index),
        };
        if parent.children.len() == 1 { editor.replace(parent, rest) } else { editor.delete(parent, index) }
    })
}

/// The text of one document in which the field at `path` has another name.
pub fn rename(text: &str, path: &DocumentPath, name: &str) -> Result<String, NotEditableError> {
    edit(text, path, |editor, tree, parts| {
        let (PathSegment::Field(old), above) = parts.split_last()? else { return None };
        let entry = editor.entry(parts)?;
        let fields = get_or_insert_at(tree, above)?.as_object_mut()?;
        let value = fields.remove(*old)?;
        fields.insert(name.to_owned(), value);
        editor.splice(entry.start..entry.marker_end, &format!("{}:", editor.style(true).inline(&name.into())))
    })
}

/// Performs an edit and verifies it. `change` turns the tree into the intended one, and returns the new text.
fn edit(
    text: &str,
    path: &DocumentPath,
    change: impl FnOnce(&Editor<'_>, &mut Value, &[PathSegment<'_>]) -> Option<String>,
) -> Result<String, NotEditableError> {
    let edited = || {
        let tree = yaml::parse(&SourceText::new("", text)).ok()?;
        let editor = Editor { text, spans: SourceSpans::scan(text, &tree)? };
        let mut intended = json(&tree);
        let edited = change(&editor, &mut intended, &path.parts().collect::<Vec<_>>())?;
        (get(&edited, &DocumentPath::root())? == intended).then_some(edited)
    };
    edited().ok_or_else(|| NotEditableError { path: path.clone() })
}

struct Editor<'t> {
    text: &'t str,
    spans: SourceSpans,
}

impl Editor<'_> {
    fn entry(&self, parts: &[PathSegment<'_>]) -> Option<&EntrySpan> {
        parts.iter().try_fold(&self.spans.root, |entry, part| entry.children.get(entry.position(*part)?))
    }

    /// Replaces the value of an entry. Comments within the old value move above the entry.
    fn replace(&self, entry: &EntrySpan, value: &Value) -> Option<String> {
        let indent = self.indent(entry.start);
        let line = self.line_start(entry.start);
        let gap = self.text.get(entry.marker_end..entry.value.start)?;
        let keeps_gap = !gap.contains('\n') && !entry.value.is_empty();
        let mut formatted = self.style(entry.in_flow).after_marker(value, &indent, entry.name.is_none());
        if keeps_gap && formatted.starts_with(' ') {
            formatted.replace_range(..1, gap);
        }
        // A comment after a block scalar would become a part of it.
        let end = if formatted.contains('\n') { self.line_end(entry.value.end) } else { entry.value.end };
        let lost = self.spans.comments.iter().filter(|comment| (entry.marker_end..end).contains(&comment.start));
        let head = self.text.get(line..entry.marker_end)?;
        let margin = &head[..head.len() - head.trim_start().len()];
        let comments: String = lost.flat_map(|comment| [margin, &self.text[comment.clone()], "\n"]).collect();
        self.splice(line..end, &format!("{comments}{head}{formatted}"))
    }

    /// Adds a field or an item to a collection that is not empty.
    fn add(&self, parent: &EntrySpan, index: usize, name: Option<&str>, value: &Value) -> Option<String> {
        let neighbour = parent.children.get(index).or(parent.children.last())?;
        let indent = self.indent(neighbour.start);
        let in_flow = neighbour.in_flow;
        let marker = match name {
            Some(name) => self.style(true).inline(&name.into()) + ":",
            None if in_flow => String::new(),
            None => "-".to_owned(),
        };
        let new = marker + &self.style(in_flow).after_marker(value, &indent, name.is_none());
        let separator = match (in_flow, self.begins_line(neighbour.start)) {
            (true, false) => ", ".to_owned(),
            (true, true) => format!(",\n{indent}"),
            (false, _) => format!("\n{indent}"),
        };
        let Some(previous) = index.checked_sub(1).and_then(|index| parent.children.get(index)) else {
            return self.splice(neighbour.start..neighbour.start, &format!("{}{separator}", new.trim_start()));
        };
        let end = if in_flow { previous.value.end } else { self.line_end(previous.value.end) };
        self.splice(end..end, &format!("{separator}{}", new.trim_start()))
    }

    /// Deletes one of several entries.
    fn delete(&self, parent: &EntrySpan, index: usize) -> Option<String> {
        let entry = &parent.children[index];
        if !entry.in_flow && self.begins_line(entry.start) {
            let rest = self.text[entry.value.end..].split_inclusive('\n').next().unwrap_or_default();
            return self.splice(self.line_start(entry.start)..entry.value.end + rest.len(), "");
        }
        let Some(next) = parent.children.get(index + 1) else {
            return self.splice(parent.children[index - 1].value.end..entry.value.end, "");
        };
        let between = self.line_end(entry.value.end)..next.start;
        let comment = self.spans.comments.iter().map(|comment| comment.start).find(|start| between.contains(start));
        self.splice(entry.start..comment.unwrap_or(next.start), "")
    }

    fn splice(&self, range: Range<usize>, new: &str) -> Option<String> {
        let new = if self.text.contains("\r\n") { new.replace('\n', "\r\n") } else { new.to_owned() };
        let after = self.text.get(range.end..)?;
        // A block scalar at the end of a document needs its line break.
        let after = if after.is_empty() && new.contains('\n') { "\n" } else { after };
        Some([self.text.get(..range.start)?, &new, after].concat())
    }

    fn style(&self, in_flow: bool) -> YamlStyle {
        if serde_json::from_str::<serde::de::IgnoredAny>(self.text).is_ok() {
            YamlStyle::Json
        } else if in_flow {
            YamlStyle::Flow
        } else {
            YamlStyle::Block
        }
    }

    fn line_start(&self, at: usize) -> usize {
        self.text[..at].rfind('\n').map_or(0, |end| end + 1)
    }

    fn line_end(&self, at: usize) -> usize {
        at + self.text[at..].lines().next().map_or(0, str::len)
    }

    fn begins_line(&self, at: usize) -> bool {
        self.text[self.line_start(at)..at].trim().is_empty()
    }

    fn indent(&self, at: usize) -> String {
        " ".repeat(at - self.line_start(at))
    }
}

/// Returns the value at a path, and creates any missing fields along it.
fn get_or_insert_at<'v>(tree: &'v mut Value, parts: &[PathSegment<'_>]) -> Option<&'v mut Value> {
    parts.iter().try_fold(tree, |value, part| match *part {
        PathSegment::Field(name) if value.is_object() || value.is_null() => Some(&mut value[name]),
        PathSegment::Field(_) => None,
        PathSegment::Item(index) => value.get_mut(index),
    })
}

/// Writes a new document with the fields of `tree`.
pub(crate) fn new_document(tree: &YamlNode) -> String {
    let line = |YamlField { name, value, .. }: &YamlField| {
        let name = YamlStyle::Flow.inline(&name.as_str().into());
        [name, ":".to_owned(), YamlStyle::Block.after_marker(&json(value), "", false), "\n".to_owned()].concat()
    };
    tree.fields().iter().map(line).collect()
}

pub(crate) fn json(node: &YamlNode) -> Value {
    match &node.data {
        YamlValue::Null => Value::Null,
        YamlValue::Bool(value) => (*value).into(),
        YamlValue::Int(number) => (*number).into(),
        YamlValue::Float(number) => (*number).into(),
        YamlValue::Digits(text) | YamlValue::Text(text) => text.as_str().into(),
        YamlValue::List(items) => items.iter().map(json).collect(),
        YamlValue::Map(fields) => fields.iter().map(|field| (field.name.as_str(), json(&field.value))).collect(),
    }
}

#[cfg(test)]
mod tests;
