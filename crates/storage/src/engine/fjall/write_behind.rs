//! Syncs fjall's journal in the background, so that fjall's own syncs have little left to write.
//!
//! fjall syncs its journal under the lock that every write needs, both on `persist` and when a journal is full.
//! Unsynced data then blocks all writes of the node until the disk has taken it. A sync through a separate file handle
//! needs no lock, and shortens fjall's sync. It is only an optimisation: if it fails, fjall's sync hits the same error
//! and reports it.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use super::journals;

/// The bytes written between background syncs. A disk writes this much in a few milliseconds, and a fully loaded node
/// syncs a few times a second.
const UNSYNCED_BYTES_MAX: u64 = 8 << 20;

/// Syncs the journal of one store on a thread that ends when this value is dropped.
pub(super) struct WriteBehind {
    directory: PathBuf,
    unsynced_bytes: AtomicU64,
    sync_requests: SyncSender<()>,
}

impl WriteBehind {
    /// Starts the thread for the store in `directory`.
    pub(super) fn start(directory: &Path) -> io::Result<Self> {
        let (sync_requests, receiver) = sync_channel(1);
        let journals = directory.to_owned();
        thread::Builder::new().name("write-behind".to_owned()).spawn(move || {
            while let Ok(()) = receiver.recv() {
                sync(&journals);
            }
        })?;
        Ok(Self { directory: directory.to_owned(), unsynced_bytes: AtomicU64::new(0), sync_requests })
    }

    /// Counts written bytes, and requests a background sync when they reach the limit.
    pub(super) fn record_write(&self, bytes: usize) {
        let bytes = bytes as u64;
        if self.unsynced_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= UNSYNCED_BYTES_MAX {
            self.unsynced_bytes.store(0, Ordering::Relaxed);
            // A full channel means that a sync is already requested.
            let _ = self.sync_requests.try_send(());
        }
    }

    /// Syncs on the calling thread. Call this just before fjall syncs.
    pub(super) fn sync_now(&self) {
        sync(&self.directory);
    }
}

fn sync(directory: &Path) {
    let synced =
        journals::newest(directory).and_then(|journal| journal.map_or(Ok(()), |path| File::open(path)?.sync_data()));
    if let Err(error) = synced {
        tracing::debug!(%error, "cannot sync a journal in the background");
    }
}
