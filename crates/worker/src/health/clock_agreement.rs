//! Compares this node's clock with those of its peers. A node whose clock disagrees leads no shard.
//!
//! Only the clocks of nodes with a replica or a vote form the cluster's time. Otherwise dead nodes that await their
//! removal could deny it a majority.
//!
//! The same poll reports the shards that each peer leads, for nodes without a replica of them.
//!
//! Polling needs only the peer ports and no Raft leader, so nodes that start together find each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_control::clock::comparison::{ClockComparison, reading};
use baton_control::clock::{ClockReference, ClockVerdict, WallClock};
use baton_control::system::SystemGroup;
use baton_control::system::topology::Topology;
use baton_model::ids::{Epoch, NodeId, ShardId};
use baton_ports::clock::{Clock, MachineTime};
use baton_storage::records::NodeRecord;
use futures::future::join_all;
use jiff::Timestamp;
use tokio::sync::watch;

/// How often the peers are polled. A clock step is detected in about this time.
pub(crate) const POLL_EVERY: Duration = Duration::from_secs(1);

/// How often the peers are polled before the first response, because the node leads no shard until then.
const INITIAL_POLL_EVERY: Duration = Duration::from_millis(100);

/// How long a reading stays valid while its peer does not respond. Clocks drift by some tens of milliseconds in that
/// time. Without this, one slow response could leave only this node's clock and a wrong one, with no majority to decide
/// between them.
const READING_VALID_FOR: Duration = Duration::from_mins(10);

/// A peer whose clock has been correct for this long has noticed that itself, and accepts leadership.
pub(crate) const STEADY_AFTER: Duration = Duration::from_secs(2);

/// Whose clocks agree with the cluster's, as far as this node knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClockAgreement {
    /// Whether this node's clock agrees with the cluster's.
    pub(crate) verdict: ClockVerdict,
    /// The peers whose clocks have been correct for a while; `None` if clocks are not compared.
    pub(crate) steady: Option<BTreeSet<NodeId>>,
    /// Whether a further peer will be steady soon, because its clock has just been found correct.
    pub(crate) expects_steady_peer: bool,
    /// The peers that did not respond to the last poll.
    pub(crate) unreachable: BTreeSet<NodeId>,
    /// The leader of each shard, as the peers last reported.
    pub leaders: BTreeMap<ShardId, (Epoch, NodeId)>,
}

impl ClockAgreement {
    /// Returns the state for a cluster whose clocks are not compared, because customer time does not follow the wall
    /// clock.
    pub fn uncompared() -> Self {
        Self {
            verdict: ClockVerdict::Agrees,
            steady: None,
            expects_steady_peer: false,
            unreachable: BTreeSet::new(),
            leaders: BTreeMap::new(),
        }
    }

    /// Returns whether a peer's clock allows it to lead.
    pub(crate) fn is_steady(&self, node: NodeId) -> bool {
        self.steady.as_ref().is_none_or(|steady| steady.contains(&node))
    }
}

/// The result of polling a peer's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClockReading {
    /// The peer's wall-clock time.
    Clock(Timestamp),
    /// The round trip took too long to tell when the clock was read.
    TooSlow,
    Unreachable,
}

impl ClockReading {
    fn clock(self) -> Option<Timestamp> {
        match self {
            Self::Clock(wall) => Some(wall),
            Self::TooSlow | Self::Unreachable => None,
        }
    }
}

/// Polls the peers' clocks and publishes the [`ClockAgreement`].
#[derive(Clone)]
pub struct ClockMonitor {
    clock: Arc<WallClock>,
    system: Arc<SystemGroup>,
    /// What each peer's clock showed last, and when it was read.
    readings: BTreeMap<NodeId, (Timestamp, MachineTime)>,
    /// Since when each peer's clock has been right.
    correct_since: BTreeMap<NodeId, MachineTime>,
    /// The peers that did not respond.
    unreachable: BTreeSet<NodeId>,
    /// The leader of each shard.
    leaders: BTreeMap<ShardId, (Epoch, NodeId)>,
    agreement: watch::Sender<ClockAgreement>,
}

impl ClockMonitor {
    /// Publishes the initial state, before any poll.
    pub fn new(clock: Arc<WallClock>, system: Arc<SystemGroup>, agreement: watch::Sender<ClockAgreement>) -> Self {
        let monitor = Self {
            clock,
            system,
            readings: BTreeMap::new(),
            correct_since: BTreeMap::new(),
            unreachable: BTreeSet::new(),
            leaders: BTreeMap::new(),
            agreement,
        };
        monitor.clock.set_reference(monitor.witness(&monitor.system.topology()));
        monitor.publish();
        monitor
    }

    /// Polls the peers in a loop.
    pub async fn run(mut self) {
        let mut topology = self.system.watch_topology();
        loop {
            let now = Arc::clone(&topology.borrow_and_update());
            self.compare(&now).await;
            self.publish();
            let first = self.clock.verdict() == ClockVerdict::NotCompared;
            let wait = tokio::time::sleep(if first { INITIAL_POLL_EVERY } else { POLL_EVERY });
            tokio::select! {
                () = wait => {}
                Ok(()) = topology.changed() => {}
            }
        }
    }

