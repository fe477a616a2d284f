//! Drains, decommissions and removes nodes, and starts and ends their maintenance.

use std::collections::BTreeSet;

use baton_control::system::audit::AuditedCall;
use baton_control::system::topology::Topology;
use baton_control::system::update::TopologyUpdate;
use baton_control::system::update::requests::DrainOutcome;
use baton_model::ids::{NodeId, ShardId};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::status::RpcError;
use baton_storage::records::NodeRestriction;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;
use super::placement::{lead_to_pb, operations_to_pb, parse_node};

impl ClusterService {
    pub(super) async fn drain_here(
        &self,
        request: pb::DrainRequest,
        by: &AuditActor,
    ) -> Result<pb::DrainResponse, RpcError> {
        let call = AuditedCall::new("drain", by);
        let node = parse_node("node", request.node)?;
        let led = self.led_by(node);
        let DrainOutcome { leaders, remaining: stay } =
            self.system.administer(call, |placing| placing.drain(node, &led)).await?;
        let leads = leaders.into_iter().map(lead_to_pb);
        let stay = stay.into_iter().map(|shard| shard.0);
        Ok(pb::DrainResponse { leads: leads.collect(), stay: stay.collect() })
    }

    /// Returns the shards that a node leads, according to its latest report.
    fn led_by(&self, node: NodeId) -> BTreeSet<ShardId> {
        if node == self.system.node() {
            return self.customers.led().iter().map(|served| served.shard).collect();
        }
        let clocks = self.vitals.leadership.clocks.borrow();
        clocks.leaders.iter().filter(|(_, (_, leader))| *leader == node).map(|(shard, _)| *shard).collect()
    }

    pub(super) async fn set_maintenance_here(
        &self,
        request: pb::SetMaintenanceRequest,
        by: &AuditActor,
    ) -> Result<pb::Operations, RpcError> {
        let node = parse_node("node", request.node)?;
        if request.on {
            // A report from a second ago may not show that another node has just restarted, or has just caught up.
            self.system.poll_peers().await;
            let passes_vote = self.system.can_pass_vote(node);
            let begin = |update: &mut TopologyUpdate| update.begin_maintenance(node, by.as_str(), &request.reason);
            self.system.administer(AuditedCall::new("maintenance", by), begin).await?;
            if passes_vote {
                self.list.wait_for_voter_removal(node).await;
            }
        } else {
            let call = AuditedCall::new("maintenance --off", by);
            self.system.administer(call, |update| update.end_maintenance(node)).await?;
        }
        Ok(pb::Operations::default())
    }

    pub(super) async fn decommission_here(
        &self,
        request: pb::DecommissionRequest,
        by: &AuditActor,
    ) -> Result<pb::Operations, RpcError> {
        let mut nodes =
            request.nodes.iter().map(|node| parse_node("nodes", *node)).collect::<Result<BTreeSet<_>, _>>()?;
        if nodes.is_empty() || request.node != 0 {
            nodes.insert(parse_node("node", request.node)?);
        }
        let decide = |update: &mut TopologyUpdate| update.decommission(&nodes, by.as_str(), &request.reason);
        let operations = if request.dry_run {
            self.system.update_topology(|update| decide(update).inspect(|_| update.discard_writes())).await?
        } else {
            self.system.administer(AuditedCall::new("decommission", by), decide).await?
        };
        Ok(operations_to_pb(operations))
    }

    pub(super) async fn recommission_here(&self, node: u64, by: &AuditActor) -> Result<pb::Operations, RpcError> {
        let node = parse_node("node", node)?;
        let call = AuditedCall::new("recommission", by);
        self.system.administer(call, |update| update.recommission(node, by.as_str())).await?;
        Ok(pb::Operations::default())
    }

    pub(super) async fn remove_here(&self, node: u64, by: &AuditActor) -> Result<pb::Operations, RpcError> {
        let node = parse_node("node", node)?;
        if self.system.topology().nodes.contains_key(&node) {
            self.list.check_copies_besides(node).await?;
        }
        self.system.administer(AuditedCall::new("remove", by), |update| update.remove_node(node)).await?;
        self.list.wait_for_voter_removal(node).await;
        Ok(pb::Operations::default())
    }
}

/// Returns where a member is in its lifecycle.
pub(super) fn node_state(topology: &Topology, node: NodeId) -> pb::NodeState {
    match topology.restriction(node) {
        Some(NodeRestriction::Decommissioning) => pb::NodeState::Decommissioning,
        _ if topology.placement.lost_since.contains_key(&node) => pb::NodeState::Lost,
        Some(NodeRestriction::Maintenance) => pb::NodeState::Maintenance,
        None => pb::NodeState::Active,
    }
}
