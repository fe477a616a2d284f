//! Reports a Raft group that has stopped unexpectedly. It stays stopped until the process restarts.

use std::sync::Arc;

use crate::state_machine::generations::GroupId;

/// A disk or consensus failure that stopped a group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("group {group} has stopped: {reason}")]
pub struct GroupFatalError {
    /// The group.
    pub group: GroupId,
    /// openraft's fatal error message.
    pub reason: Arc<str>,
}