    fn witness(&self, topology: &Topology) -> ClockReference {
        if topology.nodes.keys().eq([&self.system.node()]) { ClockReference::Standalone } else { ClockReference::Peers }
    }

    async fn compare(&mut self, topology: &Topology) {
        let witness = self.witness(topology);
        self.clock.set_reference(witness);
        // Reading the clock detects any earlier step before the first peer is polled.
        self.clock.now();
        let began = self.clock.machine_now();
        let active = self.system.active_nodes(topology);
        self.system.peers().follow_members(topology, &active);
        let others = topology.current_nodes().filter(|node| node.node != self.system.node());
        let responses = join_all(others.map(|node| self.read(node))).await;
        let read: Vec<(NodeId, ClockReading)> = responses.iter().map(|(node, read, _)| (*node, *read)).collect();
        // The epochs of a rebuilt shard can be lower than that of its lost leader.
        self.leaders.retain(|shard, _| !topology.rebuilds.contains_key(shard));
        for (node, _, led) in responses {
            for (shard, epoch) in led {
                let known = self.leaders.entry(shard).or_insert((epoch, node));
                *known = (*known).max((epoch, node));
            }
        }
        self.update_readings(&read, topology);
        let own = active.contains(&self.system.node()).then(|| self.clock.reading());
        let fresh = read.iter().filter(|(node, _)| active.contains(node)).filter_map(|(_, read)| read.clock());
        let known = self.readings.iter().filter(|(node, _)| active.contains(node)).map(|(_, (clock, _))| *clock);
        let compare = |clocks| ClockComparison::from_readings(began.0, clocks, active.len());
        let exchange = compare(fresh.chain(own).collect()).and_then(|_| compare(known.chain(own).collect()));
        if let Some(exchange) = exchange.filter(|_| witness == ClockReference::Peers) {
            self.clock.record_comparison(exchange);
            self.update_correct_since(exchange, &read);
        }
        self.unreachable =
            read.iter().filter(|(_, read)| *read == ClockReading::Unreachable).map(|(node, _)| *node).collect();
    }

    async fn read(&self, node: &NodeRecord) -> (NodeId, ClockReading, Vec<(ShardId, Epoch)>) {
        let sent_at = self.clock.machine_now();
        let Some(response) = self.system.poll(node).await else {
            return (node.node, ClockReading::Unreachable, Vec::new());
        };
        let read = reading(sent_at.0, self.clock.machine_now().0, response.wall_clock);
        if let Some(clock) = read {
            self.system.peers().record_clock_offset(node.node, clock.duration_since(self.clock.reading()));
        }
        (node.node, read.map_or(ClockReading::TooSlow, ClockReading::Clock), response.led_shards)
    }

    /// Stores the new readings, and keeps the earlier one of a peer that did not respond.
    fn update_readings(&mut self, read: &[(NodeId, ClockReading)], topology: &Topology) {
        let now = self.clock.machine_now();
        for (node, read) in read {
            if let Some(clock) = read.clock() {
                self.readings.insert(*node, (clock, now));
            }
        }
        let is_current = |node: &NodeId| topology.current_nodes().any(|current| current.node == *node);
        self.readings.retain(|node, (_, at)| is_current(node) && now.since(*at) < READING_VALID_FOR);
    }

    /// Records since when each peer's clock has been correct.
    fn update_correct_since(&mut self, exchange: ClockComparison, read: &[(NodeId, ClockReading)]) {
        let now = self.clock.machine_now();
        for (node, read) in read {
            match read {
                ClockReading::Clock(wall) if exchange.excessive_offset(*wall).is_none() => {
                    self.correct_since.entry(*node).or_insert(now);
                }
                ClockReading::TooSlow => {}
                ClockReading::Clock(_) | ClockReading::Unreachable => {
                    self.correct_since.remove(node);
                }
            }
        }
    }

    fn publish(&self) {
        let verdict = self.clock.verdict();
        let now = self.clock.machine_now();
        let right = self.correct_since.iter().filter(|(node, _)| !self.unreachable.contains(node));
        let expects_steady_peer = right.clone().any(|(_, since)| now.since(*since) < STEADY_AFTER);
        let steady = right.filter(|(_, since)| now.since(**since) >= STEADY_AFTER);
        let steady = Some(steady.map(|(node, _)| *node).collect());
        let unreachable = self.unreachable.clone();
        let leaders = self.leaders.clone();
        let agreement = ClockAgreement { verdict, steady, expects_steady_peer, unreachable, leaders };
        let before = self.agreement.send_replace(agreement).verdict;
        match (before, verdict) {
            (ClockVerdict::Agrees | ClockVerdict::NotCompared, ClockVerdict::Differs(by)) => {
                let by_ms = by.as_millis();
                tracing::warn!(
                    by_ms,
                    "this node's clock differs from the cluster's, so it will not lead any shards: check NTP"
                );
            }
            (ClockVerdict::Differs(_), ClockVerdict::Agrees) => {
                tracing::info!("this node's clock is back in sync with the cluster");
            }
            _ => {}
        }
    }
}
