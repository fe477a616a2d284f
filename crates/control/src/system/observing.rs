//! Collects the [observed state](ObservedState) of the cluster: each node's reachability, free disk space and replicas.
//! Nodes poll each other for it every second.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::groups::RaftGroups;
use baton_consensus::state_machine::generations::GroupId;
use baton_model::ids::NodeId;
use baton_placement::fitness::{Fitness, NodeCondition};
use baton_placement::observed::{NodeStatus, ObservedState, RaftGroup, ReplicaStatus};
use baton_rpc::peer::PeerChannels;
use baton_rpc::peer::clock::{PeerReport, read_clock};
use baton_storage::log::disk_guard::DiskSpace;
use baton_storage::records::{NodeRecord, NodeRestriction};
use futures::future::join_all;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use super::SystemGroup;
use super::topology::Topology;
use crate::load::LoadMeters;
use crate::peer_watch::PeerWatch;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long a peer may take, including the connection that may have to be opened.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The handles that this node needs to report its own status and to poll its peers.
#[derive(Clone)]
pub struct LocalNode {
    /// Its replicas.
    pub groups: RaftGroups,
    /// Its connections.
    pub channels: PeerChannels,
    /// The threads of Raft. Polls run there, so that their round trips do not include the wait behind API calls.
    pub raft_threads: Handle,
    /// The connections for polls, which those threads drive.
    pub poll_channels: PeerChannels,
    /// Its fitness to lead, and the measurements behind it.
    pub fitness: watch::Receiver<(Fitness, NodeCondition)>,
    /// Its free disk space.
    pub disk: watch::Receiver<DiskSpace>,
    /// The space that must stay free.
    pub free_min_bytes: u64,
    /// The load of its shards.
    pub loads: Arc<LoadMeters>,
}

impl SystemGroup {
    /// Returns this node's handles.
    pub fn local(&self) -> &LocalNode {
        &self.local
    }

