//! This node's part in a scrub, which removes the bytes of erased customers from disk: it sweeps the shards that it
//! leads, rewrites its files, and reports to the controller (`baton_control::controller::scrub`).
//!
//! Every stage can be repeated. A node that restarts, or a shard's next leader, starts the current stage again.

mod sweep;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_model::ids::{DefinitionsVersion, ReplicaId, ShardId};
use baton_ports::record_store::ScrubWait;
use baton_storage::records::scrubs::{NodeScrubReport, ScrubId, ScrubRun, ScrubStage, ShardScrubReport};
use baton_storage::records::{restored_backup_id, sweep as rows};
use futures::future::join_all;
use jiff::SignedDuration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::customers::LocalCustomers;
use crate::shards::{ServedShard, shard_of};

const POLL_EVERY: Duration = Duration::from_millis(250);

/// The pause after a sweep has failed.
const SWEEP_AGAIN_AFTER: Duration = Duration::from_secs(3);

/// The pause after rewriting has failed, because each attempt rewrites everything again.
const RETRY_AFTER: Duration = Duration::from_mins(10);

/// How long the log is kept for an absent replica, so that a restart during a scrub does not cost a snapshot of every
/// shard.
const LOG_KEPT_FOR: SignedDuration = SignedDuration::from_hours(1);

/// How long a shard may take to report.
const REPORT_MAX: Duration = Duration::from_secs(3);

/// Does this node's part in scrubs.
pub struct Scrubber {
    customers: Arc<LocalCustomers>,
    list: Arc<SuppressionList>,
    progress: Mutex<LocalProgress>,
    /// Set while the controller lets another zone rewrite its files.
    is_paused: AtomicBool,
    waits_for: watch::Sender<Option<ScrubWait>>,
}

#[derive(Default)]
struct LocalProgress {
    rewritten: Option<(ScrubId, ReplicaId)>,
    obstacle: Option<String>,
    shard_obstacles: BTreeMap<ShardId, String>,
}

impl Scrubber {
    /// Does nothing until it is [run](Self::run).
    pub fn new(customers: Arc<LocalCustomers>, list: Arc<SuppressionList>) -> Arc<Self> {
        Arc::new(Self {
            customers,
            list,
            progress: Mutex::default(),
            is_paused: AtomicBool::new(false),
            waits_for: watch::Sender::new(None),
        })
    }

    /// Follows the scrubs of the cluster until it is dropped.
    pub async fn run(self: Arc<Self>) {
        let mut topology = self.customers.system.watch_topology();
        while topology.wait_for(|topology| topology.scrubs.running().is_some()).await.is_ok() {
            let Some(scrub) = topology.borrow().scrubs.running().cloned() else { continue };
            let is_same = |now: &ScrubRun| (now.id, now.stage) == (scrub.id, scrub.stage);
            tokio::select! {
                _ = topology.wait_for(|topology| !topology.scrubs.running().is_some_and(is_same)) => {}
                () = self.work_on(&scrub) => {}
            }
            *self.progress() = LocalProgress::default();
            self.waits_for.send_replace(None);
        }
    }

    /// Reports the progress of this node and of the shards that it leads. `hold` pauses the rewriting of files.
    pub async fn report(self: Arc<Self>, hold: bool) -> NodeScrubReport {
        self.is_paused.store(hold, Ordering::Relaxed);
        let of_shard = async |served: Arc<ServedShard>| {
            let report = timeout(REPORT_MAX, self.report_of(&served)).await.ok()??;
            let obstacle = self.progress().shard_obstacles.get(&served.shard).cloned();
            Some((served.shard, ShardScrubReport { obstacle, ..report }))
        };
        let shards = join_all(self.customers.led().into_iter().map(of_shard)).await.into_iter().flatten().collect();
        let waits_for = self.waits_for.borrow().map(|wait| match wait {
            ScrubWait::Readers => "waiting for a backup, a snapshot transfer or a scan to end",
            ScrubWait::DiskSpace => "waiting for free disk space: it needs room for a copy of a shard, plus 1 GiB",
            ScrubWait::Log => "waiting until the other replicas have its Raft log",
        });
        let progress = self.progress();
        let obstacle = progress.obstacle.clone().or(waits_for.map(str::to_owned));
        NodeScrubReport { shards, rewritten: progress.rewritten, obstacle }
    }

