//! Whether this node's clock agrees with those of its cluster, and what follows: a node that does not agree leads no shard. Nor does
//! one whose disk is almost full, and peers are told so in the same answer. They also say what they lead, for nodes that have no
//! replica of it.
//!
//! Only the peer port of the others is needed, and no group needs a leader: so nodes that start together find each other.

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

use crate::health::readiness::NodeReadiness;

/// How often the cluster is asked. A clock that steps is found in about this time.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// How often it is asked before the first answer, since nothing is led before that.
const ASK_FIRST_EVERY: Duration = Duration::from_millis(100);

/// How long a reading counts while its peer does not answer: clocks drift by some tens of milliseconds meanwhile. Without it
/// one slow answer would leave this node and a wrong clock alone, and nobody knows which of two is right.
const REMEMBERED: Duration = Duration::from_mins(10);

/// A peer whose clock has been right for this long has found that out itself, and takes leadership.
const STEADY_AFTER: Duration = Duration::from_secs(2);

/// How clocks stand, as far as this node knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fitness {
    /// This node's own.
    pub(crate) verdict: ClockVerdict,
    /// Whether there is room on this node's disk.
    pub(crate) has_room: bool,
    /// Whether this node can do its part.
    pub(crate) is_well: bool,
    /// The peers that leadership may be transferred to; `None` if clocks are not compared and all may lead.
    pub(crate) steady: Option<BTreeSet<NodeId>>,
    /// The peers that did not answer when they were asked last.
    pub(crate) silent: BTreeSet<NodeId>,
    /// The leader of each shard, as peers said last.
    pub leaders: BTreeMap<ShardId, (Epoch, NodeId)>,
}

impl Fitness {
    /// Of a cluster whose clocks are not compared, because customer time is not the wall clock's.
    pub fn uncompared() -> Self {
        let steady = None;
        let silent = BTreeSet::new();
        let leaders = BTreeMap::new();
        Self { verdict: ClockVerdict::Agrees, has_room: true, is_well: true, steady, silent, leaders }
    }

    /// Whether this node may lead shards.
    pub(crate) fn may_lead(&self) -> bool {
        self.verdict == ClockVerdict::Agrees && self.has_room && self.is_well
    }

    /// Whether leadership may be transferred to a peer.
    pub(crate) fn may_take(&self, node: NodeId) -> bool {
        self.steady.as_ref().is_none_or(|steady| steady.contains(&node))
    }
}

/// What a peer said of its clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Read {
    Clock {
        /// What it showed.
        wall: Timestamp,
        /// Its node takes no leadership, however right the clock is.
        declines: bool,
    },
    /// The round trip was too long to tell when it was read.
    TooSlowly,
    /// It was not reached.
    Nothing,
}

impl Read {
    fn clock(self) -> Option<Timestamp> {
        match self {
            Self::Clock { wall, .. } => Some(wall),
            Self::TooSlowly | Self::Nothing => None,
        }
    }
}

/// Compares clocks and keeps what is known.
#[derive(Clone)]
pub struct Agreement {
    clock: Arc<WallClock>,
    system: Arc<SystemGroup>,
    readiness: Arc<NodeReadiness>,
    /// What each peer's clock showed last, and when it was read.
    readings: BTreeMap<NodeId, (Timestamp, MachineTime)>,
    /// Since when each peer's clock has been right.
    right_since: BTreeMap<NodeId, MachineTime>,
    /// The peers that take no leadership, or did not answer: known also when too few answer to tell whose clock is right.
    declining: BTreeSet<NodeId>,
    /// The peers that did not answer.
    silent: BTreeSet<NodeId>,
    /// The leader of each shard.
    leaders: BTreeMap<ShardId, (Epoch, NodeId)>,
    fitness: watch::Sender<Fitness>,
}

impl Agreement {
    /// What is known before any peer was asked. From now on this node leads shards only while its clock agrees.
    pub fn new(
        clock: Arc<WallClock>,
        system: Arc<SystemGroup>,
        readiness: Arc<NodeReadiness>,
        fitness: watch::Sender<Fitness>,
    ) -> Self {
        let readings = BTreeMap::new();
        let right_since = BTreeMap::new();
        let leaders = BTreeMap::new();
        let declining = BTreeSet::new();
        let silent = BTreeSet::new();
        let agreement = Self { clock, system, readiness, readings, right_since, declining, silent, leaders, fitness };
        agreement.clock.set_reference(agreement.witness(&agreement.system.topology()));
        agreement.conclude();
        agreement
    }

