//! Detects that this node is running but unhealthy: a shard that it leads cannot read rows or makes no decisions.
//! Typical causes are a lack of file descriptors and a failing disk.
//!
//! If other replicas can take over, the node transfers all leadership. It leads again after it has been healthy for a
//! while, and that wait grows each time.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::leadership::GroupLeadership;
use baton_model::ids::ShardId;
use baton_ports::record_store::KeyRange;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use crate::health::readiness::NodeReadiness;
use crate::leadership::ShardLeadership;
use crate::shards::ServedShard;

/// Log filters name this target, so it does not follow the path of the module.
const LOG_TARGET: &str = "baton_worker::health::sickness";

const CHECK_EVERY: Duration = Duration::from_millis(500);

/// How long a disk probe may take before it counts as hanging.
const PROBE_MAX: Duration = Duration::from_secs(1);

/// How long reads must keep failing before the failure is no longer considered transient.
const READS_FAIL_MIN: Duration = Duration::from_secs(1);

/// How long a new leader may take to start deciding. It needs milliseconds, or seconds with a large backlog, so a
/// longer time means that the disk hangs.
const ACTIVATION_MAX: Duration = Duration::from_secs(10);

/// How long a node must be healthy before it leads again. The wait doubles with each incident, up to the maximum.
const HEALTHY_WAIT_MIN: Duration = Duration::from_secs(10);
const HEALTHY_WAIT_MAX: Duration = Duration::from_mins(10);

/// How many files a probe opens: about as many as a few reads need.
const PROBE_FILE_COUNT: usize = 16;

/// The name of the file that a probe writes.
const PROBE_FILE: &str = "tried";

/// Checks this node's health, and gives up leadership while it is unhealthy.
pub struct HealthWatchdog {
    leadership: ShardLeadership,
    readiness: Arc<NodeReadiness>,
    directory: PathBuf,
    /// Since when each shard has been led here without making decisions.
    inactive_since: BTreeMap<ShardId, Instant>,
    /// The running probe. It is reused, so that a hanging disk blocks one thread instead of one per check.
    probe: Option<JoinHandle<io::Result<()>>>,
}

impl HealthWatchdog {
    /// Creates the watchdog of the node whose data is in `directory`.
    pub fn new(leadership: ShardLeadership, readiness: Arc<NodeReadiness>, directory: PathBuf) -> Self {
        Self { leadership, readiness, directory, inactive_since: BTreeMap::new(), probe: None }
    }

    /// Checks the node in a loop, and transfers all leadership whenever it is unhealthy.
    pub async fn run(mut self) {
        let mut healthy_for = HEALTHY_WAIT_MIN;
        loop {
            sleep(CHECK_EVERY).await;
            let Some(trouble) = self.find_problem().await.filter(|_| self.can_step_down()) else { continue };
            tracing::error!(
                target: LOG_TARGET,
                trouble,
                "this node is unhealthy: transferring leadership of its shards to other nodes"
            );
            self.readiness.set_unhealthy_reason(Some(trouble));
            self.leadership.step_down().await;
            self.recover(healthy_for).await;
            self.readiness.set_unhealthy_reason(None);
            self.inactive_since.clear();
            tracing::info!(target: LOG_TARGET, "this node can lead shards again");
            healthy_for = (healthy_for * 2).min(HEALTHY_WAIT_MAX);
        }
    }

    /// Returns whether this node leads nothing, or has a successor for some shard. Otherwise it continues as well as it
    /// can.
    fn can_step_down(&self) -> bool {
        let shards = self.leadership.shards.all();
        let mut led = shards.iter().filter(|served| leads(served)).peekable();
        led.peek().is_none() || led.any(|served| self.leadership.soonest_successor(&served.group).is_some())
    }

    /// Returns why this node is unhealthy, if it is.
    async fn find_problem(&mut self) -> Option<String> {
        if let Some(error) = self.run_probe(open_files).await.and_then(Result::err) {
            // Probe again to rule out a transient failure.
            sleep(READS_FAIL_MIN).await;
            if self.run_probe(open_files).await.is_some_and(|tried| tried.is_err()) {
                return Some(format!("cannot open any more files or accept connections: {error}"));
            }
        }
        let shards = self.leadership.shards.all();
        self.inactive_since.retain(|shard, _| shards.iter().any(|served| served.shard == *shard));
        shards.iter().find_map(|served| self.shard_problem(served))
    }

    fn shard_problem(&mut self, served: &ServedShard) -> Option<String> {
        let shard = served.shard;
        let group = &served.group;
        let leads = leads(served);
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

    /// Returns once all probes have succeeded for `healthy_for`.
    async fn recover(&mut self, healthy_for: Duration) {
        let mut well_since = Instant::now();
        while well_since.elapsed() < healthy_for {
            let is_well = matches!(self.run_probe(probe_disk).await, Some(Ok(()))) && self.can_read_shards().await;
            if !is_well {
                well_since = Instant::now();
            }
            sleep(READS_FAIL_MIN).await;
        }
    }

    /// Runs a probe. Returns `None` if it does not finish in time.
    async fn run_probe(&mut self, what: fn(&Path) -> io::Result<()>) -> Option<io::Result<()>> {
        let directory = self.directory.clone();
        let trial = self.probe.get_or_insert_with(|| spawn_blocking(move || what(&directory)));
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

/// Returns whether this node leads a shard and has a quorum.
fn leads(served: &ServedShard) -> bool {
    matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. }) && served.group.has_quorum()
}

/// Opens several files at once, and closes them again.
fn open_files(directory: &Path) -> io::Result<()> {
    (0..PROBE_FILE_COUNT).map(|_| File::open(directory)).collect::<io::Result<Vec<_>>>().map(drop)
}

/// Opens some files, and writes one.
fn probe_disk(directory: &Path) -> io::Result<()> {
    open_files(directory)?;
    let path = directory.join(PROBE_FILE);
    let mut file = File::create(&path)?;
    file.write_all(b"well")?;
    file.sync_all()?;
    fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unwritable_disk_fails_the_probe() {
        let directory = tempfile::tempdir().unwrap();
        probe_disk(directory.path()).unwrap();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0, "nothing is left");
        assert!(probe_disk(&directory.path().join("gone")).is_err());
    }
}
