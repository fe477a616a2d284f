//! Tracks which peers respond to this node, their round trips and their clock offsets. Logs when a peer becomes
//! unreachable or recovers.
//!
//! Peers also report if they cannot connect to this node. A leader would not notice otherwise: Raft runs over the
//! connections that the leader opens, so it keeps its followers although no call can be forwarded to it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_placement::fitness::{Fitness, FitnessEvidence, NodeCondition};
use baton_placement::observed::NodeStatus;
use baton_ports::clock::{Clock, MachineTime};
use jiff::{SignedDuration, Timestamp};

use crate::system::topology::Topology;

/// A node that has not called for this long may be unable to connect to this one.
const CALL_AGE_MAX: Duration = Duration::from_secs(5);

/// An outage is logged only after this long, because a busy peer may miss a poll or two.
const LOG_OUTAGE_AFTER: Duration = Duration::from_secs(3);

/// A link's round trip is the shortest of this many polls, because a busy moment lengthens single ones.
const ROUND_TRIP_SAMPLES: usize = 3;

/// The reachability and latest status of the other nodes.
pub struct PeerWatch {
    clock: Arc<dyn Clock>,
    peers: Mutex<BTreeMap<NodeId, PeerHealth>>,
    statuses: Mutex<BTreeMap<NodeId, NodeStatus>>,
    /// When each node last called this one.
    calls: Mutex<BTreeMap<NodeId, MachineTime>>,
    /// The nodes without a replica or a vote. That one of them is down says nothing about this node's links.
    idle: Mutex<BTreeSet<NodeId>>,
}

/// The last observed health of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct PeerHealth {
    /// `None` while the peer responds.
    pub outage: Option<PeerOutage>,
    /// How far its clock is ahead of this node's, if known.
    pub clock_offset: Option<SignedDuration>,
    /// The round trips of the latest successful polls, newest first.
    round_trips: [Option<Duration>; ROUND_TRIP_SAMPLES],
    /// Whether it has responded that it cannot connect to this node.
    cannot_connect_here: bool,
}

impl PeerHealth {
    /// Returns the round trip to the peer, or `None` while it does not respond.
    pub fn round_trip(&self) -> Option<Duration> {
        self.round_trips.into_iter().flatten().min().filter(|_| self.outage.is_none())
    }
}

/// An ongoing period in which a peer does not respond.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PeerOutage {
    /// The wall time of the first failed poll.
    pub since: Timestamp,
    missed_at: MachineTime,
    is_logged: bool,
}