    /// Returns the tracker of the peers' reachability and status.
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
            let load =
                RaftGroup::from_number(group.id().0).shard().map_or_default(|shard| self.local.loads.read(shard));
            let status = ReplicaStatus {
                // Discount the lag that even a healthy follower has, which can reach a whole heartbeat interval.
                lag: group.lag().map(|lag| lag.saturating_sub(group.election_timeout())),
                leads: group.leads_quorum(),
                bytes: group.disk_bytes(),
                load: load.average.as_micros().try_into().unwrap_or(u64::MAX),
                applied_at: (gate.epoch.0 > 0).then_some(gate.at),
            };
            (RaftGroup::from_number(group.id().0), status)
        };
        let fences = self.topology().rebuilds.values().map(|rebuild| (rebuild.shard, rebuild.replica)).collect();
        let (fitness, condition) = self.local.fitness.borrow().clone();
        let replicas = self.local.groups.all().into_iter().map(replica).collect();
        NodeStatus { spare_bytes, replicas, fences, fitness, condition }
    }

    /// The state of all nodes, by their latest reports.
    pub fn observed(&self, topology: &Topology) -> ObservedState {
        let mut statuses = self.peers.statuses();
        statuses.insert(self.node, self.own_status());
        topology.complete_observed(ObservedState {
            unreachable: self.unreachable(topology),
            statuses,
            voters: self.voters(),
            ..ObservedState::default()
        })
    }

    /// The nodes that vote in the system group and in the suppression list, according to the local replicas.
    pub fn voters(&self) -> BTreeMap<RaftGroup, BTreeSet<NodeId>> {
        let voters_of = |name: RaftGroup| {
            let members = self.local.groups.group(GroupId(name.number()))?.members();
            Some((name, members.voters.iter().filter_map(|voter| Some(members.all.get(voter)?.node)).collect()))
        };
        [RaftGroup::System, RaftGroup::SuppressionList].into_iter().filter_map(voters_of).collect()
    }

    /// Returns the members that have a replica of a shard or a vote, or all members until the shards exist.
    pub fn active_nodes(&self, topology: &Topology) -> BTreeSet<NodeId> {
        let placed = topology.shards.values().flat_map(|shard| &shard.replicas).map(|placed| placed.node);
        let needed: BTreeSet<_> = placed.chain(self.voters().into_values().flatten()).collect();
        let members = topology.current_nodes().map(|node| node.node);
        members.filter(|node| topology.shards.is_empty() || needed.contains(node)).collect()
    }

    /// Polls the peers periodically. Only needed if clocks are not compared, because the comparison also polls.
    pub async fn run_peer_polling(self: Arc<Self>) {
        loop {
            self.poll_peers().await;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Asks all nodes for their status now.
    pub async fn poll_peers(&self) {
        let topology = self.topology();
        self.peers.follow_members(&topology, &self.active_nodes(&topology));
        join_all(topology.current_nodes().filter(|node| node.node != self.node).map(|node| self.poll(node))).await;
    }

    /// Requests one node's clock and status, and records the outcome. Returns `None` if the request fails.
    pub async fn poll(&self, node: &NodeRecord) -> Option<PeerReport> {
        let channels = self.local.poll_channels.clone();
        let peer = node.clone();
        let polling = self.local.raft_threads.spawn(async move {
            let began = Instant::now();
            // The response to a clock request also carries the node's status.
            let result = read_clock(&channels, peer.node, &peer.peer_address, RESPONSE_TIMEOUT).await;
            (result, began.elapsed())
        });
        let (result, round_trip) = polling.await.ok()?;
        match result {
            Ok(mut response) => {
                if response.removed {
                    self.mark_removed();
                }
                // Fence off (disable) local replicas that predate a rebuild of their shard. This happens in time,
                // because a returning node leads no shard until a majority has responded to it.
                for (shard, first) in response.status.iter().flat_map(|status| &status.fences) {
                    self.local.groups.fence(GroupId(RaftGroup::Shard(*shard).number()), *first);
                }
                self.peers.set_status(node.node, response.status.take());
                self.peers.record_response(node.node, round_trip, response.cannot_reach_caller);
                Some(response)
            }
            Err(error) => {
                if error.removed {
                    self.mark_removed();
                }
                if let Some(occupant) = error.responding_node {
                    self.record_occupant(&node.peer_address, occupant).await;
                }
                self.peers.record_failure(node.node, &error);
                None
            }
        }
    }

    /// Returns the unreachable nodes. The leader uses its Raft heartbeats, which are more recent than a poll and do not
    /// count a node that is merely slow.
    fn unreachable(&self, topology: &Topology) -> BTreeSet<NodeId> {
        if self.leader_term().is_some() {
            return self.silent_nodes(topology);
        }
        let is_silent = |node: &&NodeRecord| {
            topology.replacement_of(node).is_some()
                || self.peers.get(node.node).is_some_and(|peer| peer.outage.is_some())
        };
        topology.nodes.values().filter(is_silent).map(|node| node.node).collect()
    }
}

impl Topology {
    /// Adds the stored facts to `observed`: the voters of each shard, and the nodes in maintenance. A voter whose node
    /// was removed counts as unreachable.
    pub(super) fn complete_observed(&self, mut observed: ObservedState) -> ObservedState {
        for shard in self.shards.values() {
            observed
                .voters
                .insert(RaftGroup::Shard(shard.shard), shard.replicas.iter().map(|placed| placed.node).collect());
        }
        for operation in self.operations.values().filter(|operation| operation.state.is_changing_voters()) {
            let group = RaftGroup::Shard(operation.shard);
            let stays = |node: &NodeId| operation.from.is_none_or(|from| from.node != *node);
            let staying = observed.voters.get(&group).into_iter().flatten().copied().filter(stays);
            observed.next_voters.insert(group, staying.chain([operation.to.node]).collect());
        }
        let voters = observed.voters.values().chain(observed.next_voters.values()).flatten();
        observed.unreachable.extend(voters.filter(|node| self.was_removed(**node)));
        let in_maintenance =
            self.restrictions.values().filter(|record| record.restriction == NodeRestriction::Maintenance);
        ObservedState { in_maintenance: in_maintenance.map(|record| record.node).collect(), ..observed }
    }
}
