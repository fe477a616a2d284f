//! Disks that are older than they were: put back from a copy, or copied from a running node.
//!
//! Such a disk has forgotten what its replicas acknowledged and for whom they voted, and Raft counts on both. So each node remembers how far
//! the disks of the others have come, and they tell each other:
//!
//! * Who starts asks the others first. If one remembers more than the disk holds, it does not start.
//! * If that shows only before it votes, it ends: nothing was decided by its old disk.
//! * Later, it has stood in for others, because those who knew better were away. What they had acknowledged with it may be lost. It tells so,
//!   and whoever knows better takes no part any more: its replicas hold other entries under the same numbers, and Raft could not tell.

mod history;
mod memory;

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

use self::memory::Memory;
use crate::system::SystemGroup;

/// How often the others are asked.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// How often they are asked before this node votes.
const ASK_FIRST_EVERY: Duration = Duration::from_millis(200);

/// How long a node may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// A copy of the disk that is older than this is noticed, also if the node was not started since it was made.
const BEAT_EVERY: Duration = Duration::from_secs(30);

/// A disk that must not take part.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WrongDisk {
    /// It is older than it was.
    #[error(
        "{} is out of date: {witness} has seen a newer state of node {node}. The directory was restored from a copy, \
         or is a copy of a running node's disk. Start this node with an empty data directory so that it joins as a \
         new node, then remove node {node}. See `A node starts from an old disk` in \
         docs/operations/troubleshooting.md",
        folder.display()
    )]
    PutBack {
        /// The data folder.
        folder: PathBuf,
        /// Whose it is.
        node: NodeId,
        /// Who remembers more.
        witness: String,
    },
    /// The others went on without what it holds.
    #[error(
        "{} contains data that the cluster has lost: {other} resumed from an older disk while node {node} was down. \
         Keep this directory, and start this node with an empty one so that it joins as a new node, then remove node \
         {node}. See `A node starts from an old disk` in docs/operations/troubleshooting.md",
        folder.display()
    )]
    Outlived {
        /// The data folder.
        folder: PathBuf,
        /// Whose it is.
        node: NodeId,
        /// Who went on.
        other: String,
    },
}

/// What this node remembers.
pub struct Incarnations {
    folder: PathBuf,
    node: NodeId,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    /// As it is on the disk. Only [`Self::keep`] changes it.
    memory: Mutex<Memory>,
    /// From then on this node may have voted, and does not end any more for its disk.
    stays_from: MachineTime,
    is_accepted: bool,
    /// The starts of this node that it was asked about and has forgotten.
    forgotten: Mutex<BTreeSet<u64>>,
    failed: watch::Sender<Option<WrongDisk>>,
}

