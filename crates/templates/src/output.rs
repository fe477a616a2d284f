//! An output buffer with a size limit.

#[derive(Debug)]
pub(crate) struct BoundedOutput {
    text: String,
    bytes_max: usize,
}

/// The output would exceed its size limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutputFullError;

impl BoundedOutput {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { text: String::new(), bytes_max }
    }

    pub(crate) fn push(&mut self, text: &str) -> Result<(), OutputFullError> {
        if self.text.len() + text.len() > self.bytes_max {
            return Err(OutputFullError);
        }
        self.text.push_str(text);
        Ok(())
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.text.trim().is_empty()
    }

    pub(crate) fn finish(self) -> String {
        self.text
    }
}
