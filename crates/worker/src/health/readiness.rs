//! Whether this node should get traffic.

mod cluster;

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use baton_control::clock::ClockVerdict;
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_storage::log::RaftLog;
use baton_storage::log::disk_guard::{DiskGuard, DiskSpace};
use tokio::sync::watch;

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
    /// Set while this node is unhealthy and gives up its leadership.
    unhealthy_reason: Mutex<Option<String>>,
    /// Why other nodes reject this node's certificate, if they do.
    certificate_fault: watch::Sender<Option<String>>,
}

impl NodeReadiness {
    /// Checks the disk now, and then every second.
    pub fn new(log: RaftLog, guard: DiskGuard, jobs: &JobRunner) -> io::Result<Arc<Self>> {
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
            unhealthy_reason: Mutex::default(),
            certificate_fault: watch::Sender::default(),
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
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Marks this node as unhealthy for a reason, or as healthy with `None`.
    pub(crate) fn set_unhealthy_reason(&self, reason: Option<String>) {
        *self.unhealthy_reason.lock().unwrap_or_else(PoisonError::into_inner) = reason;
    }

    /// Records why other nodes reject this node's certificate, or `None` if they accept it.
    pub fn set_certificate_fault(&self, fault: Option<String>) {
        self.certificate_fault.send_replace(fault);
    }

    /// Returns why this node is unhealthy, if it is.
    pub(crate) fn unhealthy_reason(&self) -> Option<String> {
        self.unhealthy_reason.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether leadership should not be transferred to this node: it would have to transfer it again.
    pub fn declines_leadership(&self) -> bool {
        let is_kept = |known: &ShardLeadership| {
            !known.system.topology().may_lead(known.system.node()) || !known.peers.unreachable_from().is_empty()
        };
        self.disk_is_low()
            || self.is_stopping()
            || self.certificate_fault.borrow().is_some()
            || self.unhealthy_reason().is_some()
            || self.leadership.get().is_some_and(is_kept)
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
        if let Some(reason) = self.unhealthy_reason() {
            let detail = format!("{reason}; other nodes lead this node's shards until it has been healthy for a while");
            obstacles.push(ReadinessBlocker { reason: "sick", detail });
        }
        obstacles.extend(
            self.certificate_fault.borrow().clone().map(|detail| ReadinessBlocker { reason: "certificate", detail }),
        );
        obstacles.extend(
            self.jobs.stopped_essential().map(|job| ReadinessBlocker { reason: "job_failed", detail: job.problem() }),
        );
        match self.leadership.get() {
            None => obstacles.push(ReadinessBlocker { reason: "starting", detail: "the node is starting".to_owned() }),
            Some(known) => {
                obstacles.extend(clock_obstacle(known.fitness.borrow().verdict));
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
