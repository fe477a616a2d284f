//! An in-memory record store that simulates power loss, with the weakest guarantees that `RecordStore` allows.
//!
//! A power loss keeps an arbitrary prefix of the batches written since the last persist. Creating or dropping a
//! keyspace is durable immediately, even ahead of earlier batches. A test can also make all changes fail from a chosen
//! operation on.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use baton_ports::record_store::{
    KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore, Records, Rows, check_keys,
};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

type Table = BTreeMap<Bytes, Bytes>;

/// The in-memory store. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct PowerLossStore {
    disk: Arc<Mutex<StoreState>>,
}

#[derive(Clone, Default)]
struct StoreState {
    current: BTreeMap<KeyspaceName, Table>,
    durable: BTreeMap<KeyspaceName, Table>,
    unsynced: Vec<(KeyspaceName, Vec<RowWrite>)>,
    operations_left: Option<u64>,
}

impl PowerLossStore {
    /// Lets this many more mutating operations succeed, and fails all later ones.
    pub(crate) fn fail_after(&self, operations: u64) {
        self.disk().operations_left = Some(operations);
    }

    /// Returns an independent copy with the data that survives a power loss. `seed` selects how many unsynced batches
    /// survive.
    pub(crate) fn after_power_loss(&self, seed: u64) -> Self {
        let disk = self.disk();
        let mut kept = disk.durable.clone();
        let prefix = usize::try_from(seed).unwrap() % (disk.unsynced.len() + 1);
        for (name, writes) in &disk.unsynced[..prefix] {
            if let Some(table) = kept.get_mut(name) {
                write(table, writes);
            }
        }
        let disk = StoreState { current: kept.clone(), durable: kept, ..StoreState::default() };
        Self { disk: Arc::new(Mutex::new(disk)) }
    }

    fn disk(&self) -> MutexGuard<'_, StoreState> {
        self.disk.lock().unwrap()
    }
}

impl StoreState {
    fn count_operation(&mut self, action: &'static str) -> Result<(), RecordError> {
        match &mut self.operations_left {
            None => Ok(()),
            Some(0) => Err(RecordError::Io { action, source: Box::new(io::Error::other("the power is gone")) }),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
        }
    }
}

impl RecordStore for PowerLossStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        let mut disk = self.disk();
        if !disk.current.contains_key(name) {
            disk.count_operation("make a keyspace")?;
            disk.current.insert(name.clone(), Table::new());
            disk.durable.insert(name.clone(), Table::new());
        }
        Ok(Arc::new(MemoryKeyspace { store: self.clone(), name: name.clone() }))
    }

    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError> {
        Ok(self.disk().current.keys().cloned().collect())
    }

    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError> {
        let mut disk = self.disk();
        disk.count_operation("drop a keyspace")?;
        disk.current.remove(name);
        disk.durable.remove(name);
        Ok(())
    }

    fn persist(&self) -> Result<(), RecordError> {
        let mut disk = self.disk();
        disk.count_operation("persist")?;
        disk.durable = disk.current.clone();
        disk.unsynced.clear();
        Ok(())
    }
}

struct MemoryKeyspace {
    store: PowerLossStore,
    name: KeyspaceName,
}

impl MemoryKeyspace {
    fn table(&self) -> Table {
        self.store.disk().current.get(&self.name).cloned().unwrap_or_default()
    }
}

impl Keyspace for MemoryKeyspace {
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        check_keys(writes)?;
        let mut disk = self.store.disk();
        disk.count_operation("write records")?;
        write(disk.current.entry(self.name.clone()).or_default(), writes);
        disk.unsynced.push((self.name.clone(), writes.to_vec()));
        Ok(())
    }

    fn snapshot(&self) -> Result<Arc<dyn Records>, RecordError> {
        Ok(Arc::new(self.table()))
    }

    fn disk_bytes(&self) -> u64 {
        self.table().iter().map(|(key, value)| (key.len() + value.len()) as u64).sum()
    }
}

impl Records for MemoryKeyspace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        Ok(self.table().get(key).cloned())
    }

    fn range(&self, range: KeyRange) -> Rows {
        Records::range(&self.table(), range)
    }
}

fn write(table: &mut Table, writes: &[RowWrite]) {
    for row in writes {
        match &row.value {
            Some(value) => table.insert(row.key.clone(), value.clone()),
            None => table.remove(&row.key),
        };
    }
}
