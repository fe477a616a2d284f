//! Records in `fjall`, a log-structured merge tree with one journal for all keyspaces.
//!
//! A batch goes to the journal, whose last few KiB stay in the process, and reaches the disk for certain when
//! [`persist`](RecordStore::persist) syncs that. Journals that are full are synced by fjall before it starts
//! the next one, so persisting the newest persists all, and a power loss keeps a prefix of the batches.

mod journals;
mod reclaimer;
mod scrub;
mod tiered_compaction;
mod write_behind;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ::fjall::config::{BloomConstructionPolicy, FilterPolicy, FilterPolicyEntry};
use ::fjall::{Database, Guard, Keyspace as Tree, KeyspaceCreateOptions, PersistMode, Readable, Snapshot};
use baton_ports::record_store::{
    KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Row, Rows, ScrubError, ScrubObserver,
    check_keys, until_error,
};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use self::tiered_compaction::Compactor;
use self::write_behind::WriteBehind;
use super::half_created;
use crate::open_files;
use crate::priority::at_low_priority;

/// The size of a keyspace's memtable when it is flushed: from this to twice as much. Shards fill alike, and are not to flush theirs one after
/// the other.
const MEMTABLE_BYTES: u64 = 4 << 20;
/// So much is written to a keyspace until it is looked whether a compaction is due: less than a memtable has.
const GROWN_BYTES: u64 = MEMTABLE_BYTES / 2;
/// Full journals on disk: with the one that is being written, what a start after a crash has to read again, at 20 MB/s. When they
/// are more, fjall flushes the memtables that hold the oldest one back. It takes no smaller bound.
const JOURNAL_BYTES_MAX: u64 = 64 << 20;
/// Bits of a Bloom filter for each key of a sorted run: one in a hundred keys that the run does not have seems to be there.
const FILTER_BITS: f32 = 10.0;
/// Threads of fjall that flush memtables, and compact SSTables that [wait for too long](tiered_compaction). The first only flushes, and
/// spins while all others are busy: two would burn a processor during each compaction. One alone can wait for itself for ever.
pub(crate) const WORKER_THREADS: usize = 4;

/// A store of records in one folder.
pub struct FjallStore {
    folder: PathBuf,
    database: Database,
    upkeep: Arc<Upkeep>,
}

/// What goes on beside the store, on threads of its own.
struct Upkeep {
    behind: WriteBehind,
    compactor: Compactor,
}

impl FjallStore {
    /// Opens the store in `folder`, and creates it if there is none.
    pub fn open(folder: &Path, cache_bytes: u64) -> Result<Self, RecordError> {
        half_created::clear_fjall(folder).map_err(|e| failed("create the record store", e.into()))?;
        let open = || {
            let database =
                Database::builder(folder).cache_size(cache_bytes).max_cached_files(Some(open_files::tables()));
            let database = database.max_journaling_size(JOURNAL_BYTES_MAX).worker_threads(WORKER_THREADS);
            at_low_priority(|| database.open())
        };
        let database = match open() {
            Err(::fjall::Error::JournalRecovery(reason)) if journals::end_at_gap(folder).is_ok_and(|ended| ended) => {
                tracing::warn!(
                    %reason,
                    "part of the newest journal was lost on disk; later changes will be applied again"
                );
                open()
            }
            opened => opened,
        };
        let database = database.map_err(|e| failed("open the record store", e))?;
        let upkeep = Upkeep::start(folder).map_err(|e| failed("start the record store", e.into()))?;
        Ok(Self { folder: folder.to_owned(), database, upkeep: Arc::new(upkeep) })
    }
}

impl Upkeep {
    fn start(folder: &Path) -> io::Result<Self> {
        let behind = WriteBehind::start(folder)?;
        Ok(Self { behind, compactor: at_low_priority(Compactor::start)? })
    }
}

