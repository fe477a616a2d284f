//! Text made fit to be read outside of the house: without addresses of people, and without what a URL says behind its host.

mod masked;
mod pseudonym;
mod signed_links;

use std::fmt::Write;

pub use masked::Masked;
pub use pseudonym::Pseudonym;
pub use signed_links::SignedLinks;

/// What stands in the place of something that nobody may read.
pub const HIDDEN: &str = "(hidden)";

/// Hexadecimal digits that are an id and not the bytes of somebody's name.
const ID_DIGITS: usize = 32;

/// With fewer hexadecimal digits a word is a number.
const BYTES_DIGITS_MIN: usize = 16;

/// With fewer digits behind a plus sign, a word is no telephone number.
const PHONE_DIGITS_MIN: usize = 7;

/// The text with every word hidden that may be a mail address, a telephone number, the path of a URL or the bytes of a key.
pub fn redacted(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(is_in_word) {
        let (between, word) = rest.split_at(start);
        let (word, after) = word.split_at(end_of_word(word));
        clean.push_str(between);
        // Punctuation behind a word is none of it.
        let (word, end) = word.split_at(word.trim_end_matches(['.', ':', '!', '?']).len());
        push_word(word, &mut clean);
        clean.push_str(end);
        rest = after;
    }
    clean + rest
}

/// A text that nobody wrote for a log, such as that of a panic: [`redacted`], and only up to the first value that it quotes or lists. Where
/// such a value ends cannot be known, as it may hold quotes itself.
pub fn without_values(text: &str) -> String {
    let opens = |&(at, c): &(usize, char)| {
        matches!(c, '"' | '`' | '[') || c == '\'' && !text[..at].ends_with(char::is_alphanumeric)
    };
    match text.char_indices().find(opens) {
        Some((at, _)) => redacted(&text[..at]) + HIDDEN,
        None => redacted(text),
    }
}

/// Why an attempt failed, without the words of the provider, which may repeat anything of a message. Its codes stay, as in `550 5.1.1` and
/// `answered 503`, and so does what kept us from reaching it.
pub fn without_provider_words(answer: &str) -> String {
    let is_status = |word: &str| word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_digit());
    let is_enhanced =
        |word: &str| word.split('.').count() == 3 && word.split('.').all(|part| part.parse::<u8>().is_ok());
    let mut words = answer.split([' ', ':']);
    match (words.next(), words.next()) {
        (Some("answered"), Some(status)) if is_status(status) => format!("answered {status}"),
        (Some(status), Some(enhanced)) if is_status(status) && is_enhanced(enhanced) => format!("{status} {enhanced}"),
        (Some(status), _) if is_status(status) => status.to_owned(),
        // The mail client repeats behind these words an answer that it cannot parse.
        _ => without_values(answer.split(" at: ").next().unwrap_or_default()),
    }
}

/// The text with another word in the place of each `word` that stands by itself.
pub fn renamed(text: &str, word: &str, other: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = (!word.is_empty()).then(|| rest.find(word)).flatten() {
        let before = &rest[..start];
        let after = &rest[start + word.len()..];
        let joins = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        clean.push_str(before);
        let is_part = joins(before.chars().next_back().or(clean.chars().next_back())) || joins(after.chars().next());
        clean.push_str(if is_part { word } else { other });
        rest = after;
    }
    clean + rest
}

/// Where the word ends with which a text begins. A URL may have almost anything in it.
fn end_of_word(text: &str) -> usize {
    let end = |ends: fn(char) -> bool| text.find(ends).unwrap_or(text.len());
    let word = end(|c| !is_in_word(c));
    if text[..word].contains("://") { end(|c| c.is_whitespace() || "\"'`<>".contains(c)) } else { word }
}

fn is_in_word(c: char) -> bool {
    !c.is_whitespace() && !"\"'`<>()[]{},;|=\\".contains(c)
}

fn push_word(word: &str, clean: &mut String) {
    if let Some((scheme, rest)) = word.split_once("://") {
        let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        // What is before an `@` is a login or a name, wherever that stands.
        let (host, path) = if rest.contains('@') { (HIDDEN, "") } else { (host, path) };
        let path = if path.len() > 1 { "/…" } else { path };
        write!(clean, "{scheme}://{host}{path}").expect("writing to a string cannot fail");
        return;
    }
    let is_phone = word.strip_prefix('+').is_some_and(|digits| {
        digits.bytes().filter(u8::is_ascii_digit).count() >= PHONE_DIGITS_MIN
            && digits.bytes().all(|byte| byte.is_ascii_digit() || b"-./".contains(&byte))
    });
    // The key of a row has the name of its customer.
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
    fn what_names_people_is_hidden_and_the_rest_stays() {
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
    fn a_panic_is_told_up_to_its_first_value() {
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
    fn of_the_answer_of_a_provider_the_codes_stay() {
        for (answer, expected) in [
            ("554 5.7.1 <ada@example.com>: not for Ada", "554 5.7.1"),
            ("451 0170.123.4567 is busy", "451"),
            ("answered 503: {\"token\": \"f00\"}", "answered 503"),
            ("error Tag at: Ada is unknown", "error Tag"),
            ("no answer: https://crm.example/ada", "no answer: https://crm.example/…"),
            ("connection refused", "connection refused"),
        ] {
            assert_eq!(without_provider_words(answer), expected);
        }
    }

    #[test]
    fn a_word_is_renamed_where_it_stands_by_itself() {
        for (text, word, expected) in [
            ("ada did; of `ada`: adam", "ada", "X did; of `X`: adam"),
            ("1 of 10 at 1", "1", "X of 10 at X"),
            ("adaada", "ada", "adaada"),
            ("nothing", "", "nothing"),
        ] {
            assert_eq!(renamed(text, word, "X"), expected);
        }
    }
}
