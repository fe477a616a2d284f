//! The state machine that moves one replica of a shard to another node. The controller, the task that drives moves,
//! repeatedly carries out [`next_action`].
//!
//! A move passes through the [`MoveState`]s in order up to `Done`, and skips those that it does not need. Before
//! `Joint`, it can instead end as `Cancelled` or `Failed`.
//!
//! The next action follows from the shard leader's view of its Raft group, not from earlier actions, so the controller
//! may crash between any two steps. The state is shown to operators, and is stored before the step that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::plural::counted;
use jiff::Timestamp;

/// A new replica may become a voter once it is at most this many entries behind. It catches up during the promotion.
pub const LAG_ENTRIES_MAX: u64 = 100;

/// The id of an operation. Ids start at 1 and are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperationId(pub u64);

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A replica and its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaLocation {
    /// The replica.
    pub replica: ReplicaId,
    /// Its node.
    pub node: NodeId,
}

/// The move of a shard's replica to another node, or the addition of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveOperation {
    /// The operation's id.
    pub id: OperationId,
    /// The shard.
    pub shard: ShardId,
    /// The replica to remove. `None` if the operation only adds one.
    pub from: Option<ReplicaLocation>,
    /// The replica to create.
    pub to: ReplicaLocation,
    /// Whether the new replica succeeds the old one as the shard's preferred leader.
    pub leads: bool,
    /// The operation's progress.
    pub state: MoveState,
    /// Whether cancellation was requested.
    pub cancelled: bool,
    /// Whether the operation is being cancelled because its target node is lost.
    pub target_lost: bool,
    /// The name of the requester.
    pub by: String,
    /// When the operation was requested.
    pub begun_at: Timestamp,
    /// When its state last changed.
    pub changed_at: Timestamp,
}

/// The progress of a [`MoveOperation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveState {
    /// The move has not started.
    Pending,
    /// The new replica joins the group as a learner, which does not vote.
    LearnerAdded,
    /// The new replica is receiving the shard's data.
    CatchingUp,
    /// The old replica is the leader, and is transferring leadership to another voter.
    Transferring,
    /// The voters are being changed by joint consensus.
    Joint,
    /// The group is completing a joint consensus that was interrupted, for example under an earlier controller.
    LeavingJoint,
    /// The old replica leaves the group.
    Removing,
    /// The old replica's data is deleted on its node.
    Deleting,
    /// The new replica has replaced the old one.
    Done,
    /// The move was rolled back because its target node was lost.
    Failed,
    /// The move was rolled back on request.
    Cancelled,
}

impl MoveState {
    /// Every state, in order.
    pub const ALL: [Self; 11] = [
        Self::Pending,
        Self::LearnerAdded,
        Self::CatchingUp,
        Self::Transferring,
        Self::Joint,
        Self::LeavingJoint,
        Self::Removing,
        Self::Deleting,
        Self::Done,
        Self::Failed,
        Self::Cancelled,
    ];

    /// Returns the state's name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::LearnerAdded => "learner_added",
            Self::CatchingUp => "catching_up",
            Self::Transferring => "transferring",
            Self::Joint => "joint",
            Self::LeavingJoint => "leaving_joint",
            Self::Removing => "removing",
            Self::Deleting => "deleting",
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Returns whether this is a final state.
    pub fn is_finished(self) -> bool {
        matches!(self, Self::Done | Self::Failed | Self::Cancelled)
    }

    /// Returns whether the move can still be rolled back. In later states the new replica votes, or is about to.
    pub fn may_be_cancelled(self) -> bool {
        matches!(self, Self::Pending | Self::LearnerAdded | Self::CatchingUp | Self::Transferring)
    }

    /// Returns whether the new replica may vote, although the shard's record does not have it yet.
    pub fn is_changing_voters(self) -> bool {
        self.may_change_membership() && !self.may_be_cancelled()
    }

    /// Returns whether the move may still change the membership of the Raft group.
    pub fn may_change_membership(self) -> bool {
        self < Self::Deleting
    }
}

