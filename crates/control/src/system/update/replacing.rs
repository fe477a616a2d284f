//! Replaces a member when a new node joins at its address: the member is decommissioned, and so removed once its
//! replicas have moved.
//!
//! The member's disk is presumed lost only while the member is unreachable and the new node responds at its address.
//! Each round starts from the stored state, so the work survives a change of leader, or the replacement of the new
//! node. If the member returns with its disk before it is removed, the two swap roles.

use baton_model::ids::NodeId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::NodeRestriction;

use super::TopologyUpdate;
use crate::system::SystemGroup;
use crate::system::audit::AuditedCall;
use crate::system::reconcile::is_caught_up;

/// The actor in the audit log.
const AUDIT_ACTOR: &str = "replacement";

impl SystemGroup {
    /// Decommissions each node whose address another has taken. Must run on the leader of the system group.
    pub(crate) async fn replace_nodes(&self) {
        let topology = self.topology();
        for old in topology.nodes.values() {
            let new = topology.replacement_of(old).filter(|new| is_caught_up(self.group(), new.system_replica));
            let Some(new) = new else { continue };
            let is_replaced = |node: NodeId| topology.restriction(node) == Some(NodeRestriction::Decommissioning);
            if is_replaced(old.node) && !is_replaced(new.node) {
                continue;
            }
            let action = format!("replace node {} with node {}", old.node, new.node);
            let call = AuditedCall::new(action, &AuditActor::component(AUDIT_ACTOR));
            if let Err(error) = self.administer_quietly(call, |update| update.replace(old.node, new.node)).await {
                tracing::debug!(%error,
                    old = %old.node,
                    new = %new.node,
                    "failed to continue replacing a node; will retry"
                );
            }
        }
    }
}

impl TopologyUpdate {
    /// Whether a node was decommissioned because another one took its address.
    pub(super) fn is_being_replaced(&self, node: NodeId) -> bool {
        self.topology
            .restrictions
            .get(&node)
            .is_some_and(|record| record.restriction == NodeRestriction::Decommissioning && record.by == AUDIT_ACTOR)
    }

    /// Replaces `old` with `new`. Unlike `decommission`, this accepts the loss of a failure zone and replicas that
    /// cannot move yet, because the old ones are already lost.
    pub(super) fn replace(&mut self, old: NodeId, new: NodeId) -> Result<(), ClusterError> {
        if !self.observed.unreachable.contains(&old) {
            return Ok(());
        }
        if self.is_being_replaced(new) {
            self.recommission(new, AUDIT_ACTOR)?;
        }
        if self.topology.restriction(old) != Some(NodeRestriction::Decommissioning) {
            self.begin_decommissioning(old, AUDIT_ACTOR, &format!("replaced by node {new} at the same address"))?;
        }
        self.continue_evacuation(AUDIT_ACTOR)
    }
}
