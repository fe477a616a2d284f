//! A fixture of several Raft nodes in one process, connected by channels that a test can cut.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use baton_model::ids::{NodeId, ReplicaId};
use baton_storage::engine::StorageEngine;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use baton_wire::pb::peer::v1::raft_message::Body;
use baton_wire::pb::peer::v1::{RaftFrame, SnapshotAnswer, SnapshotPart};
use futures::future::{BoxFuture, FutureExt, ready};
use futures::stream::{StreamExt, unfold};
use openraft::raft::{AppendEntriesRequest, VoteResponse};
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};

use super::node::{log_config, replica_of};
use super::snapshot_link::FakeSnapshotLink;
use crate::codec;
use crate::config::ConsensusConfig;
use crate::group::GroupHandle;
use crate::group::candidacy::LeaderEligibility;
use crate::group::groups::{GroupSpec, RaftGroups, ReplicaStartMode};
use crate::network::transport::{FrameStream, RaftInbox, RaftTransport, TransportError};
use crate::observer::NoopConsensusObserver;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::type_config::{MemberLocation, TypeConfig};

/// The simulated network between the nodes. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct TestNetwork {
    inboxes: Arc<Mutex<BTreeMap<NodeId, Arc<dyn RaftInbox>>>>,
    /// The links that are cut, as (from, to).
    cut_links: Arc<watch::Sender<BTreeSet<(NodeId, NodeId)>>>,
    /// How many of the next frames of requests are lost, while their links stay open.
    pub(super) frames_to_lose: Arc<watch::Sender<usize>>,
    /// The votes and appends seen on the network.
    pub(super) traffic: Arc<Mutex<TrafficLog>>,
    /// Carries the parts of snapshots, and can delay or drop them.
    pub(super) snapshot_link: FakeSnapshotLink,
}

impl TestNetwork {
    /// Cuts all links from and to a node, which closes their open streams.
    pub(super) fn isolate(&self, node: u64) {
        let node = NodeId(node);
        self.cut_links.send_modify(|cut| {
            let others: Vec<NodeId> = self.inboxes.lock().unwrap().keys().copied().collect();
            cut.extend(others.into_iter().flat_map(|other| [(node, other), (other, node)]));
        });
    }

    /// Restores the links between two nodes.
    pub(super) fn connect(&self, one: u64, other: u64) {
        let one = NodeId(one);
        let other = NodeId(other);
        self.cut_links.send_modify(|cut| cut.retain(|link| *link != (one, other) && *link != (other, one)));
    }

    /// Restores all links.
    pub(super) fn heal(&self) {
        self.cut_links.send_modify(BTreeSet::clear);
    }

    fn transport_for(&self, from: NodeId) -> Arc<dyn RaftTransport> {
        Arc::new(FakeTransport { net: self.clone(), from })
    }

    fn inbox(&self, from: NodeId, to: NodeId) -> Result<Arc<dyn RaftInbox>, TransportError> {
        let inbox = self.inboxes.lock().unwrap().get(&to).cloned();
        let reached = inbox.filter(|_| !self.cut_links.borrow().contains(&(from, to)));
        reached.ok_or_else(|| TransportError { reason: format!("node {to} is not reached") })
    }
}

/// Records which replicas received and granted requests for a vote or pre-vote, and which sent entries.
#[derive(Debug, Default)]
pub(super) struct TrafficLog {
    pub(super) vote_requested: BTreeSet<ReplicaId>,
    pub(super) vote_granted: BTreeSet<ReplicaId>,
    /// How many entries each replica has sent.
    pub(super) entries_sent: BTreeMap<ReplicaId, usize>,
}

impl TrafficLog {
    fn observe(&mut self, frame: &RaftFrame) {
        for message in &frame.messages {
            match &message.body {
                Some(Body::Vote(_) | Body::PreVote(_)) => drop(self.vote_requested.insert(ReplicaId(message.to))),
                Some(Body::Voted(response)) => {
                    let response: VoteResponse<TypeConfig> = codec::decode(response).unwrap();
                    self.vote_granted.extend(response.vote_granted.then_some(ReplicaId(message.from)));
                }
                Some(Body::Append(request)) => {
                    let request: AppendEntriesRequest<TypeConfig> = codec::decode(request).unwrap();
                    *self.entries_sent.entry(ReplicaId(message.from)).or_default() += request.entries.len();
                }
                _ => {}
            }
        }
    }
}

/// One node's connection to the [`TestNetwork`].
struct FakeTransport {
    net: TestNetwork,
    from: NodeId,
}

