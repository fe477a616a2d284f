//! The rows of one replica, to which log entries are applied and snapshots are installed.
//!
//! Each entry passes the *gate*, which rejects batches that are out of sequence or from a former leader. Accepted rows
//! go to a write buffer, which is flushed to the record store when it is full and at checkpoints. Readers see the
//! buffer and the store as one.
//!
//! Buffering is safe because the Raft log already has the rows, and large writes cost the store far less than small
//! ones.
//!
//! Except for `try_apply`, methods that touch the rows block on the disk, so call them on storage threads. openraft
//! never applies and installs concurrently, and `write_lock` enforces that. The `state` lock is never held during a
//! disk write, so async workers can always query the applied state. Take multiple locks in the order of the fields.

pub(crate) mod apply;
pub mod error;
mod flush;
mod local_snapshots;
mod snapshots;
pub(crate) mod view_at_index;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use baton_model::ids::ReplicaId;
use baton_ports::record_store::{Keyspace, RecordError, Records};
use baton_ports::replica::ApplyListener;
use baton_shard_protocol::gate::EpochGate;
use tokio::sync::watch;

use self::error::StateMachineError;
use self::view_at_index::ViewRequest;
use super::generations::{GroupId, KeyspaceGeneration, ReplicaStore};
use super::rows::{AppliedState, RESERVED_PREFIX};
use super::write_buffer::WriteBuffer;
use crate::snapshot::SnapshotMeta;
use crate::snapshot::outgoing::OutgoingSnapshots;
use crate::type_config::LogId;

/// The applied rows and consensus state of one replica on this node.
pub struct StoredReplica {
    store: Arc<ReplicaStore>,
    /// Held throughout applying entries or installing a snapshot.
    write_lock: Mutex<()>,
    /// Rows that are applied and not flushed.
    buffer: Mutex<WriteBuffer>,
    state: Mutex<State>,
    /// The keyspace with the flushed rows, which installing a snapshot replaces. Readers clone the handle and release
    /// the lock.
    keyspace: RwLock<Arc<dyn Keyspace>>,
    applied_index: watch::Sender<Option<u64>>,
    listener: RwLock<Option<Arc<dyn ApplyListener>>>,

    outgoing: OutgoingSnapshots,
    /// A pending request for a view of the rows at a given log index.
    view_request: ViewRequest,
    /// Set when a log entry can never be applied.
    is_stuck: Arc<AtomicBool>,
}

struct State {
    generation: KeyspaceGeneration,
    applied: AppliedState,
    /// The position up to which the rows are durable. `None` until the first persist after start-up.
    durable: Option<SnapshotMeta>,
}

impl StoredReplica {
    /// Opens the replica's rows, creating its keyspace if it is new.
    pub fn open(store: Arc<ReplicaStore>, group: GroupId, replica: ReplicaId) -> Result<Self, StateMachineError> {
        let generation = store.claim(group, replica)?;
        let keyspace = store.store().open(&generation.keyspace())?;
        let applied = AppliedState::read(&*keyspace)?;
        Ok(Self {
            store,
            write_lock: Mutex::default(),
            buffer: Mutex::new(WriteBuffer::new(applied.clone())),
            applied_index: watch::Sender::new(index_of(applied.position)),
            state: Mutex::new(State { generation, applied, durable: None }),
            keyspace: RwLock::new(keyspace),
            listener: RwLock::default(),

            outgoing: OutgoingSnapshots::default(),
            view_request: ViewRequest::default(),
            is_stuck: Arc::default(),
        })
    }

    /// Returns the id of the replica's group.
    pub fn group(&self) -> GroupId {
        self.state().generation.group
    }

    /// Returns the store that holds the rows.
    pub fn store(&self) -> &Arc<ReplicaStore> {
        &self.store
    }

    /// Returns an immutable view of the applied, and therefore committed, rows.
    pub fn view(&self) -> Result<Arc<dyn Records>, RecordError> {
        let mut buffer = self.buffer();
        Ok(buffer.overlay(self.keyspace().snapshot()?))
    }

    /// Returns the gate, log position and membership as of the last applied entry.
    pub fn applied_state(&self) -> AppliedState {
        self.state().applied.clone()
    }

    /// Returns the gate as of the last applied entry.
    pub fn gate(&self) -> EpochGate {
        self.state().applied.gate
    }

    /// Returns a receiver of the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<Option<u64>> {
        self.applied_index.subscribe()
    }

    /// Returns the approximate size of the rows on disk.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.keyspace().disk_bytes()
    }

    /// Returns a flag that is set when the next entry cannot be applied, even after a restart.
    pub(crate) fn is_stuck(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_stuck)
    }

    /// Returns the snapshots that are being sent to other members.
    pub(crate) fn outgoing(&self) -> &OutgoingSnapshots {
        &self.outgoing
    }

    /// Sets the listener for row changes, replacing any previous one.
    pub fn set_apply_listener(&self, listener: Arc<dyn ApplyListener>) {
        *self.listener.write().unwrap_or_else(PoisonError::into_inner) = Some(listener);
    }

    /// Calls the listener. The caller must hold the `buffer` lock, so that no reader sees the change first.
    fn notify(&self, callback: impl FnOnce(&dyn ApplyListener)) {
        if let Some(listener) = &*self.listener.read().unwrap_or_else(PoisonError::into_inner) {
            callback(&**listener);
        }
    }

    fn keyspace(&self) -> Arc<dyn Keyspace> {
        self.keyspace.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn write_lock(&self) -> MutexGuard<'_, ()> {
        // Poisoning is harmless, because a panic during a change leaves the old state.
        self.write_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn buffer(&self) -> MutexGuard<'_, WriteBuffer> {
        // A panic during a flush leaves the rows buffered, to be flushed again.
        self.buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Nothing under this lock panics: it guards plain assignments.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether an entry may write this key. It must not be empty, or start with the byte that is reserved for
/// consensus.
pub fn is_group_key(key: &[u8]) -> bool {
    key.first().is_some_and(|first| *first != RESERVED_PREFIX)
}

fn index_of(position: Option<LogId>) -> Option<u64> {
    position.map(|position| position.index)
}

#[cfg(test)]
mod tests;
