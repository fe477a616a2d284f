//! The status of this node, computed on demand for metrics and for `baton cluster status`.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::access::NodeGatekeeper;
use baton_control::peer_watch::{PeerHealth, PeerWatch};
use baton_control::system::topology::Topology;
use baton_model::ids::{NodeId, ReplicaId};
use baton_placement::fitness::Fitness;
use baton_placement::operation::MoveState;
use baton_ports::clock::{Clock, MachineTime};
use baton_ports::readiness::Readiness;
use baton_storage::disk_size::DiskSize;
use baton_telemetry::{DiskGauges, Metrics, NodeGauges, PeerGauges, ShardGauges};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::health::readiness::NodeReadiness;
use crate::leadership::ShardLeadership;

/// The job run whose occasion is the time at which the last complete backup began.
pub const LAST_BACKUP: (&str, &str) = ("backup", "");

/// How often the size of the disk is measured.
const DISK_CHECK_EVERY: Duration = Duration::from_secs(5);

/// Over how many seconds throughput is measured.
const THROUGHPUT_SECONDS: usize = 10;

/// The work that a node has done in a recent window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Throughput {
    /// Events that it accepted.
    pub events: u32,
    /// Messages that providers accepted.
    pub messages: u32,
    /// The duration of the window.
    pub window: Duration,
}

/// The sources from which this node's status is computed.
pub struct NodeVitals {
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// When the node started.
    pub started: MachineTime,
    /// Moves the leadership of this node's shards.
    pub leadership: ShardLeadership,
    /// Whether this node is ready.
    pub readiness: Arc<NodeReadiness>,
    /// Knows whether the cluster is waiting for its restore.
    pub guard: Arc<NodeGatekeeper>,
    /// What is known of the other nodes.
    pub peers: Arc<PeerWatch>,
    /// The last measurement of the disk.
    pub disk: watch::Receiver<Option<DiskSize>>,
    /// The disk space that must stay free.
    pub free_min_bytes: u64,
    /// Whether this node is configured with an archive.
    pub has_archive: bool,
    /// Recent rates of events and sends.
    pub throughput: watch::Receiver<Throughput>,
}

impl NodeVitals {
    /// For how long the node has run.
    pub fn uptime(&self) -> Duration {
        self.clock.machine_now().since(self.started)
    }

    /// Returns how many log entries each other node lacks, in the groups that this node leads.
    pub fn lags(&self) -> BTreeMap<NodeId, u64> {
        let mut lags = BTreeMap::new();
        let shards = self.leadership.shards.all();
        for group in shards.iter().map(|served| &served.group).chain([self.leadership.system.group()]) {
            for (node, lag) in lags_of(group) {
                *lags.entry(node).or_default() += lag;
            }
        }
        lags
    }

    /// The age of the newest restorable moment, or the time without one. `None` unless the cluster is meant to be
    /// archiving.
    pub fn archive_age(&self) -> Option<Duration> {
        let system = &self.leadership.system;
        let since = system.topology().archive.as_ref().map(|status| status.restorable_at.unwrap_or(status.since));
        let age =
            since.map_or(self.uptime(), |since| system.now().duration_since(since).try_into().unwrap_or_default());
        (self.has_archive && system.may_archive()).then_some(age)
    }

    /// The age of the newest moment that the archive or a backup can restore. `None` if there has been neither.
    fn restorable_age(&self) -> Option<Duration> {
        let system = &self.leadership.system;
        let topology = system.topology();
        let backed_up = topology.job_run(LAST_BACKUP.0, LAST_BACKUP.1).and_then(|run| run.occasion.parse().ok());
        let newest = backed_up.max(topology.archive.as_ref().and_then(|status| status.restorable_at))?;
        Some(system.now().duration_since(newest).try_into().unwrap_or_default())
    }

