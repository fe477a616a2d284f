//! Which of the other nodes answer this one, since when one does not, and how far its clock is off. One that goes, and one that is back,
//! is a line in the log.
//!
//! Nodes also tell a caller if they cannot connect to it. A leader would not notice otherwise: Raft runs over the connections that the leader
//! opens, so it keeps its followers while no call can be forwarded to it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_placement::observed::NodeStatus;
use baton_ports::clock::{Clock, MachineTime};
use jiff::{SignedDuration, Timestamp};

use crate::system::topology::Topology;

/// A node that has not called for this long may be unable to connect to this one.
const CALLS_WITHIN: Duration = Duration::from_secs(5);

/// A node that is silent for so long is told of: a busy one may miss an answer or two.
const TOLD_AFTER: Duration = Duration::from_secs(3);

/// A node must say for so long that it cannot connect to this one. What it says first may be from before this one started.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);

/// What is known of the other nodes.
pub struct PeerWatch {
    clock: Arc<dyn Clock>,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
    statuses: Mutex<BTreeMap<NodeId, NodeStatus>>,
    /// When each node last called this one.
    calls: Mutex<BTreeMap<NodeId, MachineTime>>,
}

/// Another node, as it was seen last.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Peer {
    /// Since when it does not answer; `None` if it does.
    pub away: Option<Away>,
    /// By how much its clock is ahead of this one's.
    pub clock_offset: Option<SignedDuration>,
    /// The first and the last of its answers in a row that said that it cannot connect to this node.
    complaints: Option<(MachineTime, MachineTime)>,
}

impl Peer {
    /// Whether it has kept saying that it cannot connect to this node.
    fn complains(&self) -> bool {
        self.complaints.is_some_and(|(first, last)| last.since(first) >= UNREACHABLE_AFTER)
    }
}

/// Since when a node does not answer.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Away {
    /// When it first did not answer.
    pub since: Timestamp,
    missed_at: MachineTime,
    is_told: bool,
}

impl PeerWatch {
    /// Starts without knowledge of any peer.
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { clock, peers: Mutex::default(), statuses: Mutex::default(), calls: Mutex::default() })
    }

    /// A node as it was seen last; `None` if it was not asked yet.
    pub fn of(&self, node: NodeId) -> Option<Peer> {
        self.peers().get(&node).copied()
    }

    /// A node answered. Its clock is ahead of this one's by so much, if that can be told.
    pub fn answered(&self, node: NodeId, clock_offset: Option<SignedDuration>, cannot_reach_this: bool) {
        let now = self.clock.machine_now();
        let mut peers = self.peers();
        let peer = peers.entry(node).or_default();
        let complained = peer.complains();
        peer.complaints = cannot_reach_this.then(|| (peer.complaints.map_or(now, |(first, _)| first), now));
        if peer.complains() && !complained {
            tracing::warn!(%node, "a node cannot connect to this node: check firewalls, DNS and node.peer");
        }
        peer.clock_offset = clock_offset.or(peer.clock_offset);
        if let Some(away) = peer.away.take().filter(|away| away.is_told) {
            let seconds = self.clock.machine_now().since(away.missed_at).as_secs();
            tracing::info!(%node, away_since = %away.since, seconds, "a node is reachable again");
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

    /// A node has called this one.
    pub fn called_by(&self, node: NodeId) {
        lock(&self.calls).insert(node, self.clock.machine_now());
    }

    /// Whether a node has recently shown that it can connect to this one.
    pub fn is_reached_by(&self, node: NodeId) -> bool {
        lock(&self.calls).get(&node).is_some_and(|at| self.clock.machine_now().since(*at) < CALLS_WITHIN)
    }

    /// A node did not answer. Its replicas count as behind until it reports again.
    pub fn missed(&self, node: NodeId, reason: &dyn Display) {
        for replica in lock(&self.statuses).get_mut(&node).into_iter().flat_map(|status| status.replicas.values_mut()) {
            replica.lag = None;
        }
        let now = self.clock.machine_now();
        let mut peers = self.peers();
        let peer = peers.entry(node).or_default();
        peer.clock_offset = None;
        peer.complaints = None;
        let since = || Away { since: self.clock.wall_now(), missed_at: now, is_told: false };
        let away = peer.away.get_or_insert_with(since);
        if !away.is_told && now.since(away.missed_at) >= TOLD_AFTER {
            away.is_told = true;
            tracing::warn!(%node, since = %away.since, %reason, "a node is unreachable");
        }
    }

    /// Forgets the nodes that were removed or replaced.
    pub fn forget_gone(&self, topology: &Topology) {
        let is_current = |node: &NodeId| topology.current_nodes().any(|current| current.node == *node);
        self.peers().retain(|node, _| is_current(node));
        lock(&self.statuses).retain(|node, _| is_current(node));
        lock(&self.calls).retain(|node, _| is_current(node));
    }

    /// Whether a node does not answer although a majority does. Without a majority the fault is probably this node's.
    pub fn cannot_reach(&self, node: NodeId) -> bool {
        let peers = self.peers();
        let reached = 1 + peers.values().filter(|peer| peer.away.is_none()).count();
        2 * reached > 1 + peers.len() && peers.get(&node).is_some_and(|peer| peer.away.is_some())
    }

    /// The nodes that cannot connect to this one, if another node would be a better leader for it: most of the others cannot, or this node
    /// itself reaches all. So nodes that cannot connect to each other in a circle do not all give up.
    pub fn unreachable_from(&self) -> BTreeSet<NodeId> {
        let peers = self.peers();
        let nodes: BTreeSet<NodeId> =
            peers.iter().filter(|(_, peer)| peer.complains()).map(|(node, _)| *node).collect();
        let counts = 2 * nodes.len() > peers.len() || peers.values().all(|peer| peer.away.is_none());
        if counts { nodes } else { BTreeSet::new() }
    }

    /// Whether most of the other nodes cannot connect to this one. If only a minority cannot, the fault may well be theirs.
    pub fn is_unreachable_for_most(&self) -> bool {
        let peers = self.peers();
        2 * peers.values().filter(|peer| peer.complains()).count() > peers.len()
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        lock(&self.peers)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic leaves no change half done.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