/// What a node knows of itself when it starts.
pub struct Start {
    /// The data folder.
    pub folder: PathBuf,
    /// Whose it is.
    pub node: NodeId,
    /// Where others reach it.
    pub address: String,
    /// Nodes that may be asked, beside those that were known before.
    pub seeds: Vec<String>,
    /// It does not vote for so long.
    pub lease: Duration,
    /// An operator wants this disk, however it compares with those of others.
    pub is_accepted: bool,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

/// Why a node does not begin.
#[derive(Debug, thiserror::Error)]
pub enum BeginError {
    /// Its disk must not take part.
    #[error(transparent)]
    Wrong(#[from] WrongDisk),
    /// The disk failed.
    #[error("cannot save this node's record of the other nodes' disks")]
    Disk(#[from] io::Error),
}

impl Incarnations {
    /// Asks the others whether this disk is as they remember it, and begins another start on it.
    pub async fn begin(start: Start, peers: &PeerChannels) -> Result<Arc<Self>, BeginError> {
        let Start { folder, node, address, seeds, lease, is_accepted, clock, metrics } = start;
        let folder_read = folder.clone();
        let mut memory = blocking(move || Memory::read(&folder_read)).await?;
        let others = memory.others.iter().map(|(other, heard)| (heard.address.clone(), NodeId(*other)));
        // Who answers where this node was is the one whose disk was copied.
        let before = memory.address.clone().map(|address| (address, node));
        let unknown = seeds.into_iter().map(|address| (address, NodeId::default()));
        let addresses: BTreeMap<String, NodeId> = unknown.chain(others).chain(before).collect();
        let asks = addresses.into_iter().map(|(address, to)| {
            let asked = RecallRequest { from: node, to, known: memory.known(to) };
            async move {
                let recalled = recall(peers, &address, asked, ANSWER_MAX).await;
                (address, recalled)
            }
        });
        for (address, recalled) in join_all(asks).await {
            let RecallResponse { known, is_rolled_back: forgotten, .. } = recalled.unwrap_or_default();
            let folder = folder.clone();
            let lacks = known.filter(|known| !memory.own.holds(*known));
            let wrong = match lacks {
                Some(_) => WrongDisk::PutBack { folder, node, witness: address },
                None if forgotten => WrongDisk::Outlived { folder, node, other: address },
                None => continue,
            };
            if !is_accepted {
                return Err(wrong.into());
            }
            tracing::warn!("storage.accept_old_disk: {wrong}");
            if let Some(known) = lacks {
                memory.own.accept(known);
            }
        }
        memory.own.begin(uuid::Uuid::new_v4().as_u64_pair().0);
        memory.address = Some(address);
        // Who is accepted stays.
        let stays_from = if is_accepted { MachineTime::default() } else { MachineTime(clock.machine_now().0 + lease) };
        let memory = Mutex::new(memory);
        let forgotten = Mutex::default();
        let failed = watch::Sender::new(None);
        let this = Self { folder, node, clock, metrics, memory, stays_from, is_accepted, forgotten, failed };
        let first = this.memory().clone();
        this.write(first).await?;
        Ok(Arc::new(this))
    }

    /// Becomes `Some` when this disk must not take part any more.
    pub fn failed(&self) -> watch::Receiver<Option<WrongDisk>> {
        self.failed.subscribe()
    }

    /// Tells another node what this one remembers.
    pub fn recall(&self, asked: RecallRequest) -> RecallResponse {
        let memory = self.memory();
        let own = memory.own.newest();
        // A node that took over another one's address asks itself about that one, and is not meant.
        if asked.from == self.node && [self.node, NodeId::default()].contains(&asked.to) {
            // It runs on a copy of this disk. Whatever that holds, this one is about to hold more.
            return RecallResponse {
                known: own.map(|own| Incarnation { tick: own.tick + 1, ..own }),
                ..RecallResponse::default()
            };
        }
        let is_meant = asked.to == self.node;
        let lost = asked.known.filter(|known| is_meant && !memory.own.holds(*known));
        let Some(lost) = lost else {
            return RecallResponse {
                own: own.filter(|_| is_meant),
                known: memory.known(asked.from),
                is_rolled_back: false,
            };
        };
        if self.leaves(&format!("node {}", asked.from)) {
            return RecallResponse::default();
        }
        if self.forgotten.lock().unwrap_or_else(PoisonError::into_inner).insert(lost.id) {
            self.metrics.disks_put_back.inc();
            tracing::error!(
                away = %asked.from,
                "this node resumed from an older disk while another node was down: writes that the two had \
                 acknowledged together may be lost"
            );
        }
        RecallResponse { own, known: memory.known(asked.from), is_rolled_back: true }
    }

    /// Asks the others again and again, and remembers what they say.
    pub async fn keep(self: Arc<Self>, system: Arc<SystemGroup>, peers: PeerChannels) {
        let mut beaten = self.clock.machine_now();
        loop {
            let mut memory = self.memory().clone();
            let mut is_due = self.hear(&mut memory, &system, &peers).await;
            if self.clock.machine_now().since(beaten) >= BEAT_EVERY {
                beaten = self.clock.machine_now();
                memory.own.beat();
                is_due = true;
            }
            // What is not written yet is not remembered by anybody.
            let kept = if is_due { self.write(memory).await } else { Ok(()) };
            if let Err(error) = kept {
                tracing::warn!(%error, "failed to save this node's record of the other nodes' disks");
            }
            tokio::time::sleep(if self.stays() { ASK_EVERY } else { ASK_FIRST_EVERY }).await;
        }
    }

    /// Asks every other node. Returns whether one was started since it was heard last.
    async fn hear(&self, memory: &mut Memory, system: &SystemGroup, peers: &PeerChannels) -> bool {
        let topology = system.topology();
        let others = topology.nodes.values().filter(|node| node.node != self.node);
        let asks = others.map(|other| {
            let asked = RecallRequest { from: self.node, to: other.node, known: memory.known(other.node) };
            async move { (other, recall(peers, &other.peer_address, asked, ANSWER_MAX).await) }
        });
        let mut any_new = false;
        for (other, recalled) in join_all(asks).await {
            let Some(RecallResponse { own, known, is_rolled_back: forgotten }) = recalled else { continue };
            if known.is_some_and(|known| !memory.own.holds(known)) {
                self.leaves(&other.peer_address);
            }
            if forgotten && !self.is_accepted {
                let (folder, node, other) = (self.folder.clone(), self.node, format!("node {}", other.node));
                self.failed.send_replace(Some(WrongDisk::Outlived { folder, node, other }));
            } else if let Some(now) = own {
                any_new |= memory.hear(other.node, &other.peer_address, now);
            }
        }
        if topology.nodes.contains_key(&self.node) {
            memory.others.retain(|node, _| topology.nodes.contains_key(&NodeId(*node)));
        }
        any_new
    }

    /// This disk is older than somebody remembers it. Returns whether the node ends for it: not if it may have voted already.
    fn leaves(&self, witness: &str) -> bool {
        if self.stays() {
            return false;
        }
        let folder = self.folder.clone();
        let node = self.node;
        let witness = witness.to_owned();
        self.failed.send_replace(Some(WrongDisk::PutBack { folder, node, witness }));
        true
    }

    fn stays(&self) -> bool {
        self.clock.machine_now() >= self.stays_from
    }

    /// Remembers that, once it is on the disk.
    async fn write(&self, memory: Memory) -> io::Result<()> {
        let folder = self.folder.clone();
        let written = memory.clone();
        blocking(move || written.write(&folder)).await?;
        *self.memory() = memory;
        Ok(())
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        // Nothing under this lock panics half way.
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn blocking<T: Send + 'static>(job: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    spawn_blocking(job).await.map_err(io::Error::other)?
}
