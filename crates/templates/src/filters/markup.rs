//! Filters that make or take away HTML.

use std::fmt::Write;

use super::{Input, Made};
use crate::value::Value;

pub(super) fn escape(input: &Input<'_>) -> Made {
    escaped(input, |_| false)
}

/// Leaves character references such as `&amp;` as they are.
pub(super) fn escape_once(input: &Input<'_>) -> Made {
    escaped(input, |after| {
        let rest = match after.strip_prefix('#') {
            Some(digits) => digits.trim_start_matches(|char: char| char.is_ascii_digit()),
            None => after.trim_start_matches(|char: char| char.is_ascii_alphabetic()),
        };
        after.len() - rest.len() > 1 && rest.starts_with(';')
    })
}

fn escaped(input: &Input<'_>, is_reference: fn(&str) -> bool) -> Made {
    if input.value.is_nil() {
        return Ok(Value::Nil);
    }
    let text = input.value.to_text();
    let mut html = String::with_capacity(text.len());
    for (at, char) in text.char_indices() {
        match char {
            '&' if is_reference(&text[at + 1..]) => html.push('&'),
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            '"' | '\'' => write!(html, "&#{};", u32::from(char)).unwrap_or_default(),
            _ => html.push(char),
        }
    }
    Ok(Value::text(html.replace("&#34;", "&quot;")))
}

pub(super) fn newline_to_br(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_text().replace("\r\n", "\n").replace('\n', "<br />\n")))
}

/// What goes with all that is inside it.
const WHOLE: [(&str, &str); 3] = [("<script", "</script>"), ("<style", "</style>"), ("<!--", "-->")];

pub(super) fn strip_html(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    // Letters of ASCII keep their places when they become small ones.
    let small = text.to_ascii_lowercase();
    let mut kept = String::with_capacity(text.len());
    let mut at = 0;
    let mut has_no_end = [false; WHOLE.len()];
    while let Some(start) = small[at..].find('<').map(|length| at + length) {
        kept.push_str(&text[at..start]);
        let whole = WHOLE
            .iter()
            .zip(&mut has_no_end)
            .find(|((open, _), has_no_end)| !**has_no_end && small[start..].starts_with(open));
        let end = whole.and_then(|((_, close), has_no_end)| {
            let length = small[start..].find(close);
            // What does not close here does not close further on.
            *has_no_end = length.is_none();
            Some(start + length? + close.len())
        });
        let Some(end) = end.or_else(|| Some(start + small[start..].find('>')? + 1)) else {
            at = start;
            break;
        };
        at = end;
    }
    kept.push_str(&text[at..]);
    Ok(Value::text(kept))
}
