//! Recognises markers for missing values, and strips the padding and quoting that exports add.

use std::borrow::Cow;

use serde_json::Value;

/// Strings that mark a missing value. `Null` is not among them, because it is a family name.
const NULL_MARKERS: [&str; 13] =
    ["NULL", "null", "\\N", "n/a", "N/A", "N/a", "#N/A", "#NV", "(null)", "<null>", "[NULL]", "{null}", "#NULL!"];

/// Further markers, in any letter case, for ids, numbers, times and booleans. As text they may be real values: `NA` is
/// Namibia.
const NON_TEXT_NULL_MARKERS: [&str; 12] =
    ["null", "none", "nil", "nan", "nat", "na", "<na>", "undefined", "-", "--", "–", "—"];

/// Strips whitespace, invisible characters, and the `="…"` or `'` that keep a spreadsheet from reading a number or
/// formula.
pub(crate) fn unwrap_cell(text: &str) -> &str {
    let text = trimmed(text);
    if let Some(quoted) = text.strip_prefix("=\"").and_then(|text| text.strip_suffix('"')) {
        return trimmed(quoted);
    }
    text.strip_prefix('\'').filter(|text| text.starts_with(['+', '-', '=', '@'])).unwrap_or(text)
}

/// Returns what follows the apostrophe that keeps a spreadsheet from reading digits as a number.
pub(crate) fn guarded_digits(text: &str) -> Option<&str> {
    let is_digits = |rest: &&str| {
        rest.contains(|sign: char| sign.is_ascii_digit())
            && !rest.contains(|sign: char| sign.is_lowercase() || sign == '\'')
    };
    text.trim().strip_prefix('\'').filter(is_digits)
}

/// Returns the text of a cell, which is empty if the cell has no value.
pub(crate) fn text(cell: &Value) -> Cow<'_, str> {
    match cell {
        Value::String(text) => Some(unwrap_cell(text)).filter(|text| !is_null_marker(text)).unwrap_or_default().into(),
        Value::Null => "".into(),
        other => other.to_string().into(),
    }
}

/// Trims whitespace and invisible characters.
pub(crate) fn trimmed(text: &str) -> &str {
    text.trim_matches(|one: char| {
        one.is_whitespace() || one == '\0' || "\u{feff}\u{200b}\u{200e}\u{200f}\u{2060}".contains(one)
    })
}

/// Whether the string is empty or marks a missing value.
pub(crate) fn is_null_marker(text: &str) -> bool {
    text.is_empty() || NULL_MARKERS.contains(&text)
}

/// Whether the string marks a missing id, number, time or boolean.
pub(crate) fn is_non_text_null_marker(text: &str) -> bool {
    is_null_marker(text) || (text.len() <= 9 && NON_TEXT_NULL_MARKERS.contains(&text.to_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_and_formula_guards_are_stripped() {
        let cases = [
            (" a b\u{a0}", "a b"),
            ("\u{feff}id\u{200b}", "id"),
            ("=\"00123\"", "00123"),
            ("'+4930123456", "+4930123456"),
            ("'tis", "'tis"),
            ("two\r\nlines", "two\r\nlines"),
        ];
        for (text, expected) in cases {
            assert_eq!(unwrap_cell(text), expected, "{text:?}");
        }
    }

    #[test]
    fn null_markers_are_distinguished_from_names() {
        let kinds = |text: &str| (is_null_marker(text), is_non_text_null_marker(text));
        assert_eq!(["", "NULL", "\\N", "#N/A"].map(kinds), [(true, true); 4]);
        assert_eq!(["Null", "NA", "None", "-", "undefined"].map(kinds), [(false, true); 5]);
        assert_eq!(["0", "Nora", "n"].map(kinds), [(false, false); 3]);
    }
}
