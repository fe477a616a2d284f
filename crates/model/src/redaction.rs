//! Removes personal addresses and URL paths from text, such as logs, that third parties may read.

mod masked;
mod pseudonym;
mod signed_links;

use std::fmt::Write;

pub use masked::Masked;
pub use pseudonym::Pseudonym;
pub use signed_links::SignedLinks;

/// The placeholder for redacted text.
pub const HIDDEN: &str = "(hidden)";

/// A hexadecimal word of exactly this length is assumed to be an id, and not an encoded customer name.
const ID_DIGITS: usize = 32;

/// A shorter hexadecimal word is assumed to be a number, and not encoded bytes.
const BYTES_DIGITS_MIN: usize = 16;

/// The minimum number of digits after `+` for a word to count as a phone number.
const PHONE_DIGITS_MIN: usize = 7;

/// Hides every word that may be an email address, a phone number, the path of a URL or a hex-encoded storage key.
pub fn redacted(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(is_in_word) {
        let (between, word) = rest.split_at(start);
        let (word, after) = word.split_at(end_of_word(word));
        clean.push_str(between);
        // Trailing punctuation is not part of the word.
        let (word, end) = word.split_at(word.trim_end_matches(['.', ':', '!', '?']).len());
        push_redacted_word(word, &mut clean);
        clean.push_str(end);
        rest = after;
    }
    clean + rest
}

/// Redacts text that was not written for a log, such as a panic message, and cuts it at the first quoted value or list.
/// The end of such a value cannot be found, because it may itself contain quotes.
pub fn without_values(text: &str) -> String {
    let opens = |&(at, c): &(usize, char)| {
        matches!(c, '"' | '`' | '[') || c == '\'' && !text[..at].ends_with(char::is_alphanumeric)
    };
    match text.char_indices().find(opens) {
        Some((at, _)) => redacted(&text[..at]) + HIDDEN,
        None => redacted(text),
    }
}

/// Removes the provider's free text from a delivery error, because it may quote the message. Status codes, as in
/// `550 5.1.1` and `answered 503`, and connection errors are kept.
pub fn redact_provider_response(response: &str) -> String {
    let is_status = |word: &str| word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_digit());
    let is_enhanced =
        |word: &str| word.split('.').count() == 3 && word.split('.').all(|part| part.parse::<u8>().is_ok());
    let mut words = response.split([' ', ':']);
    match (words.next(), words.next()) {
        (Some("answered"), Some(status)) if is_status(status) => format!("answered {status}"),
        (Some(status), Some(enhanced)) if is_status(status) && is_enhanced(enhanced) => format!("{status} {enhanced}"),
        (Some(status), _) if is_status(status) => status.to_owned(),
        // After ` at: `, the SMTP client quotes a response that it could not parse.
        _ => without_values(response.split(" at: ").next().unwrap_or_default()),
    }
}

/// Replaces each whole-word occurrence of `word`.
pub fn replace_word(text: &str, word: &str, replacement: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = (!word.is_empty()).then(|| rest.find(word)).flatten() {
        let before = &rest[..start];
        let after = &rest[start + word.len()..];
        let joins = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        clean.push_str(before);
        let is_part = joins(before.chars().next_back().or(clean.chars().next_back())) || joins(after.chars().next());
        clean.push_str(if is_part { word } else { replacement });
        rest = after;
    }
    clean + rest
}

/// Returns the length of the first word of `text`. Fewer characters end a URL than an ordinary word.
fn end_of_word(text: &str) -> usize {
    let end = |ends: fn(char) -> bool| text.find(ends).unwrap_or(text.len());
    let word = end(|c| !is_in_word(c));
    if text[..word].contains("://") { end(|c| c.is_whitespace() || "\"'`<>".contains(c)) } else { word }
}

fn is_in_word(c: char) -> bool {
    !c.is_whitespace() && !"\"'`<>()[]{},;|=\\".contains(c)
}

