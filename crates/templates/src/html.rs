//! What of an HTML part is markup, and what is text.
//!
//! Markup is what a document's author wrote, and what `escape`, `newline_to_br` and `raw` make. In it the five characters that mean
//! something to HTML are replaced, one for one, by control characters that no message has: in the texts of the compiled template, and in
//! the author's values before they are rendered. Rendering carries them along like letters, through filters, `capture` and `assign`. At
//! last they become themselves again, and any of the five that is there as itself came from somewhere else and is escaped. So no output
//! can be forgotten, none is escaped twice, and pieces of both kinds may be joined.

use std::borrow::Cow;

/// Each character of markup, what stands for it in the author's hand, and how it is written as text.
const MARKS: [(char, char, &str); 5] = [
    ('&', '\u{1}', "&amp;"),
    ('<', '\u{2}', "&lt;"),
    ('>', '\u{3}', "&gt;"),
    ('"', '\u{4}', "&quot;"),
    ('\'', '\u{5}', "&#39;"),
];

/// The longest character reference, without its `&`: `CounterClockwiseContourIntegral;`.
const REFERENCE_BYTES_MAX: usize = 32;

/// A text as markup.
pub(crate) fn markup(text: &str) -> String {
    text.chars().map(marked).collect()
}

fn marked(char: char) -> char {
    MARKS.iter().find(|(plain, ..)| *plain == char).map_or(char, |(_, mark, _)| *mark)
}

/// A text as it reads, whoever wrote it.
pub(crate) fn plain(text: &str) -> Cow<'_, str> {
    if !text.bytes().any(|byte| MARKS.iter().any(|(_, mark, _)| *mark == char::from(byte))) {
        return Cow::Borrowed(text);
    }
    let plain = |char| MARKS.iter().find(|(_, mark, _)| *mark == char).map_or(char, |(plain, ..)| *plain);
    text.chars().map(plain).collect()
}

/// A text with markup and text in each other's place.
pub(crate) fn swapped(text: &str) -> String {
    let swap = |char| {
        let other = |(plain, mark, _): &(char, char, _)| match char {
            _ if char == *plain => Some(*mark),
            _ if char == *mark => Some(*plain),
            _ => None,
        };
        MARKS.iter().find_map(other).unwrap_or(char)
    };
    text.chars().map(swap).collect()
}

/// A text without anything that would pass for an author's.
pub(crate) fn cleaned(text: &str) -> String {
    let is_mark = |char| MARKS.iter().any(|(_, mark, _)| *mark == char);
    // Marks are ASCII, and almost no text has one.
    if text.bytes().any(|byte| is_mark(byte.into())) { text.replace(is_mark, "") } else { text.to_owned() }
}

/// The HTML: markup as it is, text escaped.
pub(crate) fn finish(rendered: &str) -> String {
    let mut html = String::with_capacity(rendered.len());
    for char in rendered.chars() {
        match MARKS.iter().find(|(plain, mark, _)| [plain, mark].contains(&&char)) {
            Some((plain, mark, _)) if *mark == char => html.push(*plain),
            Some((.., escaped)) => html.push_str(escaped),
            None => html.push(char),
        }
    }
    html
}

/// A value that an author wrote. It is markup, but for what only a text has: the sign in `R&D`, the apostrophe in `L'Aquila`. So it
/// equals the same text of a customer.
pub(crate) fn written(text: &str) -> String {
    let is_text = |at: usize, char: char| match char {
        '&' => !begins_reference(&text[at + 1..]),
        '\'' => {
            let before = text[..at].chars().next_back();
            let after = text[at + 1..].chars().next();
            before.is_some_and(char::is_alphabetic) && after.is_some_and(char::is_alphabetic)
        }
        _ => false,
    };
    text.char_indices().map(|(at, char)| if is_text(at, char) { char } else { marked(char) }).collect()
}

/// Whether `&` and this are a character reference, such as `&nbsp;` or `&#8364;`.
fn begins_reference(after: &str) -> bool {
    let name = after[..after.floor_char_boundary(REFERENCE_BYTES_MAX)].split_once(';').map_or("", |(name, _)| name);
    let digits = name.strip_prefix('#').unwrap_or(name);
    let length = 1..REFERENCE_BYTES_MAX;
    length.contains(&name.len()) && !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
