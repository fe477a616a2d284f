//! Several nodes in one process, joined by channels that can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use baton_model::ids::{NodeId, ReplicaId};
use baton_storage::engine::Engine;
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
use super::parts::Parts;
use crate::codec;
use crate::config::Config;
use crate::group::Group;
use crate::group::candidacy::Standing;
use crate::group::groups::{Beginning, GroupSpec, Groups};
use crate::network::transport::{Frames, Inbox, Transport, TransportError};
use crate::observer::Unobserved;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::type_config::{Member, TypeConfig};

/// The wires between the nodes.
#[derive(Clone, Default)]
pub(super) struct Net {
    inboxes: Arc<Mutex<BTreeMap<NodeId, Arc<dyn Inbox>>>>,
    /// Directed links that are cut.
    cut: Arc<watch::Sender<BTreeSet<(NodeId, NodeId)>>>,
    /// The replicas that were asked for a vote, and those that gave one or would have.
    pub(super) elections: Arc<Mutex<Elections>>,
    /// The way of snapshots.
    pub(super) parts: Parts,
}

impl Net {
    /// Cuts the links from and to a node, which ends what is open on them.
    pub(super) fn isolate(&self, node: u64) {
        let node = NodeId(node);
        self.cut.send_modify(|cut| {
            let others: Vec<NodeId> = self.inboxes.lock().unwrap().keys().copied().collect();
            cut.extend(others.into_iter().flat_map(|other| [(node, other), (other, node)]));
        });
    }

    /// The links between two nodes work again.
    pub(super) fn connect(&self, one: u64, other: u64) {
        let one = NodeId(one);
        let other = NodeId(other);
        self.cut.send_modify(|cut| cut.retain(|link| *link != (one, other) && *link != (other, one)));
    }

    /// All links work again.
    pub(super) fn heal(&self) {
        self.cut.send_modify(BTreeSet::clear);
    }

    fn way_of(&self, from: NodeId) -> Arc<dyn Transport> {
        Arc::new(Way { net: self.clone(), from })
    }

    fn inbox(&self, from: NodeId, to: NodeId) -> Result<Arc<dyn Inbox>, TransportError> {
        let inbox = self.inboxes.lock().unwrap().get(&to).cloned();
        let reached = inbox.filter(|_| !self.cut.borrow().contains(&(from, to)));
        reached.ok_or_else(|| TransportError { reason: format!("node {to} is not reached") })
    }
}

/// Who takes part in elections, and what follows.
#[derive(Debug, Default)]
pub(super) struct Elections {
    pub(super) asked: BTreeSet<ReplicaId>,
    pub(super) granted: BTreeSet<ReplicaId>,
    /// Entries that each replica has sent to others.
    pub(super) sent: BTreeMap<ReplicaId, usize>,
}

impl Elections {
    fn observe(&mut self, frame: &RaftFrame) {
        for message in &frame.messages {
            match &message.body {
                Some(Body::Vote(_) | Body::PreVote(_)) => drop(self.asked.insert(ReplicaId(message.to))),
                Some(Body::Voted(answer)) => {
                    let answer: VoteResponse<TypeConfig> = codec::decode(answer).unwrap();
                    self.granted.extend(answer.vote_granted.then_some(ReplicaId(message.from)));
                }
                Some(Body::Append(request)) => {
                    let request: AppendEntriesRequest<TypeConfig> = codec::decode(request).unwrap();
                    *self.sent.entry(ReplicaId(message.from)).or_default() += request.entries.len();
                }
                _ => {}
            }
        }
    }
}

/// The way out of one node.
struct Way {
    net: Net,
    from: NodeId,
}

