//! Whether this node should get traffic.

mod cluster;
mod fitness;

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use baton_control::clock::ClockVerdict;
use baton_placement::fitness::{Fitness, NodeCondition, ProviderRun};
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_storage::log::RaftLog;
use baton_storage::log::disk_guard::{DiskGuard, DiskSpace};
use jiff::Timestamp;
use tokio::sync::watch;

use self::fitness::VerdictLog;
use super::sync_timer::SyncTimer;
use crate::job_runner::{Job, JobRegistry, JobRunner};
use crate::leadership::ShardLeadership;

/// How often the free disk space is checked.
const DISK_CHECK_EVERY: Duration = Duration::from_secs(1);

/// Tracks the reasons why this node is not ready for traffic.
pub struct NodeReadiness {
    log: RaftLog,
    /// The background jobs of this node.
    pub jobs: JobRegistry,
    disk: watch::Receiver<DiskSpace>,
    /// Set once this node knows the cluster.
    leadership: OnceLock<ShardLeadership>,
    stopping: AtomicBool,
    /// Why this node cannot use its files or make decisions, if it cannot.
    failure: watch::Sender<Option<String>>,
    /// How this node's attempts at each provider have ended lately.
    provider_runs: watch::Sender<BTreeMap<String, ProviderRun>>,
    pub(super) syncs: Arc<SyncTimer>,
    verdicts: Mutex<VerdictLog>,
    /// The latest verdict and measurements, for the peers and for leadership transfers.
    fitness: watch::Sender<(Fitness, NodeCondition)>,
    /// When this node's certificate chain expires, if it has one.
    pub(super) certificate_expiry: watch::Sender<Option<Timestamp>>,
    /// Why other nodes reject this node's certificate, if they do.
    pub(super) certificate_fault: watch::Sender<Option<String>>,
    /// A mistake in the TLS files that leaves this node ready.
    pub(super) certificate_warning: watch::Sender<Option<String>>,
}

impl NodeReadiness {
    /// Checks the disk now, and then every second.
    pub fn new(log: RaftLog, guard: DiskGuard, syncs: Arc<SyncTimer>, jobs: &JobRunner) -> io::Result<Arc<Self>> {
        let (sender, disk) = watch::channel(guard.check()?);
        jobs.spawn(
            Job::continuous("disk-guard", &(Arc::new(guard), sender), |(guard, sender)| watch_disk(guard, sender))
                .essential(),
        );
        Ok(Arc::new(Self {
            log,
            jobs: jobs.registry().clone(),
            disk,
            leadership: OnceLock::new(),
            stopping: AtomicBool::new(false),
            failure: watch::Sender::default(),
            provider_runs: watch::Sender::default(),
            syncs,
            verdicts: Mutex::new(VerdictLog::new()),
            fitness: watch::Sender::new((Fitness::Excluded, NodeCondition::default())),
            certificate_expiry: watch::Sender::default(),
            certificate_fault: watch::Sender::default(),
            certificate_warning: watch::Sender::default(),
        }))
    }

    /// Records that this node knows the cluster and is starting its shards.
    pub fn mark_started(&self, leadership: ShardLeadership) {
        if self.leadership.set(leadership).is_err() {
            tracing::error!("the node was started twice");
        }
    }

