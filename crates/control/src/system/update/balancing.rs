//! Topology updates for the balancer: starting automatic replica moves, and pausing or throttling moves.

use std::collections::BTreeSet;

use baton_model::ids::NodeId;
use baton_placement::balancer::{BalancerPause, BalancerSettings};
use baton_placement::operation::MoveOperation;
use baton_placement::plan::{PlanScope, plan_within};
use baton_ports::errors::ClusterError;
use baton_storage::records::balancer_write;

use super::requests::BalancerRequest;
use super::{TopologyUpdate, refused};

impl TopologyUpdate {
    /// Starts the moves that `scope` includes, assuming that the `lost` nodes never return.
    pub(crate) fn balance(
        &mut self,
        lost: &BTreeSet<NodeId>,
        scope: PlanScope,
        by: &str,
    ) -> Result<Vec<MoveOperation>, ClusterError> {
        self.refuse_while_paused()?;
        self.fail_moves_to(lost)?;
        let plan = plan_within(&self.layout().without(lost), scope);
        self.start_plan(&plan, by)
    }

    /// Rolls back the moves to lost nodes. They would never finish, and would block the later moves of their shards.
    pub(crate) fn fail_moves_to(&mut self, lost: &BTreeSet<NodeId>) -> Result<(), ClusterError> {
        for operation in self.cancel_where_possible(|operation| lost.contains(&operation.to.node))? {
            self.put_operation(MoveOperation { target_lost: true, ..operation });
        }
        Ok(())
    }

    /// The balancer may have been paused since it decided to act.
    pub(crate) fn refuse_while_paused(&self) -> Result<(), ClusterError> {
        self.topology.balancer.paused_at(self.at).is_none().ok_or_else(|| refused("the balancer is paused".to_owned()))
    }

    /// Pauses, resumes or throttles the balancer, and returns its new settings. Omitted values stay unchanged.
    pub fn set_balancer(&mut self, by: String, request: BalancerRequest) -> BalancerSettings {
        let balancer = &mut self.topology.balancer;
        match request {
            BalancerRequest::Pause { reason, duration } => {
                balancer.paused = Some(BalancerPause { by, reason, until: self.at + duration });
            }
            BalancerRequest::Resume => balancer.paused = None,
            BalancerRequest::Throttle {
                patience_ms,
                moves_at_once,
                moves_per_node,
                snapshot_mib_per_second,
                removal_grace_ms,
                split_above_mib,
            } => {
                balancer.removal_grace_ms = removal_grace_ms.or(balancer.removal_grace_ms);
                balancer.split_above_mib = split_above_mib.or(balancer.split_above_mib);
                balancer.patience_ms = patience_ms.unwrap_or(balancer.patience_ms);
                balancer.moves_at_once = moves_at_once.unwrap_or(balancer.moves_at_once);
                balancer.moves_per_node = moves_per_node.unwrap_or(balancer.moves_per_node);
                if let Some(rate) = snapshot_mib_per_second {
                    balancer.snapshot_mib_per_second = (rate > 0).then_some(rate);
                }
            }
        }
        self.writes.push(balancer_write(balancer));
        balancer.clone()
    }
}
