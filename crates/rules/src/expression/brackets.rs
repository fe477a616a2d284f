//! Finds field names that need bracket notation, such as `customer.traits['imported-segment']`.
//!
//! In CEL, `customer.traits.imported-segment` is a subtraction, and `customer.traits.first name` is a syntax error. An
//! expression that does not compile is searched for such names, so that the error can show the correct form.

/// A path with a name that needs brackets.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BracketSuggestion<'s> {
    /// The path as the author wrote it.
    pub(super) original: &'s str,
    /// The path in bracket notation.
    pub(super) corrected: String,
}

impl BracketSuggestion<'_> {
    /// Whether the original is valid CEL that means a subtraction.
    pub(super) fn is_subtraction(&self) -> bool {
        self.original.split(['.', '-']).all(is_identifier)
    }

    /// Whether a name in the path contains a space.
    pub(super) fn has_spaces(&self) -> bool {
        self.original.contains(' ')
    }
}

/// Words that may follow a path without being part of its last name. Most are operators of CEL or other languages.
const TERMINATING_WORDS: [&str; 14] =
    ["in", "and", "or", "not", "is", "as", "eq", "like", "equals", "contains", "between", "then", "else", "customer"];

/// Reserved words, which CEL does not accept as field names.
const KEYWORDS: [&str; 4] = ["in", "true", "false", "null"];

/// The built-in fields of `customer` and, below, of `event`. Other names are assumed to be traits or properties.
const CUSTOMER_FIELDS: [&str; 5] = ["id", "traits", "consents", "segments", "timezone"];
const EVENT_FIELDS: [&str; 4] = ["name", "timestamp", "properties", "context"];

/// The paths of an expression that need brackets.
pub(super) fn suggest_brackets(source: &str) -> Vec<BracketSuggestion<'_>> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(next) = source[at..].chars().next() {
        let rest = &source[at..];
        at += match next {
            '\'' | '"' => quoted_len(rest, next),
            next if is_name_char(next) => {
                let path = leading_path(rest);
                found.extend(
                    with_brackets(path).map(|written| BracketSuggestion { original: path, corrected: written }),
                );
                path.len()
            }
            next => next.len_utf8(),
        };
    }
    found
}

/// Returns the length of the quoted string at the start of `text`.
pub(super) fn quoted_len(text: &str, quote: char) -> usize {
    let mut escaped = false;
    let end = text.char_indices().skip(1).find(|(_, c)| {
        let ends = *c == quote && !escaped;
        escaped = *c == '\\' && !escaped;
        ends
    });
    end.map_or(text.len(), |(end, _)| end + 1)
}

/// Returns the path at the start of `text`, including all characters that may belong to its names. For a method call,
/// returns the receiver.
fn leading_path(text: &str) -> &str {
    let mut end = 0;
    for (at, c) in text.char_indices() {
        let rest = &text[at + c.len_utf8()..];
        let joins = match c {
            '.' | '-' => rest.starts_with(is_name_char),
            ' ' => rest.starts_with(is_name_char) && text[..at].contains('.') && !starts_new_term(rest),
            c => is_name_char(c),
        };
        if !joins {
            break;
        }
        end = at + c.len_utf8();
    }
    let path = &text[..end];
    let is_call = text[end..].starts_with('(');
    if is_call { path.rsplit_once(['.', '-']).map_or(path, |(path, _)| path) } else { path }
}

/// Whether a character may be meant as part of a name. CEL itself allows only ASCII letters, digits and `_`.
fn is_name_char(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$' | '@' | '#')
}

/// Whether the next word is an operator, or the beginning of another path or of a call.
fn starts_new_term(text: &str) -> bool {
    let (word, rest) = text.split_at(text.find(|c| !is_name_char(c)).unwrap_or(text.len()));
    TERMINATING_WORDS.contains(&word) || rest.starts_with(['.', '('])
}

/// Rewrites a path in bracket notation. Returns `None` if there is nothing to correct.
fn with_brackets(path: &str) -> Option<String> {
    let mut names = path.split('.');
    let first = names.next().filter(|name| is_identifier(name))?;
    let names: Vec<&str> = names.collect();
    if names.iter().all(|name| is_identifier(name)) {
        return None;
    }
    let below = match first {
        "customer" if !CUSTOMER_FIELDS.contains(&names[0]) => ".traits",
        "event" if !EVENT_FIELDS.contains(&names[0]) => ".properties",
        _ => "",
    };
    let fields = names.iter().map(|name| if is_identifier(name) { format!(".{name}") } else { format!("['{name}']") });
    Some(format!("{first}{below}{}", fields.collect::<String>()))
}

/// Whether `name` is a valid CEL identifier.
fn is_identifier(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit())
        && !KEYWORDS.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::suggest_brackets;

    #[test]
    fn names_with_special_characters_get_brackets() {
        let check = |source: &str, expected: &[&str]| {
            let written: Vec<String> = suggest_brackets(source).into_iter().map(|path| path.corrected).collect();
            assert_eq!(written, expected, "{source}");
        };
        check("customer.traits.imported-segment == '4'", &["customer.traits['imported-segment']"]);
        check("event.properties.cart-id.value > 1", &["event.properties['cart-id'].value"]);
        check("context.cart.first-seen-at", &["context.cart['first-seen-at']"]);
        check("customer.traits.first name == 'a-b c.d'", &["customer.traits['first name']"]);
        check("customer.traits.größe in [1]", &["customer.traits['größe']"]);
        check(
            "customer.traits.$id == 1 && event.properties.@type == 2",
            &["customer.traits['$id']", "event.properties['@type']"],
        );
        check("customer.traits.2nd", &["customer.traits['2nd']"]);
        check("customer.traits.in == 3", &["customer.traits['in']"]);
        check("customer.imported-segment", &["customer.traits['imported-segment']"]);
        check("event.cart-id", &["event.properties['cart-id']"]);
        check("items.exists(i, i.unit-price > 3)", &["i['unit-price']"]);
        check("customer.traits.first-name.startsWith('a')", &["customer.traits['first-name']"]);
        check("customer.traits.a - 1 > 2", &[]);
        check("customer.traits.plan is 'x'", &[]);
        check("customer.traits.a customer.traits.b", &[]);
        check("customer.traits.a-size('b')", &[]);
        check("'customer.traits.a-b' == \"it's.a-b\"", &[]);
        check("customer.traits['a-b'] == 'don\\'t.a-b'", &[]);
        check("x-y", &[]);
    }
}
