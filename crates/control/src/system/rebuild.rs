//! Rebuilds the system group and the suppression list after the majority of their voters is lost. Every node has a copy
//! of both. The one with the latest copy of the system group plans it, because only that one knows all members.
//!
//! 1. The node with the latest copy of the system group [takes it over](baton_consensus::group::takeover). The same
//!    append removes all unreachable nodes, which the others then refuse, and holds all messages.
//! 2. The node with the latest copy of the list takes that over.
//!
//! A group that still has its majority is left alone. Both groups then choose their voters as usual.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::state_machine::generations::GroupId;
use baton_model::format::DataFormat;
use baton_model::ids::{Epoch, NodeId, Seq};
use baton_placement::observed::{ObservedState, RaftGroup};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::suppressions::confirm;
use baton_shard_protocol::entry::{Activate, GroupEntry, RowBatch};
use baton_storage::records::NodeRecord;
use baton_storage::records::rebuilds::SystemRebuildRecord;
use futures::future::try_join_all;

use super::SystemGroup;
use super::audit::AuditedCall;
use super::topology::Topology;

/// How long a node may take to report the end of its log.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// What a rebuild gives up, and which nodes carry it out.
#[derive(Debug, Clone)]
pub struct SystemRebuildPlan {
    /// What the rebuild stores.
    pub record: SystemRebuildRecord,
    /// The node for each [step](SystemGroup::take_over), in order. Empty if no group has lost its majority.
    pub steps: Vec<(RaftGroup, NodeId)>,
}

impl SystemGroup {
    /// Polls all nodes, and returns the one that should plan a rebuild.
    pub async fn rebuild_planner(&self) -> Result<NodeId, ClusterError> {
        self.poll_peers().await;
        self.refresh().await.map_err(ClusterError::unavailable)?;
        let topology = self.topology();
        if let Some(newer) = self.peers.newer_caller(&topology) {
            return Err(ClusterError::refused(format!(
                "node {newer} is running, and joined after the last write that node {} has: ask node {newer} instead. \
                 If node {newer} cannot reach this node, stop node {newer} and try again here, which loses its later writes",
                self.node
            )));
        }
        self.latest_copy(RaftGroup::System, &topology, &self.observed(&topology)).await
    }

    /// Plans a rebuild without starting it, after [`Self::rebuild_planner`]. It continues an earlier one that is not
    /// released yet.
    pub async fn plan_rebuild(&self) -> Result<SystemRebuildPlan, ClusterError> {
        let topology = self.topology();
        let observed = self.observed(&topology);
        let mut record = topology.unreleased_system_rebuild().cloned().unwrap_or_default();
        let mut survivors = BTreeMap::new();
        for (group, complete_at) in [
            (RaftGroup::System, &mut record.system_complete_at),
            (RaftGroup::SuppressionList, &mut record.list_complete_at),
        ] {
            if observed.has_lost_majority(group) {
                let survivor = self.latest_copy(group, &topology, &observed).await?;
                let applied_at = observed.replica(survivor, group).and_then(|replica| replica.applied_at);
                *complete_at = complete_at.or(applied_at).or(topology.nodes.get(&survivor).map(|node| node.joined_at));
                survivors.insert(group, survivor);
            }
        }
        if survivors.is_empty() {
            return Ok(SystemRebuildPlan { record, steps: Vec::new() });
        }
        check_losses(&topology, &observed)?;
        if let Entry::Vacant(system) = survivors.entry(RaftGroup::System) {
            let controller =
                self.leader().ok_or_else(|| ClusterError::unavailable("the system group has no leader"))?;
            system.insert(controller);
        }
        let lost: BTreeSet<NodeId> = observed.unreachable.into_iter().chain(record.lost_nodes).collect();
        record.lost_nodes = lost.into_iter().collect();
        Ok(SystemRebuildPlan { record, steps: survivors.into_iter().collect() })
    }