impl Transport for Way {
    fn open(&self, member: &Member) -> BoxFuture<'static, Result<Frames, TransportError>> {
        let opened = self.net.inbox(self.from, member.node).map(|inbox| {
            let (outgoing, sent) = mpsc::channel::<RaftFrame>(4);
            let received = unfold(sent, |mut sent| async move { sent.recv().await.map(|frame| (frame, sent)) });
            let asking = self.net.elections.clone();
            let answering = self.net.elections.clone();
            let link = [(self.from, member.node), (member.node, self.from)];
            let mut cut = self.net.cut.subscribe();
            let net = self.net.clone();
            // Nothing passes from the instant of a cut, also before the sender has noticed it.
            let received =
                received.take_while(move |_| ready(!link.iter().any(|link| net.cut.borrow().contains(link))));
            let received = received.inspect(move |frame| asking.lock().unwrap().observe(frame)).map(Ok);
            let ended = async move {
                // The sender lives as long as the net.
                let _ = cut.wait_for(|cut| link.iter().any(|link| cut.contains(link))).await;
            };
            let answers = inbox.accept(received.boxed());
            let answers = answers.inspect(move |frame| answering.lock().unwrap().observe(frame));
            let incoming = answers.map(Ok).take_until(ended.boxed()).boxed();
            Frames { outgoing, incoming }
        });
        ready(opened).boxed()
    }

    fn put_snapshot(
        &self,
        member: &Member,
        part: SnapshotPart,
    ) -> BoxFuture<'static, Result<SnapshotAnswer, TransportError>> {
        let parts = self.net.parts.clone();
        let from = self.from;
        let inbox = self.net.inbox(self.from, member.node);
        async move { parts.pass(from, inbox?, part).await }.boxed()
    }
}

/// A node of the net; its disks survive it.
pub(super) struct Peer {
    pub(super) node: NodeId,
    net: Net,
    pub(super) log: PowerLossDisk,
    folder: TempDir,
    config: Config,
    pub(super) groups: Groups,
    pub(super) records: Arc<ReplicaStore>,
}

impl Peer {
    pub(super) fn start(net: &Net, node: u64) -> Self {
        Self::start_with(net, node, Config { log_for_absent_bytes: 0, ..Config::default() })
    }

    pub(super) fn start_with(net: &Net, node: u64, config: Config) -> Self {
        let folder = tempfile::tempdir().unwrap();
        // Checkpoints are made by the tests.
        let config =
            Config { checkpoint_interval_s: 3600, incoming_snapshots: folder.path().join("incoming"), ..config };
        Self::start_on(net, NodeId(node), PowerLossDisk::default(), folder, config)
    }

    fn start_on(net: &Net, node: NodeId, log: PowerLossDisk, folder: TempDir, config: Config) -> Self {
        let raft_log = RaftLog::open(log_config(), Arc::new(log.clone())).unwrap();
        let engine = Engine::Fjall.open(&folder.path().join("records"), 8 << 20).unwrap();
        let groups = Groups::open(
            config.clone(),
            raft_log,
            net.way_of(node),
            Arc::new(Unobserved),
            tokio::runtime::Handle::current(),
        )
        .unwrap();
        net.inboxes.lock().unwrap().insert(node, Arc::new(groups.inbox()));
        let records = Arc::new(ReplicaStore::open(engine).unwrap());
        Self { node, net: net.clone(), log, folder, config, groups, records }
    }

    /// Stops the node and starts it on the same disks.
    pub(super) async fn restart(self) -> Self {
        let Self { node, net, log, folder, config, groups, records } = self;
        let cut = net.cut.borrow().clone();
        net.isolate(node.0);
        net.inboxes.lock().unwrap().remove(&node);
        groups.shutdown().await;
        drop((groups, records));
        // What peers had open is ended by them, a moment later.
        while Engine::Fjall.open(&folder.path().join("records"), 8 << 20).is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        let peer = Self::start_on(&net, node, log, folder, config);
        net.cut.send_replace(cut);
        peer
    }

    pub(super) async fn group(&self, beginning: Beginning) -> Group {
        self.numbered_group(1, beginning).await
    }

    pub(super) async fn numbered_group(&self, number: u32, beginning: Beginning) -> Group {
        self.replica(number, replica_of(self.node), beginning).await
    }

    pub(super) async fn replica(&self, number: u32, replica: ReplicaId, beginning: Beginning) -> Group {
        let group = GroupId(number);
        let standing = Standing::WhenAllowed;
        let spec = GroupSpec { group, replica, beginning, standing, records: self.records.clone() };
        self.groups.create_group(spec).await.unwrap()
    }
}

/// The founders of a group on these nodes; the first stands first.
pub(super) fn founding(nodes: &[u64]) -> Beginning {
    let members = nodes.iter().map(|node| (replica_of(NodeId(*node)), member(NodeId(*node)))).collect();
    Beginning::Founding { members, first: replica_of(NodeId(nodes[0])) }
}

pub(super) fn member(node: NodeId) -> Member {
    Member { node, address: format!("node-{node}"), zone: String::new() }
}

/// Which of them leads, when one does.
pub(super) async fn leader_of(groups: &[Group]) -> usize {
    let watches = groups.iter().map(|group| Box::pin(super::node::leads(group)));
    let (_, index, _) = futures::future::select_all(watches).await;
    index
}
