//! The Raft log. It stores the entries, votes and other metadata of all Raft groups of a node in one append-only
//! stream, with one sync per batch.
//!
//! The stream is a series of segment files. Each starts with a table of all groups, followed by one frame per batch.
//!
//! ```text
//!  consensus ──▶ RaftLog ──bounded queue──▶ log thread ──▶ segment n: table │ frame │ frame │ frame │ …
//!                  │  ▲                        │
//!                  ▼  └──── callbacks, in order┘            kept: from the oldest live entry to the active segment
//!            groups in memory
//! ```
//!
//! * Changes are acknowledged once they are durable, in the order of submission. A group's votes and entries share that
//!   order.
//! * A group's entries have no gaps. Truncated entries stay gone after a restart, because the truncation is itself
//!   logged.
//! * A crash can tear the batch that was being written, which was never acknowledged. Any other difference is
//!   corruption. If it is in a segment since the last checkpoint, the log refuses to open, and names the file and
//!   offset ([`replay`]). In an older segment, reading the entry fails.
//! * A failed write or sync stops the log permanently ([`error::LogFailedError`]).
//! * Frames, records and the marker of the synced position have a checksum and a format version. Frames and records use
//!   the version of their segment.
//!
//! raft-engine 0.4.2 also keeps all groups in one stream, but lacks these guarantees: deleted rows and compacted
//! entries can reappear after a restart, two logs in one process share a block cache, a missing file is skipped, a
//! failed fdatasync panics, and there is no truncation.

mod command;
pub mod config;
pub mod disk;
pub mod disk_guard;
pub mod durable;
pub mod error;
mod frame;
mod group;
mod index;
// Only tests use this module. A feature gate would make test builds recompile every crate that depends on this one.
pub mod power_loss;
mod raft_log;
mod read;
mod record;
mod replay;
mod segment;
mod state;
mod synced;
#[cfg(test)]
mod tests;
mod writer;

pub use command::{CheckpointOutcome, WriteCallback};
pub use group::PurgePoint;
pub use raft_log::{LogSpan, RaftLog, RawLogEntry};
pub use record::MetadataRow;
