//! A record store wrapper that rejects all writes after the first disk failure.
//!
//! After a failed write or sync, the content of the disk is unknown. The kernel reports the error only once, and the
//! next sync succeeds without the lost bytes. The wrapper therefore rejects later writes and syncs, and notifies the
//! store's owner, which must end the process. [`page_cache`](crate::page_cache) makes the next process read what is
//! really on the disk.

use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};

use baton_ports::record_store::{
    KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Rows, ScrubError, ScrubObserver,
};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use tokio::sync::watch;

/// The record store has failed, and accepts no more writes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("records can no longer be written: {reason}")]
pub struct StoreFailedError {
    /// A description of the first failure.
    pub reason: Arc<str>,
}

/// A record store that becomes read-only after its first failure.
pub struct FailStopStore {
    store: Arc<dyn RecordStore>,
    failure: Arc<FailureLatch>,
}

/// Remembers the first failure. The store and all its keyspaces share one latch.
struct FailureLatch {
    first_failure: watch::Sender<Option<StoreFailedError>>,
    /// Serialises syncs. Otherwise one sync could succeed only because the kernel reported the error to a concurrent
    /// one.
    sync_lock: Mutex<()>,
}

impl FailStopStore {
    /// Wraps `store`.
    pub fn new(store: Arc<dyn RecordStore>) -> Self {
        Self {
            store,
            failure: Arc::new(FailureLatch { first_failure: watch::Sender::new(None), sync_lock: Mutex::default() }),
        }
    }

    /// Returns a watch that becomes `Some` at the first failure.
    pub fn failed(&self) -> watch::Receiver<Option<StoreFailedError>> {
        self.failure.first_failure.subscribe()
    }
}

impl FailureLatch {
    /// Runs `change` unless the store has already failed, and latches a disk error from it.
    fn guard<T>(&self, change: impl FnOnce() -> Result<T, RecordError>) -> Result<T, RecordError> {
        if let Some(failed) = self.first_failure.borrow().clone() {
            return Err(RecordError::Io { action: "write records", source: Box::new(failed) });
        }
        change().inspect_err(|error| match error {
            // These errors leave the disk untouched.
            RecordError::KeyLength { .. } | RecordError::TooManyOpenFiles => {}
            RecordError::Io { .. } | RecordError::Corrupt { .. } => self.record_failure(error),
        })
    }

    fn record_failure(&self, error: &RecordError) {
        let cause = error.source().map_or_default(|source| format!(": {source}"));
        let failed = StoreFailedError { reason: format!("{error}{cause}").into() };
        self.first_failure.send_if_modified(|current| {
            let is_first = current.is_none();
            if is_first {
                tracing::error!(reason = %failed.reason, "records can no longer be written");
                *current = Some(failed);
            }
            is_first
        });
    }
}

impl RecordStore for FailStopStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        let keyspace = self.failure.guard(|| self.store.open(name))?;
        Ok(Arc::new(FailStopKeyspace { keyspace, failure: Arc::clone(&self.failure) }))
    }

    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError> {
        self.store.names()
    }

    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError> {
        self.failure.guard(|| self.store.drop_keyspace(name))
    }

    fn persist(&self) -> Result<(), RecordError> {
        // The lock protects no data, so poisoning can be ignored.
        let _syncing = self.failure.sync_lock.lock().unwrap_or_else(PoisonError::into_inner);
        self.failure.guard(|| self.store.persist())
    }

    fn scrub(&self, observer: &ScrubObserver) -> Result<(), ScrubError> {
        // Only check for an earlier failure, and do not latch errors of the scrub (the removal of deleted rows from the
        // files). A failed compaction loses nothing, and after a failed write fjall itself rejects the next one.
        self.failure.guard(|| Ok(()))?;
        self.store.scrub(observer)
    }
}

struct FailStopKeyspace {
    keyspace: Arc<dyn Keyspace>,
    failure: Arc<FailureLatch>,
}

impl Keyspace for FailStopKeyspace {
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        self.failure.guard(|| self.keyspace.write(writes))
    }

    fn snapshot(&self) -> Result<Arc<dyn Records>, RecordError> {
        self.keyspace.snapshot()
    }

    fn disk_bytes(&self) -> u64 {
        self.keyspace.disk_bytes()
    }
}

impl Records for FailStopKeyspace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.keyspace.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        self.keyspace.range(range)
    }
}

#[cfg(test)]
mod tests;
