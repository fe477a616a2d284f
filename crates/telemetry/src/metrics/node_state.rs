//! Metrics of a node's readiness, leadership and peers. They are collected at scrape time, so no value is stale and no
//! series outlives its subject.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeGaugeValue, EncodeLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Unit;

use super::labels::{JobLabel, ObstacleLabel, PeerLabel, ScopeLabel, ShardLabel, StageLabel, StateLabel, VersionLabel};

/// The state of a node at scrape time.
#[derive(Debug, Clone, PartialEq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a gauge of its own")]
pub struct NodeGauges {
    /// The reasons why the node is not ready, as label values. Empty if it is ready.
    pub obstacles: Vec<&'static str>,
    /// Whether the node leaves leadership to healthier nodes.
    pub is_impaired: bool,
    /// How long work has waited without progress, by stage.
    pub stall_seconds: BTreeMap<&'static str, f64>,
    /// The time until timers fire again after a clock was set back.
    pub timers_frozen_seconds: f64,
    /// Whether the cluster is waiting for its restore, or for the release after it.
    pub is_restore_pending: bool,
    /// The time until each kill switch expires, by scope.
    pub kill_switches: BTreeMap<String, Duration>,
    /// The disk's usage, once it has been measured.
    pub disk: Option<DiskGauges>,
    /// Whether this node leads the system group, the Raft group with the cluster's metadata.
    pub is_controller: bool,
    /// Whether the system group is in touch with a majority of its voters.
    pub system_has_quorum: bool,
    /// The shards with a replica here.
    pub shards: BTreeMap<ShardId, ShardGauges>,
    /// The other nodes.
    pub peers: BTreeMap<NodeId, PeerGauges>,
    /// The number of replica moves in progress in the cluster, by state.
    pub moves: BTreeMap<&'static str, u64>,
    /// The longest time that any move or split has been in its current state, or 0 without one.
    pub move_age_seconds: f64,
    /// How long the oldest merge in the shards that it leads has been in progress; 0 if there is none.
    pub merge_age_seconds: f64,
    /// By how much the oldest erasure that is still on disk has missed its deadline; 0 if none has.
    pub erasure_overdue_seconds: f64,
    /// The age of the newest moment that the archive can restore; 0 without an archive.
    pub archive_age_seconds: f64,
    /// The age of the newest moment that the archive or a backup can restore; 0 if there has been neither.
    pub restorable_age_seconds: f64,
    /// How often each background job has failed.
    pub job_failures: BTreeMap<&'static str, u64>,
    /// The jobs that have panicked or keep failing.
    pub failing_jobs: Vec<&'static str>,
}

/// The disk of a node's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskGauges {
    /// The space available to this process.
    pub free_bytes: u64,
    /// The total size.
    pub size_bytes: u64,
    /// With less than this free, the node refuses writes.
    pub free_min_bytes: u64,
}

/// One shard, as its replica here sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardGauges {
    /// Whether this node is the shard's active leader.
    pub leads: bool,
    /// Whether the replica leads a majority or follows a leader.
    pub has_quorum: bool,
}

/// Another node, as this one sees it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PeerGauges {
    /// Whether the peer responded to the latest probe.
    pub is_reachable: bool,
    /// The round trip to the peer, if it responds.
    pub round_trip_seconds: Option<f64>,
    /// The log entries that the peer lacks, for shards that this node leads.
    pub lag_entries: u64,
    /// By how much its clock is ahead of this one; `None` if that is not known.
    pub clock_offset_seconds: Option<f64>,
}

/// A callback that returns the node's current state.
type StateSource = Box<dyn Fn() -> Option<NodeGauges> + Send + Sync>;

/// Collects the node's gauges on each scrape, once a source is registered.
#[derive(Clone, Default)]
pub(super) struct NodeCollector(Arc<OnceLock<StateSource>>);

impl NodeCollector {
    /// Registers the source. Only the first call has an effect.
    pub(super) fn set_source(&self, source: StateSource) {
        if self.0.set(source).is_err() {
            tracing::error!("the source of the node state metrics is already registered");
        }
    }
}

impl fmt::Debug for NodeCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeCollector").field(&self.0.get().is_some()).finish()
    }
}

impl Collector for NodeCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut to = GaugeEncoder(encoder);
        let version = VersionLabel { version: env!("CARGO_PKG_VERSION") };
        to.family("build_info", "Running release of Baton, by version; always 1.", None, [(version, 1_u64)])?;
        match self.0.get().and_then(|source| source()) {
            Some(state) => to.state(&state),
            None => Ok(()),
        }
    }
}

/// Writes gauges.
struct GaugeEncoder<'e>(DescriptorEncoder<'e>);

