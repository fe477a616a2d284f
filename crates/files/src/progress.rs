//! The progress file, from which an interrupted import resumes.
//!
//! It is replaced as a whole after each batch. It may be behind what the cluster has accepted, but never ahead, and
//! events that are sent again are duplicates. Each row is counted once, so a resumed import reports the counts of the
//! whole file, including rows that were refused before the interruption.
//!
//! Progress is tied to the content, so a new export with the same file name starts at its first row.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

/// The content of a progress file.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ProgressRecord {
    /// The file that is imported.
    source: String,
    /// Every row up to this line has a final result.
    line: u64,
    /// The number of those rows; 0 if the file records only the line.
    #[serde(default)]
    rows: u64,
    /// A hash of those rows.
    #[serde(default)]
    content: u64,
    /// The outcomes of those rows.
    #[serde(default)]
    counts: ImportCounts,
}

/// How far a file is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FilePosition {
    /// The line of the last row.
    pub line: u64,
    /// The number of rows read.
    pub rows: u64,
    /// A hash of those rows.
    pub content_hash: u64,
}

impl FilePosition {
    /// Whether the same rows were read up to here.
    pub fn is_after_same_rows(&self, other: &Self) -> bool {
        (self.rows, self.content_hash) == (other.rows, other.content_hash)
    }
}

/// The number of rows with each outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportCounts {
    /// Events that were accepted.
    pub accepted: u64,
    /// Events that had been accepted before.
    pub duplicates: u64,
    /// Events that were permanently rejected.
    pub rejected: u64,
    /// Rows that could not be converted to events.
    pub unreadable: u64,
}

/// The progress file of one import.
#[derive(Debug)]
pub struct ProgressFile {
    path: PathBuf,
    record: ProgressRecord,
}

/// Why a progress file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ProgressFileError {
    /// It cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the progress file.
        path: String,
        /// The I/O error.
        source: io::Error,
    },
    /// It is not a progress file.
    #[error("{path} is not an import progress file: {source}")]
    Malformed {
        /// The path of the progress file.
        path: String,
        /// The parser's error.
        source: serde_json::Error,
    },
    /// It belongs to another import.
    #[error("{path} belongs to the import of {of}: pass a different file to --resume, or delete it")]
    OtherImport {
        /// The path of the progress file.
        path: String,
        /// The input file of the other import.
        of: String,
    },
}

impl ProgressFile {
    /// Reads the progress of the import of `source`, or starts from zero.
    pub fn open(path: &Path, source: &str) -> Result<Self, ProgressFileError> {
        let name = path.display().to_string();
        let record = match fs::read(path) {
            Ok(text) => serde_json::from_slice(&text)
                .map_err(|source| ProgressFileError::Malformed { path: name.clone(), source })?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                ProgressRecord { source: source.to_owned(), ..ProgressRecord::default() }
            }
            Err(source) => return Err(ProgressFileError::File { path: name, source }),
        };
        if record.source != source {
            return Err(ProgressFileError::OtherImport { path: name, of: record.source });
        }
        Ok(Self { path: path.to_owned(), record })
    }

    /// Returns the position of the last finished row. `rows` is 0 if the file records only the line.
    pub fn position(&self) -> FilePosition {
        FilePosition { line: self.record.line, rows: self.record.rows, content_hash: self.record.content }
    }

    /// Returns the outcomes of the finished rows.
    pub fn counts(&self) -> ImportCounts {
        self.record.counts
    }

    /// Resets the progress, because the input has different content.
    pub fn reset(&mut self) {
        self.record = ProgressRecord { source: std::mem::take(&mut self.record.source), ..ProgressRecord::default() };
    }

    /// Records that every row up to `position` is finished, with the total counts.
    pub fn advance(&mut self, position: FilePosition, counts: ImportCounts) -> Result<(), ProgressFileError> {
        let FilePosition { line, rows, content_hash: content } = position;
        self.record = ProgressRecord { source: std::mem::take(&mut self.record.source), line, rows, content, counts };
        let failed = |source| ProgressFileError::File { path: self.path.display().to_string(), source };
        let text = serde_json::to_vec(&self.record).map_err(|error| failed(error.into()))?;
        let new = self.path.with_extension("new");
        fs::write(&new, text).and_then(|()| fs::rename(&new, &self.path)).map_err(failed)
    }
}
