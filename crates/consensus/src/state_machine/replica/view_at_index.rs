//! Captures a replica's rows right after a given log entry. Replicas apply entries in different batches and at
//! different speeds, but can only be compared at the same index.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use baton_ports::record_store::{RecordError, Records};
use tokio::sync::oneshot;

use super::{StoredReplica, index_of};
use crate::type_config::RaftLogEntry;

/// Means that no view is requested.
const NO_INDEX: u64 = u64::MAX;

/// A pending request for a view of the rows at a log index. A new request replaces the previous one.
pub(super) struct ViewRequest {
    /// Atomic, because it is read for every applied batch.
    index: AtomicU64,
    reply: Mutex<Option<oneshot::Sender<Arc<dyn Records>>>>,
}

/// The result of requesting a view at a log index.
pub(crate) enum ViewAtIndex {
    /// The replica is exactly at that index.
    Ready(Arc<dyn Records>),
    /// The view arrives when the entry is applied, unless a snapshot skips the entry or another request replaces this
    /// one.
    Pending(oneshot::Receiver<Arc<dyn Records>>),
    /// The replica has already applied later entries.
    Passed,
}

impl Default for ViewRequest {
    fn default() -> Self {
        Self { index: AtomicU64::new(NO_INDEX), reply: Mutex::default() }
    }
}

impl ViewRequest {
    /// Returns the number of entries up to and including the requested index, or `None` if that index is not among
    /// them.
    pub(super) fn entries_through_index(&self, entries: &[RaftLogEntry]) -> Option<usize> {
        let at = self.index.load(Ordering::Relaxed);
        let first = entries.first()?.log_id.index;
        let count = usize::try_from(at.checked_sub(first)?).ok()?.checked_add(1)?;
        (count <= entries.len()).then_some(count)
    }

    /// Sends the view to the requester, and clears the request.
    pub(super) fn fulfil(&self, rows: Arc<dyn Records>) {
        self.index.store(NO_INDEX, Ordering::Relaxed);
        if let Some(reply) = self.reply.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // The requester may have stopped waiting.
            let _ = reply.send(rows);
        }
    }
}

impl StoredReplica {
    /// Requests a view of the rows as they are right after the entry at `index`.
    pub(crate) fn view_at(&self, index: u64) -> Result<ViewAtIndex, RecordError> {
        // Blocks applying until the request is registered.
        let _write_lock = self.write_lock();
        let applied = index_of(self.applied_state().position);
        if applied == Some(index) {
            return self.view().map(ViewAtIndex::Ready);
        }
        if applied > Some(index) {
            return Ok(ViewAtIndex::Passed);
        }
        let (reply, rows) = oneshot::channel();
        *self.view_request.reply.lock().unwrap_or_else(PoisonError::into_inner) = Some(reply);
        self.view_request.index.store(index, Ordering::Relaxed);
        Ok(ViewAtIndex::Pending(rows))
    }
}
