//! The state that `RaftLog` handles share with the thread that writes the log. Its lock is never held during I/O.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::disk::LogDiskFile;
use super::error::LogFailedError;
use super::group::GroupLog;

/// The locked state of the log, and its failure status.
pub(super) struct SharedLog {
    state: Mutex<LogState>,
    failed: watch::Sender<Option<LogFailedError>>,
    bytes_since_checkpoint: AtomicU64,
}

/// The Raft groups by id, and the open segment files by number.
pub(super) struct LogState {
    pub groups: BTreeMap<u32, GroupLog>,
    pub segments: BTreeMap<u64, Arc<dyn LogDiskFile>>,
}

impl SharedLog {
    pub(super) fn new(state: LogState, bytes_since_checkpoint: u64) -> Self {
        Self {
            state: Mutex::new(state),
            failed: watch::Sender::new(None),
            bytes_since_checkpoint: AtomicU64::new(bytes_since_checkpoint),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, LogState> {
        // Poisoning can be ignored: a panic under this lock stops the log, so a partial change is never used.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn failed(&self) -> watch::Receiver<Option<LogFailedError>> {
        self.failed.subscribe()
    }

    pub(super) fn check_running(&self) -> Result<(), LogFailedError> {
        self.failed.borrow().clone().map_or(Ok(()), Err)
    }

    /// Marks the log as failed and wakes all waiters. Only the first failure is kept.
    pub(super) fn fail(&self, failure: &LogFailedError) {
        self.failed.send_if_modified(|current| {
            let first = current.is_none();
            current.get_or_insert_with(|| failure.clone());
            first
        });
        for group in self.lock().groups.values() {
            group.publish_stop();
        }
    }

    pub(super) fn bytes_since_checkpoint(&self) -> u64 {
        self.bytes_since_checkpoint.load(Ordering::Relaxed)
    }

    pub(super) fn count_written(&self, bytes: u64) {
        self.bytes_since_checkpoint.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn reset_bytes_since_checkpoint(&self) {
        self.bytes_since_checkpoint.store(0, Ordering::Relaxed);
    }
}
