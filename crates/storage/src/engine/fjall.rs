//! The record store on `fjall`, a log-structured merge tree with one journal (write-ahead log) for all keyspaces.
//!
//! A batch is appended to the journal, whose last few KiB are buffered in the process. It is durable only after
//! [`persist`](RecordStore::persist). fjall syncs a full journal before it starts the next, so syncing the newest
//! journal persists everything, and a power loss keeps a prefix of the batches.

mod address_filter;
mod journals;
mod reclaimer;
mod scrub;
mod tiered_compaction;
mod write_behind;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ::fjall::config::{BloomConstructionPolicy, FilterPolicy, FilterPolicyEntry};
use ::fjall::{Database, Guard, Keyspace as Tree, KeyspaceCreateOptions, PersistMode, Readable, Snapshot};
use baton_ports::record_store::{
    KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Row, Rows, ScrubError, ScrubObserver,
    check_keys, until_error,
};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use self::address_filter::AddressFilter;
use self::tiered_compaction::Compactor;
use self::write_behind::WriteBehind;
use super::half_created;
use crate::open_files;
use crate::priority::{at_low_priority, with_low_priority_workers};

/// A keyspace flushes its memtable at a size between this value and twice as much. The size varies by keyspace because
/// shards fill at the same rate, and should not all flush at about the same time.
const MEMTABLE_BYTES: u64 = 3 << 20;
/// The bytes written to a keyspace between checks for a due compaction. This is less than one memtable.
const COMPACTION_CHECK_BYTES: u64 = MEMTABLE_BYTES / 2;
/// The limit for full journals on disk, above which fjall flushes the memtables that pin the oldest one. Crash recovery
/// replays these journals and the active one, at 20 MB/s. fjall accepts no lower limit.
const JOURNAL_BYTES_MAX: u64 = 64 << 20;
/// Bloom filter bits per key by level, where the last applies to all further levels. The first tiers have most of the
/// sorted runs and few of the keys, so they get a false positive rate of 0.05% instead of 1%.
const FILTER_BITS: [f32; 4] = [16.0, 16.0, 16.0, 10.0];
/// The number of fjall threads, which flush memtables and compact the SSTables that [`tiered_compaction`] has left for
/// too long. The first thread only flushes, and spins while all others are busy, so a pool of two would waste a core
/// during each compaction. A single thread can deadlock.
pub(crate) const WORKER_THREADS: usize = 4;
/// The name that fjall gives to those threads.
pub(crate) const WORKER_NAME: &str = "fjall:worker";

/// A fjall record store in one directory.
pub struct FjallStore {
    directory: PathBuf,
    database: Database,
    background: Arc<BackgroundWorkers>,
    /// All handles of a keyspace share its filter.
    address_filters: Mutex<BTreeMap<KeyspaceName, Arc<AddressFilter>>>,
}

/// The background threads of a store.
struct BackgroundWorkers {
    write_behind: WriteBehind,
    compactor: Compactor,
}

impl FjallStore {
    /// Opens or creates the store in `directory`.
    pub fn open(directory: &Path, cache_bytes: u64) -> Result<Self, RecordError> {
        half_created::clear_fjall(directory).map_err(|e| to_record_error("create the record store", e.into()))?;
        let open = || {
            let database = Database::builder(directory)
                .cache_size(cache_bytes)
                .max_cached_files(Some(open_files::table_cache_capacity()));
            let database = database.max_journaling_size(JOURNAL_BYTES_MAX).worker_threads(WORKER_THREADS);
            // Opening replays the journals, and the node serves nothing until that is done.
            with_low_priority_workers(WORKER_NAME, || database.open())?
        };
        let database = match open() {
            Err(::fjall::Error::JournalRecovery(reason))
                if journals::truncate_at_gap(directory).is_ok_and(|was_truncated| was_truncated) =>
            {
                tracing::warn!(
                    %reason,
                    "part of the newest journal was lost on disk; later changes will be applied again"
                );
                open()
            }
            opened => opened,
        };
        let database = database.map_err(|e| to_record_error("open the record store", e))?;
        let background =
            BackgroundWorkers::start(directory).map_err(|e| to_record_error("start the record store", e.into()))?;
        Ok(Self {
            directory: directory.to_owned(),
            database,
            background: Arc::new(background),
            address_filters: Mutex::default(),
        })
    }