impl RecordStore for FjallStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        let tree = self.database.keyspace(name.as_str(), || options(name)).map_err(|e| failed("open a keyspace", e))?;
        Ok(Arc::new(FjallKeyspace {
            database: self.database.clone(),
            tree,
            upkeep: Arc::clone(&self.upkeep),
            grown_bytes: AtomicU64::new(0),
        }))
    }

    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError> {
        let mut names = self
            .database
            .list_keyspace_names()
            .iter()
            .filter(|name| &***name != scrub::PADDING)
            .map(|name| KeyspaceName::new(name.as_ref()).map_err(|e| corrupt("list the keyspaces", e)))
            .collect::<Result<Vec<_>, _>>()?;
        names.sort();
        Ok(names)
    }

    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError> {
        if !self.database.keyspace_exists(name.as_str()) {
            return Ok(());
        }
        let action = "drop a keyspace";
        let tree =
            self.database.keyspace(name.as_str(), KeyspaceCreateOptions::default).map_err(|e| failed(action, e))?;
        self.database.delete_keyspace(tree).map_err(|e| failed(action, e))
    }

    fn persist(&self) -> Result<(), RecordError> {
        self.upkeep.behind.catch_up();
        self.database.persist(PersistMode::SyncData).map_err(|e| failed("make records durable", e))
    }

    fn scrub(&self, observer: &ScrubObserver) -> Result<(), ScrubError> {
        scrub::run(self, observer)
    }
}

/// How a new keyspace is kept. fjall writes it down with the keyspace.
fn options(name: &KeyspaceName) -> KeyspaceCreateOptions {
    KeyspaceCreateOptions::default()
        .max_memtable_size(MEMTABLE_BYTES + u64::from(any_number(name) >> 8) % MEMTABLE_BYTES)
        .compaction_strategy(Arc::new(tiered_compaction::fallback_strategy()))
        // Rows are read in order, which no filter helps with; but whether somebody is new is one key.
        .filter_policy(FilterPolicy::all(FilterPolicyEntry::Bloom(BloomConstructionPolicy::BitsPerKey(FILTER_BITS))))
}

/// The same for a name each time, and seldom for two.
fn any_number(name: &KeyspaceName) -> u32 {
    crc32fast::hash(name.as_str().as_bytes())
}

struct FjallKeyspace {
    database: Database,
    tree: Tree,
    upkeep: Arc<Upkeep>,
    /// Written since it was last looked whether a compaction is due.
    grown_bytes: AtomicU64,
}

impl Keyspace for FjallKeyspace {
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        check_keys(writes)?;
        // All rows of a batch get one sequence number, so each key may appear only once.
        let last_of_each: BTreeMap<&Bytes, &Option<Bytes>> = writes.iter().map(|row| (&row.key, &row.value)).collect();
        let mut batch = ::fjall::OwnedWriteBatch::with_capacity(self.database.clone(), last_of_each.len());
        for (key, value) in last_of_each {
            match value {
                Some(value) => batch.insert(&self.tree, key.clone(), value.clone()),
                None => batch.remove(&self.tree, key.clone()),
            }
        }
        batch.commit().map_err(|e| failed("write records", e))?;
        let bytes = |row: &RowWrite| row.key.len() + row.value.as_ref().map_or(0, Bytes::len);
        let bytes: usize = writes.iter().map(bytes).sum();
        self.upkeep.behind.wrote(bytes);
        let bytes = bytes as u64;
        if self.grown_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= GROWN_BYTES {
            self.grown_bytes.store(0, Ordering::Relaxed);
            self.upkeep.compactor.grew(&self.database, &self.tree);
        }
        Ok(())
    }

    fn snapshot(&self) -> Result<Arc<dyn Records>, RecordError> {
        Ok(Arc::new(self.view()))
    }

    fn disk_bytes(&self) -> u64 {
        self.tree.disk_space()
    }
}

impl FjallKeyspace {
    fn view(&self) -> FjallSnapshot {
        FjallSnapshot { tree: self.tree.clone(), snapshot: self.database.snapshot() }
    }
}

impl Records for FjallKeyspace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let value = self.tree.get(key).map_err(|e| failed("read a record", e))?;
        Ok(value.map(Bytes::from))
    }

    fn range(&self, range: KeyRange) -> Rows {
        // fjall's own range over a keyspace goes on to see later writes.
        self.view().range(range)
    }
}

