//! Builds conditions and values in the syntax of Baton's documents.

use serde_json::{Value, json};

/// A rule, or a description of the condition that could not be converted.
pub(crate) type RuleResult = Result<Value, String>;

/// Returns a placeholder for a condition. It is not a valid expression, so publishing refuses it.
pub(crate) fn placeholder(what: &str) -> Value {
    json!({"expr": format!("? {what}")})
}

/// Combines rules with `all`. A single rule is returned unchanged.
pub(crate) fn all(mut rules: Vec<Value>) -> Value {
    match rules.len() {
        0 => json!(true),
        1 => rules.remove(0),
        _ => json!({"all": rules}),
    }
}

/// Combines rules with `any`. A single rule is returned unchanged.
pub(crate) fn any(mut rules: Vec<Value>) -> Value {
    if rules.len() == 1 { rules.remove(0) } else { json!({"any": rules}) }
}

/// Negates a rule.
pub(crate) fn not(rule: Value) -> Value {
    match rule {
        Value::Object(mut fields) if fields.contains_key("not") => fields.remove("not").unwrap_or_default(),
        rule => json!({"not": rule}),
    }
}

/// Returns `customer.traits.plan`, or `customer.traits['my plan']` if a name needs quotes. Dots in `path` separate
/// nested fields.
pub(crate) fn field(root: &str, path: &str) -> String {
    let parts = path.split('.').filter(|part| !part.is_empty() && *part != "$");
    parts.fold(root.to_owned(), |root, part| member(&root, part))
}

/// One field of an object, in brackets if its name needs them.
pub(crate) fn member(object: &str, name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !["in", "true", "false", "null"].contains(&name);
    if is_plain { format!("{object}.{name}") } else { format!("{object}[{}]", quoted(name)) }
}

/// Formats a CEL string literal.
pub(crate) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', r"\\").replace('\'', r"\'").replace('\n', r"\n"))
}

/// Builds an equality test. The vendors compare values as text, so `"20"` also matches the number 20.
pub(crate) fn equals(field: &str, value: &Value) -> String {
    let Value::String(text) = value else {
        return format!("{field} == {value}");
    };
    let other = number(text).or_else(|| ["true", "false"].contains(&text.as_str()).then(|| text.clone()));
    match other {
        Some(other) => format!("({field} == {} || {field} == {other})", quoted(text)),
        None => format!("{field} == {}", quoted(text)),
    }
}

/// Builds a test for any of several values.
pub(crate) fn one_of(field: &str, value: &Value) -> String {
    match value {
        Value::Array(values) => values.iter().map(|value| equals(field, value)).collect::<Vec<_>>().join(" || "),
        value => equals(field, value),
    }
}

/// Builds a numeric comparison.
pub(crate) fn compares(field: &str, operator: &str, value: &Value) -> RuleResult {
    let written = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned());
    let number = number(&written).ok_or_else(|| format!("{field} {operator} {value}"))?;
    Ok(json!(format!("{field} {operator} {number}")))
}

/// Formats a CEL number. An integer beyond 2⁵³ stays an integer, because a float would lose digits.
fn number(text: &str) -> Option<String> {
    let long = text.parse::<i64>().ok().filter(|number| number.unsigned_abs() > 1 << 53);
    let short = || text.parse::<f64>().ok().filter(|number| number.is_finite()).map(|number| format!("{number:?}"));
    long.map(|number| number.to_string()).or_else(short)
}

/// Builds a case-insensitive substring test.
pub(crate) fn contains(field: &str, part: &str) -> String {
    let escape = |c: char| r"\.+*?()|[]{}^$#&-~".contains(c).then_some('\\').into_iter().chain([c]);
    let pattern: String = part.chars().flat_map(escape).collect();
    matches(field, &format!("(?i){pattern}"))
}

/// Builds a regular expression test.
pub(crate) fn matches(field: &str, pattern: &str) -> String {
    format!("{field}.matches({})", quoted(pattern))
}

/// Returns `part / whole` with four decimals, or 0 unless `whole` is positive.
pub(crate) fn share(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { (part / whole * 10_000.0).round() / 10_000.0 } else { 0.0 }
}

/// Formats seconds in the largest unit that is exact. Never uses calendar days.
pub(crate) fn format_duration(seconds: &Value) -> String {
    let seconds = seconds.as_f64().unwrap_or_default().max(0.0).round();
    let units = [(3600.0, "h"), (60.0, "m"), (1.0, "s")];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds % length == 0.0).unwrap_or((1.0, "s"));
    format!("{}{unit}", seconds / length)
}
