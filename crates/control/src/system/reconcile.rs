//! The leader of the system group reconciles it with its rows: every node's replica is in the group, the right ones vote, and the
//! shards are placed once all wanted nodes are there.
//!
//! Each round compares what is with what the rows say and takes the next step, so that a new leader continues where the old
//! one stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::type_config::MemberLocation;
use baton_model::format::DataFormat;
use baton_model::ids::{ReplicaId, ShardId};
use baton_placement::layout::Layout;
use baton_placement::operation::LAG_MAX;
use baton_placement::plan::plan;
use baton_placement::voters::{Candidate, Part, next_voters};
use baton_storage::records::suppression_list::{ListGroup, group_write};
use baton_storage::records::{
    NodeRecord, NodeRestriction, PlacedReplica, ShardRecord, cluster_write, opt_outs, shard_write,
};

use super::topology::Topology;
use super::{SystemGroup, WriteError};

/// Between two rounds.
const ROUND_EVERY: Duration = Duration::from_millis(200);

/// Why a round did not take its step. The next one tries again.
#[derive(Debug, thiserror::Error)]
enum ReconcileError {
    #[error(transparent)]
    Members(#[from] baton_consensus::group::membership::MembershipChangeError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error(transparent)]
    Rows(#[from] super::SystemRowsError),
}

impl SystemGroup {
    /// Runs on the leader.
    pub async fn reconcile(self: Arc<Self>) {
        loop {
            if let Err(error) = self.reconcile_once().await {
                tracing::debug!(%error, "failed to reconcile the system group; will retry");
            }
            tokio::time::sleep(ROUND_EVERY).await;
        }
    }

    async fn reconcile_once(&self) -> Result<(), ReconcileError> {
        let topology = self.topology();
        let members = self.group().members();
        for node in topology.nodes.values() {
            let member = member_of(node);
            if members.all.get(&node.system_replica) != Some(&member) {
                self.group().add_learner(node.system_replica, member).await?;
            }
        }
        if members.joint {
            // The leader that began it died half way. Both sets of voters decide until it is over.
            return Ok(self.group().change_voters(members.voters).await?);
        }
        let is_known = |replica: &ReplicaId| topology.nodes.values().any(|node| node.system_replica == *replica);
        if let Some(gone) = members.all.keys().find(|replica| !topology.nodes.is_empty() && !is_known(replica)) {
            return self.let_go(*gone, members.voters).await;
        }
        if let Some(voters) = self.next_voters(&topology, &members.voters) {
            tracing::info!(before = ?members.voters, now = ?voters, "changing the voters of the system group");
            self.group().change_voters(voters).await?;
        }
        let Some(cluster) = &topology.cluster else { return Ok(()) };
        if topology.shards.is_empty() && topology.current_nodes().count() >= cluster.nodes_wanted as usize {
            self.place_shards().await?;
            self.refresh().await?;
        }
        let topology = self.topology();
        if topology.list_group.is_none()
            && !topology.shards.is_empty()
            && topology.format() >= Some(DataFormat::SUPPRESSION_LIST)
        {
            self.found_suppression_list().await?;
        }
        Ok(())
    }

    /// All nodes vote at first: each has just joined, or just said which format it reads.
    async fn found_suppression_list(&self) -> Result<(), ReconcileError> {
        let mut writer = self.writer().await?;
        let topology = self.read_topology().await?;
        if topology.list_group.is_none() {
            // None is written after this: the format has changed.
            let lacks_opt_outs = !self.read(|records| opt_outs(records, None, 1)).await?.is_empty();
            let founders = topology.current_nodes().cloned().collect();
            let group = ListGroup { founders, first: self.group().replica_id(), lacks_opt_outs };
            writer.write(vec![group_write(&group)], writer.version()).await?;
        }
        Ok(())
    }

    /// A node was removed: its replica votes no more, and then leaves.
    async fn let_go(&self, replica: ReplicaId, mut voters: BTreeSet<ReplicaId>) -> Result<(), ReconcileError> {
        if voters.remove(&replica) {
            self.group().change_voters(voters).await?;
        }
        Ok(self.group().remove_learner(replica).await?)
    }

    /// The next voters, if they are to change.
    fn next_voters(&self, topology: &Topology, voters: &BTreeSet<ReplicaId>) -> Option<BTreeSet<ReplicaId>> {
        let silence = self.silence(topology);
        let away = self.away(topology);
        let layout = topology.layout();
        let patience = Duration::from_millis(topology.balancer.patience_ms.into());
        let replicas = layout.replicas();
        let candidates = topology.nodes.values().map(|node| {
            let replica = node.system_replica;
            let is_lost = silence.get(&node.node).is_some_and(|silence| *silence >= patience);
            let duty = topology.duties.get(&node.node).map(|record| record.duty);
            let leaves = duty == Some(NodeRestriction::Decommissioning);
            let is_away = away.contains(&node.node);
            let part = match voters.contains(&replica) {
                true if node.node == self.node() => Part::Leader,
                // A node in maintenance is expected back.
                true if duty == Some(NodeRestriction::Maintenance) => Part::Voter,
                true if is_lost || (leaves && is_away) => Part::LostVoter,
                true if is_away => Part::AbsentVoter,
                true if leaves => Part::LeavingVoter,
                true => Part::Voter,
                false if !leaves && caught_up(self.group(), replica) && self.peers.is_reached_by(node.node) => {
                    Part::Learner
                }
                false => Part::LaggingLearner,
            };
            Candidate { replica, zone: &node.zone, part, has_shards: replicas[&node.node] > 0 }
        });
        next_voters(&candidates.collect::<Vec<_>>())
    }

    async fn place_shards(&self) -> Result<(), ReconcileError> {
        let mut writer = self.writer().await?;
        let topology = self.read_topology().await?;
        let Some(mut cluster) = topology.cluster.clone().filter(|_| topology.shards.is_empty()) else { return Ok(()) };
        let unplaced = (0..cluster.shard_count).map(|shard| (ShardId(shard), Vec::new())).collect();
        let replaced = topology.nodes.values().filter(|node| topology.replacement_of(node).is_some());
        let layout = topology.layout().without(&replaced.map(|node| node.node).collect());
        let placed = plan(&Layout { shards: unplaced, ..layout }).after;
        let mut place = |node| {
            cluster.next_replica += 1;
            PlacedReplica { replica: ReplicaId(cluster.next_replica - 1), node }
        };
        let shards = placed.shards.into_iter();
        let shards =
            shards.map(|(shard, nodes)| ShardRecord { shard, replicas: nodes.into_iter().map(&mut place).collect() });
        let shards: Vec<ShardRecord> = shards.collect();
        let mut writes = vec![cluster_write(&cluster)];
        writes.extend(shards.iter().map(shard_write));
        let version = writer.version();
        writer.write(writes, version).await?;
        tracing::info!(shards = shards.len(), nodes = topology.nodes.len(), "assigned the shards to nodes");
        Ok(())
    }
}

/// How far the log of each member agrees with this leader's, of those that answer. The position of a dead one stays close for as long as
/// little is written, and must not earn it a vote.
pub fn answering(group: &GroupHandle) -> BTreeMap<ReplicaId, u64> {
    let silence = group.time_since_contact();
    let allowed = group.election_timeout();
    let answers = |replica: &ReplicaId| {
        *replica == group.replica_id()
            || silence.get(replica).copied().flatten().is_some_and(|silence| silence < allowed)
    };
    let matched = group.matched().into_iter().filter(|(replica, _)| answers(replica));
    matched.filter_map(|(replica, matched)| Some((replica, matched?))).collect()
}

/// Whether a replica may get a vote in a group that this node leads: it answers, and catches up while its vote is being added.
pub(crate) fn caught_up(group: &GroupHandle, replica: ReplicaId) -> bool {
    answering(group).get(&replica).is_some_and(|matched| Some(matched + LAG_MAX) >= group.status().last_log_index)
}

/// A node as a member of groups.
pub fn member_of(node: &NodeRecord) -> MemberLocation {
    MemberLocation { node: node.node, address: node.peer_address.clone(), zone: node.zone.clone() }
}
