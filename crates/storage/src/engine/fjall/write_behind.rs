//! Brings fjall's journal to the disk while it is written, so that nobody waits for much of it at once.
//!
//! fjall syncs its journal under the lock that every write needs: when it is told to persist, and when a journal is full.
//! What is not on the disk by then stops all writes of the node for as long as the disk takes. A sync through a handle of our
//! own needs no lock, and whatever it brings to the disk is there for fjall's sync, too. It promises nothing: should it fail,
//! fjall's own sync finds the same error and says so.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use super::journals;

/// So much is written before the next sync: a disk takes it within some milliseconds, and a node under full load syncs a few
/// times a second.
const UNSYNCED_BYTES_MAX: u64 = 8 << 20;

/// Syncs the journal of one store on a thread of its own, which ends with this.
pub(super) struct WriteBehind {
    folder: PathBuf,
    unsynced_bytes: AtomicU64,
    due: SyncSender<()>,
}

impl WriteBehind {
    /// For the store in `folder`.
    pub(super) fn start(folder: &Path) -> io::Result<Self> {
        let (due, dues) = sync_channel(1);
        let journals = folder.to_owned();
        thread::Builder::new().name("write-behind".to_owned()).spawn(move || {
            while let Ok(()) = dues.recv() {
                sync(&journals);
            }
        })?;
        Ok(Self { folder: folder.to_owned(), unsynced_bytes: AtomicU64::new(0), due })
    }

    /// So many bytes were written.
    pub(super) fn wrote(&self, bytes: usize) {
        let bytes = bytes as u64;
        if self.unsynced_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= UNSYNCED_BYTES_MAX {
            self.unsynced_bytes.store(0, Ordering::Relaxed);
            // Full when a sync is due already.
            let _ = self.due.try_send(());
        }
    }

    /// Syncs now, before fjall does.
    pub(super) fn catch_up(&self) {
        sync(&self.folder);
    }
}

fn sync(folder: &Path) {
    let synced =
        journals::newest(folder).and_then(|journal| journal.map_or(Ok(()), |path| File::open(path)?.sync_data()));
    if let Err(error) = synced {
        tracing::debug!(%error, "cannot sync a journal in the background");
    }
}