    /// Returns the reachable node whose log of a group ends last. Every reachable node must respond.
    async fn latest_copy(
        &self,
        group: RaftGroup,
        topology: &Topology,
        observed: &ObservedState,
    ) -> Result<NodeId, ClusterError> {
        let ask = async |node: &NodeRecord| {
            if node.node == self.node {
                return Ok((self.local_group(group)?.last_entry(), node.node));
            }
            let response =
                confirm(&self.local.channels, &node.peer_address, group != RaftGroup::System, RESPONSE_TIMEOUT);
            let response =
                response.await.map_err(|error| ClusterError::unavailable(format!("node {}: {error}", node.node)))?;
            Ok::<_, ClusterError>((response.last_entry.unwrap_or_default(), node.node))
        };
        let reachable = topology.nodes.values().filter(|node| !observed.unreachable.contains(&node.node));
        let copies = try_join_all(reachable.map(ask)).await?;
        Ok(copies
            .into_iter()
            .max_by_key(|(last, node)| (*last, *node == self.node))
            .map_or(self.node, |(_, node)| node))
    }

    /// Carries out one step of a rebuild on this node. Repeating it is safe.
    pub async fn take_over(
        &self,
        group: RaftGroup,
        record: SystemRebuildRecord,
        by: &AuditActor,
    ) -> Result<(), ClusterError> {
        let _one_at_a_time = self.rebuilding.lock().await;
        let replica = self.local_group(group)?;
        let lost = record.lost_nodes.clone();
        let call = AuditedCall::new("rebuild system", by);
        if replica.leads_quorum() {
            let is_system = group == RaftGroup::System;
            return if is_system {
                self.administer(call, |update| update.record_system_rebuild(record)).await
            } else {
                Ok(())
            };
        }
        self.poll_peers().await;
        if !self.observed(&self.topology()).has_lost_majority(group) {
            return Err(ClusterError::not_yet(format!("node {} finds a majority of {group}", self.node)));
        }
        let at = self.clock.now();
        let activate = GroupEntry::Activate(Activate { node: self.node, at, above: Epoch(0) });
        replica.force_commit(&activate).await.map_err(ClusterError::unavailable)?;
        let mut batch = None;
        if group == RaftGroup::System {
            let mut update = self.begin_update().await?;
            update.administer(call, |update| update.record_system_rebuild(record))?;
            update.skip_ids();
            let gate = replica.gate();
            let definitions_version = gate.definitions_version;
            let writes = update.take_rows();
            batch =
                Some(GroupEntry::Batch(RowBatch { epoch: gate.epoch, seq: Seq(1), definitions_version, at, writes }));
        }
        replica.take_over(batch.as_ref(), &lost).await.map_err(ClusterError::unavailable)?;
        tracing::warn!(%group, ?lost, "rebuilt a group from this node's copy");
        self.refresh().await.map_err(ClusterError::unavailable)
    }

    fn local_group(&self, group: RaftGroup) -> Result<GroupHandle, ClusterError> {
        let replica = self.local.groups.group(GroupId(group.number()));
        replica.ok_or_else(|| ClusterError::unavailable(format!("{group} has not started on node {}", self.node)))
    }
}

/// Checks that the unreachable nodes can be removed permanently.
fn check_losses(topology: &Topology, observed: &ObservedState) -> Result<(), ClusterError> {
    if topology.format() < Some(DataFormat::UNATTENDED) {
        return Err(ClusterError::refused("this needs data format 11: bring the nodes back, or restore a backup"));
    }
    let is_lost = |node: &NodeId| observed.unreachable.contains(node);
    let reports = observed.statuses.iter().filter(|(node, _)| !is_lost(node));
    let mut links = reports.flat_map(|(from, status)| status.condition.links.keys().map(move |to| (from, to)));
    if let Some((from, to)) = links.find(|(_, to)| is_lost(to)) {
        return Err(ClusterError::not_yet(format!(
            "node {from} still reaches node {to}: stop it, or repair its links"
        )));
    }
    match topology.shards.values().find(|shard| topology.possible_voters(shard).iter().all(|it| is_lost(&it.node))) {
        Some(shard) => Err(ClusterError::refused(format!(
            "no replica of shard {} is reachable: bring one of its nodes back, or restore a backup",
            shard.shard
        ))),
        None => Ok(()),
    }
}
