//! The system group: the Raft group that stores the cluster's identity, members, shard placement and documents.
//!
//! Every node has a replica and reads from it locally. Only the leader writes, through a single [`GroupWriter`], so
//! each batch is based on rows that the leader has applied.

mod addresses;
pub mod audit;
pub mod fencing;
pub mod initialisation;
pub(crate) mod joining;
pub mod observing;
pub mod rebuild;
pub mod reconcile;
mod recording;
mod removal;
mod replicas;
pub mod topology;
pub mod update;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_model::kill_switch::KillSwitch;
use baton_ports::clock::Clock;
use baton_ports::errors::QueryError;
use baton_ports::replica::{ReplicaPort, read_rows};
use baton_storage::records::{NodeRecord, ReadRowError};
use jiff::Timestamp;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use self::observing::LocalNode;
use self::topology::Topology;
use crate::peer_watch::PeerWatch;
use crate::sole_writer::{GroupWriter, SoleWriter};

pub use crate::sole_writer::GroupWriteError;

/// This node's handle to the system group.
pub struct SystemGroup {
    group: GroupHandle,
    replica: Arc<dyn ReplicaPort>,
    clock: Arc<dyn Clock>,
    node: NodeId,
    /// The handles with which this node reports its own status and polls its peers.
    local: LocalNode,
    peers: Arc<PeerWatch>,
    topology: watch::Sender<Arc<Topology>>,
    /// Locked from reading the topology until publishing it, so that an older one never replaces a newer one.
    refreshing: Mutex<()>,
    /// The lock that serialises writes to the group. Its guard is a `GroupWriter`.
    writer: SoleWriter,
    /// Held during this node's step of a rebuild, which writes without the writer.
    rebuilding: Mutex<()>,
    /// The last term in which this node led.
    term: std::sync::Mutex<Option<LeaderTerm>>,
    /// Whether a peer has reported that this node was removed. A node that was down never replicates its own removal.
    removed: AtomicBool,
    /// When this node last wrote an audit entry for each data export, by `[caller, action, subject]`. A client fetches
    /// an export page by page, and this avoids one entry per page.
    audited_exports: std::sync::Mutex<BTreeMap<[String; 3], Instant>>,
}

/// A term in which this node leads the group.
#[derive(Debug, Clone, Copy)]
struct LeaderTerm {
    number: u64,
    since: Instant,
}

impl LeaderTerm {
    /// Returns `before` if it has this number, and otherwise a term that starts now. The time restarts even if
    /// leadership was lost and regained between two calls, because no peer has responded in the new term yet.
    fn continue_or_start(before: Option<Self>, number: u64) -> Self {
        before.filter(|term| term.number == number).unwrap_or_else(|| Self { number, since: Instant::now() })
    }
}

/// The rows of the system group cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the system group's data: {reason}")]
pub struct SystemReadError {
    /// The underlying error.
    pub(crate) reason: String,
}

impl SystemGroup {
    /// Wraps this node's replica of the system group.
    pub fn new(group: GroupHandle, clock: Arc<dyn Clock>, node: NodeId, local: LocalNode) -> Arc<Self> {
        let replica: Arc<dyn ReplicaPort> = Arc::new(group.clone());
        let writer = SoleWriter::new(Arc::clone(&replica), Arc::clone(&clock), node, "the system group");
        let topology = watch::Sender::default();
        let term = std::sync::Mutex::new(None);
        Arc::new(Self {
            peers: PeerWatch::new(Arc::clone(&clock)),
            local,
            group,
            replica,
            clock,
            node,
            topology,
            refreshing: Mutex::new(()),
            writer,
            rebuilding: Mutex::new(()),
            term,
            removed: AtomicBool::new(false),
            audited_exports: std::sync::Mutex::default(),
        })
    }

    /// Returns the underlying Raft group.
    pub fn group(&self) -> &GroupHandle {
        &self.group
    }