    /// Asks the cluster again and again.
    pub async fn keep(mut self) {
        let mut topology = self.system.watch_topology();
        loop {
            let now = Arc::clone(&topology.borrow_and_update());
            self.compare(&now).await;
            self.conclude();
            let first = self.clock.verdict() == ClockVerdict::NotCompared;
            let wait = tokio::time::sleep(if first { ASK_FIRST_EVERY } else { ASK_EVERY });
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
        // A step that was made before is seen before the first is asked.
        self.clock.now();
        let began = self.clock.machine_now();
        self.system.peers().forget_removed(topology);
        let others = topology.current_nodes().filter(|node| node.node != self.system.node());
        let answers = join_all(others.map(|node| self.read(node))).await;
        let read: Vec<(NodeId, Read)> = answers.iter().map(|(node, read, _)| (*node, *read)).collect();
        // The epochs of a rebuilt shard can be lower than that of its lost leader.
        self.leaders.retain(|shard, _| !topology.rebuilds.contains_key(shard));
        for (node, _, led) in answers {
            for (shard, epoch) in led {
                let known = self.leaders.entry(shard).or_insert((epoch, node));
                *known = (*known).max((epoch, node));
            }
        }
        let own = self.clock.reading();
        let nodes = topology.current_nodes().count();
        let answered: Vec<Timestamp> = read.iter().filter_map(|(_, read)| read.clock()).collect();
        let known = self.remember(&read, topology);
        let exchange = ClockComparison::from_readings(began.0, own, &answered, nodes);
        let exchange = exchange.and_then(|_| ClockComparison::from_readings(began.0, own, &known, nodes));
        if let Some(exchange) = exchange.filter(|_| witness == ClockReference::Peers) {
            self.clock.record_comparison(exchange);
            self.judge(exchange, &read);
        }
        let declines = |read: &Read| matches!(read, Read::Nothing | Read::Clock { declines: true, .. });
        self.silent = read.iter().filter(|(_, read)| *read == Read::Nothing).map(|(node, _)| *node).collect();
        self.declining = read.into_iter().filter_map(|(node, read)| declines(&read).then_some(node)).collect();
    }

    async fn read(&self, node: &NodeRecord) -> (NodeId, Read, Vec<(ShardId, Epoch)>) {
        let asked = self.clock.machine_now();
        let Some(response) = self.system.poll(node).await else { return (node.node, Read::Nothing, Vec::new()) };
        let read = reading(asked.0, self.clock.machine_now().0, response.wall_clock);
        let offset = read.map(|clock| clock.duration_since(self.clock.reading()));
        self.system.peers().record_response(node.node, offset, response.cannot_reach_caller);
        let known = |wall| Read::Clock { wall, declines: response.declines_leadership };
        (node.node, read.map_or(Read::TooSlowly, known), response.led_shards)
    }

    /// What is known of the clocks of all peers: of those that did not answer now, what they showed before.
    fn remember(&mut self, read: &[(NodeId, Read)], topology: &Topology) -> Vec<Timestamp> {
        let now = self.clock.machine_now();
        for (node, read) in read {
            if let Some(clock) = read.clock() {
                self.readings.insert(*node, (clock, now));
            }
        }
        let is_current = |node: &NodeId| topology.current_nodes().any(|current| current.node == *node);
        self.readings.retain(|node, (_, at)| is_current(node) && now.since(*at) < REMEMBERED);
        self.readings.values().map(|(clock, _)| *clock).collect()
    }

    /// Notes since when the clocks of peers are right.
    fn judge(&mut self, exchange: ClockComparison, read: &[(NodeId, Read)]) {
        let now = self.clock.machine_now();
        for (node, read) in read {
            match read {
                Read::Clock { wall, declines: false } if exchange.excessive_offset(*wall).is_none() => {
                    self.right_since.entry(*node).or_insert(now);
                }
                Read::TooSlowly => {}
                Read::Clock { .. } | Read::Nothing => {
                    self.right_since.remove(node);
                }
            }
        }
    }

    /// Publishes what is known now.
    fn conclude(&self) {
        let verdict = self.clock.verdict();
        let now = self.clock.machine_now();
        let right = self.right_since.iter().filter(|(node, _)| !self.declining.contains(node));
        let steady = right.filter(|(_, since)| now.since(**since) >= STEADY_AFTER);
        let steady = Some(steady.map(|(node, _)| *node).collect());
        let has_room = !self.readiness.disk_is_low();
        let is_well = self.readiness.trouble().is_none();
        let silent = self.silent.clone();
        let leaders = self.leaders.clone();
        let fitness = Fitness { verdict, has_room, is_well, steady, silent, leaders };
        // A node that stops transfers its shards by itself, and must not get them back. One that an operator keeps from leading is a
        // candidate all the same: it may be the only one that can win, and transfers leadership a moment later.
        self.system.local().groups.allow_leading(fitness.may_lead() && !self.readiness.is_stopping());
        let before = self.fitness.send_replace(fitness).verdict;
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
