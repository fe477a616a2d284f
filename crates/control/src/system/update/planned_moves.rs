//! Topology updates that start the moves which an operator requests, singly or as a plan. A repeated request returns
//! the operations that it has started.

use std::cmp::Reverse;
use std::ops::Range;

use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_placement::layout::ClusterLayout;
use baton_placement::operation::{MoveOperation, OperationId};
use baton_placement::plan::{PlacementPlan, REPLICAS, ReplicaMove};
use baton_ports::errors::ClusterError;
use baton_storage::records::{AppliedPlan, NodeRestriction};

use super::requests::MoveRequest;
use super::splitting::SplitTarget;
use super::{TopologyUpdate, already_started, no_such_node, no_such_shard, refused};

/// How many applied plans are remembered. An older one is refused as outdated.
const APPLIED_PLANS_MAX: usize = 16;

impl TopologyUpdate {
    /// Starts the plan that `version` identifies, and returns the ids of its operations. The plan is validated instead
    /// of recomputed, because the measurements behind it change all the time.
    pub fn apply_plan(
        &mut self,
        version: u64,
        plan: &PlacementPlan,
        by: &str,
    ) -> Result<Range<OperationId>, ClusterError> {
        let ids = |applied: &AppliedPlan| OperationId(applied.after + 1)..OperationId(applied.last + 1);
        if let Some(applied) = self.topology.placement.applied_plans.iter().find(|applied| applied.version == version) {
            return Ok(ids(applied));
        }
        if version != self.topology.plan_version(plan) || !self.is_possible(plan) {
            return Err(ClusterError::PlanOutdated { version });
        }
        plan.moves.iter().try_for_each(|change| self.refuse_while_splitting(change.shard))?;
        let after = self.topology.placement.last_operation;
        self.start_plan(plan, by)?;
        if let Some(split) = plan.split {
            self.request_splits(SplitTarget::Shard(split.shard), by)?;
        }
        let applied = AppliedPlan { version, after, last: self.topology.placement.last_operation };
        let started = ids(&applied);
        if self.topology.format() >= Some(DataFormat::UNATTENDED) && !plan.is_empty() {
            let placement = &mut self.topology.placement;
            // A queued split is not part of the layout, and the same plan must get another version if it is made again.
            placement.version += 1;
            placement.applied_plans.push(applied);
            placement.applied_plans.drain(..placement.applied_plans.len().saturating_sub(APPLIED_PLANS_MAX));
        }
        Ok(started)
    }

    fn is_possible(&self, plan: &PlacementPlan) -> bool {
        let mut layout = self.layout();
        let fits = |change: &ReplicaMove| {
            let fits = layout.observed.may_receive(change.to, change.shard).is_ok();
            layout.observed.reserve(change.to, change.shard);
            fits
        };
        // Check the largest shards first, because each also needs room for its snapshot.
        let mut moves = plan.moves.clone();
        moves.sort_by_cached_key(|change| Reverse(self.observed.shard_bytes(change.shard)));
        moves.iter().all(fits) && plan.leaders.iter().all(|(_, node)| layout.may_lead(*node))
    }

    /// Validates and starts a move that an operator has requested.
    pub fn begin_move(&mut self, request: &MoveRequest) -> Result<MoveOperation, ClusterError> {
        let MoveRequest { shard, from, to, by, .. } = request;
        let replicas = self.topology.planned_replicas(*shard);
        let brings_replica = |operation: &&MoveOperation| operation.to.node == *to && replicas.contains(&operation.to);
        match self.topology.operations.values().find(brings_replica) {
            Some(earlier) if earlier.from.map(|from| from.node) == *from => return Ok(earlier.clone()),
            Some(other) if !other.state.is_finished() => {
                return Err(already_started(format!(
                    "operation {} is already moving a replica of shard {shard} to node {to}",
                    other.id
                )));
            }
            _ => {}
        }
        self.check_move(request, &self.layout())?;
        self.begin_operation(ReplicaMove { shard: *shard, from: *from, to: *to }, by)
    }

    fn check_move(&self, request: &MoveRequest, layout: &ClusterLayout) -> Result<(), ClusterError> {
        let MoveRequest { shard, from, to, is_forced, .. } = request;
        let nodes = layout.shards.get(shard).ok_or_else(|| no_such_shard(*shard))?;
        let target = layout.nodes.get(to).ok_or_else(|| no_such_node(*to))?;
        self.refuse_while_splitting(*shard)?;
        if nodes.contains(to) {
            return Err(refused(format!("node {to} already has a replica of shard {shard}")));
        }
        if !target.takes_replicas {
            return Err(refused(format!("node {to} is being decommissioned: recommission it first")));
        }
        layout.observed.may_receive(*to, *shard).map_err(ClusterError::refused)?;
        match from {
            Some(from) if nodes.contains(from) => {}
            Some(from) if !layout.nodes.contains_key(from) => return Err(no_such_node(*from)),
            Some(from) => {
                let names = nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                return Err(refused(format!("node {from} has no replica of shard {shard} (replica nodes: {names})")));
            }
            None if nodes.len() >= REPLICAS => {
                return Err(refused(format!("shard {shard} has {} replicas: specify which one to move", nodes.len())));
            }
            None => {}
        }
        let planned: Vec<NodeId> = nodes.iter().copied().filter(|node| Some(*node) != *from).chain([*to]).collect();
        if self.topology.restriction(*to) == Some(NodeRestriction::Maintenance)
            && let Some(other) = self.other_in_maintenance(&planned, *to)
        {
            return Err(refused(format!(
                "shard {shard} would lose quorum, because nodes {other} and {to} are both in maintenance: end one first"
            )));
        }
        if !is_forced && layout.wastes_zone(nodes, &planned) {
            return Err(refused(format!(
                "shard {shard} would have two replicas in failure zone `{}`, and stop with that zone: choose a node in \
                 another zone, or force the move",
                target.zone
            )));
        }
        Ok(())
    }
}
