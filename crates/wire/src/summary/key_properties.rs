//! Selects the properties by which people recognise an event, such as `order_id=o-7, total=59.9`.
//!
//! Properties are ranked by their names: first ids, then names and states, then amounts, then the rest.

use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_model::value::{Fields, Value};

/// The maximum number of properties in a summary.
const PROPERTIES_MAX: usize = 5;

/// The length limit of a summary. The first property is shown however long it is.
const CHARS_MAX: usize = 120;

/// The length limit of one value, which is enough to recognise it.
const VALUE_CHARS_MAX: usize = 40;

/// The last words of property names, grouped by rank, highest first.
const RANKED_WORDS: [&[&str]; 3] = [
    &["code", "id", "key", "number", "order", "ref", "reference", "sku"],
    &["name", "plan", "product", "products", "reason", "state", "status", "subject", "title", "type"],
    &["amount", "count", "currency", "price", "quantity", "revenue", "total", "value"],
];

/// Words in the names of properties that describe the caller or request, rather than what happened.
const LOW_RANK_WORDS: [&str; 6] = ["anonymous", "device", "request", "session", "trace", "user"];

/// Words in the names of properties that must not be displayed.
const SECRET_WORDS: [&str; 7] = ["card", "cvc", "iban", "password", "pin", "secret", "token"];

/// Formats the most informative properties. Empty if there are none.
pub(super) fn summarise_properties(fields: &Fields) -> String {
    let mut found: Vec<(usize, String)> = Vec::new();
    for (name, value) in fields {
        match value {
            // For `cart: {id: c-7}`, the outer name is needed to show which id it is.
            Value::Map(inner) => {
                let inner = inner.iter().filter(|(_, value)| !matches!(value, Value::Map(_)));
                found.extend(inner.filter_map(|(part, value)| rank_property(&format!("{name}.{part}"), value)));
            }
            _ => found.extend(rank_property(name, value)),
        }
    }
    found.sort_by_key(|(rank, _)| *rank);
    let mut line = String::new();
    for (_, text) in found.into_iter().take(PROPERTIES_MAX) {
        if !line.is_empty() {
            if line.chars().count() + text.chars().count() > CHARS_MAX {
                break;
            }
            line.push_str(", ");
        }
        line.push_str(&text);
    }
    line
}

/// Returns a property's rank and formatted text, or `None` if it is not shown.
fn rank_property(name: &str, value: &Value) -> Option<(usize, String)> {
    let words = split_words(name);
    let has = |known: &[&str]| words.iter().any(|word| known.contains(&word.as_str()));
    if has(&SECRET_WORDS) {
        return None;
    }
    let rank = match words.last() {
        Some(last) if !has(&LOW_RANK_WORDS) => RANKED_WORDS.iter().position(|row| row.contains(&last.as_str())),
        _ => Some(RANKED_WORDS.len() + 1),
    };
    let text = match value {
        Value::String(text) => quote_if_needed(text),
        Value::List(items) => counted(items.len(), "item"),
        other => other.to_string(),
    };
    Some((rank.unwrap_or(RANKED_WORDS.len()), format!("{}={text}", one_line(name, VALUE_CHARS_MAX))))
}

/// Shortens a string, and quotes it if its end would be ambiguous.
fn quote_if_needed(text: &str) -> String {
    let shown = one_line(text, VALUE_CHARS_MAX);
    let is_clear = !shown.is_empty() && !shown.contains([' ', ',', '=', '"']);
    if is_clear { shown } else { format!("\"{}\"", shown.replace('"', "'")) }
}

/// Splits a name into lower-case words. `orderId`, `order_id` and `Order ID` give the same result.
fn split_words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut last = ' ';
    for sign in name.chars() {
        let begins = sign.is_uppercase() && last.is_lowercase();
        if begins || !sign.is_alphanumeric() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| sign.is_alphanumeric()) {
            word.extend(sign.to_lowercase());
        }
        last = sign;
    }
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    //! Tests with properties written as JSON.

    use super::*;

    #[test]
    fn summary_shows_the_identifying_properties() {
        let check = |properties: &str, expected: &str| {
            let fields: Fields = serde_json::from_str(properties).unwrap();
            assert_eq!(summarise_properties(&fields), expected, "{properties}");
        };
        check("{}", "");
        check(r#"{"currency": "EUR", "order_id": "o-7", "total": 59.9}"#, "order_id=o-7, currency=EUR, total=59.9");
        check(r#"{"color": "red", "orderId": 7}"#, "orderId=7, color=red");
        check(r#"{"session_id": "s", "plan": "pro", "Cart ID": "c"}"#, "Cart ID=c, plan=pro, session_id=s");
        check(r#"{"cart": {"id": "c-7", "lines": [1, 2], "deep": {"id": 1}}}"#, "cart.id=c-7, cart.lines=2 items");
        check(r#"{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5, "id": 6}"#, "id=6, a=1, b=2, c=3, d=4");
        check(r#"{"reset_token": "abc", "cardNumber": "4111", "shipping": true}"#, "shipping=true");
        // Customer input must not break out of its value.
        check(r#"{"name": "Earl Grey, 1 = \"best\""}"#, r#"name="Earl Grey, 1 = 'best'""#);
        check(r#"{"name": "a\u001b[31m\nb", "id": ""}"#, r#"id="", name="a [31m b""#);
        check(&format!(r#"{{"id": "{}"}}"#, "x".repeat(50)), &format!("id={}…", "x".repeat(39)));
        let long = ["a_id", "b_id", "c_id", "d_id"].map(|name| format!(r#""{name}": "{}""#, "x".repeat(36))).join(", ");
        let id = |name: &str| format!("{name}_id={}", "x".repeat(36));
        check(&format!("{{{long}}}"), &format!("{}, {}", id("a"), id("b")));
    }
}
