//! Topology updates with which a node leaves the cluster: its replicas move away, and it is then removed.

use std::collections::BTreeSet;

use baton_model::ids::{NodeId, ShardId};
use baton_model::plural::counted;
use baton_placement::layout::ClusterLayout;
use baton_placement::observed::{ObservedState, is_majority};
use baton_placement::operation::MoveOperation;
use baton_placement::plan::{PlacementPlan, PlanScope, REPLICAS, plan_within};
use baton_ports::errors::ClusterError;
use baton_storage::records::{NodeRestriction, node_deletion, node_restriction_write};

use super::node_lifecycle::nodes_with_verb;
use super::{TopologyUpdate, no_such_node, refused};
use crate::system::topology::Topology;

impl TopologyUpdate {
    /// Starts moving all replicas off the nodes. Refuses if they do not fit elsewhere, or would span fewer failure
    /// zones.
    ///
    /// Returns the moves off the nodes that are in progress, and those of an earlier call by the same caller.
    pub fn decommission(
        &mut self,
        nodes: &BTreeSet<NodeId>,
        by: &str,
        reason: &str,
    ) -> Result<Vec<MoveOperation>, ClusterError> {
        let before = plan_within(&self.layout(), PlanScope::Evacuation);
        for node in nodes {
            let is_repeated = self.topology.restriction(*node) == Some(NodeRestriction::Decommissioning);
            if !is_repeated && !self.topology.was_removed(*node) {
                self.begin_decommissioning(*node, by, reason)?;
            }
        }
        let plan = plan_within(&self.layout(), PlanScope::Evacuation);
        check_evacuation(&before, &plan)?;
        self.start_plan(&plan, by)?;
        let mut moves: Vec<_> = nodes.iter().flat_map(|node| self.moves_off(*node, by)).cloned().collect();
        moves.sort_by_key(|operation| operation.id);
        Ok(moves)
    }

    pub(super) fn begin_decommissioning(&mut self, node: NodeId, by: &str, reason: &str) -> Result<(), ClusterError> {
        self.set_restriction(node, Some(NodeRestriction::Decommissioning), by, reason)?;
        self.cancel_where_possible(|operation| operation.to.node == node).map(drop)
    }

    fn moves_off(&self, node: NodeId, by: &str) -> Vec<&MoveOperation> {
        let leaves =
            |operation: &&MoveOperation| !operation.cancelled && operation.from.is_some_and(|it| it.node == node);
        let moves = self.topology.operations.values().filter(leaves);
        // The restriction of a removed node is gone, so the caller's last moves off it are taken for its
        // decommissioning.
        let last_call =
            || moves.clone().filter(|operation| operation.by == by).map(|operation| operation.begun_at).max();
        let since = self.topology.restrictions.get(&node).map(|record| record.since).or_else(last_call);
        let is_repeated = |operation: &MoveOperation| since.is_some_and(|since| operation.begun_at >= since);
        moves.filter(|operation| !operation.state.is_finished() || is_repeated(operation)).collect()
    }

    /// Starts the moves off decommissioned and removed nodes that have become possible.
    pub(crate) fn continue_evacuation(&mut self, by: &str) -> Result<(), ClusterError> {
        self.start_plan(&plan_within(&self.layout(), PlanScope::Evacuation), by).map(drop)
    }

    /// Returns a decommissioned node to service, and cancels the moves off it that can still be cancelled.
    pub fn recommission(&mut self, node: NodeId, by: &str) -> Result<(), ClusterError> {
        if self.topology.restriction(node) == Some(NodeRestriction::Maintenance) {
            return Err(refused(format!(
                "node {node} is in maintenance and keeps its replicas: run `baton cluster maintenance {node} --off` \
                 to return it to service"
            )));
        }
        // The moves off an active node are somebody else's.
        let was_leaving = self.topology.restriction(node).is_some();
        self.set_restriction(node, None, by, "")?;
        let is_off_node = |operation: &MoveOperation| operation.from.is_some_and(|from| from.node == node);
        self.cancel_where_possible(|operation| was_leaving && is_off_node(operation)).map(drop)
    }

    /// Removes a node that has no replicas left. Succeeds if it is already removed.
    pub fn remove_node(&mut self, node: NodeId) -> Result<(), ClusterError> {
        if !self.topology.was_removed(node) {
            self.topology.check_removal(node, &self.observed)?;
            self.delete_node(node);
        }
        Ok(())
    }