/// A shard leader's view of its Raft group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupView {
    /// The leader's node.
    pub leader: NodeId,
    /// The leader's Raft term. If two nodes claim to lead, the one with the later term is right.
    pub term: u64,
    /// All replicas of the group.
    pub members: BTreeSet<ReplicaId>,
    /// The voters. During joint consensus, this includes both the old and the new ones.
    pub voters: BTreeSet<ReplicaId>,
    /// Whether the group is in joint consensus. The controller that began the change may have crashed.
    pub joint: bool,
    /// The index of the leader's last log entry.
    pub last_index: u64,
    /// The index up to which each replica's log is known to match the leader's. Unresponsive replicas are omitted, so
    /// that they are not promoted.
    pub matched: BTreeMap<ReplicaId, u64>,
    /// The snapshots being sent to replicas that are too far behind to catch up from the log.
    pub snapshots: BTreeMap<ReplicaId, SnapshotProgress>,
}

/// The progress of a snapshot transfer, in compressed bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotProgress {
    /// The bytes that have arrived.
    pub sent: u64,
    /// The estimated total size.
    pub total: u64,
}

/// A request to the leader of a shard. Every step is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MembershipStep {
    /// Change nothing, and only report the group's state.
    Inspect,
    /// Add a replica that does not vote.
    AddLearner(ReplicaLocation),
    /// Make exactly these replicas the voters.
    SetVoters(BTreeSet<ReplicaId>),
    /// Transfer leadership to another voter.
    TransferLeadership,
    /// Remove a replica that does not vote.
    Remove(ReplicaId),
}

/// What the controller must do next for a move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MoveAction {
    /// Store the state, then request the step from the shard's leader.
    Request(MoveState, MembershipStep),
    /// Store the state, and check again later. The string tells operators what the move is waiting for.
    Wait(MoveState, String),
    /// The membership change is complete. Record the new replica in place of the old one, whose data can be deleted.
    Commit,
    /// The membership is as it was before the move. End in this state; the new replica's data can be deleted.
    Abandon(MoveState),
}

/// Returns the next action for a move whose membership change has not been committed or abandoned yet.
///
/// `no_successor` means that a leadership transfer was tried for a while, and no voter could take over. The leader is
/// then removed from the voters and steps down by itself, which costs an election.
pub fn next_action(operation: &MoveOperation, group: &GroupView, no_successor: bool) -> MoveAction {
    let from = operation.from;
    let to = operation.to.replica;
    let target_voters = || {
        let mut voters = group.voters.clone();
        if let Some(from) = from {
            voters.remove(&from.replica);
        }
        voters.insert(to);
        voters
    };
    if group.joint {
        return MoveAction::Request(MoveState::LeavingJoint, MembershipStep::SetVoters(target_voters()));
    }
    if group.voters.contains(&to) {
        let remaining = from.filter(|from| group.members.contains(&from.replica));
        return remaining.map_or(MoveAction::Commit, |from| {
            MoveAction::Request(MoveState::Removing, MembershipStep::Remove(from.replica))
        });
    }
    let is_member = group.members.contains(&to);
    if operation.cancelled {
        let final_state = if operation.target_lost { MoveState::Failed } else { MoveState::Cancelled };
        return if is_member {
            MoveAction::Request(operation.state, MembershipStep::Remove(to))
        } else {
            MoveAction::Abandon(final_state)
        };
    }
    if !is_member {
        return MoveAction::Request(MoveState::LearnerAdded, MembershipStep::AddLearner(operation.to));
    }
    match group.matched.get(&to) {
        None => MoveAction::Wait(
            MoveState::CatchingUp,
            format!("node {} has not received any data for the shard yet, or is not responding", operation.to.node),
        ),
        Some(matched) if matched + LAG_ENTRIES_MAX < group.last_index => {
            let behind = counted(group.last_index - matched, "log entry");
            MoveAction::Wait(MoveState::CatchingUp, format!("node {} is {behind} behind", operation.to.node))
        }
        Some(_) if !no_successor && from.is_some_and(|from| from.node == group.leader) => {
            MoveAction::Request(MoveState::Transferring, MembershipStep::TransferLeadership)
        }
        Some(_) => MoveAction::Request(MoveState::Joint, MembershipStep::SetVoters(target_voters())),
    }
}

#[cfg(test)]
mod tests;
