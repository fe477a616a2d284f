//! Probes this node's files and disk, and detects that a shard which it leads cannot read rows or makes no decisions.
//! The results are evidence for the node's fitness.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ShardId;
use baton_ports::record_store::KeyRange;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use crate::health::readiness::NodeReadiness;
use crate::leadership::ShardLeadership;
use crate::shards::ServedShard;

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// How long a check waits for a probe.
const PROBE_MAX: Duration = Duration::from_secs(1);

/// How long reads must keep failing before the failure is no longer considered transient.
const READS_FAIL_MIN: Duration = Duration::from_secs(1);

/// How long a new leader may take to start deciding. It needs milliseconds, or seconds with a large backlog, so a
/// longer time means that the disk hangs.
const ACTIVATION_MAX: Duration = Duration::from_secs(10);

/// How many files a probe opens: about as many as a few reads need.
const PROBE_FILE_COUNT: usize = 16;

/// The name of the file that a probe writes.
const PROBE_FILE: &str = "probe";

/// Checks this node's files, disk and shards.
pub struct HealthWatchdog {
    leadership: ShardLeadership,
    readiness: Arc<NodeReadiness>,
    directory: PathBuf,
    /// Since when each shard has been led here without making decisions.
    inactive_since: BTreeMap<ShardId, Instant>,
    /// The running probe. It is reused, so that a hanging disk blocks one thread instead of one per check.
    probe: Option<JoinHandle<Result<(), String>>>,
}

impl HealthWatchdog {
    /// Creates the watchdog of the node whose data is in `directory`.
    pub fn new(leadership: ShardLeadership, readiness: Arc<NodeReadiness>, directory: PathBuf) -> Self {
        Self { leadership, readiness, directory, inactive_since: BTreeMap::new(), probe: None }
    }

    /// Checks the node in a loop.
    pub async fn run(mut self) {
        let mut has_failed = false;
        loop {
            sleep(CHECK_EVERY).await;
            let failure = self.find_failure().await;
            // A node that has stepped down reads nothing, so it has to show that reads work again.
            if failure.is_some() || !has_failed || self.can_read_shards().await {
                has_failed = failure.is_some();
                self.readiness.set_failure(failure);
            }
        }
    }

    /// Returns why this node cannot use its files or make decisions, if it cannot.
    async fn find_failure(&mut self) -> Option<String> {
        if let Some(Err(failure)) = self.run_probe().await {
            return Some(failure);
        }
        let shards = self.leadership.shards.all();
        self.inactive_since.retain(|shard, _| shards.iter().any(|served| served.shard == *shard));
        shards.iter().find_map(|served| self.shard_problem(served))
    }

    fn shard_problem(&mut self, served: &ServedShard) -> Option<String> {
        let shard = served.shard;
        let group = &served.group;
        let leads = group.leads_quorum();
        if let Some(reason) = group.persistent_read_failure(READS_FAIL_MIN).filter(|_| leads) {
            return Some(format!("cannot read the data of shard {shard}: {reason}"));
        }
        // A shard that waits for documents, as during a restore, is not hanging.
        let documents = self.leadership.system.group().gate().definitions_version;
        if !leads || served.handle.status().leading || group.gate().definitions_version > documents {
            self.inactive_since.remove(&shard);
            return None;
        }
        let since = *self.inactive_since.entry(shard).or_insert_with(Instant::now);
        let hangs = since.elapsed() >= ACTIVATION_MAX;
        hangs.then(|| {
            format!("shard {shard} has made no progress for {ACTIVATION_MAX:?}: check that the disk is responding")
        })
    }

    /// Runs a probe. Returns `None` if it does not finish in time.
    async fn run_probe(&mut self) -> Option<Result<(), String>> {
        let syncs = Arc::clone(&self.readiness.syncs);
        let directory = self.directory.clone();
        let trial =
            self.probe.get_or_insert_with(|| spawn_blocking(move || syncs.time_probe(|| probe_disk(&directory))));
        let tried = timeout(PROBE_MAX, trial).await.ok()?;
        self.probe = None;
        // A probe that panicked has no result.
        tried.ok()
    }

    /// Whether the rows of each shard can be read.
    async fn can_read_shards(&self) -> bool {
        for served in self.leadership.shards.all() {
            let first = served.group.read(|records| records.range(KeyRange::all()).next().transpose());
            if !matches!(timeout(PROBE_MAX, first).await, Ok(Ok(_))) {
                return false;
            }
        }
        true
    }
}

/// Opens several files at once, and syncs one. That file is overwritten in place, so its sync needs no new space.
fn probe_disk(directory: &Path) -> Result<(), String> {
    let opened: io::Result<Vec<_>> = (0..PROBE_FILE_COUNT).map(|_| File::open(directory)).collect();
    opened.map_err(|error| format!("cannot open any more files or accept connections: {error}"))?;
    let file = File::options().write(true).create(true).truncate(false).open(directory.join(PROBE_FILE));
    match file.and_then(|mut file| file.write_all(b"probe").and_then(|()| file.sync_data())) {
        // The disk guard reports a full disk.
        Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(format!("cannot write to the disk: {error}")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unwritable_disk_fails_the_probe() {
        let directory = tempfile::tempdir().unwrap();
        probe_disk(directory.path()).unwrap();
        let file = directory.path().join(PROBE_FILE);
        std::fs::remove_file(&file).unwrap();
        std::fs::create_dir(&file).unwrap();
        assert!(probe_disk(directory.path()).unwrap_err().starts_with("cannot write"));
        assert!(probe_disk(&directory.path().join("gone")).is_err());
    }
}