    /// Returns the local replica.
    pub fn replica(&self) -> Arc<dyn ReplicaPort> {
        Arc::clone(&self.replica)
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the group's leader, if this node is in contact with one.
    pub fn leader(&self) -> Option<NodeId> {
        if !self.group.has_quorum() {
            return None;
        }
        match &*self.group.leadership().borrow() {
            GroupLeadership::Leading { .. } => Some(self.node),
            GroupLeadership::Following { leader } => Some(leader.as_ref()?.member.as_ref()?.node),
            GroupLeadership::Stopped => None,
        }
    }

    /// Returns the Raft term and how long this node has led in it, or `None` if it is not the leader.
    pub fn leader_term(&self) -> Option<(u64, Duration)> {
        let GroupLeadership::Leading { term: number } = *self.group.leadership().borrow() else { return None };
        let mut last = self.term.lock().unwrap_or_else(PoisonError::into_inner);
        let term = LeaderTerm::continue_or_start(last.take(), number);
        *last = Some(term);
        Some((number, term.since.elapsed()))
    }

    /// Returns the Raft term if this node may do the controller's work: it leads, no peer has reported its removal,
    /// and the data format is not outdated.
    pub fn controller_term(&self) -> Option<u64> {
        let (term, _) = self.leader_term()?;
        (!self.topology().is_outdated() && !self.removed.load(Ordering::Relaxed)).then_some(term)
    }

    /// Returns the time since each peer last responded to this leader. For a peer that never has, counts from the start
    /// of the term or from its join, whichever is later. Empty on a follower.
    pub(crate) fn silence(&self, topology: &Topology) -> BTreeMap<NodeId, Duration> {
        let Some((_, led_for)) = self.leader_term() else { return BTreeMap::new() };
        let silence = self.group.time_since_contact();
        let now = self.now();
        let silence_of = |node: &NodeRecord| {
            let since_response = silence.get(&node.system_replica).copied().flatten();
            since_response.unwrap_or_else(|| led_for.min(now.duration_since(node.joined_at).unsigned_abs()))
        };
        let others = topology.nodes.values().filter(|node| node.node != self.node);
        others.map(|node| (node.node, silence_of(node))).collect()
    }

    /// Returns the peers that have not responded to this leader for two election timeouts, which is long enough for
    /// their shards to elect other leaders. Empty on a follower.
    pub fn silent_nodes(&self, topology: &Topology) -> BTreeSet<NodeId> {
        let allowed = 2 * self.group.election_timeout();
        self.silence(topology).into_iter().filter(|(_, silence)| *silence >= allowed).map(|(node, _)| node).collect()
    }

    /// Returns the wall time, with which cluster changes are timestamped.
    pub fn now(&self) -> Timestamp {
        self.clock.wall_now()
    }

    /// Acquires the writer, if this node leads and the data format is not [outdated](Topology::is_outdated). On return,
    /// all earlier writes are applied on this node.
    pub async fn writer(&self) -> Result<GroupWriter<'_>, GroupWriteError> {
        let writer = self.writer.lock().await?;
        if self.topology().format() < Some(DataFormat::OLDEST) {
            // The topology can lag behind the applied writes.
            self.refresh().await.map_err(|error| GroupWriteError::OutcomeUnknown { reason: error.to_string() })?;
        }
        if self.topology().is_outdated() { Err(GroupWriteError::OutdatedFormat) } else { Ok(writer) }
    }

    /// Reads the local replica, which may be stale.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn baton_ports::record_store::Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, SystemReadError> {
        let failed = |reason: String| SystemReadError { reason };
        let result = read_rows(self.replica(), read).await.map_err(|error| failed(error.to_string()))?;
        result.map_err(|error| failed(error.to_string()))
    }
}

impl SystemGroup {
    /// Returns the cluster's data format, which all nodes support.
    pub fn format(&self) -> DataFormat {
        self.topology().format().unwrap_or(DataFormat::OLDEST)
    }

    /// Checks that the cluster's data format is at least `needed`, so that all nodes can read what is about to be
    /// written.
    pub fn check_format(&self, needed: DataFormat) -> Result<(), QueryError> {
        if self.topology().format().is_some_and(|format| format >= needed) {
            return Ok(());
        }
        let reason = "some nodes run a release that does not support this feature: upgrade all nodes and remove \
                      `cluster.format_max`. A member that is down also holds the format back";
        Err(QueryError::FailedPrecondition { reason: reason.to_owned() })
    }

    /// The kill switches that are on.
    pub fn kill_switches(&self, now: Timestamp) -> Vec<KillSwitch> {
        let on = |switch: &&KillSwitch| switch.hold.is_active(now);
        self.topology().kill_switches.on.iter().filter(on).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_term_resets_the_leadership_start_time() {
        let long_ago = Instant::now().checked_sub(Duration::from_mins(1)).unwrap();
        let term = Some(LeaderTerm { number: 4, since: long_ago });
        assert_eq!(LeaderTerm::continue_or_start(term, 4).since, long_ago);
        assert!(LeaderTerm::continue_or_start(term, 6).since > long_ago);
    }
}
