//! Topology updates for a node that stays a member: maintenance, draining, its configuration and its loss. None of them
//! may cost a Raft group its quorum.
//!
//! An operator can restrict a node in two ways. In *maintenance* it keeps its replicas but leads no shards. While it is
//! being *decommissioned*, its replicas also move away.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::{NodeId, ShardId};
use baton_model::plural::counted;
use baton_placement::observed::QuorumAtRisk;
use baton_placement::operation::MoveOperation;
use baton_placement::plan::replacement_leaders;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_storage::records::{NodeRestriction, NodeRestrictionRecord, node_restriction_write, node_write};
use jiff::Timestamp;

use super::requests::DrainOutcome;
use super::{TopologyUpdate, no_such_node, refused};
use crate::system::audit::AuditedCall;

impl TopologyUpdate {
    /// Puts a node into maintenance, so that it can be stopped for a while. Refuses if stopping it would cost a quorum.
    pub fn begin_maintenance(&mut self, node: NodeId, by: &str, reason: &str) -> Result<(), ClusterError> {
        if self.topology.restriction(node) == Some(NodeRestriction::Decommissioning) {
            return Err(refused(format!("node {node} is being decommissioned, so it already leads no shards")));
        }
        let observed = self.topology.complete_observed(self.observed.clone());
        observed.may_stop(node).map_err(|risk| {
            let is_repeated = self.topology.restriction(node) == Some(NodeRestriction::Maintenance);
            let state =
                if is_repeated { format!("node {node} is already in maintenance, but ") } else { String::new() };
            ClusterError::not_yet(state + &describe_quorum_risk(node, &risk))
        })?;
        for shard in self.topology.shards.keys() {
            let planned: Vec<_> = self.topology.planned_replicas(*shard).iter().map(|placed| placed.node).collect();
            if let Some(other) = self.other_in_maintenance(&planned, node).filter(|_| planned.contains(&node)) {
                return Err(ClusterError::not_yet(format!(
                    "shard {shard} would lose quorum without node {node} once its move has finished, because node \
                     {other} is in maintenance: end that first, or cancel the move"
                )));
            }
        }
        self.set_restriction(node, Some(NodeRestriction::Maintenance), by, reason)
    }

    /// Returns a node in maintenance among a shard's `replicas`, other than `node`. As in `may_stop`, a shard with
    /// fewer than three replicas needs them all anyway.
    pub(super) fn other_in_maintenance(&self, replicas: &[NodeId], node: NodeId) -> Option<NodeId> {
        let is_away =
            |other: &NodeId| *other != node && self.topology.restriction(*other) == Some(NodeRestriction::Maintenance);
        replicas.iter().copied().find(is_away).filter(|_| replicas.len() > 2)
    }

    /// Lets a node lead again. Does nothing if the node came back with a new disk, because it is then replaced by a new
    /// node.
    pub fn end_maintenance(&mut self, node: NodeId) -> Result<(), ClusterError> {
        if self.topology.was_removed(node) || self.is_being_replaced(node) {
            return Ok(());
        }
        if self.topology.restriction(node) == Some(NodeRestriction::Decommissioning) {
            return Err(refused(format!(
                "node {node} is being decommissioned, not in maintenance: run `baton cluster recommission {node}` to \
                 return it to service"
            )));
        }
        self.set_restriction(node, None, "", "")
    }

    /// Sets a node's restriction, or clears it with `None`.
    pub(super) fn set_restriction(
        &mut self,
        node: NodeId,
        restriction: Option<NodeRestriction>,
        by: &str,
        reason: &str,
    ) -> Result<(), ClusterError> {
        if !self.topology.nodes.contains_key(&node) {
            return Err(no_such_node(node));
        }
        let by = by.to_owned();
        let reason = reason.to_owned();
        let record =
            restriction.map(|restriction| NodeRestrictionRecord { node, restriction, by, reason, since: self.at });
        self.writes.push(node_restriction_write(node, record.as_ref()));
        match record {
            Some(record) => self.topology.restrictions.insert(node, record),
            None => self.topology.restrictions.remove(&node),
        };
        Ok(())
    }

