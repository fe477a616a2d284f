//! The disk of a node: log and record stores, opened off the async workers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_config::{RecordEngine, StorageConfig};
use baton_consensus::group::groups::RaftGroups;
use baton_consensus::state_machine::generations::ReplicaStore;
use baton_control::controller::upgrade::OutdatedPeerError;
use baton_control::membership::incarnations::{IncarnationConfig, IncarnationTracker};
use baton_ports::clock::Clock;
use baton_storage::engine::StorageEngine;
use baton_storage::engine::fail_stop::{FailStopStore, StoreFailedError};
use baton_storage::log::RaftLog;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::disk::DirectoryDisk;
use baton_storage::log::disk_guard::{DiskGuard, DiskGuardConfig};
use baton_telemetry::{Metrics, memory_limit};
use baton_worker::health::failure::FatalErrorSources;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::sync_timer::SyncTimer;
use tokio::sync::watch;

use super::StartContext;
use crate::start_error::StartError;
use crate::timed_disk::TimedDisk;

/// The cache of the system group's record store.
const SYSTEM_CACHE_BYTES: u64 = 8 << 20;

/// The node's open log and record stores.
pub(super) struct NodeStorage {
    pub(super) log: RaftLog,
    /// The records of the system group: few, and in a small store.
    pub(super) system: Arc<ReplicaStore>,
    /// The records of all shards.
    pub(super) customers: Arc<ReplicaStore>,
    /// Watches the log and the free space.
    pub(super) readiness: Arc<NodeReadiness>,
    /// What this node remembers about its own disk and those of its peers, to detect an outdated disk.
    pub(super) incarnations: Arc<IncarnationTracker>,
    system_failed: watch::Receiver<Option<StoreFailedError>>,
    customers_failed: watch::Receiver<Option<StoreFailedError>>,
}

impl NodeStorage {
    pub(super) async fn open(context: &StartContext) -> Result<Self, StartError> {
        let config = &context.config.storage;
        let syncs = Arc::<SyncTimer>::default();
        // Open the log first, because only one process can have it open.
        let log = open_log(&config.dir, context.clock(), Arc::clone(&context.metrics), Arc::clone(&syncs)).await?;
        let incarnations = begin_incarnation(context).await?;
        let directory = |source| StartError::Directory { path: config.dir.clone(), source };
        let guard = disk_guard(config).map_err(directory)?;
        let readiness = NodeReadiness::new(log.clone(), guard, syncs, &context.jobs).map_err(directory)?;
        let ((system, system_failed), (customers, customers_failed)) = open_records(config).await?;
        Ok(Self { log, system, customers, readiness, incarnations, system_failed, customers_failed })
    }

    pub(super) fn fatal_error_sources(
        &self,
        groups: &RaftGroups,
        formats: watch::Receiver<Option<OutdatedPeerError>>,
    ) -> FatalErrorSources {
        FatalErrorSources {
            log: self.log.failed(),
            system: self.system_failed.clone(),
            customers: self.customers_failed.clone(),
            groups: groups.failed(),
            disk: self.incarnations.failed(),
            formats,
        }
    }
}

/// Checks that the disk has not been rolled back to an older state. This must happen before any Raft group starts.
async fn begin_incarnation(context: &StartContext) -> Result<Arc<IncarnationTracker>, StartError> {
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

async fn open_log(
    directory: &Path,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    syncs: Arc<SyncTimer>,
) -> Result<RaftLog, StartError> {
    let directory = directory.join("log");
    let open = move || {
        let failed = |source| StartError::Directory { path: directory.clone(), source };
        std::fs::create_dir_all(&directory).map_err(failed)?;
        let disk = DirectoryDisk::open(&directory).map_err(failed)?;
        Ok(RaftLog::open(RaftLogConfig::default(), Arc::new(TimedDisk::new(disk, clock, metrics, syncs)))?)
    };
    blocking(open).await
}

/// A record store, and the channel on which it reports a failure.
type OpenedStore = (Arc<ReplicaStore>, watch::Receiver<Option<StoreFailedError>>);

/// The record stores of the system group and of the customers.
async fn open_records(config: &StorageConfig) -> Result<(OpenedStore, OpenedStore), StartError> {
    let engine = match config.customers {
        RecordEngine::Fjall => StorageEngine::Fjall,
        RecordEngine::Sled => StorageEngine::Sled,
    };
    let open = |engine: StorageEngine, name: &str, cache_bytes| {
        let directory = config.dir.join(name);
        blocking(move || {
            let store = FailStopStore::new(engine.open(&directory, cache_bytes)?);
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

/// Runs blocking disk I/O off the async workers.
pub(super) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> Result<T, StartError> + Send + 'static,
) -> Result<T, StartError> {
    tokio::task::spawn_blocking(job).await.map_err(|error| StartError::TaskFailed { reason: error.to_string() })?
}
