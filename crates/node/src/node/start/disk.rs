//! The disk of a node: log and record stores, opened off the async workers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_config::{RecordEngine, StorageConfig};
use baton_consensus::group::groups::RaftGroups;
use baton_consensus::state_machine::generations::ReplicaStore;
use baton_control::membership::incarnations::{IncarnationConfig, IncarnationTracker};
use baton_ports::clock::Clock;
use baton_storage::engine::StorageEngine;
use baton_storage::engine::fail_stop::{FailStopStore, StoreFailedError};
use baton_storage::log::RaftLog;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::disk::DirectoryDisk;
use baton_storage::log::disk_guard::{DiskGuard, DiskGuardConfig};
use baton_telemetry::{Metrics, memory_limit};
use baton_worker::health::failure::Failures;
use baton_worker::health::readiness::NodeReadiness;
use tokio::sync::watch;

use super::Context;
use crate::start_error::StartError;
use crate::timed_disk::TimedDisk;

/// The cache of the system group's record store.
const SYSTEM_CACHE_BYTES: u64 = 8 << 20;

/// What is open on the disk.
pub(super) struct Disk {
    pub(super) log: RaftLog,
    /// The records of the system group: few, and in a small store.
    pub(super) system: Arc<ReplicaStore>,
    /// The records of all shards.
    pub(super) customers: Arc<ReplicaStore>,
    /// Watches the log and the free space.
    pub(super) readiness: Arc<NodeReadiness>,
    /// What this node remembers of its disk and of others'.
    pub(super) incarnations: Arc<IncarnationTracker>,
    system_failed: watch::Receiver<Option<StoreFailedError>>,
    customers_failed: watch::Receiver<Option<StoreFailedError>>,
}

impl Disk {
    pub(super) async fn open(context: &Context) -> Result<Self, StartError> {
        let config = &context.config.storage;
        // First of all, as nobody else can open it.
        let log = open_log(&config.dir, context.clock(), Arc::clone(&context.metrics)).await?;
        let incarnations = begin_incarnation(context).await?;
        let folder = |source| StartError::Folder { folder: config.dir.clone(), source };
        let guard = disk_guard(config).map_err(folder)?;
        let readiness = NodeReadiness::new(log.clone(), guard, &context.jobs).map_err(folder)?;
        let ((system, system_failed), (customers, customers_failed)) = open_records(config).await?;
        Ok(Self { log, system, customers, readiness, incarnations, system_failed, customers_failed })
    }

    /// Whoever may tell that this node cannot go on.
    pub(super) fn failures(&self, groups: &RaftGroups) -> Failures {
        Failures {
            log: self.log.failed(),
            system: self.system_failed.clone(),
            customers: self.customers_failed.clone(),
            groups: groups.failed(),
            disk: self.incarnations.failed(),
        }
    }
}

/// Before a group begins: a disk that is older than it was must not take part.
async fn begin_incarnation(context: &Context) -> Result<Arc<IncarnationTracker>, StartError> {
    let config = &context.config;
    let start = IncarnationConfig {
        directory: config.storage.dir.clone(),
        node: context.node(),
        address: context.here().peer_address,
        seeds: config.cluster.seeds.clone(),
        lease: Duration::from_millis(config.raft.election_max_ms),
        accept_old_disk: config.storage.accept_old_disk,
        clock: context.clock(),
        metrics: Arc::clone(&context.metrics),
    };
    Ok(IncarnationTracker::begin(start, &context.peers()).await?)
}

pub(super) fn disk_guard(config: &StorageConfig) -> std::io::Result<DiskGuard> {
    let watermark_bytes = config.free_min_mib << 20;
    DiskGuard::new(DiskGuardConfig { watermark_bytes, ..DiskGuardConfig::new(config.dir.clone()) })
}

async fn open_log(folder: &Path, clock: Arc<dyn Clock>, metrics: Arc<Metrics>) -> Result<RaftLog, StartError> {
    let folder = folder.join("log");
    let open = move || {
        let failed = |source| StartError::Folder { folder: folder.clone(), source };
        std::fs::create_dir_all(&folder).map_err(failed)?;
        let disk = DirectoryDisk::open(&folder).map_err(failed)?;
        Ok(RaftLog::open(RaftLogConfig::default(), Arc::new(TimedDisk::new(disk, clock, metrics)))?)
    };
    blocking(open).await
}

/// A record store, and whether it failed.
type Records = (Arc<ReplicaStore>, watch::Receiver<Option<StoreFailedError>>);

/// The record stores of the system group and of the customers.
async fn open_records(config: &StorageConfig) -> Result<(Records, Records), StartError> {
    let engine = match config.customers {
        RecordEngine::Fjall => StorageEngine::Fjall,
        RecordEngine::Sled => StorageEngine::Sled,
    };
    let open = |engine: StorageEngine, name: &str, cache_bytes| {
        let folder = config.dir.join(name);
        blocking(move || {
            let store = FailStopStore::new(engine.open(&folder, cache_bytes)?);
            let failed = store.failed();
            Ok((Arc::new(ReplicaStore::open(Arc::new(store))?), failed))
        })
    };
    // Both replay their journals after a crash, so they open in parallel.
    let (system, customers) = tokio::join!(
        open(StorageEngine::Sled, "system", SYSTEM_CACHE_BYTES),
        open(engine, "customers", config.cache_bytes(memory_limit()))
    );
    Ok((system?, customers?))
}

/// Runs what blocks on the disk off the async workers.
pub(super) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> Result<T, StartError> + Send + 'static,
) -> Result<T, StartError> {
    tokio::task::spawn_blocking(job).await.map_err(|error| StartError::Ended { reason: error.to_string() })?
}
