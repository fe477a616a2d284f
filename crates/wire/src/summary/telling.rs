//! What an event was about: of all its properties those by which people know it, such as `order_id=o-7, total=59.9`.
//!
//! Names tell which they are, whatever the event: first ids, then names and states, then amounts, then whatever there is.

use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_model::value::{Fields, Value};

/// The most properties that are told.
const TOLD_MAX: usize = 5;

/// The most characters of all of them: a line that is longer is not read. The first is told however long it is.
const CHARS_MAX: usize = 120;

/// The most characters of one value: enough to know it again.
const VALUE_CHARS_MAX: usize = 40;

/// The last words of names, by what they tell. Properties of the first row are told first.
const TELLING: [&[&str]; 3] = [
    &["code", "id", "key", "number", "order", "ref", "reference", "sku"],
    &["name", "plan", "product", "products", "reason", "state", "status", "subject", "title", "type"],
    &["amount", "count", "currency", "price", "quantity", "revenue", "total", "value"],
];

/// Words of names that say who or how, and not what.
const SELDOM_TELLING: [&str; 6] = ["anonymous", "device", "request", "session", "trace", "user"];

/// Words of names of what nobody should read over a shoulder.
const SECRET: [&str; 7] = ["card", "cvc", "iban", "password", "pin", "secret", "token"];

/// The telling ones of some properties; empty if there are none.
pub(super) fn telling(fields: &Fields) -> String {
    let mut found: Vec<(usize, String)> = Vec::new();
    for (name, value) in fields {
        match value {
            // Such as `cart: {id: c-7}`: whose id it is, the outer name says.
            Value::Map(inner) => {
                let inner = inner.iter().filter(|(_, value)| !matches!(value, Value::Map(_)));
                found.extend(inner.filter_map(|(part, value)| told(&format!("{name}.{part}"), value)));
            }
            _ => found.extend(told(name, value)),
        }
    }
    found.sort_by_key(|(rank, _)| *rank);
    let mut line = String::new();
    for (_, text) in found.into_iter().take(TOLD_MAX) {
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

/// One property and its rank; `None` if it is not told.
fn told(name: &str, value: &Value) -> Option<(usize, String)> {
    let words = words(name);
    let has = |known: &[&str]| words.iter().any(|word| known.contains(&word.as_str()));
    if has(&SECRET) {
        return None;
    }
    let rank = match words.last() {
        Some(last) if !has(&SELDOM_TELLING) => TELLING.iter().position(|row| row.contains(&last.as_str())),
        _ => Some(TELLING.len() + 1),
    };
    let text = match value {
        Value::String(text) => plain(text),
        Value::List(items) => counted(items.len(), "item"),
        other => other.to_string(),
    };
    Some((rank.unwrap_or(TELLING.len()), format!("{}={text}", one_line(name, VALUE_CHARS_MAX))))
}

/// A text, in quotes where one could not tell where it ends.
fn plain(text: &str) -> String {
    let shown = one_line(text, VALUE_CHARS_MAX);
    let is_clear = !shown.is_empty() && !shown.contains([' ', ',', '=', '"']);
    if is_clear { shown } else { format!("\"{}\"", shown.replace('"', "'")) }
}

/// The words of a name, in small letters: of `orderId`, `order_id` and `Order ID` they are the same.
fn words(name: &str) -> Vec<String> {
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
    //! Properties as JSON.

    use super::*;

    #[test]
    fn people_know_an_event_by_what_is_told_of_it() {
        let check = |properties: &str, expected: &str| {
            let fields: Fields = serde_json::from_str(properties).unwrap();
            assert_eq!(telling(&fields), expected, "{properties}");
        };
        check("{}", "");
        check(r#"{"currency": "EUR", "order_id": "o-7", "total": 59.9}"#, "order_id=o-7, currency=EUR, total=59.9");
        check(r#"{"color": "red", "orderId": 7}"#, "orderId=7, color=red");
        check(r#"{"session_id": "s", "plan": "pro", "Cart ID": "c"}"#, "Cart ID=c, plan=pro, session_id=s");
        check(r#"{"cart": {"id": "c-7", "lines": [1, 2], "deep": {"id": 1}}}"#, "cart.id=c-7, cart.lines=2 items");
        check(r#"{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5, "id": 6}"#, "id=6, a=1, b=2, c=3, d=4");
        check(r#"{"reset_token": "abc", "cardNumber": "4111", "shipping": true}"#, "shipping=true");
        // What customers type stays where it is.
        check(r#"{"name": "Earl Grey, 1 = \"best\""}"#, r#"name="Earl Grey, 1 = 'best'""#);
        check(r#"{"name": "a\u001b[31m\nb", "id": ""}"#, r#"id="", name="a [31m b""#);
        check(&format!(r#"{{"id": "{}"}}"#, "x".repeat(50)), &format!("id={}…", "x".repeat(39)));
        let long = ["a_id", "b_id", "c_id", "d_id"].map(|name| format!(r#""{name}": "{}""#, "x".repeat(36))).join(", ");
        let id = |name: &str| format!("{name}_id={}", "x".repeat(36));
        check(&format!("{{{long}}}"), &format!("{}, {}", id("a"), id("b")));
    }
}
