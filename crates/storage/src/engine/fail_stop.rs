//! A record store whose first failure is its last.
//!
//! After a write or a sync that failed, nobody knows what the disk holds. The kernel tells of it once: the next sync succeeds without the
//! bytes of the one before. So nothing is changed after a failure, no later sync is believed, and whoever runs the store is told
//! to end the process. [`page_cache`](crate::page_cache) has the next one read what is really there.

use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};

use baton_ports::record_store::{
    KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Rows, ScrubError, ScrubObserver,
};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use tokio::sync::watch;

/// Records cannot be changed any more.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("records can no longer be written: {reason}")]
pub struct RecordsFailed {
    /// What failed first.
    pub reason: Arc<str>,
}

/// A store that changes nothing after a failure.
pub struct FailStop {
    store: Arc<dyn RecordStore>,
    failure: Arc<Failure>,
}

struct Failure {
    told: watch::Sender<Option<RecordsFailed>>,
    /// Held by whoever syncs, so that nobody's sync succeeds because somebody else was told of the failure.
    syncing: Mutex<()>,
}

impl FailStop {
    /// Watches over a store.
    pub fn over(store: Arc<dyn RecordStore>) -> Self {
        Self { store, failure: Arc::new(Failure { told: watch::Sender::new(None), syncing: Mutex::default() }) }
    }

    /// Becomes `Some` with the first failure.
    pub fn failed(&self) -> watch::Receiver<Option<RecordsFailed>> {
        self.failure.told.subscribe()
    }
}

impl Failure {
    /// Changes the disk, unless that failed before.
    fn guard<T>(&self, change: impl FnOnce() -> Result<T, RecordError>) -> Result<T, RecordError> {
        if let Some(failed) = self.told.borrow().clone() {
            return Err(RecordError::Io { action: "write records", source: Box::new(failed) });
        }
        change().inspect_err(|error| match error {
            // Nothing was written.
            RecordError::KeyLength { .. } | RecordError::NoFiles => {}
            RecordError::Io { .. } | RecordError::Corrupt { .. } => self.note(error),
        })
    }

    fn note(&self, error: &RecordError) {
        let cause = error.source().map(|source| format!(": {source}")).unwrap_or_default();
        let failed = RecordsFailed { reason: format!("{error}{cause}").into() };
        self.told.send_if_modified(|told| {
            let is_first = told.is_none();
            if is_first {
                tracing::error!(reason = %failed.reason, "records can no longer be written");
                *told = Some(failed);
            }
            is_first
        });
    }
}

impl RecordStore for FailStop {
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
        // A panic in a sync leaves nothing half changed here.
        let _syncing = self.failure.syncing.lock().unwrap_or_else(PoisonError::into_inner);
        self.failure.guard(|| self.store.persist())
    }

    fn scrub(&self, observer: &ScrubObserver) -> Result<(), ScrubError> {
        // A failed compaction loses nothing. If a write of the scrub fails, fjall itself refuses the next one.
        self.failure.guard(|| Ok(()))?;
        self.store.scrub(observer)
    }
}

struct FailStopKeyspace {
    keyspace: Arc<dyn Keyspace>,
    failure: Arc<Failure>,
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
