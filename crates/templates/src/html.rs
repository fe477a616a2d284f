//! Automatic HTML escaping, which distinguishes trusted *markup* from *text*.
//!
//! Markup is what a document's author wrote, and the output of `escape`, `newline_to_br` and `raw`. In markup, each of
//! HTML's five special characters is replaced by a *mark*: a control character that no message contains. This applies
//! to the literal text of the compiled template, and to the author's values before rendering. Marks pass through
//! filters, `capture` and `assign` like any other character.
//!
//! At the end, marks are converted back, and every unmarked special character is escaped. So no output is left
//! unescaped, none is escaped twice, and markup and text can be concatenated.

use std::borrow::Cow;

/// Each special character, with its mark and its escaped form.
const MARKS: [(char, char, &str); 5] = [
    ('&', '\u{1}', "&amp;"),
    ('<', '\u{2}', "&lt;"),
    ('>', '\u{3}', "&gt;"),
    ('"', '\u{4}', "&quot;"),
    ('\'', '\u{5}', "&#39;"),
];

/// The longest character reference, without its `&`: `CounterClockwiseContourIntegral;`.
const REFERENCE_BYTES_MAX: usize = 32;

/// Marks all special characters, so that the string is not escaped.
pub(crate) fn markup(text: &str) -> String {
    text.chars().map(marked).collect()
}

fn marked(char: char) -> char {
    MARKS.iter().find(|(plain, ..)| *plain == char).map_or(char, |(_, mark, _)| *mark)
}

/// Converts marks back to their characters, without escaping anything.
pub(crate) fn plain(text: &str) -> Cow<'_, str> {
    if !text.bytes().any(|byte| MARKS.iter().any(|(_, mark, _)| *mark == char::from(byte))) {
        return Cow::Borrowed(text);
    }
    let plain = |char| MARKS.iter().find(|(_, mark, _)| *mark == char).map_or(char, |(plain, ..)| *plain);
    text.chars().map(plain).collect()
}

/// Whether the string has markup that can begin or end a tag or an attribute.
pub(crate) fn has_structure(text: &str) -> bool {
    MARKS.iter().any(|(plain, mark, _)| *plain != '&' && text.contains(*mark))
}

/// Turns markup into text, and text into markup.
pub(crate) fn swap_marks(text: &str) -> String {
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

/// Removes marks from an untrusted string, so that none of it can pass for markup.
pub(crate) fn strip_marks(text: &str) -> String {
    let is_mark = |char| MARKS.iter().any(|(_, mark, _)| *mark == char);
    // Fast path: marks are ASCII, and almost no string has one.
    if text.bytes().any(|byte| is_mark(byte.into())) { text.replace(is_mark, "") } else { text.to_owned() }
}

/// Returns the final HTML, with markup restored and text escaped.
pub(crate) fn finish(rendered: &str) -> String {
    let mut html = String::with_capacity(rendered.len());
    let mut done = 0;
    // Marks and special characters are ASCII, and none comes after `>`.
    for (at, char) in rendered.bytes().map(char::from).enumerate().filter(|(_, char)| *char <= '>') {
        if let Some((plain, mark, escaped)) = MARKS.iter().find(|(plain, mark, _)| char == *plain || char == *mark) {
            html.push_str(&rendered[done..at]);
            if char == *mark {
                html.push(*plain);
            } else {
                html.push_str(escaped);
            }
            done = at + 1;
        }
    }
    html + &rendered[done..]
}

/// Marks a value that an author wrote as markup, except for characters that are clearly prose, as in `R&D` and
/// `L'Aquila`. Such a value then equals the same string in customer data.
pub(crate) fn mark_authored(text: &str) -> String {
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

/// Whether the text after an `&` completes a character reference, such as `&nbsp;` or `&#8364;`.
fn begins_reference(after: &str) -> bool {
    let name = after[..after.floor_char_boundary(REFERENCE_BYTES_MAX)].split_once(';').map_or("", |(name, _)| name);
    let digits = name.strip_prefix('#').unwrap_or(name);
    let length = 1..REFERENCE_BYTES_MAX;
    length.contains(&name.len()) && !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
