//! Detects a disk that was rolled back: restored from a copy, or cloned from a running node.
//!
//! Such a disk has forgotten which entries its replicas acknowledged and how they voted, and Raft relies on both. So
//! each disk records its *incarnation*: the latest start of its node, and a counter (the *beat*, or `tick` in messages
//! between nodes) that grows while the node runs. Nodes exchange and store each other's incarnations.
//!
//! * A starting node queries its peers first. If one has seen a later incarnation than the disk has, the node does not
//!   start.
//! * If the node finds out later but before it may vote, it stops. Its old disk has not affected any decision.
//! * After that, the node may have formed a quorum while the peers that knew better were down, and writes acknowledged
//!   together with them may be lost. It reports this to those peers, and they stop: their logs have different entries
//!   at the same positions, which Raft cannot detect.

mod history;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_ports::clock::{Clock, MachineTime};
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::recall::{Incarnation, RecallRequest, RecallResponse, recall};
use baton_telemetry::Metrics;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use self::state::IncarnationState;
use crate::system::SystemGroup;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How often peers are polled until this node may vote.
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(200);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// How often the beat is incremented. A copy older than this is detected even if the node has not restarted since.
const BEAT_INTERVAL: Duration = Duration::from_secs(30);

/// Why a node must not take part in the cluster with this disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskConflictError {
    /// A peer has seen a newer state of this disk.
    #[error(
        "{} is out of date: {witness} has seen a newer state of node {node}. The directory was restored from a copy, \
         or is a copy of a running node's disk. Start this node with an empty data directory so that it joins as a \
         new node, then remove node {node}. See `A node starts from an old disk` in \
         docs/operations/troubleshooting.md",
        directory.display()
    )]
    RolledBack {
        /// The data directory.
        directory: PathBuf,
        /// The node that owns the directory.
        node: NodeId,
        /// The address of the peer, or its id.
        witness: String,
    },
    /// The cluster has continued without data that this disk contains.
    #[error(
        "{} contains data that the cluster has lost: {other} resumed from an older disk while node {node} was down. \
         Keep this directory, and start this node with an empty one so that it joins as a new node, then remove node \
         {node}. See `A node starts from an old disk` in docs/operations/troubleshooting.md",
        directory.display()
    )]
    Diverged {
        /// The data directory.
        directory: PathBuf,
        /// The node that owns the directory.
        node: NodeId,
        /// The peer that resumed from an older disk.
        other: String,
    },
}

/// Tracks the incarnations of this node and its peers.
pub struct IncarnationTracker {
    directory: PathBuf,
    node: NodeId,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    /// Mirrors the file on disk. Only [`Self::run`] changes it.
    state: Mutex<IncarnationState>,
    /// From this time on the node may have voted, so it no longer stops if its disk turns out to be rolled back.
    may_vote_from: MachineTime,
    accept_old_disk: bool,
    /// The ids of this node's starts that peers have seen but the disk lacks, so that each is logged once.
    lost_starts: Mutex<BTreeSet<u64>>,
    failed: watch::Sender<Option<DiskConflictError>>,
}

