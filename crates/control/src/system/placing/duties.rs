//! What nodes are there for. Nothing that is asked for here may cost a quorum.

use std::collections::BTreeSet;

use baton_model::ids::{NodeId, ShardId};
use baton_model::plural::counted;
use baton_placement::observed::{QuorumAtRisk, RaftGroup, is_majority};
use baton_placement::operation::{Operation, State};
use baton_placement::plan::{REPLICAS, leaders_instead, plan};
use baton_ports::errors::ClusterError;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_storage::records::{
    NodeRestriction, NodeRestrictionRecord, node_deletion, node_restriction_write, node_write,
};

use super::requests::Drained;
use super::{Placing, refused};
use crate::system::seats::fewest_zones;

impl Placing {
    /// Has a node lead nothing, so that it can be stopped for a while, unless too many others are away.
    pub fn begin_maintenance(&mut self, node: NodeId, by: &str, reason: &str) -> Result<(), ClusterError> {
        if self.duty(node) == Some(NodeRestriction::Decommissioning) {
            return Err(refused(format!("node {node} is being decommissioned, so it already leads no shards")));
        }
        let observed = self.topology.complete(self.observed.clone());
        observed.may_stop(node).map_err(|risk| refused(describe(node, &risk)))?;
        self.set_duty(node, Some(NodeRestriction::Maintenance), by, reason)
    }

    /// Lets a node lead again. If it came back with a new disk, its replacement has ended the maintenance already.
    pub fn end_maintenance(&mut self, node: NodeId) -> Result<(), ClusterError> {
        if self.topology.was_removed(node) || self.is_being_replaced(node) {
            return Ok(());
        }
        if self.duty(node) == Some(NodeRestriction::Decommissioning) {
            return Err(refused(format!(
                "node {node} is being decommissioned, not in maintenance: run `baton cluster recommission {node}` to \
                 return it to service"
            )));
        }
        self.set_duty(node, None, "", "")
    }

    pub(super) fn duty(&self, node: NodeId) -> Option<NodeRestriction> {
        self.topology.duties.get(&node).map(|record| record.duty)
    }

    /// Keeps a node from something, or from nothing any more.
    pub(super) fn set_duty(
        &mut self,
        node: NodeId,
        duty: Option<NodeRestriction>,
        by: &str,
        reason: &str,
    ) -> Result<(), ClusterError> {
        if !self.topology.nodes.contains_key(&node) {
            return Err(refused(format!("node {node} does not exist")));
        }
        let by = by.to_owned();
        let reason = reason.to_owned();
        let record = duty.map(|duty| NodeRestrictionRecord { node, duty, by, reason, since: self.at });
        self.writes.push(node_restriction_write(node, record.as_ref()));
        match record {
            Some(record) => self.topology.duties.insert(node, record),
            None => self.topology.duties.remove(&node),
        };
        Ok(())
    }

    /// A node was started with other settings than it had.
    pub(crate) fn configure(&mut self, node: NodeId, now: AdvertisedConfig) -> Result<(), ClusterError> {
        let record = self.topology.nodes.get_mut(&node);
        let record = record.ok_or_else(|| refused(format!("node {node} does not exist")))?;
        record.grpc_address = now.grpc_address;
        record.zone = now.zone;
        record.capacity = now.capacity;
        self.writes.push(node_write(record));
        Ok(())
    }

    /// Stores a peer address that is known to lead to the node.
    pub(crate) fn change_address(&mut self, node: NodeId, address: &str) -> Result<(), ClusterError> {
        let record = self.topology.nodes.get_mut(&node);
        let record = record.ok_or_else(|| refused(format!("node {node} does not exist")))?;
        address.clone_into(&mut record.peer_address);
        self.writes.push(node_write(record));
        Ok(())
    }

    /// Gives the shards that prefer this node to others, and those of `led`, which it leads for somebody who is away.
    pub fn drain(&mut self, node: NodeId, led: &BTreeSet<ShardId>) -> Result<Drained, ClusterError> {
        if !self.topology.nodes.contains_key(&node) {
            return Err(refused(format!("node {node} does not exist")));
        }
        let mut drained = Drained::default();
        let layout = self.layout();
        // A shard that prefers somebody who is away would soon come to this node, which leads least.
        let all = layout.shards.keys().copied().collect();
        for (shard, instead) in leaders_instead(&layout, node, &all) {
            let is_its = led.contains(&shard) || layout.shards[&shard].first() == Some(&node);
            if let Some(leader) = instead {
                self.prefer_leader(shard, leader)?;
            }
            match instead {
                Some(leader) if is_its => drained.leaders.push((shard, leader)),
                None if is_its => drained.stay.push(shard),
                _ => {}
            }
        }
        Ok(drained)
    }

