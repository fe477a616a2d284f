//! The errors of the Raft log, by operation.

use std::io;
use std::sync::Arc;

/// Why the log cannot be opened. There is no automatic repair, because a replica that forgets acknowledged data breaks
/// the safety of its Raft group.
#[derive(Debug, thiserror::Error)]
pub enum OpenLogError {
    /// An I/O operation failed.
    #[error("cannot open the Raft log in {directory}")]
    Disk {
        /// The log's directory.
        directory: String,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// Data that was durable is corrupt.
    #[error(
        "the Raft log is damaged: {directory}/{file} at offset {offset}: {reason}. This node must not start with this \
         log: stop it, move its data directory aside, and rebuild it from its peers as a new node"
    )]
    Damaged {
        /// The log's directory.
        directory: String,
        /// The segment file.
        file: String,
        /// Where the damaged batch begins, in bytes from the start of the file.
        offset: u64,
        /// A description of the corruption.
        reason: String,
    },
    /// Segment files that the log needs are gone.
    #[error(
        "the Raft log in {directory} is incomplete: {reason}. This node must not start with this log: restore the missing \
         files, or move its data directory aside and rebuild it from its peers as a new node"
    )]
    Incomplete {
        /// The log's directory.
        directory: String,
        /// A description of the missing data.
        reason: String,
    },
}

/// The log has stopped permanently: a write or sync failed, so the content of the disk is unknown.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the Raft log has stopped: {reason}")]
pub struct LogFailedError {
    /// A description of the failure.
    pub reason: Arc<str>,
}

impl From<LogFailedError> for io::Error {
    fn from(failed: LogFailedError) -> Self {
        Self::other(failed)
    }
}

/// An append did not start directly after the group's last entry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("group {group}: cannot append entry {found} because the next index of the log is {expected}")]
pub struct IndexGapError {
    /// The Raft group.
    pub group: u32,
    /// The next index of the group's log.
    pub expected: u64,
    /// The first index of the append.
    pub found: u64,
}

/// Why entries were not appended.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    /// The entries do not start at the next index. Nothing was written.
    #[error(transparent)]
    Gap(#[from] IndexGapError),
    /// The log has stopped.
    #[error(transparent)]
    Failed(#[from] LogFailedError),
}

/// Why entries were not read.
#[derive(Debug, thiserror::Error)]
pub enum ReadLogError {
    /// An I/O operation failed.
    #[error("cannot read entry {index} of group {group}")]
    Disk {
        /// The Raft group.
        group: u32,
        /// The entry's index.
        index: u64,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The stored entry is corrupt.
    #[error("entry {index} of group {group} is damaged on disk: rebuild this node from its peers")]
    Damaged {
        /// The Raft group.
        group: u32,
        /// The entry's index.
        index: u64,
    },
    /// The log has stopped.
    #[error(transparent)]
    Failed(#[from] LogFailedError),
}
