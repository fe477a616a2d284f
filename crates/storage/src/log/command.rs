//! The commands that `RaftLog` handles send to the thread that writes the log.

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::error::LogFailedError;
use super::group::PurgePoint;
use super::record::MetadataRow;

/// Called once, when a change is durable or has definitely failed. Callbacks run on the log thread in the order of
/// submission, and must not block.
pub type WriteCallback = Box<dyn FnOnce(Result<(), LogFailedError>) + Send>;

/// A command for the log thread. A checkpoint records the durable position and removes unneeded segment files.
pub(super) enum WriterCommand {
    Write(LogWrite),
    Checkpoint { starts_new_file: bool, reply: oneshot::Sender<Result<CheckpointOutcome, LogFailedError>> },
}

/// A change to one Raft group's log, with its completion callback.
pub(super) struct LogWrite {
    pub group: u32,
    pub change: LogChange,
    pub done: WriteCallback,
    /// An append's share of the queue's byte limit, released when the write completes.
    pub queue_permit: Option<OwnedSemaphorePermit>,
}

/// A change to a group's log. `Truncate` removes the newest entries and `Purge` the oldest. `PutRow` sets metadata such
/// as the vote, and `Drop` deletes the group.
pub(super) enum LogChange {
    Append { first: u64, entries: Vec<Bytes> },
    Truncate { end: u64 },
    Purge(PurgePoint),
    PutRow { row: MetadataRow, value: Bytes },
    Drop,
}

/// The result of a log checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckpointOutcome {
    /// The number of segment files that were no longer needed.
    pub segments_removed: usize,
}