impl GaugeEncoder<'_> {
    fn state(&mut self, state: &NodeGauges) -> fmt::Result {
        let obstacles = state.obstacles.iter().map(|&reason| (ObstacleLabel { reason }, 1_u64));
        self.gauge(
            "ready",
            "Whether the node is ready, as reported by /readyz: 1 or 0.",
            None,
            &flag(state.obstacles.is_empty()),
        )?;
        self.family("obstacles", "Obstacles to readiness, by reason; always 1.", None, obstacles)?;
        if let Some(disk) = state.disk {
            let bytes = Some(&Unit::Bytes);
            self.gauge("disk_free", "Free space on the data disk.", bytes, &disk.free_bytes)?;
            self.gauge("disk_size", "Size of the data disk.", bytes, &disk.size_bytes)?;
            self.gauge(
                "disk_free_min",
                "Free space below which the node refuses writes.",
                bytes,
                &disk.free_min_bytes,
            )?;
        }
        self.gauge(
            "controller",
            "Whether the node is the cluster controller: 1 or 0.",
            None,
            &flag(state.is_controller),
        )?;
        let help = "Whether the node can reach a quorum of nodes, which replica moves and publishing require: 1 or 0.";
        self.gauge("system_quorum", help, None, &flag(state.system_has_quorum))?;
        let shards = |flag_of: fn(&ShardGauges) -> bool| {
            state.shards.iter().map(move |(shard, state)| (ShardLabel::new(*shard), flag(flag_of(state))))
        };
        let help = "Whether the node is the active leader of the shard, by shard: 1 or 0.";
        self.family("shard_leader", help, None, shards(|shard| shard.leads))?;
        let help = "Whether this node's replica can reach a quorum of its shard, by shard: 1 or 0.";
        self.family("shard_quorum", help, None, shards(|shard| shard.has_quorum))?;
        self.peers(&state.peers)?;
        self.jobs(state)?;
        self.findings(state)?;
        let moves = state.moves.iter().map(|(&state, count)| (StateLabel { state }, *count));
        self.family("moves", "Replica moves in progress across the cluster, by state.", None, moves)?;
        let help = "Longest time that any replica move or split has been in its current state.";
        self.gauge("move_age", help, Some(&Unit::Seconds), &state.move_age_seconds)?;
        let help = "Age of the oldest unfinished merge, or erasure of an alias, in the shards that this node leads.";
        self.gauge("merge_age", help, Some(&Unit::Seconds), &state.merge_age_seconds)?;
        let help = "Time since the deadline of the oldest erasure whose data is still on disk; 0 if none is overdue.";
        self.gauge("erasure_overdue", help, Some(&Unit::Seconds), &state.erasure_overdue_seconds)?;
        let help = "Age of the newest moment that the archive can restore; 0 without an archive.";
        self.gauge("archive_age", help, Some(&Unit::Seconds), &state.archive_age_seconds)?;
        let help = "Age of the newest moment that the archive or a backup can restore; 0 if there has been neither.";
        self.gauge("restorable_age", help, Some(&Unit::Seconds), &state.restorable_age_seconds)
    }

    fn findings(&mut self, state: &NodeGauges) -> fmt::Result {
        let seconds = Some(&Unit::Seconds);
        let help = "Whether the node leaves leadership to healthier nodes: 1 or 0.";
        self.gauge("impaired", help, None, &flag(state.is_impaired))?;
        let stalls = state.stall_seconds.iter().map(|(&stage, lasted)| (StageLabel { stage }, *lasted));
        let help = "Longest time that work has waited without progress in a shard that this node leads, by stage.";
        self.family("stall", help, seconds, stalls)?;
        let help = "Time until timers fire again after a clock was set back.";
        self.gauge("timers_frozen", help, seconds, &state.timers_frozen_seconds)?;
        let help = "Whether the cluster is waiting for its restore, release or archive, or was replaced: 1 or 0.";
        self.gauge("restore_pending", help, None, &flag(state.is_restore_pending))?;
        let switches =
            state.kill_switches.iter().map(|(scope, left)| (ScopeLabel { scope: scope.clone() }, left.as_secs()));
        self.family("kill_switch_remaining", "Time until a kill switch expires, by scope.", seconds, switches)
    }

    fn jobs(&mut self, state: &NodeGauges) -> fmt::Result {
        let failing =
            state.job_failures.keys().map(|name| (JobLabel { name }, flag(state.failing_jobs.contains(name))));
        self.family(
            "job_failing",
            "Whether a background job has panicked or keeps failing, by name: 1 or 0.",
            None,
            failing,
        )?;
        let help = "Failures of background jobs, by name.";
        let mut family = self.0.encode_descriptor("job_failures", help, None, MetricType::Counter)?;
        state.job_failures.iter().try_for_each(|(name, count)| {
            family.encode_family(&JobLabel { name })?.encode_counter::<JobLabel, _, u64>(count, None)
        })
    }

    fn peers(&mut self, peers: &BTreeMap<NodeId, PeerGauges>) -> fmt::Result {
        let of = |node: &NodeId| PeerLabel { peer: node.0 };
        let reachable = peers.iter().map(|(node, peer)| (of(node), flag(peer.is_reachable)));
        self.family("peer_reachable", "Whether a peer responds to this node, by node: 1 or 0.", None, reachable)?;
        let lag = peers.iter().map(|(node, peer)| (of(node), peer.lag_entries));
        let help = "Log entries that a peer has yet to receive for shards that this node leads, by node.";
        self.family("peer_lag_entries", help, None, lag)?;
        let round_trips = peers.iter().filter_map(|(node, peer)| Some((of(node), peer.round_trip_seconds?)));
        let help = "Round trip to a peer that responds, by node.";
        self.family("peer_round_trip", help, Some(&Unit::Seconds), round_trips)?;
        let offsets = peers.iter().filter_map(|(node, peer)| Some((of(node), peer.clock_offset_seconds?)));
        let help = "How far a peer's clock is ahead of this node's clock, by node.";
        self.family("peer_clock_offset", help, Some(&Unit::Seconds), offsets)
    }

    fn gauge(&mut self, name: &str, help: &str, unit: Option<&Unit>, value: &impl EncodeGaugeValue) -> fmt::Result {
        self.0.encode_descriptor(name, help, unit, MetricType::Gauge)?.encode_gauge(value)
    }

    fn family<L: EncodeLabelSet, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        unit: Option<&Unit>,
        series: impl IntoIterator<Item = (L, V)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        series.into_iter().try_for_each(|(labels, value)| family.encode_family(&labels)?.encode_gauge(&value))
    }
}

fn flag(value: bool) -> u64 {
    u64::from(value)
}
