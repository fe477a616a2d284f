//! Changes one field in the text of a document, and keeps its comments, order and style.
//!
//! YAML has many ways to write the same thing. So each edit is a list of guesses, and the first one wins whose text parses to exactly the
//! intended tree.

use serde_json::Value;

use crate::text::node::{Data, Node};
use crate::text::path::{Part, Path};
use crate::text::{Position, Source, yaml};

/// A document is written in a way that [`set`] cannot change, such as with an anchor.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{path}` cannot be changed automatically in the way the document is written: edit the document and publish it"
)]
pub struct NotEditable {
    /// The field.
    pub path: Path,
}

/// The text of one document with `value` at `path`. Adds the maps that are missing on the way. Replaces only scalars.
pub fn set(text: &str, path: &Path, value: &Value) -> Result<String, NotEditable> {
    let edited = || {
        let source = Source::new("", text);
        let tree = yaml::parse(&source).ok()?;
        let mut intended = json(&tree);
        *path.parts().try_fold(&mut intended, entry)? = value.clone();
        let is_intended = |text: &String| yaml::parse(&Source::new("", text)).is_ok_and(|it| json(&it) == intended);
        guesses(&source, &tree, path, value)?.into_iter().find(is_intended)
    };
    edited().ok_or_else(|| NotEditable { path: path.clone() })
}

/// The text of one document without one of its own fields, which is not the last. The comments above the next field stay.
pub fn remove(text: &str, name: &str) -> Result<String, NotEditable> {
    let edited = || {
        let tree = yaml::parse(&Source::new("", text)).ok()?;
        let mut intended = json(&tree);
        intended.as_object_mut()?.remove(name)?;
        let [field, next] = tree.fields().array_windows().find(|[field, _]| field.name.as_str() == name)?;
        let (start, end) = (offset(text, field.at)?, offset(text, next.at)?);
        let edited = format!("{}{}", &text[..start], &text[end - comment_at_end(&text[start..end])..]);
        (json(&yaml::parse(&Source::new("", &edited)).ok()?) == intended).then_some(edited)
    };
    edited().ok_or_else(|| NotEditable { path: Path::root().field(name) })
}

/// The length of the comment lines and blank lines with which a text ends.
fn comment_at_end(text: &str) -> usize {
    let is_comment = |line: &&str| line.trim().is_empty() || line.trim_start().starts_with('#');
    text.split_inclusive('\n').rev().take_while(is_comment).map(str::len).sum()
}

/// The value at `path` in the text of one document.
pub fn get(text: &str, path: &Path) -> Option<Value> {
    let tree = yaml::parse(&Source::new("", text)).ok()?;
    path.parts().try_fold(&tree, child).map(json)
}

fn child<'n>(node: &'n Node, part: Part<'_>) -> Option<&'n Node> {
    match part {
        Part::Field(name) => node.get(name),
        Part::Item(index) => node.items().get(index),
    }
}

fn entry<'v>(value: &'v mut Value, part: Part<'_>) -> Option<&'v mut Value> {
    match part {
        Part::Field(name) if value.is_object() || value.is_null() => Some(&mut value[name]),
        Part::Field(_) => None,
        Part::Item(index) => value.get_mut(index),
    }
}

