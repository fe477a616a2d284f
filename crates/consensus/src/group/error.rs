//! The errors of operations on Raft groups. A replica's *records* are the rows that it has applied from its log.

use baton_model::ids::ReplicaId;
use baton_ports::record_store::RecordError;
use baton_storage::log::error::LogFailedError;
use bytes::Bytes;
use openraft::errors::{ForwardToLeader, LinearizableReadError, RaftError};

use crate::config::ConsensusConfigError;
use crate::state_machine::generations::{GenerationError, GroupId};
use crate::state_machine::replica::error::StateMachineError;
use crate::state_machine::threads::StorageJobError;
use crate::type_config::{MemberLocation, TypeConfig};

/// Why the groups of a node cannot run.
#[derive(Debug, thiserror::Error)]
pub enum OpenGroupsError {
    /// A setting is invalid.
    #[error(transparent)]
    Config(#[from] ConsensusConfigError),
    /// The storage threads cannot be started.
    #[error("the storage threads cannot be started")]
    Threads(#[source] std::io::Error),
}

/// Why this node's replica of a group cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum CreateGroupError {
    /// The group is already running.
    #[error("group {group} is already running on this node")]
    Exists {
        /// The group.
        group: GroupId,
    },
    /// The replica's records cannot be opened or restored.
    #[error("the records of group {group} cannot be opened")]
    Records {
        /// The group.
        group: GroupId,
        /// The underlying error.
        #[source]
        source: StateMachineError,
    },
    /// Entries are missing between the end of the records and the start of the log.
    #[error(
        "the records of group {group} end at {applied:?}, but its log begins only after {purged}: records were lost or \
         restored from an old copy. Restore a newer copy of the records, or rebuild this node from its peers"
    )]
    RecordsBehindLog {
        /// The group.
        group: GroupId,
        /// The last entry in the records.
        applied: Option<u64>,
        /// The last entry that was purged from the log.
        purged: u64,
    },
    /// The replica has records but no log.
    #[error(
        "group {group} has records but no log: the Raft log was lost, including this replica's vote. Retire this \
         replica"
    )]
    LogLost {
        /// The group.
        group: GroupId,
    },
    /// openraft failed to start.
    #[error("cannot start group {group}: {reason}")]
    Raft {
        /// The group.
        group: GroupId,
        /// The underlying error message.
        reason: String,
    },
    /// The storage job did not complete.
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}

/// The replica that is believed to lead a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderHint {
    /// The replica.
    pub replica: ReplicaId,
    /// The leader's node and address, if the known membership includes it.
    pub member: Option<MemberLocation>,
}

/// Why a proposal was not applied, or has an unknown outcome.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupProposeError {
    /// This replica does not lead, or has no lease yet. The entry was never appended and certainly is not applied.
    #[error("this replica is not the leader of the group")]
    NotLeader {
        /// The leader, if known.
        hint: Option<LeaderHint>,
    },
    /// Leadership was lost after the entry was appended. It may or may not be applied.
    #[error("leadership was lost while the entry was in flight: it may or may not be applied")]
    Unknown,
    /// The group has stopped on this node. The entry was never appended and certainly is not applied.
    #[error("the group has stopped on this node: {reason}")]
    Stopped {
        /// Why the group stopped.
        reason: String,
    },
    /// The group's queue, which holds far more entries than a shard has in flight, is full. The entry was never
    /// appended.
    #[error("too many entries are queued for the group")]
    Busy,
    /// The entry writes a key that is empty or reserved for consensus. It was never appended.
    #[error("the key {key:?} is empty or begins with a zero byte, which is reserved for consensus")]
    ReservedKey {
        /// The key.
        key: Bytes,
    },
}

impl GroupProposeError {
    /// Returns whether the entry is certain never to be applied.
    pub fn is_certainly_not_applied(&self) -> bool {
        !matches!(self, Self::Unknown)
    }

    pub(crate) fn not_leader(forward: ForwardToLeader<TypeConfig>) -> Self {
        Self::NotLeader { hint: leader_hint(forward) }
    }
}

/// Why a read from a group failed.
#[derive(Debug, thiserror::Error)]
pub enum GroupReadError {
    /// This replica does not lead, or cannot prove that it does.
    #[error("this replica cannot confirm that it is the leader of the group")]
    NotLeader {
        /// The leader, if known.
        hint: Option<LeaderHint>,
    },
    /// The group has stopped on this node.
    #[error("the group has stopped on this node: {reason}")]
    Stopped {
        /// Why the group stopped.
        reason: String,
    },
    /// The store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// The storage job did not complete.
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}

impl GroupReadError {
    pub(crate) fn from_leadership_check(error: RaftError<TypeConfig, LinearizableReadError<TypeConfig>>) -> Self {
        match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                Self::NotLeader { hint: leader_hint(forward) }
            }
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => Self::NotLeader { hint: None },
            RaftError::Fatal(fatal) => Self::Stopped { reason: fatal.to_string() },
        }
    }
}

fn leader_hint(forward: ForwardToLeader<TypeConfig>) -> Option<LeaderHint> {
    forward.leader_id.map(|replica| LeaderHint { replica: ReplicaId(replica), member: forward.leader_node })
}

/// Why a replica was not completely deleted. A retry continues the deletion.
#[derive(Debug, thiserror::Error)]
pub enum RetireError {
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogFailedError),
    /// The replica's records cannot be deleted.
    #[error(transparent)]
    Records(#[from] GenerationError),
    /// The storage job did not complete.
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}