struct FjallSnapshot {
    tree: Tree,
    snapshot: Snapshot,
}

impl Records for FjallSnapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let value = self.snapshot.get(&self.tree, key).map_err(|e| failed("read a record", e))?;
        Ok(value.map(Bytes::from))
    }

    fn range(&self, range: KeyRange) -> Rows {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        until_error(self.snapshot.range::<Bytes, _>(&self.tree, (range.start, range.end)).map(row))
    }
}

fn row(guard: Guard) -> Result<Row, RecordError> {
    let (key, value) = guard.into_inner().map_err(|e| failed("read records in order", e))?;
    Ok(Row { key: key.into(), value: value.into() })
}

fn failed(action: &'static str, error: ::fjall::Error) -> RecordError {
    use ::fjall::{Error, LsmError};
    match error {
        Error::Storage(LsmError::Io(source)) => RecordError::Io { action, source: Box::new(source) },
        Error::JournalRecovery(_)
        | Error::InvalidVersion(_)
        | Error::Decompress(_)
        | Error::InvalidTrailer
        | Error::InvalidTag(_)
        | Error::Unrecoverable
        | Error::Storage(_) => corrupt(action, error),
        _ => RecordError::Io { action, source: Box::new(error) },
    }
}

fn corrupt(action: &'static str, error: impl std::error::Error + Send + Sync + 'static) -> RecordError {
    RecordError::Corrupt { action, source: Box::new(error) }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// A full disk or a crash ends the journal anywhere in a batch; the zeros that fjall laid out before follow.
    #[test]
    fn a_store_opens_without_the_batch_of_which_the_end_is_missing() {
        let name = KeyspaceName::new("rows").unwrap();
        let row = |key: &'static str| RowWrite { key: key.into(), value: Some("a value".into()) };
        let folder = tempfile::tempdir().unwrap();
        let journal = folder.path().join("0.jnl");
        let laid_out = 1 << 16;
        let bytes = || {
            let mut bytes = fs::read(&journal).unwrap();
            bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
            bytes
        };

        let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
        let rows = RecordStore::open(&store, &name).unwrap();
        rows.write(&[row("whole")]).unwrap();
        store.persist().unwrap();
        let whole = bytes().len();
        rows.write(&[row("torn"), row("torn as well")]).unwrap();
        store.persist().unwrap();
        let bytes = bytes();
        drop((rows, store));

        for cut in whole..bytes.len() {
            let mut torn = bytes[..cut].to_vec();
            torn.resize(laid_out, 0);
            fs::write(&journal, torn).unwrap();
            let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
            let rows = RecordStore::open(&store, &name).unwrap();
            let there = rows.range(KeyRange::all()).map(|row| row.unwrap().key);
            assert_eq!(there.collect::<Vec<_>>(), ["whole"], "{cut} of {} bytes", bytes.len());
        }
    }

    /// A power loss may leave out a page although later ones reached the disk.
    #[test]
    fn a_store_opens_with_the_batches_before_a_page_that_was_not_written() {
        let name = KeyspaceName::new("rows").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let journal = folder.path().join("0.jnl");
        let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
        let rows = RecordStore::open(&store, &name).unwrap();
        // Not to be compressed: what is missing of other values does not unpack, and fjall ends there.
        let sums = (0_u32..3 << 10).map(|number| crc32fast::hash(&number.to_be_bytes()).to_be_bytes());
        let value: Bytes = sums.flatten().collect();
        for key in ["a", "b", "c"] {
            rows.write(&[RowWrite { key: key.into(), value: Some(value.clone()) }]).unwrap();
        }
        store.persist().unwrap();
        drop((rows, store));

        let mut bytes = fs::read(&journal).unwrap();
        bytes[16 << 10..20 << 10].fill(0);
        fs::write(&journal, bytes).unwrap();
        for _ in 0..2 {
            let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
            let rows = RecordStore::open(&store, &name).unwrap();
            let there = rows.range(KeyRange::all()).map(|row| row.unwrap().key);
            assert_eq!(there.collect::<Vec<_>>(), ["a"]);
        }
    }
}
