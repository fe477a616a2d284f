//! The state machine that openraft drives. It applies log entries to a replica's rows, in order and exactly once.
//!
//! Invariants:
//!
//! * An entry is applied only once it is durable in the local log.
//! * The rows of a batch of entries are written atomically with the log position, the membership and the gate, which
//!   rejects the writes of former leaders.
//! * A proposer gets its response only once readers can see the batch.
//! * Async workers never touch the disk. Flushes run on storage threads.

pub mod generations;
pub mod replica;
pub mod rows;
pub(crate) mod scan_pool;
pub mod threads;
mod write_buffer;

use std::io;
use std::sync::Arc;

use baton_storage::log::durable::DurableWatch;
use futures::{FutureExt, Stream, StreamExt, TryStreamExt};
use openraft::alias::SnapshotOf;
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::watch;

use self::replica::StoredReplica;
use self::rows::{AppliedState, StoredMembership};
use self::threads::StorageThreads;
use crate::observer::{ApplyStats, ConsensusObserver};
use crate::snapshot::{SnapshotData, SnapshotMeta};
use crate::type_config::{LogId, RaftLogEntry, TypeConfig};

/// The most entries in one batch. A larger batch gains nothing, and makes its first proposer wait longer.
const BATCH_ENTRIES_MAX: usize = 256;
/// The payload size at which a batch is closed, for the same reason.
const BATCH_BYTES_MAX: usize = 4 << 20;

/// One replica's state machine.
pub struct StateMachine {
    replica: Arc<StoredReplica>,
    log: DurableWatch,
    threads: StateMachineThreads,
    observer: Arc<dyn ConsensusObserver>,
    /// Closes when openraft drops the state machine, and thereby releases the records.
    _alive: watch::Sender<()>,
}

/// The thread pools for the blocking work of a state machine.
#[derive(Clone)]
pub struct StateMachineThreads {
    /// Applies entries.
    pub apply: StorageThreads,
    /// Installs snapshots, which is too slow for the apply threads.
    pub install: StorageThreads,
}

impl StateMachine {
    /// Returns a state machine, and a receiver that closes when openraft drops it.
    pub fn new(
        replica: Arc<StoredReplica>,
        log: DurableWatch,
        threads: StateMachineThreads,
        observer: Arc<dyn ConsensusObserver>,
    ) -> (Self, watch::Receiver<()>) {
        let (alive, released) = watch::channel(());
        (Self { replica, log, threads, observer, _alive: alive }, released)
    }

    async fn apply_batch(&mut self, batch: ApplyBatch) -> io::Result<()> {
        let Some(last) = batch.entries.last() else { return Ok(()) };
        let began = self.observer.machine_time();
        self.log.wait_for_index(last.log_id.index).await.map_err(io::Error::other)?;
        let durable = self.observer.machine_time();
        let entries = batch.entries.len();
        let outcomes = if let Some(applied) = self.replica.try_apply(&batch.entries) {
            applied.map_err(io::Error::other)?
        } else {
            let replica = self.replica.clone();
            on_thread(&self.threads.apply, move || replica.apply(&batch.entries)).await?
        };
        self.observer.applied(&ApplyStats {
            group: self.replica.group(),
            entries,
            bytes: batch.bytes,
            waited: durable.saturating_sub(began),
            took: self.observer.machine_time().saturating_sub(durable),
        });
        for (responder, outcome) in batch.responders.into_iter().zip(outcomes) {
            if let Some(responder) = responder {
                responder.send(outcome.into());
            }
        }
        Ok(())
    }
}

async fn on_thread<T, E>(threads: &StorageThreads, job: impl FnOnce() -> Result<T, E> + Send + 'static) -> io::Result<T>
where
    T: Send + 'static,
    E: std::error::Error + Send + Sync + 'static,
{
    threads.run(job).await.map_err(io::Error::other)?.map_err(io::Error::other)
}

/// Entries that are applied together.
#[derive(Default)]
struct ApplyBatch {
    entries: Vec<RaftLogEntry>,
    responders: Vec<Option<ApplyResponder<TypeConfig>>>,
    bytes: usize,
}

impl ApplyBatch {
    /// Waits for one entry, and then adds those that are ready, up to the batch limits. The batch is empty at the end
    /// of the stream.
    async fn collect<S>(entries: &mut S) -> io::Result<Self>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin,
    {
        let mut batch = Self::default();
        if let Some((entry, responder)) = entries.try_next().await? {
            batch.push(entry, responder);
        }
        while !batch.entries.is_empty() && batch.entries.len() < BATCH_ENTRIES_MAX && batch.bytes < BATCH_BYTES_MAX {
            let Some(Some(ready)) = entries.next().now_or_never() else { break };
            let (entry, responder) = ready?;
            batch.push(entry, responder);
        }
        Ok(batch)
    }

    fn push(&mut self, entry: RaftLogEntry, responder: Option<ApplyResponder<TypeConfig>>) {
        if let EntryPayload::Normal(payload) = &entry.payload {
            self.bytes += payload.0.len();
        }
        self.entries.push(entry);
        self.responders.push(responder);
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let AppliedState { position, membership, .. } = self.replica.applied_state();
        Ok((position, membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        loop {
            let batch = ApplyBatch::collect(&mut entries).await?;
            if batch.entries.is_empty() {
                return Ok(());
            }
            self.apply_batch(batch).await?;
        }
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        SnapshotBuilder { replica: self.replica.clone(), threads: self.threads.apply.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> Result<(), io::Error> {
        let replica = self.replica.clone();
        let announced = meta.last_log_id;
        on_thread(&self.threads.install, move || replica.install(announced, snapshot)).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<TypeConfig, SnapshotData>>, io::Error> {
        let replica = self.replica.clone();
        let snapshot = on_thread(&self.threads.apply, move || replica.snapshot_to_send()).await?;
        Ok(snapshot.map(|(meta, snapshot)| SnapshotOf::<TypeConfig, SnapshotData> { meta, snapshot }))
    }
}

/// Builds a snapshot for openraft without copying anything: the durable rows serve as the snapshot.
pub struct SnapshotBuilder {
    replica: Arc<StoredReplica>,
    threads: StorageThreads,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, SnapshotData>, io::Error> {
        let replica = self.replica.clone();
        let built = self.threads.run(move || {
            let meta = replica.durable_position().map_err(io::Error::other)?;
            let (_, rows) = replica.flush_and_snapshot().map_err(io::Error::other)?;
            Ok::<_, io::Error>((meta, SnapshotData::from_view(&*rows)))
        });
        let (meta, snapshot) = built.await.map_err(io::Error::other)??;
        Ok(SnapshotOf::<TypeConfig, SnapshotData> { meta, snapshot })
    }
}
