//! Runs openraft's storage conformance suite against the log store, on an in-memory disk and on a real one.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use baton_storage::log::RaftLog;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::disk::{DirectoryDisk, LogDisk};
use baton_storage::log::power_loss::PowerLossDisk;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};

use super::super::LogStore;
use super::memory_machine::FakeStateMachine;
use crate::type_config::TypeConfig;

/// Gives each test a group of its own in one shared log, as on a node.
struct SharedLogBuilder {
    log: RaftLog,
    next_group: AtomicU32,
}

impl SharedLogBuilder {
    fn open(disk: Arc<dyn LogDisk>, config: RaftLogConfig) -> Self {
        Self { log: RaftLog::open(config, disk).unwrap(), next_group: AtomicU32::new(0) }
    }
}

impl StoreBuilder<TypeConfig, LogStore, FakeStateMachine> for SharedLogBuilder {
    async fn build(&self) -> Result<((), LogStore, FakeStateMachine), StorageError<TypeConfig>> {
        let group = self.next_group.fetch_add(1, Ordering::Relaxed);
        Ok(((), LogStore::new(self.log.clone(), group), FakeStateMachine::default()))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passes_the_suite_with_entries_in_memory() {
    let groups = SharedLogBuilder::open(
        Arc::new(PowerLossDisk::default()),
        RaftLogConfig { segment_bytes: 64 << 10, ..RaftLogConfig::default() },
    );
    Suite::test_all(groups).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passes_the_suite_with_entries_on_disk_and_many_segments() {
    let directory = tempfile::tempdir().unwrap();
    let config = RaftLogConfig { segment_bytes: 4096, cached_bytes_per_group: 0 };
    let groups = SharedLogBuilder::open(Arc::new(DirectoryDisk::open(Path::new(directory.path())).unwrap()), config);
    Suite::test_all(groups).await.unwrap();
}
