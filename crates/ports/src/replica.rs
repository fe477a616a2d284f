//! The interface through which a shard's actors use its local Raft replica: they propose entries and read the resulting
//! rows.
//!
//! Proposals are appended in the order of the calls to [`ReplicaPort::propose`], not in the order in which their
//! futures are polled. Reads see only applied, and therefore committed, rows.

use std::sync::Arc;
use std::time::Instant;

use baton_model::ids::NodeId;
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry, RowWrite};
use baton_shard_protocol::gate::EpochGate;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use crate::record_store::Records;

/// One replica of one shard.
pub trait ReplicaPort: Send + Sync + 'static {
    /// Proposes an entry. The future resolves when this replica has applied it, or when the proposal fails.
    fn propose(&self, entry: GroupEntry) -> BoxFuture<'static, Result<ApplyOutcome, ProposeError>>;

    /// Streams the current leadership and its changes. Rapid changes may be merged.
    fn leadership(&self) -> BoxStream<'static, ReplicaLeadership>;

    /// Succeeds once a quorum has confirmed that this replica leads, so that a subsequent read is linearizable.
    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), ProposeError>>;

    /// Returns an instant such that a subsequent read sees every write acknowledged before it, or `None` if no such
    /// instant is known. A follower contacts no other replica.
    fn fresh_as_of(&self) -> BoxFuture<'static, Option<Instant>>;

    /// Runs `job` on a storage thread, with the applied rows as they are at one instant.
    fn read(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>>;

    /// Like [`Self::read`], but at low priority, for reads that no request is waiting for.
    fn read_ahead(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>>;

    /// Like [`Self::read`], but for a job that reads many rows. It takes turns with other scans, and is cancelled when
    /// the replica stops.
    fn scan(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>>;

    /// Returns the gate, which rejects the batches of former leaders, as of the last applied entry.
    fn gate(&self) -> EpochGate;

    /// Returns whether this replica is the preferred leader or one of its designated successors.
    fn is_in_succession(&self) -> bool;

    /// Returns whether this replica is the preferred leader. Any other leader transfers leadership to it once it is
    /// ready.
    fn is_preferred_leader(&self) -> bool;

    /// Sets the listener for row changes, replacing any previous one.
    fn set_apply_listener(&self, listener: Arc<dyn ApplyListener>);
}

/// Is notified of changes to a replica's rows. It is called under locks, so it must return quickly.
pub trait ApplyListener: Send + Sync + 'static {
    /// Called with the rows that are being applied, in order. [`ReplicaPort::gate`] already reflects them. Concurrent
    /// reads may or may not see them, and later reads do.
    fn applied(&self, rows: &[RowWrite]);

    /// Called when a snapshot has replaced all rows, which invalidates earlier notifications.
    fn replaced(&self);
}

/// A closure that reads from a view of the rows, and delivers its own result.
pub type ReadJob = Box<dyn FnOnce(&dyn Records) + Send>;

/// The rows of a replica could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the rows could not be read: {reason}")]
pub struct ReplicaReadError {
    /// The underlying error message.
    pub reason: String,
}

/// Runs `read` through [`ReplicaPort::read`], and returns its result.
pub async fn read_rows<T: Send + 'static>(
    replica: Arc<dyn ReplicaPort>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReplicaReadError> {
    run_read_job(|job| replica.read(job), read).await
}

/// Runs `read` through [`ReplicaPort::read_ahead`], and returns its result.
pub async fn read_rows_ahead<T: Send + 'static>(
    replica: Arc<dyn ReplicaPort>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReplicaReadError> {
    run_read_job(|job| replica.read_ahead(job), read).await
}

/// Runs `read` through [`ReplicaPort::scan`], and returns its result.
pub async fn scan_rows<T: Send + 'static>(
    replica: Arc<dyn ReplicaPort>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReplicaReadError> {
    run_read_job(|job| replica.scan(job), read).await
}

async fn run_read_job<T: Send + 'static>(
    run: impl FnOnce(ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReplicaReadError> {
    let (sender, receiver) = oneshot::channel();
    let job = Box::new(move |records: &dyn Records| {
        // The caller may have stopped waiting.
        let _ = sender.send(read(records));
    });
    run(job).await?;
    receiver.await.map_err(|_| ReplicaReadError { reason: "the reader stopped without returning a result".to_owned() })
}

/// A replica's view of who leads its shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaLeadership {
    /// This replica leads.
    Leading {
        /// The Raft term; it only grows.
        term: u64,
    },
    /// Another replica leads, or no leader is known.
    Following {
        /// The leader's node, if it is known.
        leader: Option<NodeId>,
    },
}

/// Why an entry was not applied here.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This replica is not the leader. The entry was never appended, so it will never be applied.
    #[error("this replica is not the leader")]
    NotLeading {
        /// The leader's node, if known.
        leader: Option<NodeId>,
    },
    /// The replica's queue is full. The entry was never appended.
    #[error("this replica is busy")]
    Busy,
    /// The entry may or may not be applied.
    #[error("the outcome is unknown: {reason}")]
    Unknown {
        /// Why the outcome is unknown.
        reason: String,
    },
    /// The replica has stopped: its log or its disk failed, or the node shuts down.
    #[error("the replica has stopped: {reason}")]
    Stopped {
        /// Why the replica stopped.
        reason: String,
    },
}