    /// Returns the values that are exported as metrics.
    pub fn state(&self) -> NodeGauges {
        let ShardLeadership { system, shards, .. } = &self.leadership;
        let topology = system.topology();
        let lags = self.lags();
        let oldest_request = shards.all().iter().filter_map(|one| one.handle.status().oldest_request).min();
        let shard = |has_quorum, leads| ShardGauges { leads, has_quorum };
        let shards = shards.all().into_iter();
        let shards = shards.map(|one| (one.shard, shard(one.group.has_quorum(), one.handle.status().leading)));
        // A node whose replicas are repaired is no reason for an alert.
        let others = topology.nodes.keys().filter(|node| **node != system.node() && !topology.awaits_removal(**node));
        let peers = others.filter_map(|node| Some((*node, peer(&self.peers.get(*node)?, lags.get(node).copied()))));
        let (moves, move_age_seconds) = self.moves(&topology);
        NodeGauges {
            obstacles: self.readiness.blockers().into_iter().map(|obstacle| obstacle.reason).collect(),
            disk: self.disk.borrow().map(|DiskSize { free_bytes, size_bytes }| DiskGauges {
                free_bytes,
                size_bytes,
                free_min_bytes: self.free_min_bytes,
            }),
            is_controller: matches!(*system.group().leadership().borrow(), GroupLeadership::Leading { .. }),
            system_has_quorum: system.group().has_quorum(),
            shards: shards.collect(),
            peers: peers.collect(),
            archive_age_seconds: self.archive_age().unwrap_or_default().as_secs_f64(),
            restorable_age_seconds: self.restorable_age().unwrap_or_default().as_secs_f64(),
            moves,
            move_age_seconds,
            is_impaired: matches!(self.leadership.fitness(), Fitness::Degraded | Fitness::Unfit),
            stall_seconds: self.longest_stalls(),
            timers_frozen_seconds: self.timers_frozen_for().as_secs_f64(),
            is_restore_pending: self.guard.restore_wait().is_some()
                || (topology.holds_messages() && !topology.restore_source.is_rehearsal),
            kill_switches: self.kill_switches(),
            job_failures: self.readiness.jobs.failure_totals(),
            failing_jobs: self
                .readiness
                .jobs
                .statuses()
                .into_iter()
                .filter(|job| job.is_failing)
                .map(|job| job.name)
                .collect(),
            merge_age_seconds: oldest_request
                .map_or(0.0, |at| self.clock.now().duration_since(at).as_secs_f64().max(0.0)),
            erasure_overdue_seconds: topology.scrubs.overdue(self.clock.now()).map_or(0.0, |late| late.as_secs_f64()),
        }
    }

    /// Returns the number of running replica moves in each state, including zeros, and the most seconds that any move
    /// or split has spent in its current state.
    fn moves(&self, topology: &Topology) -> (BTreeMap<&'static str, u64>, f64) {
        let states = MoveState::ALL.into_iter().filter(|state| !state.is_finished());
        let mut moves: BTreeMap<_, _> = states.map(|state| (state.as_str(), 0)).collect();
        let mut longest = 0.0_f64;
        let now = self.leadership.system.now();
        for operation in topology.operations.values().filter(|operation| !operation.state.is_finished()) {
            *moves.entry(operation.state.as_str()).or_default() += 1;
            longest = longest.max(now.duration_since(operation.changed_at).as_secs_f64());
        }
        for split in topology.running_splits() {
            longest = longest.max(now.duration_since(split.changed_at).as_secs_f64());
        }
        (moves, longest)
    }
}

fn peer(peer: &PeerHealth, lag: Option<u64>) -> PeerGauges {
    PeerGauges {
        is_reachable: peer.outage.is_none(),
        round_trip_seconds: peer.round_trip().map(|round_trip| round_trip.as_secs_f64()),
        lag_entries: lag.unwrap_or(0),
        clock_offset_seconds: peer.clock_offset.map(|offset| offset.as_secs_f64()),
    }
}

/// Returns how many log entries each other member of a group lacks. Empty unless this node leads the group.
fn lags_of(group: &GroupHandle) -> Vec<(NodeId, u64)> {
    let length = |last: Option<u64>| last.map_or(0, |last| last + 1);
    let members = group.members();
    let written = length(group.status().last_log_index);
    let others = group.matched().into_iter().filter(|(replica, _)| *replica != group.replica_id());
    let lag = |(replica, matched): (ReplicaId, Option<u64>)| {
        Some((members.all.get(&replica)?.node, written.saturating_sub(length(matched))))
    };
    others.filter_map(lag).collect()
}

/// Periodically measures the disk that holds `directory`.
pub async fn watch_disk(directory: PathBuf, sender: watch::Sender<Option<DiskSize>>) {
    loop {
        let directory = directory.clone();
        match spawn_blocking(move || DiskSize::for_directory(&directory)).await {
            Ok(size) => sender.send_replace(size.ok()),
            Err(_) => return,
        };
        sleep(DISK_CHECK_EVERY).await;
    }
}

/// Measures the accepted events and messages every second.
pub async fn watch_throughput(metrics: Arc<Metrics>, clock: Arc<dyn Clock>, sender: watch::Sender<Throughput>) {
    let mut looks = VecDeque::new();
    loop {
        let now = clock.machine_now();
        let events = metrics.accepted.0.get();
        let messages = metrics.accepted.1.get();
        if let Some(&(then, events_then, messages_then)) = looks.front() {
            let [events, messages] =
                [events - events_then, messages - messages_then].map(|more: u64| more.try_into().unwrap_or(u32::MAX));
            sender.send_replace(Throughput { events, messages, window: now.since(then) });
        }
        if looks.len() == THROUGHPUT_SECONDS {
            looks.pop_front();
        }
        looks.push_back((now, events, messages));
        sleep(Duration::from_secs(1)).await;
    }
}