fn push_redacted_word(word: &str, clean: &mut String) {
    if let Some((scheme, rest)) = word.split_once("://") {
        let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        // An `@` anywhere in a URL may follow a login or a person's name.
        let (host, path) = if rest.contains('@') { (HIDDEN, "") } else { (host, path) };
        let path = if path.len() > 1 { "/…" } else { path };
        write!(clean, "{scheme}://{host}{path}").expect("writing to a string cannot fail");
        return;
    }
    let is_phone = word.strip_prefix('+').is_some_and(|digits| {
        digits.bytes().filter(u8::is_ascii_digit).count() >= PHONE_DIGITS_MIN
            && digits.bytes().all(|byte| byte.is_ascii_digit() || b"-./".contains(&byte))
    });
    // A storage key contains the customer id.
    let is_key = clean.ends_with("key ");
    let is_long = word.len() >= BYTES_DIGITS_MIN
        && word.len() != ID_DIGITS
        && word.bytes().any(|byte| byte.is_ascii_alphabetic());
    let is_bytes = (is_key || is_long) && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    clean.push_str(if word.contains('@') || is_phone || is_bytes { HIDDEN } else { word });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_personal_data_is_hidden() {
        for (text, expected) in [
            ("550 5.1.1 <ada@example.com>: no such user", "550 5.1.1 <(hidden)>: no such user"),
            ("from Shop <hello@shop.example>, 2 more", "from Shop <(hidden)>, 2 more"),
            ("customer ada+x@example.com.", "customer (hidden)."),
            ("to +4917012345678: busy", "to (hidden): busy"),
            ("to +4917012345678 busy", "to (hidden) busy"),
            ("offset +250 ms, 2026-12-24T07:00:00+01:00", "offset +250 ms, 2026-12-24T07:00:00+01:00"),
            ("https://hooks.example/services/T0/B0/s3cret?x=1 said 404", "https://hooks.example/… said 404"),
            ("ask `https://hooks.example/a,b;c=(s3cret)`, now", "ask `https://hooks.example/…`, now"),
            ("https://user:password@relay.example:8443/", "https://(hidden)"),
            ("https://relay.example:8443/", "https://relay.example:8443/"),
            ("the key 010000000061646140657861616d706c is malformed", "the key (hidden) is malformed"),
            ("the key 010000000061646140657861 of a row", "the key (hidden) of a row"),
            (
                "cluster ba70ba70ba70ba70ba70ba70ba70ba70 at 127.0.0.1:7401",
                "cluster ba70ba70ba70ba70ba70ba70ba70ba70 at 127.0.0.1:7401",
            ),
            ("é ü 漢字", "é ü 漢字"),
            ("", ""),
        ] {
            assert_eq!(redacted(text), expected);
        }
    }

    #[test]
    fn panic_message_is_cut_at_its_first_value() {
        for (text, expected) in [
            ("the shard's index is 3", "the shard's index is 3"),
            ("byte index 3 is inside 'ë' of `Zoë`", "byte index 3 is inside (hidden)"),
            ("it is a name: Wrong(\"Ada \\\" Lovelace\")", "it is a name: Wrong((hidden)"),
            ("ada@example.com has [65, 100, 97]", "(hidden) has (hidden)"),
        ] {
            assert_eq!(without_values(text), expected);
        }
    }

    #[test]
    fn provider_response_keeps_only_status_codes() {
        for (response, expected) in [
            ("554 5.7.1 <ada@example.com>: not for Ada", "554 5.7.1"),
            ("451 0170.123.4567 is busy", "451"),
            ("answered 503: {\"token\": \"f00\"}", "answered 503"),
            ("error Tag at: Ada is unknown", "error Tag"),
            ("no answer: https://crm.example/ada", "no answer: https://crm.example/…"),
            ("connection refused", "connection refused"),
        ] {
            assert_eq!(redact_provider_response(response), expected);
        }
    }

    #[test]
    fn only_whole_words_are_replaced() {
        for (text, word, expected) in [
            ("ada did; of `ada`: adam", "ada", "X did; of `X`: adam"),
            ("1 of 10 at 1", "1", "X of 10 at X"),
            ("adaada", "ada", "adaada"),
            ("nothing", "", "nothing"),
        ] {
            assert_eq!(replace_word(text, word, "X"), expected);
        }
    }
}
