//! Reads the headers of a received email, in the forms in which providers pass them on.

use baton_mail::has_automatic_headers;
use baton_model::value::Value;

/// Whether the value of `automatic` marks a reply as automatic. It is a boolean, or headers: those of RFC 3834 count,
/// and the older ones that autoresponders still use.
pub(crate) fn is_automatic(value: &Value) -> bool {
    *value == Value::Bool(true) || has_automatic_headers(headers(value).iter().map(|(name, text)| (&**name, &**text)))
}

/// The value of the first header with that name.
pub(crate) fn header(value: &Value, wanted: &str) -> Option<String> {
    headers(value).into_iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, text)| text)
}

/// Headers are raw text, an object, or a list of pairs or of `{name, value}` objects. An object or a list may be a JSON
/// string.
fn headers(value: &Value) -> Vec<(String, String)> {
    let owned = |(name, text): (&str, &str)| (name.to_owned(), text.to_owned());
    match value {
        Value::String(text) => match serde_json::from_str(text) {
            Ok(parsed @ (Value::List(_) | Value::Map(_))) => headers(&parsed),
            _ => text
                .replace("\n ", " ")
                .replace("\n\t", " ")
                .lines()
                .filter_map(|line| line.split_once(':'))
                .map(owned)
                .collect(),
        },
        Value::Map(all) => all.iter().filter_map(|(name, value)| Some(owned((name, value.as_str()?)))).collect(),
        Value::List(all) => all.iter().filter_map(pair).map(owned).collect(),
        _ => Vec::new(),
    }
}

fn pair(header: &Value) -> Option<(&str, &str)> {
    if let Value::List(parts) = header {
        return parts.first()?.as_str().zip(parts.get(1)?.as_str());
    }
    let field = |names: [&'static str; 2]| names.into_iter().find_map(|name| header.at([name])?.as_str());
    field(["Name", "name"]).zip(field(["Value", "value"]))
}
