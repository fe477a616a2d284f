//! The source text of documents, and the tree that it parses to.
//!
//! The tree has the line and column of every key and value. Code that finds an error therefore only needs to report a
//! path into the tree.

use std::fmt;
use std::sync::Arc;

pub mod deserializer;
pub(crate) mod digits;
pub mod edit;
pub(crate) mod look_alikes;
pub mod node;
pub mod path;
pub mod yaml;

/// A file, one document within a file, or text that was submitted without a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceText {
    /// The name that errors show, such as `journeys/welcome.yaml`.
    pub name: Arc<str>,
    /// The line of the file on which the text starts, from 1.
    pub first_line: u32,
    /// Its text: one or more YAML documents, or JSON.
    pub text: Arc<str>,
}

impl SourceText {
    /// The maximum size of a source. Documents are written by hand, so a larger one is rejected entirely.
    pub const BYTES_MAX: usize = 1024 * 1024;

    /// Creates the source of a whole file.
    pub fn new(name: &str, text: &str) -> Self {
        Self { name: Arc::from(name), first_line: 1, text: Arc::from(text) }
    }
}

/// A position in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourcePosition {
    /// The 1-based line.
    pub line: u32,
    /// The 1-based column, in characters.
    pub column: u32,
}

impl fmt::Display for SourcePosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}