    /// Records that the node is about to stop, so that traffic goes elsewhere.
    pub fn stopping(&self) {
        self.stopping.store(true, Ordering::Relaxed);
        self.judge();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Records why this node cannot use its files or make decisions, or `None` if it can.
    pub(super) fn set_failure(&self, failure: Option<String>) {
        self.failure.send_replace(failure);
    }

    /// Records how this node's attempts at each provider have ended lately.
    pub fn set_provider_runs(&self, runs: BTreeMap<String, ProviderRun>) {
        self.provider_runs.send_replace(runs);
    }

    /// Records when this node's certificate chain expires, and why other nodes reject it, if they do.
    pub fn set_certificate(&self, expiry: Option<Timestamp>, fault: Option<String>) {
        self.certificate_expiry.send_replace(expiry);
        self.certificate_fault.send_replace(fault);
    }

    /// Records a mistake in the TLS files that leaves the node ready, if there is one.
    pub fn set_certificate_warning(&self, warning: Option<String>) {
        self.certificate_warning.send_replace(warning);
    }

    /// This node's fitness to lead and the measurements behind it, as they change.
    pub fn fitness(&self) -> watch::Receiver<(Fitness, NodeCondition)> {
        self.fitness.subscribe()
    }

    /// The free disk space, as it changes.
    pub fn disk(&self) -> watch::Receiver<DiskSpace> {
        self.disk.clone()
    }

    /// Whether new work must be refused, because the log may soon find no room.
    pub fn disk_is_low(&self) -> bool {
        matches!(*self.disk.borrow(), DiskSpace::Low { .. })
    }
}

async fn watch_disk(guard: Arc<DiskGuard>, sender: watch::Sender<DiskSpace>) {
    loop {
        tokio::time::sleep(DISK_CHECK_EVERY).await;
        let looking = Arc::clone(&guard);
        let space = match tokio::task::spawn_blocking(move || looking.check()).await {
            Ok(Ok(space)) => space,
            Ok(Err(error)) => {
                tracing::error!(%error, "failed to determine the free disk space");
                DiskSpace::Low { free_bytes: 0, missing_bytes: 0 }
            }
            Err(_) => return,
        };
        let was_low = matches!(sender.send_replace(space), DiskSpace::Low { .. });
        match space {
            DiskSpace::Low { free_bytes, missing_bytes } if !was_low => {
                tracing::error!(free_bytes, missing_bytes, "the disk is almost full: rejecting writes");
            }
            DiskSpace::Enough { free_bytes } if was_low => {
                tracing::info!(free_bytes, "the disk has enough free space again");
            }
            _ => {}
        }
    }
}

impl Readiness for NodeReadiness {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        let mut obstacles = Vec::new();
        if self.is_stopping() {
            obstacles.push(ReadinessBlocker { reason: "stopping", detail: "the node is shutting down".to_owned() });
        }
        if let Some(failure) = self.log.failed().borrow().as_ref() {
            let detail = format!("the Raft log has failed: {failure}; free up disk space and restart the node");
            obstacles.push(ReadinessBlocker { reason: "log_failed", detail });
        }
        if let DiskSpace::Low { free_bytes, missing_bytes } = *self.disk.borrow() {
            obstacles
                .push(ReadinessBlocker { reason: "disk_full", detail: low_disk_message(free_bytes, missing_bytes) });
        }
        obstacles.extend(self.impairment_at(Fitness::Unfit));
        obstacles.extend(
            self.certificate_fault.borrow().clone().map(|detail| ReadinessBlocker { reason: "certificate", detail }),
        );
        obstacles.extend(
            self.jobs.stopped_essential().map(|job| ReadinessBlocker { reason: "job_failed", detail: job.problem() }),
        );
        match self.leadership.get() {
            None => obstacles.push(ReadinessBlocker { reason: "starting", detail: "the node is starting".to_owned() }),
            Some(known) => {
                obstacles.extend(clock_obstacle(known.clocks.borrow().verdict));
                obstacles.extend(cluster::obstacles(known));
            }
        }
        obstacles
    }
}

/// Tells the operator how much disk space to free, in whole MiB.
fn low_disk_message(free_bytes: u64, missing_bytes: u64) -> String {
    if missing_bytes == 0 {
        return "cannot determine the free disk space (see the log); writes are rejected in the meantime".to_owned();
    }
    let free = free_bytes >> 20;
    let missing = missing_bytes.div_ceil(1 << 20);
    format!(
        "the disk has {free} MiB free: free up {missing} MiB more, or lower `storage.free_min_mib`; writes are \
         rejected in the meantime"
    )
}

/// Describes the problem with the clock, if there is one.
fn clock_obstacle(verdict: ClockVerdict) -> Option<ReadinessBlocker> {
    let detail = match verdict {
        ClockVerdict::Agrees => return None,
        ClockVerdict::NotCompared => {
            "the clock has not been compared with a majority of the nodes yet: if this persists, check that this node \
             can reach their peer ports"
                .to_owned()
        }
        ClockVerdict::Differs(by) => {
            let side = if by.is_positive() { "ahead of" } else { "behind" };
            let by = by.unsigned_abs().as_millis();
            format!(
                "the clock is {by} ms {side} the median of the cluster's clocks, and the limit is 500 ms: check NTP \
                 on this node; it will not lead any shards until the clock is corrected"
            )
        }
    };
    Some(ReadinessBlocker { reason: "clock", detail })
}

#[cfg(test)]
mod tests;
