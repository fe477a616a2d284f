//! Separates the output of Liquid into a *frame*, which has only text from documents, and the recipient's values.

use std::collections::BTreeSet;
use std::fmt::Write;

use crate::html;
use crate::output::BoundedOutput;

/// A placeholder is the index of a value between `OPEN` and `CLOSE`.
const OPEN: char = '\u{6}';

/// The space breaks a placeholder in two if it is in an attribute without quotes.
const CLOSE: &str = " \u{7}";

/// HTML or MJML with marks, and with a placeholder for each value.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct HtmlFrame {
    pub(super) text: String,
    pub(super) is_mjml: bool,
}

impl HtmlFrame {
    /// Returns the frame and the escaped values, or `None` if a value contains markup. Values among `literals` come
    /// from documents, and stay in the frame.
    pub(crate) fn new(
        output: &BoundedOutput,
        is_mjml: bool,
        literals: &BTreeSet<String>,
    ) -> Option<(Self, Vec<String>)> {
        if output.as_str().contains(OPEN) {
            return None;
        }
        let mut text = String::with_capacity(output.as_str().len());
        let mut values = Vec::new();
        for (literal, value) in output.runs() {
            text.push_str(literal);
            let trimmed = value.trim_ascii();
            if trimmed.is_empty() || literals.contains(&*html::plain(value)) {
                text.push_str(value);
            } else if html::has_structure(value) {
                return None;
            } else {
                // White space around a value stays in the frame, because MJML trims the content of a component.
                let before = &value[..value.len() - value.trim_ascii_start().len()];
                let after = &value[value.trim_ascii_end().len()..];
                write!(text, "{before}{OPEN}{}{CLOSE}{after}", values.len()).ok()?;
                values.push(html::finish(trimmed));
            }
        }
        Some((Self { text, is_mjml }, values))
    }

    /// Whether every placeholder has reached the frame's finished `html`, at a position where its value can neither
    /// begin a tag nor end a comment.
    pub(super) fn has_inert_placeholders_in(&self, html: &str) -> bool {
        let runs: Vec<_> = split_at_placeholders(html).collect();
        let found: BTreeSet<_> = runs.iter().filter_map(|(_, index)| *index).collect();
        let is_inert = |before: &str, after: &str| {
            let is_in_name = |char: char| !char.is_ascii_whitespace() && !matches!(char, '<' | '>');
            !before.trim_end_matches(is_in_name).ends_with('<')
                && !after.trim_start_matches(['-', '!']).starts_with('>')
        };
        found.len() == self.text.matches(OPEN).count() && runs.windows(2).all(|pair| is_inert(pair[0].0, pair[1].0))
    }
}

/// Returns each run of text, with the index of the placeholder that follows it. The last run has none.
pub(super) fn split_at_placeholders(html: &str) -> impl Iterator<Item = (&str, Option<usize>)> {
    let mut rest = Some(html);
    std::iter::from_fn(move || {
        let html = rest.take()?;
        let Some((text, placeholder)) = html.split_once(OPEN) else { return Some((html, None)) };
        let (index, after) = placeholder.split_once(CLOSE)?;
        rest = Some(after);
        Some((text, index.parse().ok()))
    })
}

/// Whether a part of a frame stands for a value.
pub(crate) fn has_placeholder(html: &str) -> bool {
    html.contains(OPEN)
}

/// Counts the unbroken placeholders.
pub(super) fn count_placeholders(html: &[u8]) -> usize {
    split_at_placeholders(&String::from_utf8_lossy(html)).filter(|(_, index)| index.is_some()).count()
}
