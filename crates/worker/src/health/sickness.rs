//! A node that runs and cannot do its part: rows of a shard that it leads are not read, or nothing is decided there. It may have too few
//! files, or a disk that dies.
//!
//! While other replicas can take over, it gives them everything it leads. It leads again once it has been well for a while, longer each
//! time.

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

/// How often the node looks at itself.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// How long a trial may take before it counts as hanging.
const TRIAL_MAX: Duration = Duration::from_secs(1);

/// Reads fail for so long before it is more than a moment.
const READS_FAIL_MIN: Duration = Duration::from_secs(1);

/// A leader decides within milliseconds, and within seconds if it has much to catch up with. One that does not has a disk that hangs.
const DECIDES_WITHIN: Duration = Duration::from_secs(10);

/// How long a node must have been well before it leads again, the first time. Each further time it is twice as long, up to the most.
const WELL_MIN: Duration = Duration::from_secs(10);
const WELL_MAX: Duration = Duration::from_mins(10);

/// The files that a node opens to see whether it can: about as many as a few reads need.
const FILES_TRIED: usize = 16;

/// The file that it writes for the same reason.
const TRIED_FILE: &str = "tried";

/// Looks after itself.
pub struct Watch {
    leadership: ShardLeadership,
    readiness: Arc<NodeReadiness>,
    folder: PathBuf,
    /// Since when nothing is decided in a shard that is led here.
    undecided: BTreeMap<ShardId, Instant>,
    /// What is being tried. A disk that hangs keeps one thread, not one for each look.
    trial: Option<JoinHandle<io::Result<()>>>,
}

impl Watch {
    /// Watches the node whose data is in `folder`.
    pub fn new(leadership: ShardLeadership, readiness: Arc<NodeReadiness>, folder: PathBuf) -> Self {
        Self { leadership, readiness, folder, undecided: BTreeMap::new(), trial: None }
    }

    /// Gives away what the node leads whenever it cannot do its part.
    pub async fn keep(mut self) {
        let mut well_for = WELL_MIN;
        loop {
            sleep(LOOK_EVERY).await;
            let Some(trouble) = self.trouble().await.filter(|_| self.can_let_go()) else { continue };
            tracing::error!(trouble, "this node is unhealthy: transferring leadership of its shards to other nodes");
            self.readiness.set_trouble(Some(trouble));
            self.leadership.step_down().await;
            self.recover(well_for).await;
            self.readiness.set_trouble(None);
            self.undecided.clear();
            tracing::info!("this node can lead shards again");
            well_for = (well_for * 2).min(WELL_MAX);
        }
    }

    /// Whether others lead everything, or could. A node that nobody can replace goes on as well as it can.
    fn can_let_go(&self) -> bool {
        let shards = self.leadership.shards.all();
        let mut led = shards.iter().filter(|served| leads(served)).peekable();
        led.peek().is_none() || led.any(|served| self.leadership.soonest_successor(&served.group).is_some())
    }

    /// What keeps this node from its part.
    async fn trouble(&mut self) -> Option<String> {
        if let Some(error) = self.try_out(open_files).await.and_then(Result::err) {
            // One more look tells a moment from a state.
            sleep(READS_FAIL_MIN).await;
            if self.try_out(open_files).await.is_some_and(|tried| tried.is_err()) {
                return Some(format!("cannot open any more files or accept connections: {error}"));
            }
        }
        let shards = self.leadership.shards.all();
        self.undecided.retain(|shard, _| shards.iter().any(|served| served.shard == *shard));
        shards.iter().find_map(|served| self.trouble_of(served))
    }

    fn trouble_of(&mut self, served: &ServedShard) -> Option<String> {
        let shard = served.shard;
        let group = &served.group;
        let leads = leads(served);
        if let Some(reason) = group.persistent_read_failure(READS_FAIL_MIN).filter(|_| leads) {
            return Some(format!("cannot read the data of shard {shard}: {reason}"));
        }
        // It may wait for documents, also while a backup is restored.
        let documents = self.leadership.system.group().gate().definitions_version;
        if !leads || served.handle.status().leading || group.gate().definitions_version > documents {
            self.undecided.remove(&shard);
            return None;
        }
        let since = *self.undecided.entry(shard).or_insert_with(Instant::now);
        let hangs = since.elapsed() >= DECIDES_WITHIN;
        hangs.then(|| {
            format!("shard {shard} has made no progress for {DECIDES_WITHIN:?}: check that the disk is responding")
        })
    }

    /// Returns once everything that is tried has worked for so long.
    async fn recover(&mut self, well_for: Duration) {
        let mut well_since = Instant::now();
        while well_since.elapsed() < well_for {
            let is_well = matches!(self.try_out(try_disk).await, Some(Ok(()))) && self.reads().await;
            if !is_well {
                well_since = Instant::now();
            }
            sleep(READS_FAIL_MIN).await;
        }
    }

    /// What comes of a trial, if it ends soon.
    async fn try_out(&mut self, what: fn(&Path) -> io::Result<()>) -> Option<io::Result<()>> {
        let folder = self.folder.clone();
        let trial = self.trial.get_or_insert_with(|| spawn_blocking(move || what(&folder)));
        let tried = timeout(TRIAL_MAX, trial).await.ok()?;
        self.trial = None;
        // One that panicked says nothing.
        tried.ok()
    }

    /// Whether the rows of each shard can be read.
    async fn reads(&self) -> bool {
        for served in self.leadership.shards.all() {
            let first = served.group.read(|records| records.range(KeyRange::all()).next().transpose());
            if !matches!(timeout(TRIAL_MAX, first).await, Ok(Ok(_))) {
                return false;
            }
        }
        true
    }
}

/// Whether this node leads a shard, and others follow.
fn leads(served: &ServedShard) -> bool {
    matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. }) && served.group.has_quorum()
}

/// Opens some files, and lets them go.
fn open_files(folder: &Path) -> io::Result<()> {
    (0..FILES_TRIED).map(|_| File::open(folder)).collect::<io::Result<Vec<_>>>().map(drop)
}

/// Opens some files, and writes one.
fn try_disk(folder: &Path) -> io::Result<()> {
    open_files(folder)?;
    let path = folder.join(TRIED_FILE);
    let mut file = File::create(&path)?;
    file.write_all(b"well")?;
    file.sync_all()?;
    fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_takes_no_file_is_not_well() {
        let folder = tempfile::tempdir().unwrap();
        try_disk(folder.path()).unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is left");
        assert!(try_disk(&folder.path().join("gone")).is_err());
    }
}
