//! What stops a replica.

use baton_ports::record_store::RecordError;
use baton_storage::entry::EntryError;

use crate::snapshot::SnapshotError;
use crate::state_machine::generations::GenerationError;
use crate::state_machine::rows::RowError;
use crate::type_config::LogId;

/// Why a replica cannot go on. Each of them stops its Raft instance: a replica that skips an entry is no replica.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// The store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// The table of generations refused.
    #[error(transparent)]
    Generation(#[from] GenerationError),
    /// A row of consensus cannot be read.
    #[error(transparent)]
    Row(#[from] RowError),
    /// A snapshot is damaged or incomplete.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// An entry cannot be read.
    #[error("the log entry at index {index} cannot be applied")]
    Entry {
        /// Its index.
        index: u64,
        /// What is wrong with it.
        #[source]
        source: EntryError,
    },
    /// An entry writes rows that are not the group's.
    #[error("the log entry at index {index} writes a row that is reserved for consensus")]
    ReservedKey {
        /// Its index.
        index: u64,
    },
    /// A snapshot holds something else than it was announced to.
    #[error("a snapshot was announced at {announced:?} but contains the records at {found:?}")]
    OtherSnapshot {
        /// What its sender said.
        announced: Option<LogId>,
        /// What its rows say.
        found: Option<LogId>,
    },
}
