//! Keeps a cluster from sending if another one has replaced it, or if it runs on an earlier copy of its disks.
//!
//! Only the archive can show either. After a cold start, the controller therefore reads it before any shard decides.
//! The result is kept in memory and passed from node to node, so a node that restarts alone needs no archive. A node
//! that has been frozen or without a quorum repeats the check, but does not let an unreachable archive stop it.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::errors::ClusterError;
use baton_rpc::peer::PeerChannels;
use baton_rpc::peer::suppressions::confirm;
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::SystemGroup;
use super::topology::Topology;

/// The job run whose occasion is the id of the cluster that has replaced this one.
const SUCCESSOR: (&str, &str) = ("archive", "successor");

/// After this long without a check, the shards take events again, and a repeated check is given up.
const PENDING_MAX: Duration = Duration::from_secs(10);

const POLL_EVERY: Duration = Duration::from_millis(50);
const CALL_MAX: Duration = Duration::from_millis(500);

/// Whether this node knows how its cluster compares with its archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ArchiveCheck {
    /// There is no archive.
    #[default]
    Unneeded,
    /// It does, or an operator has overridden the check.
    Done,
    /// The node has just started. Its shards decide nothing.
    Pending,
    /// The check takes too long, probably because the archive is unreachable. No message is sent.
    Overdue,
    /// The node was out of touch, so the cluster may have been replaced meanwhile. No message is sent.
    Repeating,
}

impl ArchiveCheck {
    /// Whether messages wait for the check.
    pub fn is_awaited(self) -> bool {
        !matches!(self, Self::Unneeded | Self::Done)
    }
}

impl Topology {
    /// The id of the cluster that has replaced this one.
    pub fn successor(&self) -> Option<&str> {
        self.job_run(SUCCESSOR.0, SUCCESSOR.1).map(|run| run.occasion.as_str())
    }

    /// Whether the cluster must never use a provider, a broker or an archive, because another one does.
    pub fn is_isolated(&self) -> bool {
        self.restore_source.is_rehearsal || self.successor().is_some()
    }

    /// Whether no message may leave, because the cluster may lack opt-outs that another copy has.
    pub fn holds_messages(&self) -> bool {
        self.archive_check.is_awaited()
            || self.catch_up().is_some()
            || self.successor().is_some()
            || self.unreleased_system_rebuild().is_some()
    }
}

impl SystemGroup {
    /// Whether this node may send no message, because the cluster holds them or has removed it.
    pub(crate) fn holds_messages(&self) -> bool {
        self.topology().holds_messages() || self.is_removed()
    }

    /// Records for good that another cluster has replaced this one.
    pub async fn record_successor(&self, cluster: &str) -> Result<(), ClusterError> {
        self.record_job_run(SUCCESSOR.0, SUCCESSOR.1, cluster).await
    }

    /// Ends the wait for the archive on this node. Whatever the check has found must be stored before.
    pub async fn end_archive_check(&self) -> Result<(), ClusterError> {
        if self.topology().archive_check.is_awaited() {
            self.refresh().await.map_err(ClusterError::unavailable)?;
            self.change_archive_check(|_| ArchiveCheck::Done);
        }
        Ok(())
    }

    /// Holds decisions and messages from now until the archive has been checked.
    pub fn begin_archive_check(&self) {
        self.change_archive_check(|_| ArchiveCheck::Pending);
    }

    /// Holds messages until a cluster that archives has been checked again.
    pub(crate) fn repeat_archive_check(&self) {
        if self.may_archive() {
            let repeat = |check| if check == ArchiveCheck::Done { ArchiveCheck::Repeating } else { check };
            self.change_archive_check(repeat);
        }
    }

    /// Returns when messages wait for a check of the archive.
    pub async fn until_archive_check_is_awaited(&self) {
        // The sender lives as long as `self`.
        let _ = self.watch_topology().wait_for(|topology| topology.archive_check.is_awaited()).await;
    }

    /// Ends each check that another node has completed, or that takes too long, until the node stops.
    pub async fn follow_archive_checks(self: Arc<Self>, peers: PeerChannels) -> Result<(), ClusterError> {
        loop {
            self.until_archive_check_is_awaited().await;
            self.ask_peers_about_archive(&peers).await?;
        }
    }

    async fn ask_peers_about_archive(&self, peers: &PeerChannels) -> Result<(), ClusterError> {
        let deadline = Instant::now() + PENDING_MAX;
        while self.topology().archive_check.is_awaited() {
            let topology = self.topology();
            let others = topology.current_nodes().filter(|node| node.node != self.node());
            let responses = join_all(others.map(|node| confirm(peers, &node.peer_address, false, CALL_MAX))).await;
            let applied = self.group().applied().borrow().unwrap_or(0);
            // This node must have applied whatever the check has stored.
            if responses.into_iter().flatten().any(|it| it.has_quorum && !it.awaits_archive && it.applied <= applied) {
                return self.end_archive_check().await;
            }
            if Instant::now() >= deadline {
                let give_up = |check| match check {
                    ArchiveCheck::Pending => ArchiveCheck::Overdue,
                    ArchiveCheck::Repeating => ArchiveCheck::Done,
                    other => other,
                };
                self.change_archive_check(give_up);
            }
            sleep(POLL_EVERY).await;
        }
        Ok(())
    }

    /// It must not wait for a refresh of the topology, because the confirmations call it while theirs are suspended.
    fn change_archive_check(&self, change: fn(ArchiveCheck) -> ArchiveCheck) {
        self.topology.send_if_modified(|topology| {
            let next = change(topology.archive_check);
            next != topology.archive_check && {
                Arc::make_mut(topology).archive_check = next;
                true
            }
        });
    }
}
