//! An output buffer with a size limit. It remembers which bytes are printed values, and not the template's own text.

use std::ops::Range;

/// After this many values, the range of the last one grows to cover the further ones.
const VALUES_MAX: usize = 4_096;

#[derive(Debug, Clone)]
pub(crate) struct BoundedOutput {
    text: String,
    values: Vec<Range<usize>>,
    bytes_max: usize,
}

/// The output would exceed its size limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutputFullError;

impl BoundedOutput {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { text: String::new(), values: Vec::new(), bytes_max }
    }

    /// Appends text that contains nothing of a recipient.
    pub(crate) fn push(&mut self, text: &str) -> Result<(), OutputFullError> {
        if self.text.len() + text.len() > self.bytes_max {
            return Err(OutputFullError);
        }
        self.text.push_str(text);
        Ok(())
    }

    pub(crate) fn push_value(&mut self, value: &str) -> Result<(), OutputFullError> {
        let start = self.text.len();
        self.push(value)?;
        match self.values.get_mut(VALUES_MAX - 1) {
            Some(last) => last.end = self.text.len(),
            None if value.is_empty() => {}
            None => self.values.push(start..self.text.len()),
        }
        Ok(())
    }

    /// Returns each run of the template's text with the value that follows it. Either may be empty.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (&str, &str)> {
        let end = std::iter::once(self.text.len()..self.text.len());
        self.values.iter().cloned().chain(end).scan(0, |done, value| {
            let start = std::mem::replace(done, value.end);
            Some((&self.text[start..value.start], &self.text[value]))
        })
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.text.trim().is_empty()
    }

    pub(crate) fn finish(self) -> String {
        self.text
    }
}
