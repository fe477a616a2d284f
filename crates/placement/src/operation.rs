//! One replica on its way: what its shard's leader is asked next.
//!
//! ```text
//! pending ─▶ learner_added ─▶ catching_up ─▶ transferring ─▶ joint ─▶ leaving_joint ─▶ removing ─▶ deleting ─▶ done
//!                     └──── cancelled, failed ◀──────┘  only if the old replica leads
//! ```
//!
//! What is next follows from what the leader sees and not from what was done before, so that the controller
//! may die between any two steps. The state is what people are told, and is written before the step that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::plural::counted;
use jiff::Timestamp;

/// A new replica that is at most so many entries behind may vote: it catches up while its vote is being added.
pub const LAG_MAX: u64 = 100;

/// Names an operation. Counted from 1, never given out twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperationId(pub u64);

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A replica and its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seat {
    /// The replica.
    pub replica: ReplicaId,
    /// Its node.
    pub node: NodeId,
}

/// A replica of a shard goes to another node, or the shard gets one more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// Which.
    pub id: OperationId,
    /// The shard.
    pub shard: ShardId,
    /// The replica that ends; `None` if the shard gets one more.
    pub from: Option<Seat>,
    /// The replica that begins.
    pub to: Seat,
    /// The new replica is to be the preferred leader, as the old one was.
    pub leads: bool,
    /// How far it is.
    pub state: State,
    /// It was asked to end without effect.
    pub cancelled: bool,
    /// It ends because the node to which it goes is lost.
    pub target_lost: bool,
    /// Who asked for it.
    pub by: String,
    /// When it was asked for.
    pub begun_at: Timestamp,
    /// When its state last changed.
    pub changed_at: Timestamp,
}

/// How far an operation is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// Nothing was done.
    Pending,
    /// The new replica belongs to the group and follows.
    LearnerAdded,
    /// It gets what the group has written.
    CatchingUp,
    /// The old replica leads, and another one takes over.
    Transferring,
    /// The old and the new voters agree on the change.
    Joint,
    /// The new voters are confirmed alone, after another controller began it.
    LeavingJoint,
    /// The old replica leaves the group.
    Removing,
    /// The old replica's data is deleted on its node.
    Deleting,
    /// The new replica has the place of the old one.
    Done,
    /// It ended without effect, because the node to which it went was lost.
    Failed,
    /// It ended without effect.
    Cancelled,
}

impl State {
    /// Every state, in the order in which they come.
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

    /// As people and programs are told.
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

    /// Whether nothing more happens.
    pub fn is_over(self) -> bool {
        matches!(self, Self::Done | Self::Failed | Self::Cancelled)
    }

    /// Whether it may still end without effect: afterwards the new replica votes, or is about to.
    pub fn may_be_cancelled(self) -> bool {
        matches!(self, Self::Pending | Self::LearnerAdded | Self::CatchingUp | Self::Transferring)
    }

    /// Whether the members of the group may still change.
    pub fn holds_group(self) -> bool {
        self < Self::Deleting
    }
}

/// What the leader of a shard sees of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    /// The leader's node.
    pub leader: NodeId,
    /// The term in which it leads. Of two that believe so the one of the later term is right.
    pub term: u64,
    /// All replicas of the group.
    pub members: BTreeSet<ReplicaId>,
    /// Who votes; while the voters change, the old and the new ones.
    pub voters: BTreeSet<ReplicaId>,
    /// The voters are being changed, by a controller that may be gone.
    pub joint: bool,
    /// The last entry of the log.
    pub last_index: u64,
    /// Up to which entry each replica's log is known to agree with it. Replicas that do not answer are left out, so they get no vote.
    pub matched: BTreeMap<ReplicaId, u64>,
    /// The rows that are on their way to replicas which lack too much of the log.
    pub sending: BTreeMap<ReplicaId, Sending>,
}

/// How much has arrived of rows that are sent. Bytes as they travel, compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sending {
    /// So much is there.
    pub sent: u64,
    /// So much it will be, about.
    pub total: u64,
}

/// What the leader of a shard is asked to do. Each may be repeated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Only to say what it sees.
    Look,
    /// To take a replica in that follows and does not vote.
    Add(Seat),
    /// To make these the voters.
    Vote(BTreeSet<ReplicaId>),
    /// To transfer leadership to another voter.
    TransferLeadership,
    /// To let go of a replica that does not vote.
    Remove(ReplicaId),
}

/// What an operation needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Write the state, then ask the leader for this.
    Ask(State, Step),
    /// Write the state, and look again later. The words say what it waits for.
    Wait(State, String),
    /// The group has changed: the new replica gets the place of the old one, whose data may go.
    Place,
    /// The group is as it was: the new replica's data may go, and the operation has ended so.
    GiveUp(State),
}

/// What an operation needs next, before its group has the members that it wants. `no_successor`: a transfer of leadership was tried for a
/// while, and no voter could take over; then the leader is voted out and steps down by itself, which costs an election.
pub fn next(operation: &Operation, seen: &Seen, no_successor: bool) -> Next {
    let from = operation.from;
    let to = operation.to.replica;
    let wanted = || {
        let mut voters = seen.voters.clone();
        if let Some(from) = from {
            voters.remove(&from.replica);
        }
        voters.insert(to);
        voters
    };
    if seen.joint {
        return Next::Ask(State::LeavingJoint, Step::Vote(wanted()));
    }
    if seen.voters.contains(&to) {
        let left = from.filter(|from| seen.members.contains(&from.replica));
        return left.map_or(Next::Place, |from| Next::Ask(State::Removing, Step::Remove(from.replica)));
    }
    let follows = seen.members.contains(&to);
    if operation.cancelled {
        let ended = if operation.target_lost { State::Failed } else { State::Cancelled };
        return if follows { Next::Ask(operation.state, Step::Remove(to)) } else { Next::GiveUp(ended) };
    }
    if !follows {
        return Next::Ask(State::LearnerAdded, Step::Add(operation.to));
    }
    match seen.matched.get(&to) {
        None => Next::Wait(
            State::CatchingUp,
            format!("node {} has not received any data for the shard yet, or is not responding", operation.to.node),
        ),
        Some(matched) if matched + LAG_MAX < seen.last_index => {
            let behind = counted(seen.last_index - matched, "log entry");
            Next::Wait(State::CatchingUp, format!("node {} is {behind} behind", operation.to.node))
        }
        Some(_) if !no_successor && from.is_some_and(|from| from.node == seen.leader) => {
            Next::Ask(State::Transferring, Step::TransferLeadership)
        }
        Some(_) => Next::Ask(State::Joint, Step::Vote(wanted())),
    }
}

#[cfg(test)]
mod tests;