    /// `None` unless this node leads the shard, and no restore is writing to it.
    async fn report_of(&self, served: &ServedShard) -> Option<ShardScrubReport> {
        let (report, is_restored) =
            served.read(|all| Ok((rows::report(all)?, restored_backup_id(all)?.is_some()))).await.ok()?;
        let LocalCustomers { system, definitions, .. } = &*self.customers;
        let has_ended = system.topology().restoration.is_some() || definitions.version() > DefinitionsVersion(0);
        (!is_restored || has_ended).then_some(report)
    }

    /// Never returns: leadership can change and replicas can arrive until the stage ends.
    async fn work_on(&self, scrub: &ScrubRun) {
        loop {
            if scrub.stage == ScrubStage::Rewriting {
                self.rewrite_if_due(scrub).await;
            } else {
                self.sweep_led_shards(scrub).await;
            }
            sleep(POLL_EVERY).await;
        }
    }

    async fn sweep_led_shards(&self, scrub: &ScrubRun) {
        for served in self.customers.led() {
            let Some(ShardScrubReport { swept, covered, .. }) = self.report_of(&served).await else { continue };
            let done = match scrub.stage {
                ScrubStage::Sweeping if swept < scrub.id => {
                    let Some(slots) = self.customers.system.topology().slots.slots(served.shard) else { continue };
                    sweep::sweep(&served, &self.list, self.customers.definitions.newest().current(), slots, scrub.id)
                        .await
                }
                ScrubStage::Confirming(at) if swept == scrub.id && covered.is_some() => {
                    sweep::confirm(&served, scrub.id, at).await
                }
                _ => Ok(()),
            };
            if let Err(obstacle) = done {
                self.progress().shard_obstacles.insert(served.shard, obstacle);
                sleep(SWEEP_AGAIN_AFTER).await;
            }
        }
    }

    async fn rewrite_if_due(&self, scrub: &ScrubRun) {
        let LocalCustomers { system, shards, clock, .. } = &*self.customers;
        let topology = system.topology();
        let node = system.node();
        let newest = topology.newest_arrival(node);
        let is_recorded = topology.scrubs.running().is_some_and(|scrub| topology.has_rewritten(node, scrub));
        if is_recorded
            || self.is_paused.load(Ordering::Relaxed)
            || self.progress().rewritten >= Some((scrub.id, newest))
        {
            return;
        }
        let is_here =
            |shard: &ShardId| topology.replica_on(*shard, node).or(topology.incoming_replica(*shard, node)).is_some();
        let applied = self.has_applied(scrub.id, topology.shards.keys().copied().filter(is_here).collect()).await;
        self.progress().obstacle = applied.clone().err();
        if applied.is_err() {
            return;
        }
        let is_urgent = || clock.now().duration_since(scrub.started_at) >= LOG_KEPT_FOR;
        let rewritten = shards.groups.scrub(&shards.records, is_urgent, &self.waits_for).await;
        self.waits_for.send_replace(None);
        if let Err(error) = rewritten {
            tracing::error!(%error, "failed to remove the data of erased customers from disk; will retry");
            self.progress().obstacle = Some(error.to_string());
            return sleep(RETRY_AFTER).await;
        }
        tracing::info!("removed the data of erased customers from this node's disk");
        self.progress().rewritten = Some((scrub.id, newest));
    }

    /// Checks that the replicas which are placed here or still have rows here have applied all deletions that the scrub
    /// covers.
    async fn has_applied(&self, scrub: ScrubId, mut here: BTreeSet<ShardId>) -> Result<(), String> {
        let shards = &self.customers.shards;
        let records = Arc::clone(&shards.records);
        let on_disk = spawn_blocking(move || records.active_generations()).await.map_err(|error| error.to_string())?;
        here.extend(on_disk.map_err(|error| error.to_string())?.iter().filter_map(|taken| shard_of(taken.group)));
        for shard in here {
            if let Some(split) = self.customers.system.topology().split_creating(shard) {
                return Err(format!("waiting for the split of shard {} to end", split.shard));
            }
            let behind = || format!("waiting for its replica of shard {shard} to catch up");
            if shards.get(shard).ok_or_else(behind)?.read_applied(rows::last_swept_scrub).await.map_err(|_| behind())?
                < scrub
            {
                return Err(behind());
            }
        }
        self.list.catch_up().await.map_err(|error| error.to_string())
    }

    fn progress(&self) -> MutexGuard<'_, LocalProgress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