    /// Stores and audits the gRPC address, zone and capacity that a node was restarted with. Writes nothing if a
    /// concurrent caller has stored them already.
    pub(crate) fn configure_node(&mut self, node: NodeId, configured: AdvertisedConfig) -> Result<(), ClusterError> {
        if !self.topology.has_outdated_config(node, &configured) {
            return Ok(());
        }
        self.administer(AuditedCall::new("configure", &AuditActor::node(node)), |update| {
            let record = update.topology.nodes.get_mut(&node);
            let record = record.ok_or_else(|| no_such_node(node))?;
            record.grpc_address = configured.grpc_address;
            record.zone = configured.zone;
            record.capacity = configured.capacity;
            update.writes.push(node_write(record));
            Ok(())
        })
    }

    /// Stores a peer address that is known to lead to the node.
    pub(crate) fn change_address(&mut self, node: NodeId, address: &str) -> Result<(), ClusterError> {
        let record = self.topology.nodes.get_mut(&node);
        let record = record.ok_or_else(|| no_such_node(node))?;
        address.clone_into(&mut record.peer_address);
        self.writes.push(node_write(record));
        Ok(())
    }

    /// Moves leadership away from a node. This covers the shards whose preferred leader it is, and those in `led`,
    /// which it may be leading in place of an unreachable node.
    pub fn drain(&mut self, node: NodeId, led: &BTreeSet<ShardId>) -> Result<DrainOutcome, ClusterError> {
        if !self.topology.nodes.contains_key(&node) {
            return Err(no_such_node(node));
        }
        let mut drained = DrainOutcome::default();
        let layout = self.layout();
        // Consider all shards: one whose preferred leader is unreachable would soon pass to this node, which leads the
        // fewest.
        let all = layout.shards.keys().copied().collect();
        for (shard, successor) in replacement_leaders(&layout, node, &all) {
            let is_affected = led.contains(&shard) || layout.shards[&shard].first() == Some(&node);
            if let Some(leader) = successor {
                self.prefer_leader(shard, leader)?;
            }
            match successor {
                Some(leader) if is_affected => drained.leaders.push((shard, leader)),
                None if is_affected => drained.remaining.push(shard),
                _ => {}
            }
        }
        Ok(drained)
    }

    /// Records since when each lost node has been silent.
    pub(crate) fn set_lost_nodes(&mut self, mut lost_since: BTreeMap<NodeId, Timestamp>) {
        lost_since.retain(|node, _| self.topology.nodes.contains_key(node));
        self.topology.placement.lost_since = lost_since;
    }

    /// Cancels the matching operations that can still be cancelled, and returns them.
    pub(super) fn cancel_where_possible(
        &mut self,
        is_selected: impl Fn(&MoveOperation) -> bool,
    ) -> Result<Vec<MoveOperation>, ClusterError> {
        let mut cancelled = Vec::new();
        let should_cancel = |operation: &MoveOperation| {
            !operation.cancelled && operation.state.may_be_cancelled() && is_selected(operation)
        };
        while let Some(id) =
            self.topology.operations.values().find(|operation| should_cancel(operation)).map(|operation| operation.id)
        {
            cancelled.push(self.cancel(id)?);
        }
        Ok(cancelled)
    }
}

fn describe_quorum_risk(node: NodeId, QuorumAtRisk { groups, absent, behind, separated }: &QuorumAtRisk) -> String {
    let groups = match groups.iter().filter_map(|group| group.shard()).count() {
        0 => groups[0].to_string(),
        shards => counted(shards, "shard"),
    };
    let causes = [
        (absent, "already down, unhealthy or in maintenance"),
        (behind, "still catching up"),
        (separated, "cut off from each other"),
    ];
    let causes = causes.into_iter().filter(|(nodes, _)| !nodes.is_empty());
    let causes: Vec<_> = causes.map(|(nodes, state)| format!("{} {state}", nodes_with_verb(nodes))).collect();
    format!(
        "{groups} would lose quorum without node {node}, because {}: wait until all nodes are back",
        causes.join(" and ")
    )
}

/// Formats nodes as the start of a sentence: `node 3 is` or `nodes 3, 4 are`.
pub(super) fn nodes_with_verb(nodes: &BTreeSet<NodeId>) -> String {
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    if names.len() == 1 { format!("node {} is", names[0]) } else { format!("nodes {} are", names.join(", ")) }
}