    pub(super) fn delete_node(&mut self, node: NodeId) {
        self.topology.nodes.remove(&node);
        self.topology.restrictions.remove(&node);
        self.topology.placement.lost_since.remove(&node);
        self.topology.placement.pins.retain(|pin| pin.node != node);
        self.writes.extend([node_restriction_write(node, None), node_deletion(node)]);
    }
}

impl Topology {
    /// Checks that no replica, operation or quorum needs a node any more.
    pub(crate) fn check_removal(&self, node: NodeId, observed: &ObservedState) -> Result<(), ClusterError> {
        if !self.nodes.contains_key(&node) {
            return Err(no_such_node(node));
        }
        let is_open = |operation: &&MoveOperation| {
            let leaves = operation.from.is_some_and(|from| from.node == node);
            if operation.state.may_change_membership() {
                leaves || operation.to.node == node
            } else {
                leaves && !operation.state.is_finished() && !observed.unreachable.contains(&node)
            }
        };
        let operations = self.operations.values().filter(is_open).count();
        if operations > 0 {
            let operations = counted(operations, "operation");
            return Err(ClusterError::not_yet(format!("node {node} has {operations} in progress: wait for the end")));
        }
        if let replicas @ 1.. = self.replica_count(node) {
            return Err(refused(format!("node {node} has {}: decommission it instead", counted(replicas, "replica"))));
        }
        for (group, voters) in
            observed.voters.iter().filter(|(group, it)| group.shard().is_none() && it.contains(&node))
        {
            let rest: BTreeSet<NodeId> = voters.iter().copied().filter(|voter| *voter != node).collect();
            let down: BTreeSet<NodeId> = rest.intersection(&observed.unreachable).copied().collect();
            if !is_majority(rest.len() - down.len(), &rest) {
                return Err(ClusterError::not_yet(format!(
                    "{group} would lose quorum without the vote of node {node}, because {} down. Bring back or remove \
                     every node that is down first",
                    nodes_with_verb(&down)
                )));
            }
        }
        Ok(())
    }
}

/// Checks that the evacuation `plan` leaves no more replicas behind than the one `before`, and costs no zone. The
/// replicas of a shard that is being sealed move after its split.
fn check_evacuation(before: &PlacementPlan, plan: &PlacementPlan) -> Result<(), ClusterError> {
    let layout = &plan.after;
    let is_sealing = |shard: &ShardId| layout.splits.get(shard).is_some_and(|split| !split.may_be_cancelled());
    let stuck = plan.stuck.iter().filter(|stuck| !before.stuck.contains(stuck) && !is_sealing(&stuck.0));
    let stuck: Vec<_> = stuck.copied().collect();
    if !stuck.is_empty() {
        return Err(refused(describe_stuck(layout, &stuck)));
    }
    let [zones, left] = [&before.after, layout].map(ClusterLayout::fewest_zones);
    if left < zones {
        let left = counted(left, "failure zone");
        return Err(refused(format!(
            "shards would span {left} instead of {zones}: keep a node in each failure zone, or add one first"
        )));
    }
    Ok(())
}

fn describe_stuck(layout: &ClusterLayout, stuck: &[(ShardId, NodeId)]) -> String {
    let staying = layout.nodes.keys().copied().filter(|node| layout.is_eligible(*node));
    let (down, up): (BTreeSet<_>, BTreeSet<_>) = staying.partition(|node| layout.observed.unreachable.contains(node));
    for (shard, node) in stuck {
        if let Some(full) = up.iter().find(|target| !layout.shards[shard].contains(target)) {
            return format!(
                "node {full} has too little disk space for the replicas of node {node}: free up space, or add a node first"
            );
        }
    }
    let (outage, advice) = match down.len() {
        0 => (String::new(), "Add a node first"),
        _ => (format!(" {} down,", nodes_with_verb(&down)), "Bring all nodes back, or add a node first"),
    };
    format!(
        "{} would have nowhere to go: {} would remain,{outage} and each shard has up to {REPLICAS} replicas. {advice}",
        counted(stuck.len(), "replica"),
        counted(up.len() + down.len(), "node")
    )
}