    fn address_filters(&self) -> MutexGuard<'_, BTreeMap<KeyspaceName, Arc<AddressFilter>>> {
        self.address_filters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BackgroundWorkers {
    fn start(directory: &Path) -> io::Result<Self> {
        let write_behind = WriteBehind::start(directory)?;
        Ok(Self { write_behind, compactor: at_low_priority(Compactor::start)? })
    }
}

impl RecordStore for FjallStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        let tree = self
            .database
            .keyspace(name.as_str(), || keyspace_options(name))
            .map_err(|e| to_record_error("open a keyspace", e))?;
        Ok(Arc::new(FjallKeyspace {
            database: self.database.clone(),
            tree,
            addresses: Arc::clone(self.address_filters().entry(name.clone()).or_default()),
            background: Arc::clone(&self.background),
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
        self.address_filters().remove(name);
        let action = "drop a keyspace";
        let tree = self
            .database
            .keyspace(name.as_str(), KeyspaceCreateOptions::default)
            .map_err(|e| to_record_error(action, e))?;
        self.database.delete_keyspace(tree).map_err(|e| to_record_error(action, e))
    }

    fn persist(&self) -> Result<(), RecordError> {
        self.background.write_behind.sync_now();
        self.database.persist(PersistMode::SyncData).map_err(|e| to_record_error("make records durable", e))
    }

    fn scrub(&self, observer: &ScrubObserver) -> Result<(), ScrubError> {
        scrub::run(self, observer)
    }
}

/// Returns the options for a new keyspace. fjall persists them with the keyspace.
fn keyspace_options(name: &KeyspaceName) -> KeyspaceCreateOptions {
    KeyspaceCreateOptions::default()
        .max_memtable_size(MEMTABLE_BYTES + u64::from(name_hash(name) >> 8) % MEMTABLE_BYTES)
        .compaction_strategy(Arc::new(tiered_compaction::fallback_strategy()))
        // Filters do not help range reads, but the check whether a customer is new is a point read.
        .filter_policy(FilterPolicy::new(
            FILTER_BITS.map(BloomConstructionPolicy::BitsPerKey).map(FilterPolicyEntry::Bloom),
        ))
}

/// Returns a hash of `name` that is stable across restarts.
fn name_hash(name: &KeyspaceName) -> u32 {
    crc32fast::hash(name.as_str().as_bytes())
}

struct FjallKeyspace {
    database: Database,
    tree: Tree,
    addresses: Arc<AddressFilter>,
    background: Arc<BackgroundWorkers>,
    /// The bytes written since the last check for a due compaction.
    grown_bytes: AtomicU64,
}

impl Keyspace for FjallKeyspace {
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        check_keys(writes)?;
        self.addresses.add_writes(writes);
        // All rows of a batch get one sequence number, so each key may appear only once.
        let last_of_each: BTreeMap<&Bytes, &Option<Bytes>> = writes.iter().map(|row| (&row.key, &row.value)).collect();
        let mut batch = ::fjall::OwnedWriteBatch::with_capacity(self.database.clone(), last_of_each.len());
        for (key, value) in last_of_each {
            match value {
                Some(value) => batch.insert(&self.tree, key.clone(), value.clone()),
                None => batch.remove(&self.tree, key.clone()),
            }
        }
        batch.commit().map_err(|e| to_record_error("write records", e))?;
        let bytes = |row: &RowWrite| row.key.len() + row.value.as_ref().map_or(0, Bytes::len);
        let bytes: usize = writes.iter().map(bytes).sum();
        self.background.write_behind.record_write(bytes);
        let bytes = bytes as u64;
        if self.grown_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= COMPACTION_CHECK_BYTES {
            self.grown_bytes.store(0, Ordering::Relaxed);
            self.background.compactor.notify_growth(&self.database, &self.tree);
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
        FjallSnapshot {
            tree: self.tree.clone(),
            addresses: Arc::clone(&self.addresses),
            snapshot: self.database.snapshot(),
        }
    }
}

impl Records for FjallKeyspace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let value = self.tree.get(key).map_err(|e| to_record_error("read a record", e))?;
        Ok(value.map(Bytes::from))
    }

    fn range(&self, range: KeyRange) -> Rows {
        // Read from a snapshot, because fjall's own range iterator would see later writes.
        self.view().range(range)
    }
}

struct FjallSnapshot {
    tree: Tree,
    addresses: Arc<AddressFilter>,
    snapshot: Snapshot,
}

impl Records for FjallSnapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let value = self.snapshot.get(&self.tree, key).map_err(|e| to_record_error("read a record", e))?;
        Ok(value.map(Bytes::from))
    }

    fn range(&self, range: KeyRange) -> Rows {
        let read = |range: KeyRange| {
            until_error(self.snapshot.range::<Bytes, _>(&self.tree, (range.start, range.end)).map(row))
        };
        if range.is_empty() || self.addresses.excludes(&range, read) {
            return Box::new(std::iter::empty());
        }
        read(range)
    }
}

fn row(guard: Guard) -> Result<Row, RecordError> {
    let (key, value) = guard.into_inner().map_err(|e| to_record_error("read records in order", e))?;
    Ok(Row { key: key.into(), value: value.into() })
}

fn to_record_error(action: &'static str, error: ::fjall::Error) -> RecordError {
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

    /// A full disk or a crash can cut the journal anywhere in a batch. The rest of the file is preallocated zeros.
    #[test]
    fn torn_last_batch_is_discarded_on_open() {
        let name = KeyspaceName::new("rows").unwrap();
        let row = |key: &'static str| RowWrite { key: key.into(), value: Some("a value".into()) };
        let directory = tempfile::tempdir().unwrap();
        let journal = directory.path().join("0.jnl");
        let preallocated_bytes = 1 << 16;
        let bytes = || {
            let mut bytes = fs::read(&journal).unwrap();
            bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
            bytes
        };

        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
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
            torn.resize(preallocated_bytes, 0);
            fs::write(&journal, torn).unwrap();
            let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
            let rows = RecordStore::open(&store, &name).unwrap();
            let keys = rows.range(KeyRange::all()).map(|row| row.unwrap().key);
            assert_eq!(keys.collect::<Vec<_>>(), ["whole"], "{cut} of {} bytes", bytes.len());
        }
    }

    /// A power loss can lose a page even though later pages reached the disk.
    #[test]
    fn batches_before_a_lost_page_are_recovered() {
        let name = KeyspaceName::new("rows").unwrap();
        let directory = tempfile::tempdir().unwrap();
        let journal = directory.path().join("0.jnl");
        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        let rows = RecordStore::open(&store, &name).unwrap();
        // The value must be incompressible. A compressed value with a hole fails to decompress, and fjall would then
        // stop the recovery there by itself.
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
            let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
            let rows = RecordStore::open(&store, &name).unwrap();
            let keys = rows.range(KeyRange::all()).map(|row| row.unwrap().key);
            assert_eq!(keys.collect::<Vec<_>>(), ["a"]);
        }
    }
}
