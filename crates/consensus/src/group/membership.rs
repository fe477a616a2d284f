//! Membership changes and leadership transfers of a Raft group.
//!
//! The leader makes one change at a time, as an ordinary log entry. The committed membership is authoritative.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant};

use super::GroupHandle;
use super::leadership::GroupLeadership;
use crate::snapshot::outgoing::SnapshotSendProgress;
use crate::type_config::{MemberLocation, TypeConfig};

/// How long the election after a transfer may take. Meanwhile openraft rejects writes, and the transfer cannot be
/// cancelled. Afterwards the old leader's lease has expired, and any voter may start an election.
const TRANSFER_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long the target of a transfer may take to catch up. It is short because the caller has stopped proposing.
const CATCH_UP_MAX: Duration = Duration::from_millis(200);

/// The membership of a Raft group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupMembers {
    /// The replicas that vote. In joint consensus, these are the old and the new voters together.
    pub voters: BTreeSet<ReplicaId>,
    /// All members: voters and learners.
    pub all: BTreeMap<ReplicaId, MemberLocation>,
    /// Whether the group is in joint consensus, which needs a quorum of both the old and the new voters.
    pub joint: bool,
    /// Whether this membership is committed, so that any future leader knows it.
    pub committed: bool,
}

/// Why a membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipChangeError {
    /// This replica does not lead.
    #[error("this replica is not the leader of the group")]
    NotLeader,
    /// openraft rejected the change, or its outcome is unknown.
    #[error("the membership change failed: {reason}")]
    Refused {
        /// openraft's error message.
        reason: String,
    },
}

/// Why leadership was not transferred.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeadershipTransferError {
    /// This replica does not lead.
    #[error("this replica is not the leader of the group")]
    NotLeader,
    /// The target is not a voter, or its log is behind.
    #[error("replica {to} cannot take over: {reason}")]
    NotReady {
        /// The target of the transfer.
        to: ReplicaId,
        /// Why it cannot take over.
        reason: &'static str,
    },
    /// This replica still led when the timeout expired.
    #[error("replica {to} was not elected within {TRANSFER_WAIT_MAX:?}")]
    NotElected {
        /// The target of the transfer.
        to: ReplicaId,
    },
}

impl GroupHandle {
    /// Returns the latest membership that this replica knows.
    pub fn members(&self) -> GroupMembers {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = &metrics.membership_config;
        GroupMembers {
            voters: membership.voter_ids().map(ReplicaId).collect(),
            all: membership.nodes().map(|(id, member)| (ReplicaId(*id), member.clone())).collect(),
            joint: membership.membership().get_joint_config().len() > 1,
            committed: membership.log_id() == metrics.committed_membership_config.log_id(),
        }
    }