fn guesses(source: &Source, tree: &Node, path: &Path, value: &Value) -> Option<Vec<String>> {
    let (text, parts) = (&*source.text, path.parts().collect::<Vec<_>>());
    let is_json = serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let spellings = |value: &Value| [(!is_json).then(|| flow(value)), Some(value.to_string())].into_iter().flatten();
    let (mut node, mut found) = (tree, 0);
    while let Some(next) = parts.get(found).and_then(|part| child(node, *part)) {
        (node, found) = (next, found + 1);
    }
    let Some((Part::Field(name), deeper)) = parts[found..].split_first() else {
        let range = yaml::scalar_range(source, path)?;
        let (before, after) = (text.get(..range.start)?, text.get(range.end..)?);
        return Some(spellings(value).map(|value| format!("{before}{value}{after}")).collect());
    };
    let value = deeper.iter().rev().try_fold(value.clone(), |value, part| match part {
        Part::Field(name) => Some(Value::from_iter([(*name, value)])),
        Part::Item(_) => None,
    })?;
    // The new field goes before the last one, such as `steps` or `variants`, and before the comment above that.
    let last = node.fields().last()?.at;
    let (before, after) = text.split_at_checked(offset(text, last)?)?;
    let (name, indent) = (if is_json { Value::from(*name).to_string() } else { (*name).to_owned() }, indent(last));
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let (above, comment) = before.split_at(before.len() - comment_at_end(before));
    let forms = |value: String| {
        [
            format!("{above}{indent}{name}: {value}{line_end}{comment}{after}"),
            format!("{before}{name}: {value}{line_end}{indent}{after}"),
            format!("{above}{indent}{name}: {value},{line_end}{comment}{after}"),
            format!("{before}{name}: {value}, {after}"),
        ]
    };
    // The forms with a line of their own need the last field to begin a line, too.
    let skipped =
        if comment.is_empty() && !before.ends_with('\n') && !before.trim_end().ends_with('-') { 3 } else { 0 };
    Some(spellings(&value).flat_map(|value| forms(value).into_iter().skip(skipped)).collect())
}

fn indent(of: Position) -> String {
    " ".repeat((of.column as usize).saturating_sub(1))
}

fn offset(text: &str, at: Position) -> Option<usize> {
    let line: usize = text.split_inclusive('\n').take((at.line as usize).checked_sub(1)?).map(str::len).sum();
    text[line..].char_indices().nth((at.column as usize).checked_sub(1)?).map(|(column, _)| line + column)
}

/// A value in YAML's flow style, without quotes.
fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let fields: Vec<_> = fields.iter().map(|(name, value)| format!("{name}: {}", flow(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

fn json(node: &Node) -> Value {
    match &node.data {
        Data::Null => Value::Null,
        Data::Bool(value) => (*value).into(),
        Data::Int(number) => (*number).into(),
        Data::Float(number) => (*number).into(),
        Data::Digits(text) | Data::Text(text) => text.as_str().into(),
        Data::List(items) => items.iter().map(json).collect(),
        Data::Map(fields) => fields.iter().map(|field| (field.name.as_str(), json(&field.value))).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_field_changes() {
        let check = |text: &str, path: &str, value: Value, expected: Option<&str>| {
            assert_eq!(set(text, &Path::root().join(path), &value).ok().as_deref(), expected, "{text}");
        };
        check("a: 1 # one\nb: 2\n", "a", json!(0.5), Some("a: 0.5 # one\nb: 2\n"));
        check("a: 'x'\n", "a", json!("y: z"), Some("a: \"y: z\"\n"));
        check("a: 1\n# About b.\nb: 2\n", "c.d", json!(3), Some("a: 1\nc: {d: 3}\n# About b.\nb: 2\n"));
        check("é: 1\r\nb:\r\n  c: 2\r\n", "b.d", json!("x"), Some("é: 1\r\nb:\r\n  d: x\r\n  c: 2\r\n"));
        check("s:\n- {é: 1, b: [2]}\n", "s[0].c", json!("true"), Some("s:\n- {é: 1, c: \"true\", b: [2]}\n"));
        check("s:\n- b: 2\n", "s[0].c", json!(1), Some("s:\n- c: 1\n  b: 2\n"));
        check("{\n  \"a\": 1\n}", "c", json!("x"), Some("{\n  \"c\": \"x\",\n  \"a\": 1\n}"));
        check("a: &x {b: 1}\nc: *x\n", "a.b", json!(2), None);
        check("a: [1]\n", "a[3]", json!(2), None);
    }
}
