//! The storage engines that implement [`baton_ports::record_store`]: named keyspaces of ordered rows.
//!
//! `fjall` stores the customers, and `sled` the few cluster-wide records (the system group), but they are
//! interchangeable. Both pass the suite in `engine/conformance.rs`, which defines what a record store must do.

pub mod fail_stop;
pub mod fjall;
mod half_created;
pub mod sled;

use std::path::Path;
use std::sync::Arc;

use baton_ports::record_store::{RecordError, RecordStore};

use self::fjall::FjallStore;
use self::sled::SledStore;

/// The choice of storage engine for a record store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageEngine {
    /// A log-structured merge tree: fast for many records.
    Fjall,
    /// A B-tree over a log: for few records with a low rate of writes.
    Sled,
}

impl StorageEngine {
    /// All engines.
    pub const ALL: [Self; 2] = [Self::Fjall, Self::Sled];

    /// Opens or creates the store in `directory`. `cache_bytes` limits its read cache. A directory can be open in only
    /// one store at a time.
    pub fn open(self, directory: &Path, cache_bytes: u64) -> Result<Arc<dyn RecordStore>, RecordError> {
        Ok(match self {
            Self::Fjall => Arc::new(FjallStore::open(directory, cache_bytes)?),
            Self::Sled => Arc::new(SledStore::open(directory, cache_bytes)?),
        })
    }
}

#[cfg(test)]
mod conformance;
