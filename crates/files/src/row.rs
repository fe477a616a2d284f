//! One row of a file, and what is wrong with one.

use std::fmt::Display;

use serde_json::{Map, Value};

/// A row whose cells have not been interpreted yet.
#[derive(Debug, Clone, PartialEq)]
pub struct RawRow {
    /// Its line, from 1.
    pub line: u64,
    /// About how many bytes it has.
    pub(super) bytes: usize,
    /// Its cells or its JSON object.
    pub(super) data: RowData,
    /// A hash of its content, without the line ending.
    pub(super) content_hash: u64,
}

/// The content of a row.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum RowData {
    /// The mapped cells of a table row, in the order of the mappings.
    Cells(Vec<Value>),
    /// A JSON object.
    Object(Map<String, Value>),
}

/// Why a row cannot be imported.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ImportRowError {
    /// Its line, from 1.
    pub line: u64,
    /// What is wrong and what to write instead.
    pub message: String,
    /// The rest of the file cannot be read.
    pub ends_file: bool,
    /// The cells of a row that does not fit its table.
    pub(crate) cells: Vec<String>,
}

impl ImportRowError {
    pub(super) fn new(line: u64, message: impl Display) -> Self {
        Self { line, message: message.to_string(), ends_file: false, cells: Vec::new() }
    }

    pub(super) fn unreadable(line: u64, error: &std::io::Error) -> Self {
        Self { line, message: format!("the file cannot be read: {error}"), ends_file: true, cells: Vec::new() }
    }
}
