//! Errors in the source of a template.

/// The maximum number of errors reported for one part of a template.
pub(crate) const ERRORS_MAX: usize = 20;

/// An error in the Liquid or MJML source of one part of a template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LiquidError {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    /// What is wrong and what to write instead.
    pub(crate) reason: String,
}

impl LiquidError {
    pub(crate) fn new(at: usize, reason: impl Into<String>) -> Self {
        Self { at, reason: reason.into() }
    }

    /// The line, and the column in characters, both from 1.
    pub(crate) fn line_and_column(&self, source: &str) -> (usize, usize) {
        let before = &source[..source.floor_char_boundary(self.at)];
        let line_start = before.rfind('\n').map_or(0, |end| end + 1);
        (1 + before.matches('\n').count(), 1 + before[line_start..].chars().count())
    }
}
