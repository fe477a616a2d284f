//! Turns the survivor of a group that has lost its majority into the only member of a new group, and fences the old
//! members.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use baton_model::ids::ReplicaId;
use baton_shard_protocol::entry::GroupEntry;
use baton_storage::entry::encode;
use futures::future::BoxFuture;
use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::vote::RaftLeaderId;
use openraft::{Membership, RaftLogReader};

use super::groups::{RaftGroups, stop};
use crate::log_store::LogStore;
use crate::state_machine::generations::{GenerationError, GroupId, ReplicaStore};
use crate::type_config::{LogId, MemberLocation, RaftLogEntry, RaftPayload, Vote};

/// Why a survivor was not converted. It is safe to try again.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// The log failed.
    #[error(transparent)]
    Log(#[from] io::Error),
    /// The record store failed.
    #[error(transparent)]
    Records(#[from] GenerationError),
}

impl RaftGroups {
    /// Stops this node's replica, and hands its log and records (applied rows) to `replica` as the only voter. Start
    /// that one with [`Self::create_group`].
    ///
    /// Entries that are not known to be committed are kept, because a lost leader may have acknowledged them. The
    /// records change their owner last, so after a crash this is simply repeated.
    pub fn rebuild<'a>(
        &'a self,
        id: GroupId,
        replica: ReplicaId,
        member: MemberLocation,
        records: &Arc<ReplicaStore>,
    ) -> BoxFuture<'a, Result<(), RebuildError>> {
        let records = Arc::clone(records);
        Box::pin(async move {
            // A checkpoint must not flush the old replica's buffer over rows that the new one has written.
            let _no_checkpoint = self.inner.checkpointing.lock().await;
            let running = self.inner.groups().remove(&id);
            if let Some(group) = &running {
                stop(group).await;
            }
            let mut log = LogStore::new(self.inner.log.clone(), id.0);
            let term = log.read_vote().await?.map_or(0, |vote| vote.leader_id.term()) + 1;
            log.save_vote(&Vote::new(term, replica.0)).await?;
            let voters = vec![BTreeSet::from([replica.0])];
            let members = Membership::new(voters, BTreeMap::from([(replica.0, member)])).map_err(io::Error::other)?;
            let position = LogId::new_term_index(term, self.inner.log.span(id.0).end);
            // A shard split seals the group against writes. The rebuild abandons any such split, so it unseals.
            let unseal = RaftLogEntry::new_normal(
                LogId::new_term_index(term, position.index + 1),
                RaftPayload(encode(&GroupEntry::Unseal)),
            );
            log.blocking_append([RaftLogEntry::new_membership(position, members), unseal])
                .await
                .map_err(io::Error::other)?;
            let handed_over = tokio::task::spawn_blocking(move || records.hand_over(id, replica)).await;
            Ok(handed_over.map_err(io::Error::other)??)
        })
    }

    /// Fences the group's replicas with an id below `first`. On this node they no longer vote, request votes or follow
    /// a leader.
    pub fn fence(&self, id: GroupId, first: ReplicaId) {
        self.inner.links.fence(id, first);
    }

    pub(crate) fn is_fenced(&self, id: GroupId, replica: ReplicaId) -> bool {
        self.inner.links.is_fenced(id, replica)
    }
}
