//! A node that joined at the address of a member replaces it: the member is decommissioned, and removed once its replicas have moved.
//!
//! The member's disk is taken to be gone only while it is silent and the new node answers at its address. Each round starts from the
//! rows, so a new leader continues the work, and so does a replacement of the replacement. If the member returns with its
//! disk before it is removed, the two swap roles.

use baton_model::ids::NodeId;
use baton_placement::plan::plan;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::NodeRestriction;

use super::Placing;
use crate::system::SystemGroup;
use crate::system::audit::Call;
use crate::system::reconcile::caught_up;

/// The actor in the audit log.
const NAME: &str = "replacement";

impl SystemGroup {
    /// Takes the next step for each node that is being replaced. Only the leader can.
    pub(crate) async fn replace_nodes(&self) {
        let topology = self.topology();
        for old in topology.nodes.values() {
            let new = topology.replacement_of(old).filter(|new| caught_up(self.group(), new.system_replica));
            let Some(new) = new else { continue };
            let step = |placing: &mut Placing| {
                let call = Call::new(
                    format!("replace node {} with node {}", old.node, new.node),
                    &AuditActor::component(NAME),
                );
                let done = placing.administer(call, |placing| placing.replace(old.node, new.node));
                // Waiting is not worth an entry in the audit log.
                if done.is_err() || placing.writes.is_empty() {
                    placing.entry = None;
                }
                done
            };
            if let Err(error) = self.place(step).await {
                tracing::debug!(
                    %error,
                    old = %old.node,
                    new = %new.node,
                    "failed to continue replacing a node; will retry"
                );
            }
        }
    }
}

impl Placing {
    /// Whether a node was decommissioned because another one took its address.
    pub(super) fn is_being_replaced(&self, node: NodeId) -> bool {
        self.topology
            .duties
            .get(&node)
            .is_some_and(|record| record.duty == NodeRestriction::Decommissioning && record.by == NAME)
    }

    /// Unlike `decommission` this accepts the loss of a zone, and moves what it can: the old replicas protect nothing any more.
    pub(super) fn replace(&mut self, old: NodeId, new: NodeId) -> Result<(), ClusterError> {
        if !self.observed.unreachable.contains(&old) {
            return Ok(());
        }
        if self.is_being_replaced(new) {
            self.recommission(new, NAME)?;
        }
        if self.duty(old) != Some(NodeRestriction::Decommissioning) {
            self.set_duty(
                old,
                Some(NodeRestriction::Decommissioning),
                NAME,
                &format!("replaced by node {new} at the same address"),
            )?;
        }
        self.cancel_early(|operation| operation.to.node == old)?;
        let layout = self.layout();
        if layout.replicas().get(&old).is_some_and(|replicas| *replicas > 0) {
            let plan = plan(&layout);
            if plan.moves.iter().any(|change| change.from == Some(old)) {
                self.carry_out(&plan, NAME)?;
            }
        } else if self.writes.is_empty() {
            // Refused while replicas are still on their way.
            self.remove(old)?;
        }
        Ok(())
    }
}
