//! The system group: who the cluster is, where its shards are, and its documents.
//!
//! Every node holds a replica of it and reads its own rows. Only its leader writes, one batch at a time, and each batch
//! follows from rows that the leader has applied: there is one [`Writer`].

mod addresses;
pub mod audit;
pub mod founding;
pub(crate) mod joining;
pub mod observing;
pub mod placing;
pub mod reconcile;
mod recording;
mod seats;
pub mod topology;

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
use baton_ports::errors::AskError;
use baton_ports::replica::{Replica, read_rows};
use baton_storage::records::{NodeRecord, ReadRowError};
use jiff::Timestamp;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use self::observing::LocalNode;
use self::topology::Topology;
use crate::peer_watch::PeerWatch;
use crate::sole_writer::{SoleWriter, Writer};

pub use crate::sole_writer::WriteError;

/// This node's part in the system group.
pub struct SystemGroup {
    group: GroupHandle,
    replica: Arc<dyn Replica>,
    clock: Arc<dyn Clock>,
    node: NodeId,
    local: LocalNode,
    peers: Arc<PeerWatch>,
    topology: watch::Sender<Arc<Topology>>,
    /// Held from reading the topology to telling it, so that an older one never follows a newer one.
    refreshing: Mutex<()>,
    writer: SoleWriter,
    /// The last term in which this node led.
    term: std::sync::Mutex<Option<Term>>,
    /// Another node said that this one was removed: its own rows end before that if it was away.
    removed: AtomicBool,
    /// When this node last audited each paged action.
    paged_actions: std::sync::Mutex<BTreeMap<[String; 3], Instant>>,
}

/// A term in which this node leads the group.
#[derive(Debug, Clone, Copy)]
struct Term {
    number: u64,
    since: Instant,
}

impl Term {
    /// The term with this number. Each begins anew, also if leadership was lost and won again between two looks: no node was heard in it
    /// yet.
    fn numbered(before: Option<Self>, number: u64) -> Self {
        before.filter(|term| term.number == number).unwrap_or_else(|| Self { number, since: Instant::now() })
    }
}

/// The rows of the system group cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the system group's data: {reason}")]
pub struct SystemRowsError {
    /// Why.
    pub(crate) reason: String,
}

impl SystemGroup {
    /// Wraps this node's replica of the system group.
    pub fn new(group: GroupHandle, clock: Arc<dyn Clock>, node: NodeId, local: LocalNode) -> Arc<Self> {
        let replica: Arc<dyn Replica> = Arc::new(group.clone());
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
            term,
            removed: AtomicBool::new(false),
            paged_actions: std::sync::Mutex::default(),
        })
    }

    /// The group itself.
    pub fn group(&self) -> &GroupHandle {
        &self.group
    }

    /// Its replica here.
    pub fn replica(&self) -> Arc<dyn Replica> {
        Arc::clone(&self.replica)
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Notes that this node belongs to the cluster no more.
    pub fn note_removed(&self) {
        if !self.removed.swap(true, Ordering::Relaxed) {
            tracing::error!("this node was removed from the cluster: stop it");
        }
    }

    /// Whether this node was removed from the cluster: nobody tells it any more what happens there.
    pub fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Relaxed) || self.topology.borrow().was_removed(self.node)
    }

    /// The node that leads the group, if one is heard here.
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

    /// The term in which this node leads, and for how long it has.
    pub fn led(&self) -> Option<(u64, Duration)> {
        let GroupLeadership::Leading { term: number } = *self.group.leadership().borrow() else { return None };
        let mut last = self.term.lock().unwrap_or_else(PoisonError::into_inner);
        let term = Term::numbered(last.take(), number);
        *last = Some(term);
        Some((number, term.since.elapsed()))
    }

    /// For how long this leader has not heard each other node. One that it never heard has been silent since it leads, or since that
    /// node joined.
    pub(crate) fn silence(&self, topology: &Topology) -> BTreeMap<NodeId, Duration> {
        let Some((_, led_for)) = self.led() else { return BTreeMap::new() };
        let silence = self.group.time_since_contact();
        let now = self.now();
        let silence_of = |node: &NodeRecord| {
            let heard = silence.get(&node.system_replica).copied().flatten();
            heard.unwrap_or_else(|| led_for.min(now.duration_since(node.joined_at).unsigned_abs()))
        };
        let others = topology.nodes.values().filter(|node| node.node != self.node);
        others.map(|node| (node.node, silence_of(node))).collect()
    }

    /// The nodes that are away, as far as this leader hears: others have been elected for what they led, or could have been.
    pub fn away(&self, topology: &Topology) -> BTreeSet<NodeId> {
        let allowed = 2 * self.group.election_timeout();
        self.silence(topology).into_iter().filter(|(_, silence)| *silence >= allowed).map(|(node, _)| node).collect()
    }

    /// The instant with which changes of places are written.
    pub fn now(&self) -> Timestamp {
        self.clock.wall_now()
    }

    /// Becomes the writer, if this node leads: everything that was written before is applied here.
    pub async fn writer(&self) -> Result<Writer<'_>, WriteError> {
        self.writer.lock().await
    }

    /// Reads rows as they are applied here.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn baton_ports::record_store::Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, SystemRowsError> {
        let failed = |reason: String| SystemRowsError { reason };
        let found = read_rows(self.replica(), read).await.map_err(|error| failed(error.to_string()))?;
        found.map_err(|error| failed(error.to_string()))
    }
}

impl SystemGroup {
    /// What all nodes read.
    pub fn format(&self) -> DataFormat {
        self.topology().format().unwrap_or(DataFormat::OLDEST)
    }

    /// Whether all nodes read what is about to be written.
    pub fn check_format(&self, needed: DataFormat) -> Result<(), AskError> {
        if self.topology().format().is_some_and(|format| format >= needed) {
            return Ok(());
        }
        let reason = "some nodes run a release that does not support this feature: upgrade all nodes and remove \
                      `cluster.format_max`";
        Err(AskError::NotYet { reason: reason.to_owned() })
    }

    /// The kill switches that are on.
    pub fn kill_switches(&self, now: Timestamp) -> Vec<KillSwitch> {
        let on = |switch: &&KillSwitch| switch.hold.until.is_none_or(|until| now < until);
        self.topology().kill_switches.on.iter().filter(on).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leadership_that_was_lost_and_won_again_begins_anew() {
        let long_ago = Instant::now().checked_sub(Duration::from_mins(1)).unwrap();
        let term = Some(Term { number: 4, since: long_ago });
        assert_eq!(Term::numbered(term, 4).since, long_ago);
        assert!(Term::numbered(term, 6).since > long_ago);
    }
}
