//! One shard's replica on this node, as its actors see it: a log that takes proposals, and the rows that came of it.
//!
//! Invariants: proposals are appended in the order in which [`Replica::propose`] was called, not in the order in which
//! the futures are polled; a read shows applied rows only, which are committed by construction.

use std::sync::Arc;
use std::time::Instant;

use baton_model::ids::NodeId;
use baton_shard_protocol::entry::{Applied, Entry, RowWrite};
use baton_shard_protocol::gate::Gate;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use crate::record_store::Records;

/// One replica of one shard.
pub trait Replica: Send + Sync + 'static {
    /// Proposes an entry. The future ends when it is applied on this replica, or when its fate is known otherwise.
    fn propose(&self, entry: Entry) -> BoxFuture<'static, Result<Applied, ProposeError>>;

    /// Who leads, now and at every change. Changes in quick succession may be seen as one.
    fn leadership(&self) -> BoxStream<'static, Leadership>;

    /// Ends well once a quorum confirmed that this replica leads, so that a read begun afterwards is linearizable.
    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), ProposeError>>;

    /// The instant of which a read that begins after this ended is up to date at least: all that was acknowledged before it
    /// is in the rows. `None` if that is not known. No other replica is asked.
    fn fresh_as_of(&self) -> BoxFuture<'static, Option<Instant>>;

    /// Runs `job` on a storage thread, with the applied rows as they are at one instant.
    fn read(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>>;

    /// The same on a thread of low priority: for what nobody waits for.
    fn read_ahead(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>>;

    /// The same for a job that looks at all rows: it takes turns with others of its kind, and ends with the replica.
    fn walk(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>>;

    /// The shard's fence as of the last applied entry.
    fn gate(&self) -> Gate;

    /// Whether this replica is the preferred leader or stands in for it: so it leads, or may be the preferred successor of whoever does.
    fn is_in_succession(&self) -> bool;

    /// Whether this replica is the shard's preferred leader: whoever leads instead transfers leadership to it once it is ready.
    fn is_preferred_leader(&self) -> bool;

    /// Tells `listener`, and nobody else any more, which rows are applied.
    fn set_apply_listener(&self, listener: Arc<dyn ApplyListener>);
}

/// Is told of a replica's rows as they change. It is called under locks: it notes what it needs and returns.
pub trait ApplyListener: Send + Sync + 'static {
    /// These are applied next, in this order; [`Replica::gate`] tells of them already. Reads that begin now may see them or not, and later
    /// ones do.
    fn applied(&self, rows: &[RowWrite]);

    /// Whatever was told is no longer so: all rows were replaced.
    fn replaced(&self);
}

/// A reader of rows.
pub type ReadJob = Box<dyn FnOnce(&dyn Records) + Send>;

/// The rows of a replica could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the rows could not be read: {reason}")]
pub struct ReadFailed {
    /// What happened.
    pub reason: String,
}

/// Reads rows of a replica and hands back what was made of them.
pub async fn read_rows<T: Send + 'static>(
    replica: Arc<dyn Replica>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReadFailed> {
    hand_back(|job| replica.read(job), read).await
}

/// The same for what nobody waits for: [`Replica::read_ahead`].
pub async fn read_rows_ahead<T: Send + 'static>(
    replica: Arc<dyn Replica>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReadFailed> {
    hand_back(|job| replica.read_ahead(job), read).await
}

/// The same for what looks at all rows: [`Replica::walk`].
pub async fn walk_rows<T: Send + 'static>(
    replica: Arc<dyn Replica>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReadFailed> {
    hand_back(|job| replica.walk(job), read).await
}

async fn hand_back<T: Send + 'static>(
    run: impl FnOnce(ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>>,
    read: impl FnOnce(&dyn Records) -> T + Send + 'static,
) -> Result<T, ReadFailed> {
    let (found, finding) = oneshot::channel();
    let job = Box::new(move |records: &dyn Records| {
        // Whoever asked may have gone; then nobody wants the answer.
        let _ = found.send(read(records));
    });
    run(job).await?;
    finding.await.map_err(|_| ReadFailed { reason: "the reader stopped without returning a result".to_owned() })
}

/// Who leads a shard, as this replica knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leadership {
    /// This replica leads, in that term.
    Leading {
        /// The Raft term; it only grows.
        term: u64,
    },
    /// Another one leads, or there is no leader that this replica knows.
    Following {
        /// The leader's node, if it is known.
        leader: Option<NodeId>,
    },
}

/// Why an entry was not applied here.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// It was never appended, so it will never be applied.
    #[error("this replica is not the leader")]
    NotLeading {
        /// Who does, if it is known.
        leader: Option<NodeId>,
    },
    /// The replica takes no more entries for the moment. It was never appended either.
    #[error("this replica is busy")]
    Busy,
    /// It may or may not be applied.
    #[error("the outcome is unknown: {reason}")]
    Unknown {
        /// What happened.
        reason: String,
    },
    /// The replica has stopped: its log or its disk failed, or the node shuts down.
    #[error("the replica has stopped: {reason}")]
    Stopped {
        /// What happened.
        reason: String,
    },
}
