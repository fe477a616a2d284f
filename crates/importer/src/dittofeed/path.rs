//! Paths of traits and properties. Dittofeed reads them as `JSONPath`, with `$.` in front unless they begin with `$`.

use std::fmt::Write;

use crate::rule;

enum PathSegment {
    Name(String),
    Index(u32),
}

/// Converts a path below `root` to CEL. Fails if it is invalid or can match several values.
pub(super) fn field(root: &str, path: &str) -> Result<String, String> {
    let append = |mut field: String, part| match part {
        PathSegment::Name(name) => rule::member(&field, &name),
        PathSegment::Index(index) => {
            // Writing to a string cannot fail.
            let _ = write!(field, "[{index}]");
            field
        }
    };
    Ok(parts(path).ok_or_else(|| unsupported(path))?.into_iter().fold(root.to_owned(), append))
}

/// The path as the `property` of an aggregate, which has only names with dots between them.
pub(super) fn property(path: &str) -> Result<String, String> {
    let name = |part| match part {
        PathSegment::Name(name) if !name.contains('.') => Some(name),
        _ => None,
    };
    let names: Option<Vec<String>> = parts(path).and_then(|parts| parts.into_iter().map(name).collect());
    names.map(|names| names.join(".")).ok_or_else(|| unsupported(path))
}

fn unsupported(path: &str) -> String {
    format!("the path {path}")
}

fn parts(path: &str) -> Option<Vec<PathSegment>> {
    let below_root = path.strip_prefix('$').filter(|rest| rest.starts_with(['.', '[']));
    let path = below_root.map_or_else(|| format!(".{path}"), str::to_owned);
    let mut parts = Vec::new();
    let mut rest = path.as_str();
    while !rest.is_empty() {
        let (part, after) = match rest.strip_prefix('[').or_else(|| rest.strip_prefix(".[")) {
            Some(inner) => subscript(inner.trim_start())?,
            None => name(rest.strip_prefix('.')?)?,
        };
        parts.push(part);
        rest = after;
    }
    Some(parts)
}

/// The name after a dot, and the rest.
fn name(text: &str) -> Option<(PathSegment, &str)> {
    if text.starts_with(['"', '\'']) {
        return quoted(text);
    }
    let (name, rest) = text.split_at(text.find(['.', '[']).unwrap_or(text.len()));
    (!["", "*", "$"].contains(&name)).then(|| (PathSegment::Name(name.to_owned()), rest))
}

/// Parses the content of brackets, and returns the text after the closing one.
fn subscript(text: &str) -> Option<(PathSegment, &str)> {
    if text.starts_with(['"', '\'']) {
        let (name, rest) = quoted(text)?;
        return Some((name, rest.trim_start().strip_prefix(']')?));
    }
    let (index, rest) = text.split_once(']')?;
    Some((PathSegment::Index(index.trim().parse().ok()?), rest))
}

/// The name in the quotes that `text` begins with, and the rest.
fn quoted(text: &str) -> Option<(PathSegment, &str)> {
    let mut chars = text.chars();
    let quote = chars.next()?;
    let mut name = String::new();
    loop {
        match chars.next()? {
            '\\' => name.push(chars.next().filter(|escaped| "\"'\\/".contains(*escaped))?),
            end if end == quote => return Some((PathSegment::Name(name), chars.as_str())),
            other => name.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_leads_to_the_same_field_or_is_refused() {
        for (path, expected) in [
            ("plan", Some("t.plan")),
            ("$.address.city", Some("t.address.city")),
            (r#"$["a b"]"#, Some("t['a b']")),
            ("$['a.b'].c", Some("t['a.b'].c")),
            (r#"a["it's \"x\""]"#, Some(r#"t.a['it\'s "x"']"#)),
            ("items[0].in", Some("t.items[0]['in']")),
            ("$email", Some("t['$email']")),
            ("items[*].sku", None),
            ("$..sku", None),
            ("$['a','b']", None),
            ("items[?(@.n > 1)]", None),
            ("$", None),
            ("", None),
        ] {
            assert_eq!(field("t", path).ok().as_deref(), expected, "{path}");
        }
        assert_eq!(property(r#"$.cart["a b"]"#).unwrap(), "cart.a b");
        assert!(property("$['a.b']").is_err() && property("a[0]").is_err());
    }
}
