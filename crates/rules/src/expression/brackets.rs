//! Names that stand in brackets: `customer.traits['imported-segment']`.
//!
//! For CEL `customer.traits.imported-segment` is a subtraction, and `customer.traits.first name` two things side by side. What does not
//! compile is searched for such names, so that the error shows how they are written.

/// A path with a name that has to stand in brackets.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Bracketed<'s> {
    /// As it stands there.
    pub(super) found: &'s str,
    /// As it has to be written.
    pub(super) written: String,
}

impl Bracketed<'_> {
    /// Whether CEL can read it, as a subtraction.
    pub(super) fn is_subtraction(&self) -> bool {
        self.found.split(['.', '-']).all(is_plain)
    }

    /// Whether a name has several words.
    pub(super) fn has_words(&self) -> bool {
        self.found.contains(' ')
    }
}

/// Words behind a path that are no part of its last name: operators, of CEL and of other languages.
const WORDS: [&str; 14] =
    ["in", "and", "or", "not", "is", "as", "eq", "like", "equals", "contains", "between", "then", "else", "customer"];

/// What CEL does not take as the name of a field, though it has only letters.
const KEYWORDS: [&str; 4] = ["in", "true", "false", "null"];

/// The fields of `customer` and of `event`; other names are meant below `traits` and `properties`.
const CUSTOMER: [&str; 5] = ["id", "traits", "consents", "segments", "timezone"];
const EVENT: [&str; 4] = ["name", "timestamp", "properties", "context"];

/// The paths of an expression that need brackets.
pub(super) fn bracketed(source: &str) -> Vec<Bracketed<'_>> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(next) = source[at..].chars().next() {
        let rest = &source[at..];
        at += match next {
            '\'' | '"' => quoted(rest, next),
            next if is_part(next) => {
                let path = path(rest);
                found.extend(written(path).map(|written| Bracketed { found: path, written }));
                path.len()
            }
            next => next.len_utf8(),
        };
    }
    found
}

/// The length of the text in quotes that begins here.
pub(super) fn quoted(text: &str, quote: char) -> usize {
    let mut escaped = false;
    let end = text.char_indices().skip(1).find(|(_, c)| {
        let ends = *c == quote && !escaped;
        escaped = *c == '\\' && !escaped;
        ends
    });
    end.map_or(text.len(), |(end, _)| end + 1)
}

/// The path that begins here, with whatever may belong to its names. Of a call, that is what it is made on.
fn path(text: &str) -> &str {
    let mut end = 0;
    for (at, c) in text.char_indices() {
        let rest = &text[at + c.len_utf8()..];
        let joins = match c {
            '.' | '-' => rest.starts_with(is_part),
            ' ' => rest.starts_with(is_part) && text[..at].contains('.') && !begins_anew(rest),
            c => is_part(c),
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

/// Whether it may be in a name. CEL itself takes letters without accents, digits and `_`.
fn is_part(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$' | '@' | '#')
}

/// Whether the next word is an operator, or the beginning of another path or of a call.
fn begins_anew(text: &str) -> bool {
    let (word, rest) = text.split_at(text.find(|c| !is_part(c)).unwrap_or(text.len()));
    WORDS.contains(&word) || rest.starts_with(['.', '('])
}

/// How a path is written; `None` if as it is.
fn written(path: &str) -> Option<String> {
    let mut names = path.split('.');
    let first = names.next().filter(|name| is_plain(name))?;
    let names: Vec<&str> = names.collect();
    if names.iter().all(|name| is_plain(name)) {
        return None;
    }
    let below = match first {
        "customer" if !CUSTOMER.contains(&names[0]) => ".traits",
        "event" if !EVENT.contains(&names[0]) => ".properties",
        _ => "",
    };
    let fields = names.iter().map(|name| if is_plain(name) { format!(".{name}") } else { format!("['{name}']") });
    Some(format!("{first}{below}{}", fields.collect::<String>()))
}

/// Whether CEL takes it as a name.
fn is_plain(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit())
        && !KEYWORDS.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::bracketed;

    #[test]
    fn names_with_signs_are_found_and_written_in_brackets() {
        let check = |source: &str, expected: &[&str]| {
            let written: Vec<String> = bracketed(source).into_iter().map(|path| path.written).collect();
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
