//! What is wrong with the source of a template, and where.

/// The most faults of one part that are told: the first ones say enough.
pub(crate) const FAULTS_MAX: usize = 20;

/// One fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    /// What is wrong and what to write instead.
    pub(crate) reason: String,
}

impl Fault {
    pub(crate) fn new(at: usize, reason: impl Into<String>) -> Self {
        Self { at, reason: reason.into() }
    }

    /// The line, and the column in characters, both from 1.
    pub(crate) fn place(&self, source: &str) -> (usize, usize) {
        let before = &source[..source.floor_char_boundary(self.at)];
        let line_start = before.rfind('\n').map_or(0, |end| end + 1);
        (1 + before.matches('\n').count(), 1 + before[line_start..].chars().count())
    }
}
