//! Recognises automatic mail by its headers: those of RFC 3834, and the older ones that autoresponders still use.

use baton_model::value::Value;

/// Whether the value of `automatic` marks a reply as automatic. It is a boolean, or the headers of a mail: as raw text, as an object,
/// or as a list of pairs or of `{name, value}` objects. An object or a list may be a JSON string.
pub(crate) fn is_automatic(value: &Value) -> bool {
    match value {
        Value::Bool(is_it) => *is_it,
        Value::String(text) => match serde_json::from_str(text) {
            Ok(headers @ (Value::List(_) | Value::Map(_))) => is_automatic(&headers),
            // A folded line keeps its leading space, so it matches no name.
            _ => text.lines().filter_map(|line| line.split_once(':')).any(|(name, text)| marks(name, text)),
        },
        Value::Map(headers) => headers.iter().any(|(name, value)| value.as_str().is_some_and(|text| marks(name, text))),
        Value::List(headers) => headers.iter().filter_map(pair).any(|(name, text)| marks(name, text)),
        _ => false,
    }
}

fn pair(header: &Value) -> Option<(&str, &str)> {
    if let Value::List(parts) = header {
        return parts.first()?.as_str().zip(parts.get(1)?.as_str());
    }
    let field = |names: [&'static str; 2]| names.into_iter().find_map(|name| header.at([name])?.as_str());
    field(["Name", "name"]).zip(field(["Value", "value"]))
}

/// `Precedence: list` does not count, because mailing lists add it to mail that people wrote.
fn marks(name: &str, text: &str) -> bool {
    let word = text.split([';', '(']).next().unwrap_or_default().trim().to_ascii_lowercase();
    match name.to_ascii_lowercase().as_str() {
        "auto-submitted" | "x-autoreply" | "x-autorespond" | "x-autoresponder" => !matches!(&*word, "no" | "false"),
        "precedence" | "x-precedence" => matches!(&*word, "auto_reply" | "bulk" | "junk"),
        "return-path" => word == "<>",
        _ => false,
    }
}
