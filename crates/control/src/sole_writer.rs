//! Writing to a Raft group that has no actor: its leader writes one batch at a time, and each follows from rows that it has applied.

use std::sync::Arc;

use baton_model::feed::FeedPosition;
use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use baton_ports::clock::Clock;
use baton_ports::replica::Replica;
use baton_shard_protocol::entry::{Activate, Applied, Batch, Entry, RowWrite};
use tokio::sync::{Mutex, MutexGuard};

/// Gives out the one [`Writer`] of a group.
pub(crate) struct SoleWriter {
    replica: Arc<dyn Replica>,
    clock: Arc<dyn Clock>,
    node: NodeId,
    /// What errors call the group.
    name: &'static str,
    /// The last batch of this node's epoch; `None` while it does not lead the group. Held while writing.
    last_batch: Mutex<Option<(Epoch, Seq)>>,
}

/// Why nothing was written. Nothing of it is applied, unless it says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// Another node writes.
    #[error("this node is not the leader of {0}")]
    NotLeading(&'static str),
    /// The batch was overtaken.
    #[error("another node took over as leader of {0}")]
    Overtaken(&'static str),
    /// It may be applied.
    #[error("{reason} (repeating the write is safe)")]
    Unknown {
        /// What happened.
        reason: String,
    },
}

impl SoleWriter {
    pub(crate) fn new(replica: Arc<dyn Replica>, clock: Arc<dyn Clock>, node: NodeId, name: &'static str) -> Self {
        Self { replica, clock, node, name, last_batch: Mutex::new(None) }
    }

    /// Becomes the writer, if this node leads: everything that was written before is applied here.
    pub(crate) async fn lock(&self) -> Result<Writer<'_>, WriteError> {
        let mut last_batch = self.last_batch.lock().await;
        let gate = self.replica.gate();
        // Another node's activation, or a batch that is not ours, ends the epoch.
        let ours = last_batch.is_some_and(|(epoch, seq)| gate.epoch == epoch && gate.seq == seq);
        if !ours {
            let entry = Entry::Activate(Activate { node: self.node, at: self.clock.now(), above: Epoch(0) });
            *last_batch = match self.replica.propose(entry).await {
                Ok(Applied::Activated(epoch)) => Some((epoch, Seq(0))),
                other => {
                    tracing::debug!(?other, "{} could not be activated", self.name);
                    return Err(WriteError::NotLeading(self.name));
                }
            };
        }
        Ok(Writer { of: self, last_batch })
    }
}

/// The only one who writes, in an epoch of its own.
pub struct Writer<'a> {
    of: &'a SoleWriter,
    last_batch: MutexGuard<'a, Option<(Epoch, Seq)>>,
}

impl Writer<'_> {
    /// The version of the documents as of what is applied.
    pub fn version(&self) -> DefinitionsVersion {
        self.of.replica.gate().definitions_version
    }

    /// Where the next batch has its entries in the change feed.
    pub(crate) fn feed_position(&self) -> FeedPosition {
        self.last_batch.map(|(epoch, seq)| FeedPosition::batch_start(epoch, seq).next_batch()).unwrap_or_default()
    }

    /// Writes rows as one batch, and returns when it is applied here.
    pub async fn write(
        &mut self,
        writes: Vec<RowWrite>,
        definitions_version: DefinitionsVersion,
    ) -> Result<(), WriteError> {
        // Whatever goes wrong ends this epoch: the next writer opens a new one.
        let Some((epoch, seq)) = self.last_batch.take() else { return Err(WriteError::NotLeading(self.of.name)) };
        let seq = Seq(seq.0 + 1);
        let batch = Batch { epoch, seq, definitions_version, at: self.of.clock.now(), writes };
        match self.of.replica.propose(Entry::Batch(batch)).await {
            Ok(Applied::Taken) => {
                *self.last_batch = Some((epoch, seq));
                Ok(())
            }
            Ok(_) => Err(WriteError::Overtaken(self.of.name)),
            Err(error) => Err(WriteError::Unknown { reason: error.to_string() }),
        }
    }
}
