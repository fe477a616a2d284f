//! Why a backup or an archive cannot be read or written.

use std::io;
use std::path::Path;

/// An error, with advice for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct BackupError {
    /// Its class.
    pub kind: BackupErrorKind,
    /// What is wrong, in one line.
    pub message: String,
    /// Further lines.
    pub details: Vec<String>,
    /// What to try next; may be empty.
    pub advice: String,
}

/// The class of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupErrorKind {
    /// The disk or the server failed.
    Failed,
    /// An option is wrong.
    Usage,
    /// The files or the credentials cannot be used.
    Refused,
    /// A file is missing, or is not the one that was written.
    Damaged,
    /// There is nothing at the address.
    NotFound,
}

impl BackupError {
    pub(crate) fn new(kind: BackupErrorKind, message: impl Into<String>, advice: impl Into<String>) -> Self {
        Self { kind, message: message.into(), details: Vec::new(), advice: advice.into() }
    }

    pub(crate) fn usage(message: impl Into<String>, advice: impl Into<String>) -> Self {
        Self::new(BackupErrorKind::Usage, message, advice)
    }

    pub(crate) fn file(path: &Path, error: &io::Error) -> Self {
        Self::new(BackupErrorKind::Failed, format!("{}: {error}", path.display()), "check the path and its permissions")
    }
}