    /// Adds a non-voting replica. For an existing member, only updates its node, address and zone.
    pub fn add_learner(
        &self,
        replica: ReplicaId,
        member: MemberLocation,
    ) -> BoxFuture<'_, Result<(), MembershipChangeError>> {
        let node = BTreeMap::from([(replica.0, member)]);
        // `AddNodes` leaves an existing member unchanged. Replacing it is safe, because replica ids are never reused.
        let is_known = self.members().all.contains_key(&replica);
        let change = if is_known { ChangeMembers::SetNodes(node) } else { ChangeMembers::AddNodes(node) };
        Box::pin(async move {
            self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(MembershipChangeError::from_raft)
        })
    }

    /// Removes a non-voting replica.
    pub fn remove_learner(&self, replica: ReplicaId) -> BoxFuture<'_, Result<(), MembershipChangeError>> {
        Box::pin(async move {
            let change = ChangeMembers::RemoveNodes(BTreeSet::from([replica.0]));
            self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(MembershipChangeError::from_raft)
        })
    }

    /// Makes these existing members the voters, and all other members learners. Completes an unfinished change to the
    /// same voters.
    pub fn change_voters(&self, voters: BTreeSet<ReplicaId>) -> BoxFuture<'_, Result<(), MembershipChangeError>> {
        Box::pin(async move {
            let voters: BTreeSet<u64> = voters.into_iter().map(|replica| replica.0).collect();
            let change = ChangeMembers::ReplaceAllVoters(voters);
            self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(MembershipChangeError::from_raft)
        })
    }

    /// Completes a change of voters that was interrupted in joint consensus, with the voters that it was to have.
    pub fn finish_joint_consensus(&self) -> BoxFuture<'_, Result<(), MembershipChangeError>> {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let target = metrics.membership_config.membership().get_joint_config().last();
        self.change_voters(target.into_iter().flatten().copied().map(ReplicaId).collect())
    }

    /// Returns the last index at which each member's log is known to match this leader's. Empty on a follower.
    pub fn matched(&self) -> BTreeMap<ReplicaId, Option<u64>> {
        let metrics = self.inner.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let progress = metrics.replication.iter().flatten();
        progress.map(|(id, matched)| (ReplicaId(*id), matched.map(|log_id| log_id.index))).collect()
    }

    /// Returns the progress of each member that is being sent a snapshot.
    pub fn snapshot_progress(&self) -> BTreeMap<ReplicaId, SnapshotSendProgress> {
        self.inner.replica.outgoing().progress()
    }

    /// Returns the time since each member last responded to this leader, or `None` if it never did. Empty on a
    /// follower.
    pub fn time_since_contact(&self) -> BTreeMap<ReplicaId, Option<Duration>> {
        let metrics = self.inner.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let contact = metrics.heartbeat.iter().flatten();
        contact.map(|(id, contact)| (ReplicaId(*id), contact.map(|contact| contact.elapsed()))).collect()
    }

    /// Waits for the voter `to` to catch up, transfers leadership to it, and returns when this replica no longer leads.
    /// `Ok` does not guarantee that `to` has won the election. Stop proposing first, because no replica accepts entries
    /// during the transfer.
    pub fn transfer_leadership(&self, to: ReplicaId) -> BoxFuture<'_, Result<(), LeadershipTransferError>> {
        Box::pin(async move {
            if !self.is_leader() {
                return Err(LeadershipTransferError::NotLeader);
            }
            let not_ready = |reason| LeadershipTransferError::NotReady { to, reason };
            if !self.members().voters.contains(&to) {
                return Err(not_ready("it is not a voter"));
            }
            if tokio::time::timeout(CATCH_UP_MAX, self.wait_until_caught_up(to)).await.is_err() {
                return Err(not_ready("its log is behind"));
            }
            self.resign(to).await
        })
    }

    /// Stops accepting entries, and tells the voter `to` to start an election. If its log is behind, another voter
    /// wins. This needs neither the local disk nor a response, but entries in flight may get an unknown outcome.
    pub fn resign(&self, to: ReplicaId) -> BoxFuture<'_, Result<(), LeadershipTransferError>> {
        let stepping_down = async move {
            self.inner.raft.trigger().transfer_leader(to.0).await.map_err(|_| LeadershipTransferError::NotLeader)?;
            // An error means that the group has stopped.
            let _ = self.leadership().wait_for(|now| !matches!(now, GroupLeadership::Leading { .. })).await;
            Ok(())
        };
        Box::pin(async move {
            let result = tokio::time::timeout(TRANSFER_WAIT_MAX, stepping_down).await;
            result.unwrap_or(Err(LeadershipTransferError::NotElected { to }))
        })
    }

    /// Waits until a member has the whole log. An applied entry is on a majority, but may still be in flight to this
    /// member.
    async fn wait_until_caught_up(&self, member: ReplicaId) {
        let mut progress = self.inner.raft.data_metrics();
        while self.matched().get(&member).copied().flatten() < self.status().last_log_index {
            if progress.changed().await.is_err() {
                return;
            }
        }
    }
}

impl MembershipChangeError {
    fn from_raft(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Self {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => Self::NotLeader,
            other => Self::Refused { reason: other.to_string() },
        }
    }
}
