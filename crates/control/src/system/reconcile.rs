//! Reconciles the system group (the Raft group for cluster-wide state) with the stored list of nodes. It adds each
//! node's replica, chooses the voters, and creates the shards and the suppression list once all expected nodes have
//! joined.
//!
//! Each round compares the actual state with the stored one and takes the next step, so a new leader continues where
//! the old one stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::type_config::MemberLocation;
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::layout::ClusterLayout;
use baton_placement::loss::MAINTENANCE_FACTOR;
use baton_placement::operation::LAG_ENTRIES_MAX;
use baton_placement::plan::plan;
use baton_placement::voters::{ReplicaRole, VoterCandidate, next_voters};
use baton_storage::records::suppression_list::{ListGroup, group_write};
use baton_storage::records::{
    NodeRecord, NodeRestriction, PlacedReplica, ShardRecord, cluster_write, opt_outs, shard_write,
};

use super::topology::Topology;
use super::{GroupWriteError, SystemGroup};

const RECONCILE_INTERVAL: Duration = Duration::from_millis(200);

/// Why a round failed. The next round retries.
#[derive(Debug, thiserror::Error)]
enum ReconcileError {
    #[error(transparent)]
    Members(#[from] baton_consensus::group::membership::MembershipChangeError),
    #[error(transparent)]
    Write(#[from] GroupWriteError),
    #[error(transparent)]
    Rows(#[from] super::SystemReadError),
}

impl SystemGroup {
    /// Reconciles periodically. Must run on the leader.
    pub async fn reconcile(self: Arc<Self>) {
        loop {
            if let Err(error) = self.reconcile_once().await {
                tracing::debug!(%error, "failed to reconcile the system group; will retry");
            }
            tokio::time::sleep(RECONCILE_INTERVAL).await;
        }
    }

    async fn reconcile_once(&self) -> Result<(), ReconcileError> {
        let topology = self.topology();
        let members = self.group().members();
        for node in topology.nodes.values() {
            let member = raft_member(node);
            if members.all.get(&node.system_replica) != Some(&member) {
                self.group().add_learner(node.system_replica, member).await?;
            }
        }
        if members.joint {
            // Finish a joint consensus that an earlier leader began. Until then, commits need both sets of voters.
            return Ok(self.group().finish_joint_consensus().await?);
        }
        let is_known = |replica: &ReplicaId| topology.nodes.values().any(|node| node.system_replica == *replica);
        if let Some(removed) = members.all.keys().find(|replica| !topology.nodes.is_empty() && !is_known(replica)) {
            return self.remove_replica(*removed, members.voters).await;
        }
        if let Some(voters) = next_voters(&self.voter_candidates(&topology, &members.voters)) {
            tracing::info!(before = ?members.voters, now = ?voters, "changing the voters of the system group");
            self.group().change_voters(voters).await?;
        }
        let Some(cluster) = &topology.cluster else { return Ok(()) };
        if topology.shards.is_empty() && topology.current_nodes().count() >= cluster.nodes_wanted as usize {
            self.place_shards().await?;
            self.refresh().await?;
        }
        let topology = self.topology();
        if topology.list_group.is_none() && !topology.shards.is_empty() {
            self.create_suppression_list().await?;
        }
        Ok(())
    }

    /// Records the initial members of the suppression list's Raft group. All nodes start as voters, because each has
    /// just joined or reported its data format, and so is known to be up.
    async fn create_suppression_list(&self) -> Result<(), ReconcileError> {
        let mut writer = self.writer().await?;
        let topology = self.read_topology().await?;
        if topology.list_group.is_none() {
            // This check stays valid, because no more opt-outs are written to the system group.
            let lacks_opt_outs = !self.read(|records| opt_outs(records, None, 1)).await?.is_empty();
            let initial_voters = topology.current_nodes().cloned().collect();
            let group = ListGroup { initial_voters, first: self.group().replica_id(), lacks_opt_outs };
            writer.write(vec![group_write(&group)], writer.version()).await?;
        }
        Ok(())
    }

    /// Demotes the replica of a removed node to a learner, and then removes it from the group.
    async fn remove_replica(&self, replica: ReplicaId, mut voters: BTreeSet<ReplicaId>) -> Result<(), ReconcileError> {
        if voters.remove(&replica) {
            self.group().change_voters(voters).await?;
        }
        Ok(self.group().remove_learner(replica).await?)
    }

    /// Returns whether a voter's vote would pass to another node if it were in maintenance.
    pub fn can_pass_vote(&self, node: NodeId) -> bool {
        let topology = self.topology();
        let Some(replica) = topology.nodes.get(&node).map(|record| record.system_replica) else { return false };
        let mut candidates = self.voter_candidates(&topology, &self.group().members().voters);
        let Some(voter) = candidates.iter_mut().find(|it| it.replica == replica && it.role >= ReplicaRole::Leader)
        else {
            return false;
        };
        voter.role = ReplicaRole::AbsentVoter;
        next_voters(&candidates).is_some_and(|voters| !voters.contains(&replica))
    }

    /// Returns the `voters`, and the learners that may become one.
    fn voter_candidates<'t>(&self, topology: &'t Topology, voters: &BTreeSet<ReplicaId>) -> Vec<VoterCandidate<'t>> {
        let silence = self.silence(topology);
        let unreachable = self.silent_nodes(topology);
        let replicas = topology.layout().replica_counts();
        let candidates = topology.nodes.values().filter_map(|node| {
            let replica = node.system_replica;
            let restriction = topology.restriction(node.node);
            let in_maintenance = restriction == Some(NodeRestriction::Maintenance);
            let is_decommissioning = restriction == Some(NodeRestriction::Decommissioning);
            let is_unreachable = unreachable.contains(&node.node);
            let lost_after = topology.balancer.patience() * if in_maintenance { MAINTENANCE_FACTOR } else { 1 };
            let is_lost = silence.get(&node.node).is_some_and(|silence| *silence >= lost_after);
            let role = match voters.contains(&replica) {
                true if node.node == self.node() => ReplicaRole::Leader,
                true if is_lost || (is_decommissioning && is_unreachable) => ReplicaRole::LostVoter,
                true if is_unreachable || in_maintenance => ReplicaRole::AbsentVoter,
                true if is_decommissioning => ReplicaRole::LeavingVoter,
                true => ReplicaRole::Voter,
                false if is_unreachable || restriction.is_some() => return None,
                false if is_caught_up(self.group(), replica) && self.peers.is_reached_by(node.node) => {
                    ReplicaRole::Learner
                }
                false => ReplicaRole::LaggingLearner,
            };
            Some(VoterCandidate { replica, zone: &node.zone, role, has_shards: replicas[&node.node] > 0 })
        });
        candidates.collect()
    }

    async fn place_shards(&self) -> Result<(), ReconcileError> {
        let mut writer = self.writer().await?;
        let topology = self.read_topology().await?;
        let Some(mut cluster) = topology.cluster.clone().filter(|_| topology.shards.is_empty()) else { return Ok(()) };
        let unplaced = (0..cluster.shard_count).map(|shard| (ShardId(shard), Vec::new())).collect();
        let replaced = topology.nodes.values().filter(|node| topology.replacement_of(node).is_some());
        let layout = topology.layout().without(&replaced.map(|node| node.node).collect());
        let placed = plan(&ClusterLayout { shards: unplaced, ..layout }).after;
        let mut replica_on = |node| {
            cluster.next_replica += 1;
            PlacedReplica { replica: ReplicaId(cluster.next_replica - 1), node }
        };
        let shards = placed.shards.into_iter();
        let shards = shards
            .map(|(shard, nodes)| ShardRecord { shard, replicas: nodes.into_iter().map(&mut replica_on).collect() });
        let shards: Vec<ShardRecord> = shards.collect();
        let mut writes = vec![cluster_write(&cluster)];
        writes.extend(shards.iter().map(shard_write));
        let version = writer.version();
        writer.write(writes, version).await?;
        tracing::info!(shards = shards.len(), nodes = topology.nodes.len(), "assigned the shards to nodes");
        Ok(())
    }
}

/// Returns the Raft match index of each member that responds to this leader. A dead member is left out, because its
/// index stays close while little is written, and must not qualify it as a voter.
pub fn responsive_match_indices(group: &GroupHandle) -> BTreeMap<ReplicaId, u64> {
    let silence = group.time_since_contact();
    let allowed = group.election_timeout();
    let is_responsive = |replica: &ReplicaId| {
        *replica == group.replica_id()
            || silence.get(replica).copied().flatten().is_some_and(|silence| silence < allowed)
    };
    let matched = group.matched().into_iter().filter(|(replica, _)| is_responsive(replica));
    matched.filter_map(|(replica, matched)| Some((replica, matched?))).collect()
}

/// Returns whether a replica may become a voter in a group that this node leads: it responds, and is close enough to
/// catch up during its promotion.
pub(crate) fn is_caught_up(group: &GroupHandle, replica: ReplicaId) -> bool {
    responsive_match_indices(group)
        .get(&replica)
        .is_some_and(|matched| Some(matched + LAG_ENTRIES_MAX) >= group.status().last_log_index)
}

/// Converts a node's record to a member of a Raft group.
pub fn raft_member(node: &NodeRecord) -> MemberLocation {
    MemberLocation { node: node.node, address: node.peer_address.clone(), zone: node.zone.clone() }
}
