//! Who belongs to a group, and leadership transfer.
//!
//! Changes are made by the leader, one at a time, and are entries like any other: the group's committed membership is the
//! truth about its members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant};

use super::Group;
use super::leadership::Leadership;
use crate::snapshot::outgoing::Arrived;
use crate::type_config::{Member, TypeConfig};

/// How long a new leader may take to be elected after a transfer. openraft refuses writes meanwhile and cannot be called
/// back; after this the old leader's lease has ended and any voter may stand.
const TRANSFER_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long the follower that takes over may take to get what it lacks of the log: nothing is decided meanwhile.
const CATCH_UP_MAX: Duration = Duration::from_millis(200);

/// Who belongs to a group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Members {
    /// Who votes.
    pub voters: BTreeSet<ReplicaId>,
    /// Everybody, voters and those who only follow.
    pub all: BTreeMap<ReplicaId, Member>,
    /// The voters are being changed: the old and the new ones both decide.
    pub joint: bool,
    /// A quorum has it: the next leader knows it, too.
    pub committed: bool,
}

/// Why the members were not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// This replica does not lead.
    #[error("this replica is not the leader of the group")]
    NotLeader,
    /// openraft refused, or it is not known what became of it.
    #[error("the membership change failed: {reason}")]
    Refused {
        /// Why.
        reason: String,
    },
}

/// Why the leadership stayed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// This replica does not lead.
    #[error("this replica is not the leader of the group")]
    NotLeader,
    /// The replica does not vote, or is behind.
    #[error("replica {to} cannot take over: {reason}")]
    NotReady {
        /// Who was to take over.
        to: ReplicaId,
        /// Why it cannot.
        reason: &'static str,
    },
    /// Nobody else was elected in time.
    #[error("replica {to} was not elected within {TRANSFER_WAIT_MAX:?}")]
    NotElected {
        /// Who was to take over.
        to: ReplicaId,
    },
}

impl Group {
    /// Who belongs to the group, as far as this replica knows.
    pub fn members(&self) -> Members {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = &metrics.membership_config;
        Members {
            voters: membership.voter_ids().map(ReplicaId).collect(),
            all: membership.nodes().map(|(id, member)| (ReplicaId(*id), member.clone())).collect(),
            joint: membership.membership().get_joint_config().len() > 1,
            committed: membership.log_id() == metrics.committed_membership_config.log_id(),
        }
    }

    /// Adds a replica that follows and does not vote. Adding it again changes nothing but where it runs.
    pub fn add_learner(&self, replica: ReplicaId, member: Member) -> BoxFuture<'_, Result<(), ChangeError>> {
        let node = BTreeMap::from([(replica.0, member)]);
        // openraft leaves a member that is there as it is, unless told to replace it. That is safe: no other replica ever has its id.
        let is_known = self.members().all.contains_key(&replica);
        let change = if is_known { ChangeMembers::SetNodes(node) } else { ChangeMembers::AddNodes(node) };
        Box::pin(
            async move { self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(ChangeError::of) },
        )
    }

    /// Lets go of a replica that does not vote.
    pub fn remove_learner(&self, replica: ReplicaId) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            let change = ChangeMembers::RemoveNodes(BTreeSet::from([replica.0]));
            self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(ChangeError::of)
        })
    }

    /// Makes these replicas the voters; each belongs to the group already. Others stay and only follow. Where the voters are being
    /// changed to these already, that is brought to its end.
    pub fn change_voters(&self, voters: BTreeSet<ReplicaId>) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move {
            let voters: BTreeSet<u64> = voters.into_iter().map(|replica| replica.0).collect();
            let change = ChangeMembers::ReplaceAllVoters(voters);
            self.inner.raft.change_membership(change, true).await.map(|_| ()).map_err(ChangeError::of)
        })
    }

    /// How far each member's log is known to agree with this leader's; empty on a follower.
    pub fn matched(&self) -> BTreeMap<ReplicaId, Option<u64>> {
        let metrics = self.inner.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let progress = metrics.replication.iter().flatten();
        progress.map(|(id, matched)| (ReplicaId(*id), matched.map(|log_id| log_id.index))).collect()
    }

    /// The rows on their way to members that lack too much of the log: how much has arrived, and how much it will be, about.
    pub fn sending(&self) -> BTreeMap<ReplicaId, Arrived> {
        self.inner.replica.outgoing().arrived()
    }

    /// For how long this leader has not heard each member; `None` for one that it never heard. Empty on a follower.
    pub fn silence(&self) -> BTreeMap<ReplicaId, Option<Duration>> {
        let metrics = self.inner.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let heard = metrics.heartbeat.iter().flatten();
        heard.map(|(id, heard)| (ReplicaId(*id), heard.map(|heard| heard.elapsed()))).collect()
    }

    /// Transfers leadership to another voter once that holds the whole log, and returns when somebody else leads. Between the
    /// two nobody takes entries: stop proposing before.
    pub fn transfer_leadership(&self, to: ReplicaId) -> BoxFuture<'_, Result<(), TransferError>> {
        Box::pin(async move {
            if !self.leads() {
                return Err(TransferError::NotLeader);
            }
            let not_ready = |reason| TransferError::NotReady { to, reason };
            if !self.members().voters.contains(&to) {
                return Err(not_ready("it is not a voter"));
            }
            if tokio::time::timeout(CATCH_UP_MAX, self.caught_up(to)).await.is_err() {
                return Err(not_ready("its log is behind"));
            }
            let raft = &self.inner.raft;
            raft.trigger().transfer_leader(to.0).await.map_err(|_| TransferError::NotLeader)?;
            let mut leadership = self.leadership();
            let elected = leadership.wait_for(|now| !matches!(now, Leadership::Leading { .. }));
            match tokio::time::timeout(TRANSFER_WAIT_MAX, elected).await {
                Ok(_) => Ok(()),
                Err(_) => Err(TransferError::NotElected { to }),
            }
        })
    }

    /// Waits until a member holds the whole log. A majority does once an entry is applied; the others have it on its way.
    async fn caught_up(&self, member: ReplicaId) {
        let mut progress = self.inner.raft.data_metrics();
        while self.matched().get(&member).copied().flatten() < self.status().last_log_index {
            if progress.changed().await.is_err() {
                return;
            }
        }
    }
}

impl ChangeError {
    fn of(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Self {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => Self::NotLeader,
            other => Self::Refused { reason: other.to_string() },
        }
    }
}
