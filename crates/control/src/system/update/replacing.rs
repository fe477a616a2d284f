//! Replaces a member when a new node joins at its address: the member is decommissioned, and removed once its replicas
//! have moved.
//!
//! The member's disk is presumed lost only while the member is unreachable and the new node responds at its address.
//! Each round starts from the stored state, so the work survives a change of leader, or the replacement of the new
//! node. If the member returns with its disk before it is removed, the two swap roles.

use baton_model::ids::NodeId;
use baton_placement::plan::plan;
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
    /// Takes the next step for each node that is being replaced. Must run on the leader of the system group.
    pub(crate) async fn replace_nodes(&self) {
        let topology = self.topology();
        for old in topology.nodes.values() {
            let new = topology.replacement_of(old).filter(|new| is_caught_up(self.group(), new.system_replica));
            let Some(new) = new else { continue };
            let step = |update: &mut TopologyUpdate| {
                let call = AuditedCall::new(
                    format!("replace node {} with node {}", old.node, new.node),
                    &AuditActor::component(AUDIT_ACTOR),
                );
                let done = update.administer(call, |update| update.replace(old.node, new.node));
                // Do not audit a round that changes nothing.
                if done.is_err() || update.writes.is_empty() {
                    update.audit_entry = None;
                }
                done
            };
            if let Err(error) = self.update_topology(step).await {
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

    /// Takes the next step in replacing `old` with `new`. Unlike `decommission`, this accepts the loss of a failure
    /// zone and moves as many replicas as it can, because the old ones are already lost.
    pub(super) fn replace(&mut self, old: NodeId, new: NodeId) -> Result<(), ClusterError> {
        if !self.observed.unreachable.contains(&old) {
            return Ok(());
        }
        if self.is_being_replaced(new) {
            self.recommission(new, AUDIT_ACTOR)?;
        }
        if self.restriction(old) != Some(NodeRestriction::Decommissioning) {
            self.set_restriction(
                old,
                Some(NodeRestriction::Decommissioning),
                AUDIT_ACTOR,
                &format!("replaced by node {new} at the same address"),
            )?;
        }
        self.cancel_where_possible(|operation| operation.to.node == old)?;
        let layout = self.layout();
        if layout.replica_counts().get(&old).is_some_and(|replicas| *replicas > 0) {
            let plan = plan(&layout);
            if plan.moves.iter().any(|change| change.from == Some(old)) {
                self.start_plan(&plan, AUDIT_ACTOR)?;
            }
        } else if self.writes.is_empty() {
            // This fails while moves are in progress, and the next round retries.
            self.remove_node(old)?;
        }
        Ok(())
    }
}