impl PeerWatch {
    /// Starts without knowledge of any peer.
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            clock,
            peers: Mutex::default(),
            statuses: Mutex::default(),
            calls: Mutex::default(),
            idle: Mutex::default(),
        })
    }

    /// Returns a peer's health, or `None` if it has not been polled yet.
    pub fn get(&self, node: NodeId) -> Option<PeerHealth> {
        self.peers().get(&node).copied()
    }

    /// Records how far a peer's clock is ahead of this node's.
    pub fn record_clock_offset(&self, node: NodeId, offset: SignedDuration) {
        self.peers().entry(node).or_default().clock_offset = Some(offset);
    }

    /// Records a successful poll.
    pub fn record_response(&self, node: NodeId, round_trip: Duration, cannot_connect_here: bool) {
        let mut peers = self.peers();
        let peer = peers.entry(node).or_default();
        peer.cannot_connect_here = cannot_connect_here;
        peer.round_trips.rotate_right(1);
        peer.round_trips[0] = Some(round_trip);
        if let Some(outage) = peer.outage.take().filter(|outage| outage.is_logged) {
            let seconds = self.clock.machine_now().since(outage.missed_at).as_secs();
            tracing::info!(%node, away_since = %outage.since, seconds, "a node is reachable again");
        }
    }

    /// Stores what a node has reported.
    pub fn set_status(&self, node: NodeId, status: Option<NodeStatus>) {
        let mut statuses = lock(&self.statuses);
        statuses.remove(&node);
        statuses.extend(status.map(|status| (node, status)));
    }

    /// The latest report of each node.
    pub fn statuses(&self) -> BTreeMap<NodeId, NodeStatus> {
        lock(&self.statuses).clone()
    }

    /// Records that a peer has called this node.
    pub fn record_call(&self, node: NodeId) {
        lock(&self.calls).insert(node, self.clock.machine_now());
    }

    /// Whether a node has recently shown that it can connect to this one.
    pub fn is_reached_by(&self, node: NodeId) -> bool {
        lock(&self.calls).get(&node).is_some_and(|at| self.clock.machine_now().since(*at) < CALL_AGE_MAX)
    }

    /// Records a failed poll. The peer's replicas count as behind until it reports again.
    pub fn record_failure(&self, node: NodeId, reason: &dyn Display) {
        for replica in lock(&self.statuses).get_mut(&node).into_iter().flat_map(|status| status.replicas.values_mut()) {
            replica.lag = None;
        }
        let now = self.clock.machine_now();
        let mut peers = self.peers();
        let peer = peers.entry(node).or_default();
        peer.clock_offset = None;
        peer.cannot_connect_here = false;
        let since = || PeerOutage { since: self.clock.wall_now(), missed_at: now, is_logged: false };
        let outage = peer.outage.get_or_insert_with(since);
        if !outage.is_logged && now.since(outage.missed_at) >= LOG_OUTAGE_AFTER {
            outage.is_logged = true;
            tracing::warn!(%node, since = %outage.since, %reason, "a node is unreachable");
        }
    }

    /// Forgets the nodes that were removed or replaced, and notes which of the others are not `active`.
    pub fn follow_members(&self, topology: &Topology, active: &BTreeSet<NodeId>) {
        *lock(&self.idle) = topology.nodes.keys().filter(|node| !active.contains(node)).copied().collect();
        let is_current = |node: &NodeId| topology.current_nodes().any(|current| current.node == *node);
        self.peers().retain(|node, _| is_current(node));
        lock(&self.statuses).retain(|node, _| is_current(node));
        let now = self.clock.machine_now();
        lock(&self.calls).retain(|node, at| is_current(node) || now.since(*at) < CALL_AGE_MAX);
    }

    /// Returns a node that has just called, and that joined after all that the topology knows.
    pub(crate) fn newer_caller(&self, topology: &Topology) -> Option<NodeId> {
        let next = NodeId(topology.cluster.as_ref()?.next_node);
        let callers: Vec<_> = lock(&self.calls).range(next..).map(|(node, _)| *node).collect();
        callers.into_iter().find(|node| self.is_reached_by(*node))
    }

    /// Returns whether a peer is unreachable although a majority responds. Without a majority, the fault is probably
    /// this node's. Other peers that are down for every responding node do not count.
    pub fn cannot_reach(&self, node: NodeId) -> bool {
        let mut peers = self.relevant_peers();
        let responding = peers.iter().filter(|(_, peer)| peer.outage.is_none());
        let reports: Vec<_> = responding.filter_map(|(other, _)| self.condition(*other)).collect();
        let is_down = |other: &NodeId| !reports.is_empty() && reports.iter().all(|it| !it.links.contains_key(other));
        peers.retain(|other, peer| *other == node || peer.outage.is_none() || !is_down(other));
        let reached = 1 + peers.values().filter(|peer| peer.outage.is_none()).count();
        2 * reached > 1 + peers.len() && peers.get(&node).is_some_and(|peer| peer.outage.is_some())
    }

    /// Returns the fitness that a peer has reported, or `Excluded` unless it responds.
    pub fn fitness(&self, node: NodeId) -> Fitness {
        let responds = self.get(node).is_some_and(|peer| peer.outage.is_none());
        lock(&self.statuses).get(&node).filter(|_| responds).map_or(Fitness::Excluded, |status| status.fitness)
    }

    /// Returns the measurements that a peer last reported.
    pub fn condition(&self, node: NodeId) -> Option<NodeCondition> {
        Some(lock(&self.statuses).get(&node)?.condition.clone())
    }

    /// Returns what the polls show about this node's fitness: its links, and the measurements of its peers.
    pub fn evidence(&self) -> FitnessEvidence {
        let mut evidence = FitnessEvidence::default();
        for (node, peer) in self.relevant_peers() {
            evidence.members.insert(node);
            if let Some(outage) = peer.outage {
                let has_called_since = lock(&self.calls).get(&node).is_some_and(|at| *at > outage.missed_at);
                evidence.outbound_failures.extend((has_called_since && self.is_reached_by(node)).then_some(node));
                continue;
            }
            evidence.peers.extend(self.condition(node));
            if peer.cannot_connect_here {
                evidence.inbound_failures.insert(node);
            } else {
                evidence.own.links.extend(peer.round_trip().map(|round_trip| (node, round_trip)));
            }
        }
        evidence
    }

    /// Returns all peers but those that are idle and give no sign of life.
    fn relevant_peers(&self) -> BTreeMap<NodeId, PeerHealth> {
        let mut peers = self.peers().clone();
        let idle = lock(&self.idle).clone();
        peers.retain(|node, peer| peer.outage.is_none() || !idle.contains(node) || self.is_reached_by(*node));
        peers
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerHealth>> {
        lock(&self.peers)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic leaves no change half done.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
