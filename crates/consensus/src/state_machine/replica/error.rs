//! The errors of opening a replica, applying entries and installing snapshots.

use baton_ports::record_store::RecordError;
use baton_storage::entry::DecodeEntryError;

use crate::snapshot::SnapshotError;
use crate::state_machine::generations::GenerationError;
use crate::state_machine::rows::AppliedStateError;
use crate::type_config::LogId;

/// Why a replica cannot continue. Each error stops its Raft instance, because a replica that skipped an entry would
/// diverge.
#[derive(Debug, thiserror::Error)]
pub enum StateMachineError {
    /// The store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// The table that maps replicas to keyspaces cannot be read or updated.
    #[error(transparent)]
    Generation(#[from] GenerationError),
    /// The stored consensus state, such as the log position or membership, cannot be read.
    #[error(transparent)]
    Row(#[from] AppliedStateError),
    /// A snapshot is damaged or incomplete.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// An entry cannot be decoded.
    #[error("the log entry at index {index} cannot be applied")]
    Entry {
        /// Its index.
        index: u64,
        /// What is wrong with it.
        #[source]
        source: DecodeEntryError,
    },
    /// An entry writes a key that is reserved for consensus.
    #[error("the log entry at index {index} writes a row that is reserved for consensus")]
    ReservedKey {
        /// Its index.
        index: u64,
    },
    /// A snapshot's rows do not match its metadata.
    #[error("a snapshot was announced at {announced:?} but contains the records at {found:?}")]
    SnapshotMismatch {
        /// The last entry according to the metadata.
        announced: Option<LogId>,
        /// The last entry according to the rows.
        found: Option<LogId>,
    },
}
