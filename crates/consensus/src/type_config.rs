//! The types with which all Raft groups instantiate openraft.
//!
//! * A member's id is a `u64` ([`baton_model::ids::ReplicaId`] outside this crate), and is never reused.
//! * Each term has at most one leader, as in standard Raft, so a term identifies its leader.
//! * A log entry carries opaque bytes, which the state machine interprets and the log store frames.

use std::fmt;

use baton_model::ids::{Epoch, NodeId};
use baton_shard_protocol::entry::ApplyOutcome;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// Baton's instantiation of openraft.
    pub TypeConfig:
        D = RaftPayload,
        R = RaftResponse,
        NodeId = u64,
        Node = MemberLocation,
        LeaderId = openraft::impls::leader_id_std::LeaderId<Self::Term, Self::NodeId>,
        AsyncRuntime = crate::runtime::CoalescingRuntime,
);

/// A log id of this instantiation.
pub type LogId = openraft::alias::LogIdOf<TypeConfig>;
/// A vote of this instantiation.
pub type Vote = openraft::alias::VoteOf<TypeConfig>;
/// A log entry of this instantiation.
pub type RaftLogEntry = openraft::alias::EntryOf<TypeConfig>;

/// The encoded [`baton_shard_protocol::entry::GroupEntry`] of a log entry.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftPayload(pub Bytes);

impl fmt::Debug for RaftPayload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RaftPayload({} bytes)", self.0.len())
    }
}

impl fmt::Display for RaftPayload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// Where a member of a group runs. It is stored in the group's committed membership, which is authoritative.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MemberLocation {
    /// The node that holds the replica.
    pub node: NodeId,
    /// Where its peers reach that node, as `host:port`.
    pub address: String,
    /// The failure domain that the node is in.
    pub zone: String,
}

/// The outcome of applying an entry, which openraft returns to the proposer. A serialisable copy of [`ApplyOutcome`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RaftResponse {
    /// The entry activated a leader, whose batches must carry this epoch.
    Activated(Epoch),
    /// The entry was accepted.
    Accepted,
    /// The entry was rejected and wrote nothing, for example because a former leader proposed it.
    Refused,
    /// The entry is internal to consensus, such as a blank entry or a membership change.
    Internal,
}

impl From<ApplyOutcome> for RaftResponse {
    fn from(applied: ApplyOutcome) -> Self {
        match applied {
            ApplyOutcome::Activated(epoch) => Self::Activated(epoch),
            ApplyOutcome::Accepted => Self::Accepted,
            ApplyOutcome::Refused => Self::Refused,
            ApplyOutcome::Internal => Self::Internal,
        }
    }
}

impl From<RaftResponse> for ApplyOutcome {
    fn from(outcome: RaftResponse) -> Self {
        match outcome {
            RaftResponse::Activated(epoch) => Self::Activated(epoch),
            RaftResponse::Accepted => Self::Accepted,
            RaftResponse::Refused => Self::Refused,
            RaftResponse::Internal => Self::Internal,
        }
    }
}