impl RaftTransport for FakeTransport {
    fn open(&self, member: &MemberLocation) -> BoxFuture<'static, Result<FrameStream, TransportError>> {
        let opened = self.net.inbox(self.from, member.node).map(|inbox| {
            let (outgoing, sent) = mpsc::channel::<RaftFrame>(4);
            let received = unfold(sent, |mut sent| async move { sent.recv().await.map(|frame| (frame, sent)) });
            let request_log = self.net.traffic.clone();
            let response_log = self.net.traffic.clone();
            let link = [(self.from, member.node), (member.node, self.from)];
            let mut cut = self.net.cut_links.subscribe();
            let net = self.net.clone();
            // Drops frames as soon as the link is cut, even before the sender notices.
            let received =
                received.take_while(move |_| ready(!link.iter().any(|link| net.cut_links.borrow().contains(link))));
            let received = received.inspect(move |frame| request_log.lock().unwrap().observe(frame));
            let to_lose = self.net.frames_to_lose.clone();
            let is_lost =
                move || to_lose.send_if_modified(|count| std::mem::replace(count, count.saturating_sub(1)) > 0);
            let received = received.filter(move |_| ready(!is_lost())).map(Ok);
            let ended = async move {
                // Fails only if the network was dropped.
                let _ = cut.wait_for(|cut| link.iter().any(|link| cut.contains(link))).await;
            };
            let responses = inbox.accept(received.boxed());
            let responses = responses.inspect(move |frame| response_log.lock().unwrap().observe(frame));
            let incoming = responses.map(Ok).take_until(ended.boxed()).boxed();
            FrameStream { outgoing, incoming }
        });
        ready(opened).boxed()
    }

    fn put_snapshot(
        &self,
        member: &MemberLocation,
        part: SnapshotPart,
    ) -> BoxFuture<'static, Result<SnapshotAnswer, TransportError>> {
        let snapshot_link = self.net.snapshot_link.clone();
        let from = self.from;
        let inbox = self.net.inbox(self.from, member.node);
        async move { snapshot_link.send(from, inbox?, part).await }.boxed()
    }
}

/// A node on the [`TestNetwork`]. Its disks survive a restart.
pub(super) struct TestPeer {
    pub(super) node: NodeId,
    net: TestNetwork,
    pub(super) log: PowerLossDisk,
    directory: TempDir,
    config: ConsensusConfig,
    pub(super) groups: RaftGroups,
    pub(super) records: Arc<ReplicaStore>,
}

impl TestPeer {
    /// Starts a node that keeps no extra log for unreachable members.
    pub(super) fn start(net: &TestNetwork, node: u64) -> Self {
        Self::start_with(net, node, ConsensusConfig { log_for_absent_bytes: 0, ..ConsensusConfig::default() })
    }

    pub(super) fn start_with(net: &TestNetwork, node: u64, config: ConsensusConfig) -> Self {
        let directory = tempfile::tempdir().unwrap();
        // The tests trigger checkpoints themselves.
        let config = ConsensusConfig {
            checkpoint_interval_s: 3600,
            incoming_snapshots: directory.path().join("incoming"),
            ..config
        };
        Self::start_on(net, NodeId(node), PowerLossDisk::default(), directory, config)
    }

    fn start_on(
        net: &TestNetwork,
        node: NodeId,
        log: PowerLossDisk,
        directory: TempDir,
        config: ConsensusConfig,
    ) -> Self {
        let raft_log = RaftLog::open(log_config(), Arc::new(log.clone())).unwrap();
        let engine = StorageEngine::Fjall.open(&directory.path().join("records"), 8 << 20).unwrap();
        let groups = RaftGroups::open(
            config.clone(),
            raft_log,
            net.transport_for(node),
            Arc::new(NoopConsensusObserver),
            tokio::runtime::Handle::current(),
        )
        .unwrap();
        net.inboxes.lock().unwrap().insert(node, Arc::new(groups.inbox()));
        let records = Arc::new(ReplicaStore::open(engine).unwrap());
        Self { node, net: net.clone(), log, directory, config, groups, records }
    }

    /// Stops the node and starts it on the same disks.
    pub(super) async fn restart(self) -> Self {
        let Self { node, net, log, directory, config, groups, records } = self;
        let cut = net.cut_links.borrow().clone();
        net.isolate(node.0);
        net.inboxes.lock().unwrap().remove(&node);
        groups.shutdown().await;
        drop((groups, records));
        // The store stays locked until the peers have closed their streams to this node.
        while StorageEngine::Fjall.open(&directory.path().join("records"), 8 << 20).is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        let peer = Self::start_on(&net, node, log, directory, config);
        net.cut_links.send_replace(cut);
        peer
    }

    pub(super) async fn start_group(&self, start_mode: ReplicaStartMode) -> GroupHandle {
        self.start_numbered_group(1, start_mode).await
    }

    pub(super) async fn start_numbered_group(&self, number: u32, start_mode: ReplicaStartMode) -> GroupHandle {
        self.start_replica(number, replica_of(self.node), start_mode).await
    }

    pub(super) async fn start_replica(
        &self,
        number: u32,
        replica: ReplicaId,
        start_mode: ReplicaStartMode,
    ) -> GroupHandle {
        let group = GroupId(number);
        let eligibility = LeaderEligibility::WhenAllowed;
        let spec = GroupSpec { group, replica, start_mode, eligibility, records: self.records.clone() };
        self.groups.create_group(spec).await.unwrap()
    }
}

/// Returns the start mode for a new group on these nodes. The first node starts an election immediately.
pub(super) fn bootstrap_on(nodes: &[u64]) -> ReplicaStartMode {
    let members = nodes.iter().map(|node| (replica_of(NodeId(*node)), member(NodeId(*node)))).collect();
    ReplicaStartMode::Bootstrap { members, first_candidate: replica_of(NodeId(nodes[0])) }
}

pub(super) fn member(node: NodeId) -> MemberLocation {
    MemberLocation { node, address: format!("node-{node}"), zone: String::new() }
}

/// Waits until one of the replicas leads, and returns its index in `groups`.
pub(super) async fn wait_for_leader(groups: &[GroupHandle]) -> usize {
    let watches = groups.iter().map(|group| Box::pin(super::node::wait_until_leading(group)));
    let (_, index, _) = futures::future::select_all(watches).await;
    index
}
