//! Collects the [observed state](ObservedState): nodes ask each other for their status every second.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::groups::RaftGroups;
use baton_consensus::state_machine::generations::GroupId;
use baton_model::ids::NodeId;
use baton_placement::observed::{NodeStatus, ObservedState, RaftGroup, ReplicaStatus};
use baton_rpc::peer::PeerChannels;
use baton_rpc::peer::clock::{PeerReport, read_clock};
use baton_storage::log::disk_guard::DiskSpace;
use baton_storage::records::{NodeRecord, NodeRestriction};
use futures::future::join_all;
use tokio::sync::watch;

use super::SystemGroup;
use super::topology::Topology;
use crate::load::LoadMeters;
use crate::peer_watch::PeerWatch;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// How long a peer may take, including the connection that may have to be opened.
const RESPONSE_MAX: Duration = Duration::from_secs(1);

/// The parts of this node with which it observes itself and reaches others.
#[derive(Clone)]
pub struct LocalNode {
    /// Its replicas.
    pub groups: RaftGroups,
    /// Its connections.
    pub channels: PeerChannels,
    /// Its free disk space.
    pub disk: watch::Receiver<DiskSpace>,
    /// The space that must stay free.
    pub free_min_bytes: u64,
    /// The load of its shards.
    pub loads: Arc<LoadMeters>,
}

impl SystemGroup {
    /// The parts of this node.
    pub fn local(&self) -> &LocalNode {
        &self.local
    }

    /// What is known of the other nodes.
    pub fn peers(&self) -> &Arc<PeerWatch> {
        &self.peers
    }

    /// This node's status at this moment.
    pub fn own_status(&self) -> NodeStatus {
        let spare_bytes = match *self.local.disk.borrow() {
            DiskSpace::Enough { free_bytes } => free_bytes.saturating_sub(self.local.free_min_bytes),
            DiskSpace::Low { .. } => 0,
        };
        let replica = |group: GroupHandle| {
            let gate = group.gate();
            let load = RaftGroup::from_number(group.id().0)
                .shard()
                .map(|shard| self.local.loads.read(shard))
                .unwrap_or_default();
            let status = ReplicaStatus {
                // A follower's lag reaches a whole heartbeat interval, however long that is configured to be.
                lag: group.lag().map(|lag| lag.saturating_sub(group.election_timeout())),
                leads: group.leads_quorum(),
                bytes: group.disk_bytes(),
                load: load.average.as_micros().try_into().unwrap_or(u64::MAX),
                applied_at: (gate.epoch.0 > 0).then_some(gate.at),
            };
            (RaftGroup::from_number(group.id().0), status)
        };
        let fences = self.topology().rebuilds.values().map(|rebuild| (rebuild.shard, rebuild.replica)).collect();
        NodeStatus { spare_bytes, replicas: self.local.groups.all().into_iter().map(replica).collect(), fences }
    }

    /// The state of all nodes, by their latest reports.
    pub fn observed(&self, topology: &Topology) -> ObservedState {
        let mut statuses = self.peers.statuses();
        statuses.insert(self.node, self.own_status());
        let voters_of = |name: RaftGroup| {
            let members = self.local.groups.group(GroupId(name.number()))?.members();
            Some((name, members.voters.iter().filter_map(|voter| Some(members.all.get(voter)?.node)).collect()))
        };
        let voters = [RaftGroup::System, RaftGroup::SuppressionList].into_iter().filter_map(voters_of).collect();
        topology.complete(ObservedState {
            unreachable: self.unreachable(topology),
            statuses,
            voters,
            ..ObservedState::default()
        })
    }

    /// For clusters whose clocks are not compared. Otherwise the comparison polls.
    pub async fn keep_polling_peers(self: Arc<Self>) {
        loop {
            self.poll_peers().await;
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Asks all nodes for their status now.
    pub async fn poll_peers(&self) {
        let topology = self.topology();
        self.peers.forget_gone(&topology);
        join_all(topology.current_nodes().filter(|node| node.node != self.node).map(|node| self.poll(node))).await;
    }

    /// Asks one node for its clock and status, and remembers the outcome.
    pub async fn poll(&self, node: &NodeRecord) -> Option<PeerReport> {
        match read_clock(&self.local.channels, node.node, &node.peer_address, RESPONSE_MAX).await {
            Ok(mut response) => {
                if response.removed {
                    self.note_removed();
                }
                // A node that returns leads no shard before it has heard a majority, so its old replicas are fenced in time.
                for (shard, first) in response.status.iter().flat_map(|status| &status.fences) {
                    self.local.groups.fence(GroupId(RaftGroup::Shard(*shard).number()), *first);
                }
                self.peers.set_status(node.node, response.status.take());
                self.peers.answered(node.node, None, response.cannot_reach_caller);
                Some(response)
            }
            Err(error) => {
                if error.removed {
                    self.note_removed();
                }
                if let Some(occupant) = error.responding_node {
                    self.note_occupant(&node.peer_address, occupant).await;
                }
                self.peers.missed(node.node, &error);
                None
            }
        }
    }

    /// The leader goes by its heartbeats, which are more recent than a poll and do not miss a node that is merely slow.
    fn unreachable(&self, topology: &Topology) -> BTreeSet<NodeId> {
        if self.led().is_some() {
            return self.away(topology);
        }
        let is_silent = |node: &&NodeRecord| {
            topology.replacement_of(node).is_some() || self.peers.of(node.node).is_some_and(|peer| peer.away.is_some())
        };
        topology.nodes.values().filter(is_silent).map(|node| node.node).collect()
    }
}

impl Topology {
    /// Adds what is stored: the voters of shards, and the nodes in maintenance.
    pub(super) fn complete(&self, mut observed: ObservedState) -> ObservedState {
        for shard in self.shards.values() {
            observed
                .voters
                .insert(RaftGroup::Shard(shard.shard), shard.replicas.iter().map(|placed| placed.node).collect());
        }
        let in_maintenance = self.duties.values().filter(|record| record.duty == NodeRestriction::Maintenance);
        ObservedState { in_maintenance: in_maintenance.map(|record| record.node).collect(), ..observed }
    }
}
