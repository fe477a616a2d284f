//! Serialises writes to the Raft groups that are not shards: the system group (the Raft group for cluster-wide state)
//! and the suppression list.
//!
//! The leader writes one batch at a time, each based on rows that it has applied. It first commits an `Activate` entry,
//! which starts an *epoch*. From then on, replicas reject batches of earlier epochs.

use std::sync::Arc;

use baton_model::feed::FeedPosition;
use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use baton_ports::clock::Clock;
use baton_ports::replica::ReplicaPort;
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use tokio::sync::{Mutex, MutexGuard};

/// A lock that hands out the only [`GroupWriter`] of a group.
pub(crate) struct SoleWriter {
    replica: Arc<dyn ReplicaPort>,
    clock: Arc<dyn Clock>,
    node: NodeId,
    /// The group's name in error messages.
    name: &'static str,
    /// The last batch of this node's epoch, or `None` if it must start a new epoch. Locked while a writer exists.
    last_batch: Mutex<Option<(Epoch, Seq)>>,
}

/// Why a write failed. Except with `OutcomeUnknown`, nothing was applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupWriteError {
    /// This node does not lead the named group.
    #[error("this node is not the leader of {0}")]
    NotLeading(&'static str),
    /// The batch was rejected, because another leader has started an epoch.
    #[error("another node took over as leader of {0}")]
    Superseded(&'static str),
    /// The cluster's data format has to be raised first.
    #[error("the cluster is waiting for all of its nodes, so that it can upgrade its data format")]
    OutdatedFormat,
    /// The batch may or may not be applied.
    #[error("{reason} (repeating the write is safe)")]
    OutcomeUnknown {
        /// What happened.
        reason: String,
    },
}

impl SoleWriter {
    pub(crate) fn new(replica: Arc<dyn ReplicaPort>, clock: Arc<dyn Clock>, node: NodeId, name: &'static str) -> Self {
        Self { replica, clock, node, name, last_batch: Mutex::new(None) }
    }

    /// Acquires the writer, if this node leads. On return, all earlier writes are applied on this node.
    pub(crate) async fn lock(&self) -> Result<GroupWriter<'_>, GroupWriteError> {
        let mut last_batch = self.last_batch.lock().await;
        // The gate has the epoch and sequence number of the last applied batch.
        let gate = self.replica.gate();
        // Another node's activation, or a batch that is not ours, ends the epoch.
        let ours = last_batch.is_some_and(|(epoch, seq)| gate.epoch == epoch && gate.seq == seq);
        if !ours {
            let entry = GroupEntry::Activate(Activate { node: self.node, at: self.clock.now(), above: Epoch(0) });
            *last_batch = match self.replica.propose(entry).await {
                Ok(ApplyOutcome::Activated(epoch)) => Some((epoch, Seq(0))),
                other => {
                    tracing::debug!(?other, "{} could not be activated", self.name);
                    return Err(GroupWriteError::NotLeading(self.name));
                }
            };
        }
        Ok(GroupWriter { owner: self, last_batch })
    }
}

/// Exclusive write access to a group.
pub struct GroupWriter<'a> {
    owner: &'a SoleWriter,
    last_batch: MutexGuard<'a, Option<(Epoch, Seq)>>,
}

impl GroupWriter<'_> {
    /// Returns the version of the documents as of the last applied batch.
    pub fn version(&self) -> DefinitionsVersion {
        self.owner.replica.gate().definitions_version
    }

    /// Returns the position that the next batch's entries get in the change feed.
    pub(crate) fn feed_position(&self) -> FeedPosition {
        self.last_batch.map(|(epoch, seq)| FeedPosition::batch_start(epoch, seq).next_batch()).unwrap_or_default()
    }

    /// Writes rows as one batch, and returns when it is applied here.
    pub async fn write(
        &mut self,
        writes: Vec<RowWrite>,
        definitions_version: DefinitionsVersion,
    ) -> Result<(), GroupWriteError> {
        // Taking the value makes any failure end this epoch. The next writer starts a new one.
        let Some((epoch, seq)) = self.last_batch.take() else {
            return Err(GroupWriteError::NotLeading(self.owner.name));
        };
        let seq = Seq(seq.0 + 1);
        let batch = RowBatch { epoch, seq, definitions_version, at: self.owner.clock.now(), writes };
        match self.owner.replica.propose(GroupEntry::Batch(batch)).await {
            Ok(ApplyOutcome::Accepted) => {
                *self.last_batch = Some((epoch, seq));
                Ok(())
            }
            Ok(_) => Err(GroupWriteError::Superseded(self.owner.name)),
            Err(error) => Err(GroupWriteError::OutcomeUnknown { reason: error.to_string() }),
        }
    }
}