/// The arguments of `IncarnationTracker::begin`.
pub struct IncarnationConfig {
    /// The data directory.
    pub directory: PathBuf,
    /// This node.
    pub node: NodeId,
    /// This node's peer address.
    pub address: String,
    /// Addresses to query in addition to the peers recorded on disk.
    pub seeds: Vec<String>,
    /// How long after its start the node refrains from voting.
    pub lease: Duration,
    /// The operator's override, `storage.accept_old_disk`: use this disk even if it conflicts with those of peers.
    pub accept_old_disk: bool,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

/// Why a node cannot begin a new incarnation.
#[derive(Debug, thiserror::Error)]
pub enum IncarnationError {
    /// Its disk conflicts with what a peer has seen.
    #[error(transparent)]
    Conflict(#[from] DiskConflictError),
    /// The disk failed.
    #[error("cannot save this node's record of the other nodes' disks")]
    Disk(#[from] io::Error),
}

impl IncarnationTracker {
    /// Checks this disk against what the peers have seen, and records a new start on it.
    pub async fn begin(config: IncarnationConfig, peers: &PeerChannels) -> Result<Arc<Self>, IncarnationError> {
        let IncarnationConfig { directory, node, address, seeds, lease, accept_old_disk, clock, metrics } = config;
        let directory_copy = directory.clone();
        let mut state = blocking(move || IncarnationState::read(&directory_copy)).await?;
        let others = state.others.iter().map(|(other, peer)| (peer.address.clone(), NodeId(*other)));
        // Also query this node's previous address. If this disk is a clone, the original node responds there.
        let before = state.address.clone().map(|address| (address, node));
        let unknown = seeds.into_iter().map(|address| (address, NodeId::default()));
        let addresses: BTreeMap<String, NodeId> = unknown.chain(others).chain(before).collect();
        let requests = addresses.into_iter().map(|(address, to)| {
            let request = RecallRequest { from: node, to, known: state.last_seen(to) };
            async move {
                let response = recall(peers, &address, request, RESPONSE_TIMEOUT).await;
                (address, response)
            }
        });
        for (address, response) in join_all(requests).await {
            let RecallResponse { known, is_rolled_back, .. } = response.unwrap_or_default();
            let directory = directory.clone();
            let missing = known.filter(|known| !state.own.contains(*known));
            let conflict = match missing {
                Some(_) => DiskConflictError::RolledBack { directory, node, witness: address },
                None if is_rolled_back => DiskConflictError::Diverged { directory, node, other: address },
                None => continue,
            };
            if !accept_old_disk {
                return Err(conflict.into());
            }
            tracing::warn!("storage.accept_old_disk: {conflict}");
            if let Some(known) = missing {
                state.own.accept(known);
            }
        }
        state.own.begin(uuid::Uuid::new_v4().as_u64_pair().0);
        state.address = Some(address);
        // With the operator's override, the node never stops because of its disk.
        let may_vote_from =
            if accept_old_disk { MachineTime::default() } else { MachineTime(clock.machine_now().0 + lease) };
        let state = Mutex::new(state);

        let failed = watch::Sender::new(None);
        let this = Self {
            directory,
            node,
            clock,
            metrics,
            state,
            may_vote_from,
            accept_old_disk,
            lost_starts: Mutex::default(),
            failed,
        };
        let first = this.state().clone();
        this.write(first).await?;
        Ok(Arc::new(this))
    }

    /// Returns a watch that becomes `Some` when the node must stop because of its disk.
    pub fn failed(&self) -> watch::Receiver<Option<DiskConflictError>> {
        self.failed.subscribe()
    }

    /// Responds to a peer with this node's incarnation and the last one seen of that peer. Also checks this disk
    /// against what the peer has seen.
    pub fn handle_request(&self, request: RecallRequest) -> RecallResponse {
        let state = self.state();
        let own = state.own.newest();
        // `to` is checked because a node that took over another node's address receives its own requests for that node.
        if request.from == self.node && [self.node, NodeId::default()].contains(&request.to) {
            // The caller runs on a clone of this disk. Report the next beat, which the clone cannot have.
            return RecallResponse {
                known: own.map(|own| Incarnation { tick: own.tick + 1, ..own }),
                ..RecallResponse::default()
            };
        }
        let is_addressee = request.to == self.node;
        let lost = request.known.filter(|known| is_addressee && !state.own.contains(*known));
        let Some(lost) = lost else {
            return RecallResponse {
                own: own.filter(|_| is_addressee),
                known: state.last_seen(request.from),
                is_rolled_back: false,
            };
        };
        if self.fail_unless_voted(&format!("node {}", request.from)) {
            return RecallResponse::default();
        }
        if self.lost_starts.lock().unwrap_or_else(PoisonError::into_inner).insert(lost.id) {
            self.metrics.disk_rollbacks.inc();
            tracing::error!(
                away = %request.from,
                "this node resumed from an older disk while another node was down: writes that the two had \
                 acknowledged together may be lost"
            );
        }
        RecallResponse { own, known: state.last_seen(request.from), is_rolled_back: true }
    }

    /// Polls the peers, increments the beat and saves both, until the node stops.
    pub async fn run(self: Arc<Self>, system: Arc<SystemGroup>, peers: PeerChannels) {
        let mut last_beat = self.clock.machine_now();
        loop {
            let mut state = self.state().clone();
            let mut is_due = self.poll_peers(&mut state, &system, &peers).await;
            if self.clock.machine_now().since(last_beat) >= BEAT_INTERVAL {
                last_beat = self.clock.machine_now();
                state.own.beat();
                is_due = true;
            }
            // Peers only learn of a beat once it is written, so a failed write is safe.
            let saved = if is_due { self.write(state).await } else { Ok(()) };
            if let Err(error) = saved {
                tracing::warn!(%error, "failed to save this node's record of the other nodes' disks");
            }
            tokio::time::sleep(if self.may_have_voted() { POLL_INTERVAL } else { STARTUP_POLL_INTERVAL }).await;
        }
    }

    /// Polls every peer and updates `state`. Returns whether one has restarted since it was last seen.
    async fn poll_peers(&self, state: &mut IncarnationState, system: &SystemGroup, peers: &PeerChannels) -> bool {
        let topology = system.topology();
        let others = topology.nodes.values().filter(|node| node.node != self.node);
        let requests = others.map(|other| {
            let request = RecallRequest { from: self.node, to: other.node, known: state.last_seen(other.node) };
            async move { (other, recall(peers, &other.peer_address, request, RESPONSE_TIMEOUT).await) }
        });
        let mut any_new = false;
        for (other, response) in join_all(requests).await {
            let Some(RecallResponse { own, known, is_rolled_back }) = response else { continue };
            if known.is_some_and(|known| !state.own.contains(known)) {
                self.fail_unless_voted(&other.peer_address);
            }
            if is_rolled_back && !self.accept_old_disk {
                self.failed.send_replace(Some(DiskConflictError::Diverged {
                    directory: self.directory.clone(),
                    node: self.node,
                    other: format!("node {}", other.node),
                }));
            } else if let Some(now) = own {
                any_new |= state.record_peer(other.node, &other.peer_address, now);
            }
        }
        if topology.nodes.contains_key(&self.node) {
            state.others.retain(|node, _| topology.nodes.contains_key(&NodeId(*node)));
        }
        any_new
    }

    /// Handles `witness` having seen a newer state of this disk. Signals that the node must stop and returns `true`,
    /// unless the node may already have voted.
    fn fail_unless_voted(&self, witness: &str) -> bool {
        if self.may_have_voted() {
            return false;
        }
        let directory = self.directory.clone();
        let node = self.node;
        let witness = witness.to_owned();
        self.failed.send_replace(Some(DiskConflictError::RolledBack { directory, node, witness }));
        true
    }

    fn may_have_voted(&self) -> bool {
        self.clock.machine_now() >= self.may_vote_from
    }

    /// Saves `state` to disk, and only then makes it visible in memory.
    async fn write(&self, state: IncarnationState) -> io::Result<()> {
        let directory = self.directory.clone();
        let written = state.clone();
        blocking(move || written.write(&directory)).await?;
        *self.state() = state;
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, IncarnationState> {
        // A panic cannot leave the state half updated.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn blocking<T: Send + 'static>(job: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    spawn_blocking(job).await.map_err(io::Error::other)?
}
