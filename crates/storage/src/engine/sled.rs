//! The record store on `sled` 0.34, a B-tree over a log.
//!
//! sled has no snapshots, and its `flush` is not durable on Linux (it uses `sync_file_range`). This adapter adds both:
//! see [`snapshot`] and [`SyncedFiles`].

mod snapshot;
mod synced_files;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Rows};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use tokio::time::Instant;

use self::snapshot::VersionedTree;
use self::synced_files::SyncedFiles;
use super::half_created;
use crate::open_files;

/// sled's built-in tree, which is not one of our keyspaces.
const DEFAULT_TREE: &[u8] = b"__sled__default";

/// How long to wait for a closed store to release the lock on its directory.
const UNLOCK_WAIT_MAX: Duration = Duration::from_secs(10);
const UNLOCK_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A sled record store in one directory.
pub struct SledStore {
    database: ::sled::Db,
    /// The open keyspaces. All handles to a keyspace share one entry, because every write must preserve the old rows
    /// for the snapshots of all handles.
    open: Mutex<BTreeMap<KeyspaceName, Arc<VersionedTree>>>,
    files: Mutex<SyncedFiles>,
}

impl SledStore {
    /// Opens or creates the store in `directory`.
    pub fn open(directory: &Path, cache_bytes: u64) -> Result<Self, RecordError> {
        wait_until_unlocked(directory);
        half_created::clear_sled(directory).map_err(|e| to_record_error("create the record store", e.into()))?;
        let database = ::sled::Config::new()
            .path(directory)
            .cache_capacity(cache_bytes)
            .flush_every_ms(None)
            .open()
            .map_err(|e| to_record_error("open the record store", e))?;
        Ok(Self { database, open: Mutex::default(), files: Mutex::new(SyncedFiles::new(directory)) })
    }
}

impl RecordStore for SledStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(versioned) = open.get(name) {
            return Ok(Arc::new(SledKeyspace(versioned.clone())));
        }
        let tree = self.database.open_tree(name.as_str()).map_err(|e| to_record_error("open a keyspace", e))?;
        let versioned = Arc::new(VersionedTree::new(tree));
        open.insert(name.clone(), versioned.clone());
        Ok(Arc::new(SledKeyspace(versioned)))
    }

    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError> {
        let mut names = self
            .database
            .tree_names()
            .iter()
            .filter(|name| name.as_ref() != DEFAULT_TREE)
            .map(|name| {
                KeyspaceName::new(String::from_utf8_lossy(name))
                    .map_err(|e| RecordError::Corrupt { action: "list the keyspaces", source: Box::new(e) })
            })
            .collect::<Result<Vec<_>, _>>()?;
        names.sort();
        Ok(names)
    }

    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(name);
        self.database.drop_tree(name.as_str()).map(|_| ()).map_err(|e| to_record_error("drop a keyspace", e))
    }

    fn persist(&self) -> Result<(), RecordError> {
        let action = "make records durable";
        self.database.flush().map_err(|e| to_record_error(action, e))?;
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.sync().map_err(|e| {
            if open_files::is_exhausted(&e) {
                RecordError::TooManyOpenFiles
            } else {
                RecordError::Io { action, source: Box::new(e) }
            }
        })
    }
}

struct SledKeyspace(Arc<VersionedTree>);

impl Keyspace for SledKeyspace {
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        self.0.write(writes)
    }

    fn snapshot(&self) -> Result<Arc<dyn Records>, RecordError> {
        Ok(Arc::new(self.0.snapshot()))
    }

    fn disk_bytes(&self) -> u64 {
        // sled only reports the total size of all trees.
        0
    }
}

impl Records for SledKeyspace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.0.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        self.0.snapshot().range(range)
    }
}

/// Waits for the previous store's file lock. A write that is queued on sled's threads keeps the lock even after the
/// store is dropped.
fn wait_until_unlocked(directory: &Path) {
    let Ok(locked) = File::open(directory.join("db")) else { return };
    let deadline = Instant::now() + UNLOCK_WAIT_MAX;
    while matches!(locked.try_lock(), Err(TryLockError::WouldBlock)) && Instant::now() < deadline {
        std::thread::sleep(UNLOCK_POLL_INTERVAL);
    }
}

fn to_record_error(action: &'static str, error: ::sled::Error) -> RecordError {
    match error {
        ::sled::Error::Corruption { .. } => RecordError::Corrupt { action, source: Box::new(error) },
        _ => RecordError::Io { action, source: Box::new(error) },
    }
}
