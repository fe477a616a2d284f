//! Filters that escape, add or remove HTML.

use std::fmt::Write;

use super::{FilterInput, FilterResult};
use crate::value::LiquidValue;

pub(super) fn escape(input: &FilterInput<'_>) -> FilterResult {
    escaped(input, |_| false)
}

/// Leaves character references such as `&amp;` as they are.
pub(super) fn escape_once(input: &FilterInput<'_>) -> FilterResult {
    escaped(input, |after| {
        let rest = match after.strip_prefix('#') {
            Some(digits) => digits.trim_start_matches(|char: char| char.is_ascii_digit()),
            None => after.trim_start_matches(|char: char| char.is_ascii_alphabetic()),
        };
        after.len() - rest.len() > 1 && rest.starts_with(';')
    })
}

fn escaped(input: &FilterInput<'_>, is_reference: fn(&str) -> bool) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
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
    Ok(LiquidValue::text(html.replace("&#34;", "&quot;")))
}

pub(super) fn newline_to_br(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_text().replace("\r\n", "\n").replace('\n', "<br />\n")))
}

/// The delimiters of the elements that `strip_html` removes together with their content.
const STRIPPED_WITH_CONTENT: [(&str, &str); 3] = [("<script", "</script>"), ("<style", "</style>"), ("<!--", "-->")];

pub(super) fn strip_html(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    // ASCII lowercasing preserves byte offsets.
    let lowercase = text.to_ascii_lowercase();
    let mut kept = String::with_capacity(text.len());
    let mut at = 0;
    let mut has_no_end = [false; STRIPPED_WITH_CONTENT.len()];
    while let Some(start) = lowercase[at..].find('<').map(|length| at + length) {
        kept.push_str(&text[at..start]);
        let whole = STRIPPED_WITH_CONTENT
            .iter()
            .zip(&mut has_no_end)
            .find(|((open, _), has_no_end)| !**has_no_end && lowercase[start..].starts_with(open));
        let end = whole.and_then(|((_, close), has_no_end)| {
            let length = lowercase[start..].find(close);
            // If there is no closing delimiter after this point, later searches would not find one either.
            *has_no_end = length.is_none();
            Some(start + length? + close.len())
        });
        let Some(end) = end.or_else(|| Some(start + lowercase[start..].find('>')? + 1)) else {
            at = start;
            break;
        };
        at = end;
    }
    kept.push_str(&text[at..]);
    Ok(LiquidValue::text(kept))
}