    /// Has all replicas leave a node, if there is room for them elsewhere.
    pub fn decommission(&mut self, node: NodeId, by: &str, reason: &str) -> Result<Vec<Operation>, ClusterError> {
        if self.topology.was_removed(node) {
            return Ok(Vec::new());
        }
        let zones = fewest_zones(&self.topology.layout());
        self.set_duty(node, Some(NodeRestriction::Decommissioning), by, reason)?;
        self.cancel_early(|operation| operation.to.node == node)?;
        let layout = self.layout();
        let plan = plan(&layout);
        let targets = |shard: ShardId| layout.nodes.keys().map(move |target| (*target, shard));
        for (target, shard) in plan.stuck.iter().flat_map(|(shard, _)| targets(*shard)) {
            if layout.nodes[&target].takes_replicas
                && !plan.after.shards[&shard].contains(&target)
                && !self.observed.unreachable.contains(&target)
            {
                return Err(refused(format!(
                    "node {target} has too little disk space for the replicas of node {node}: free up space, or add a node first"
                )));
            }
        }
        if !plan.stuck.is_empty() {
            let open = layout.nodes.values().filter(|place| place.takes_replicas).count();
            let away: BTreeSet<NodeId> =
                self.observed.unreachable.iter().copied().filter(|away| *away != node).collect();
            let (away, first) = match away.len() {
                0 => (String::new(), "Add a node first"),
                _ => (format!(" {} down,", are(&away)), "Bring all nodes back, or add a node first"),
            };
            return Err(refused(format!(
                "{} would have nowhere to go: {} would remain,{away} and each shard has up to {REPLICAS} replicas. \
                 {first}",
                counted(plan.stuck.len(), "replica"),
                counted(open, "node")
            )));
        }
        let left = fewest_zones(&plan.after);
        if left < zones {
            return Err(refused(format!(
                "shards would span {} instead of {zones}: add a node in the same failure zone as node {node} first",
                counted(left, "failure zone")
            )));
        }
        self.carry_out(&plan, by)
    }

    /// Forgets a node that has nothing any more. Its replacement may have removed it already.
    pub fn remove(&mut self, node: NodeId) -> Result<(), ClusterError> {
        if self.topology.was_removed(node) {
            return Ok(());
        }
        if !self.topology.nodes.contains_key(&node) {
            return Err(refused(format!("node {node} does not exist")));
        }
        let here = |shard: &&ShardId| self.topology.replica_on(**shard, node).is_some();
        let replicas = self.topology.shards.keys().filter(here).count();
        let leaves = |operation: &&Operation| operation.from.is_some_and(|from| from.node == node);
        let touches =
            |operation: &&Operation| operation.state.holds_group() && (operation.to.node == node || leaves(operation));
        let operations = self.topology.operations.values().filter(touches).count();
        if replicas + operations > 0 {
            return Err(refused(format!(
                "node {node} has {} and {} in progress: decommission it and wait for the moves to finish",
                counted(replicas, "replica"),
                counted(operations, "operation")
            )));
        }
        let deleting = self.topology.operations.values().filter(leaves).filter(|left| left.state == State::Deleting);
        let deleting: Vec<Operation> = deleting.cloned().collect();
        if !deleting.is_empty() && !self.observed.unreachable.contains(&node) {
            return Err(refused(format!(
                "node {node} is still deleting the data of {}: wait for it to finish",
                counted(deleting.len(), "replica")
            )));
        }
        let voters = self.observed.voters.get(&RaftGroup::System).cloned().unwrap_or_default();
        let rest: BTreeSet<NodeId> = voters.iter().copied().filter(|voter| *voter != node).collect();
        let away: BTreeSet<NodeId> = rest.intersection(&self.observed.unreachable).copied().collect();
        if rest.len() < voters.len() && !is_majority(rest.len() - away.len(), &rest) {
            return Err(refused(format!(
                "the system group would lose quorum without the vote of node {node}, because {} down. Bring back or \
                 remove every node that is down first",
                are(&away)
            )));
        }
        // What a lost node still has goes with it.
        for operation in deleting {
            self.note(&operation, State::Done);
        }
        self.set_duty(node, None, "", "")?;
        self.topology.nodes.remove(&node);
        self.writes.push(node_deletion(node));
        Ok(())
    }

    /// Takes a node back, and ends what has not gone too far.
    pub fn recommission(&mut self, node: NodeId, by: &str) -> Result<(), ClusterError> {
        if self.duty(node) == Some(NodeRestriction::Maintenance) {
            return Err(refused(format!(
                "node {node} is in maintenance and keeps its replicas: run `baton cluster maintenance {node} --off` \
                 to return it to service"
            )));
        }
        self.set_duty(node, None, by, "")?;
        self.cancel_early(|operation| operation.from.is_some_and(|from| from.node == node)).map(|_| ())
    }

    /// Ends what has not gone too far, and returns it.
    pub(super) fn cancel_early(&mut self, which: impl Fn(&Operation) -> bool) -> Result<Vec<Operation>, ClusterError> {
        let mut cancelled = Vec::new();
        let is_early =
            |operation: &Operation| !operation.cancelled && operation.state.may_be_cancelled() && which(operation);
        while let Some(id) = self.topology.operations.values().find(|one| is_early(one)).map(|one| one.id) {
            cancelled.push(self.cancel(id)?);
        }
        Ok(cancelled)
    }
}

fn describe(node: NodeId, QuorumAtRisk { groups, absent, behind }: &QuorumAtRisk) -> String {
    let groups = match groups.iter().filter_map(|group| group.shard()).count() {
        0 => groups[0].to_string(),
        shards => counted(shards, "shard"),
    };
    let causes = [(absent, "already down or in maintenance"), (behind, "still catching up")];
    let causes = causes.into_iter().filter(|(nodes, _)| !nodes.is_empty());
    let causes: Vec<_> = causes.map(|(nodes, state)| format!("{} {state}", are(nodes))).collect();
    format!(
        "{groups} would lose quorum without node {node}, because {}: wait until all nodes are back",
        causes.join(" and ")
    )
}

/// `node 3 is`, `nodes 3, 4 are`.
pub(super) fn are(nodes: &BTreeSet<NodeId>) -> String {
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    if names.len() == 1 { format!("node {} is", names[0]) } else { format!("nodes {} are", names.join(", ")) }
}
