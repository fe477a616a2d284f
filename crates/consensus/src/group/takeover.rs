//! Makes a running replica the only voter of a group that has lost its majority, while the other survivors stay
//! members.
//!
//! The replica is handed entries as if a leader of a much later term had committed them. That commits all of its log,
//! because a lost leader may have acknowledged any of it. The caller must choose the survivor with the latest last
//! entry, whose log contains all that the others have applied. It must also exclude the lost members permanently,
//! because they may have applied entries that the new log lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_shard_protocol::entry::GroupEntry;
use baton_storage::entry::encode;
use futures::future::BoxFuture;
use openraft::Membership;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use tokio::time::{sleep, timeout};

use super::GroupHandle;
use crate::type_config::{LogId, MemberLocation, RaftLogEntry, RaftPayload, TypeConfig, Vote};

/// More terms than any other member can have reached meanwhile, so that no two different entries share a log id.
const TERM_JUMP: u64 = 1 << 20;

/// No replica has this id.
const NOBODY: u64 = 0;

/// How long applying the entries may take, and how long the election.
const STEP_MAX: Duration = Duration::from_secs(10);
const ELECTION_POLL_EVERY: Duration = Duration::from_millis(10);

/// Why a replica has not taken over its group. It is safe to try again.
#[derive(Debug, thiserror::Error)]
#[error("the replica cannot take over its group: {reason}")]
pub struct TakeoverError {
    reason: String,
}

impl TakeoverError {
    fn new(reason: impl Display) -> Self {
        Self { reason: reason.to_string() }
    }
}

impl GroupHandle {
    /// Returns the term and the index of the last entry in the local log. They order the survivors.
    pub fn last_entry(&self) -> (u64, u64) {
        self.last_log_id().map_or((0, 0), |id| (id.committed_leader_id().term, id.index))
    }

    /// Commits and applies the whole local log, followed by `entry`. The group still has no leader afterwards, so its
    /// rows stay as they are until [`Self::take_over`].
    pub fn force_commit<'a>(&'a self, entry: &'a GroupEntry) -> BoxFuture<'a, Result<(), TakeoverError>> {
        Box::pin(self.force(Some(entry), None))
    }

    /// Commits `entry` together with a membership in which only this replica votes, and which lacks the `lost` nodes.
    /// Returns when this replica leads. Call [`Self::force_commit`] first.
    pub fn take_over<'a>(
        &'a self,
        entry: Option<&'a GroupEntry>,
        lost: &'a [NodeId],
    ) -> BoxFuture<'a, Result<(), TakeoverError>> {
        Box::pin(async move {
            let members = self.members().all.into_iter().filter(|(_, member)| !lost.contains(&member.node));
            self.force(entry, Some(members.map(|(replica, member)| (replica.0, member)).collect())).await?;
            self.inner.raft.trigger().elect(false).await.map_err(TakeoverError::new)?;
            let elected = async {
                while !self.leads_quorum() {
                    sleep(ELECTION_POLL_EVERY).await;
                }
            };
            timeout(STEP_MAX, elected).await.map_err(|_| TakeoverError::new("it was not elected"))
        })
    }

    async fn force(
        &self,
        entry: Option<&GroupEntry>,
        members: Option<BTreeMap<u64, MemberLocation>>,
    ) -> Result<(), TakeoverError> {
        let state = self.inner.raft.with_raft_state(|state| state.log_ids.last().copied()).await;
        let last = state.map_err(TakeoverError::new)?.ok_or_else(|| TakeoverError::new("its log is empty"))?;
        let term = self.status().term + TERM_JUMP;
        let mut id = last;
        let mut next_id = || {
            id = LogId::new_term_index(term, id.index + 1);
            id
        };
        let mut entries =
            Vec::from_iter(entry.map(|entry| RaftLogEntry::new_normal(next_id(), RaftPayload(encode(entry)))));
        if let Some(members) = members {
            let voters = vec![BTreeSet::from([self.replica_id().0])];
            let membership = Membership::new(voters, members).map_err(TakeoverError::new)?;
            entries.push(RaftLogEntry::new_membership(next_id(), membership));
        }
        let vote = Vote::new_committed(term, NOBODY);
        let request =
            AppendEntriesRequest::<TypeConfig> { vote, prev_log_id: Some(last), entries, leader_commit: Some(id) };
        let appended = self.inner.raft.append_entries(request).await.map_err(TakeoverError::new)?;
        appended.map_err(|refusal| TakeoverError::new(format!("{refusal:?}")))?;
        let mut applied = self.applied();
        let is_applied = timeout(STEP_MAX, applied.wait_for(|applied| *applied >= Some(id.index))).await;
        if is_applied.is_ok_and(|it| it.is_ok()) { Ok(()) } else { Err(TakeoverError::new("its log was not applied")) }
    }

    fn last_log_id(&self) -> Option<LogId> {
        self.inner.raft.data_metrics().borrow_watched().last_log
    }
}
