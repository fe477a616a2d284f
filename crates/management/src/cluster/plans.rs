//! Shows what would balance the cluster, remembers it, and applies it.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use baton_control::controller::node_config;
use baton_control::system::audit::AuditedCall;
use baton_control::system::topology::Topology;
use baton_control::system::update::TopologyUpdate;
use baton_model::ids::NodeId;
use baton_placement::layout::ClusterLayout;
use baton_placement::operation::OperationId;
use baton_placement::plan::{PlacementPlan, ReplicaMove, plan};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;
use super::placement::{lead_to_pb, stored_operations};

/// How many plans are remembered. An older plan, or one from another controller, is applied only if planning again
/// gives the same result.
const SHOWN_MAX: usize = 16;

/// The latest plans of this controller, with their versions.
#[derive(Default)]
pub struct ShownPlans(Mutex<VecDeque<(u64, PlacementPlan)>>);

impl ShownPlans {
    fn get(&self, version: u64) -> Option<PlacementPlan> {
        let plans = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        plans.iter().find(|(known, _)| *known == version).map(|(_, plan)| plan.clone())
    }

    fn add(&self, version: u64, plan: PlacementPlan) {
        let mut plans = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        plans.retain(|(known, _)| *known != version);
        plans.push_front((version, plan));
        plans.truncate(SHOWN_MAX);
    }
}

impl ClusterService {
    pub(super) async fn plan(&self, request: pb::PlanRebalanceRequest) -> Result<pb::Plan, RpcError> {
        // A node may just have restarted with another zone or capacity. A plan from its old values would be wrong, and
        // `ApplyPlan` would refuse it once the new ones are stored.
        node_config::record_changes(&self.system, &self.configured).await;
        let topology = self.system.topology();
        let lost = (request.without_node != 0).then_some(NodeId(request.without_node));
        if let Some(node) = lost.filter(|node| !topology.nodes.contains_key(node)) {
            return Err(ClusterError::NotFound { kind: "node", id: node.0 }.into());
        }
        let before = topology.observed_layout(self.system.observed(&topology)).without(&lost.into_iter().collect());
        let plan = self.plan_from(&topology, &before);
        let moves = plan.moves.iter().map(|&ReplicaMove { shard, from, to }| pb::Move {
            shard: shard.0,
            from: from.map_or(0, |from| from.0),
            to: to.0,
            bytes: before.observed.shard_bytes(shard),
            reason: baton_jobs::string_or_empty(plan.reasons.get(&(shard, to))),
        });
        let leads = plan
            .leaders
            .iter()
            .map(|lead| pb::Lead { reason: plan.leader_reason(&before, lead.0).to_owned(), ..lead_to_pb(*lead) });
        let mut shown = pb::Plan {
            version: 0,
            moves: moves.collect(),
            leads: leads.collect(),
            stuck: plan.stuck.iter().copied().map(lead_to_pb).collect(),
            nodes: nodes([&before, &plan.after]),
            duration_seconds: plan.duration(&topology.balancer, self.transfer_rate()).as_secs(),
            split: plan.split.map(|split| pb::PlannedSplit {
                shard: split.shard.0,
                bytes: before.observed.shard_bytes(split.shard),
                reason: split.reason.to_owned(),
            }),
        };
        if lost.is_none() {
            shown.version = topology.plan_version(&plan);
            self.plans.add(shown.version, plan);
        }
        Ok(shown)
    }

    pub(super) async fn apply_plan_here(&self, version: u64, by: &AuditActor) -> Result<pb::Operations, RpcError> {
        let plan = self.plans.get(version).unwrap_or_else(|| {
            let topology = self.system.topology();
            self.plan_from(&topology, &topology.observed_layout(self.system.observed(&topology)))
        });
        let apply = |update: &mut TopologyUpdate| {
            let started = update.apply_plan(version, &plan, by.as_str())?;
            let mut operations = stored_operations(&update.topology);
            operations.retain(|operation| started.contains(&OperationId(operation.id)));
            Ok(pb::Operations { operations })
        };
        Ok(self.system.administer(AuditedCall::new("apply-plan", by), apply).await?)
    }

    fn plan_from(&self, topology: &Topology, layout: &ClusterLayout) -> PlacementPlan {
        PlacementPlan { split: self.system.next_split(topology, layout), ..plan(layout) }
    }
}

fn nodes(layouts: [&ClusterLayout; 2]) -> Vec<pb::NodePlan> {
    let replicas = layouts.map(ClusterLayout::replica_counts);
    let leads = layouts.map(ClusterLayout::leader_counts);
    let bytes = layouts.map(ClusterLayout::bytes_by_node);
    let load = layouts.map(ClusterLayout::load_by_node);
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let of = |node: &NodeId| pb::NodePlan {
        node: node.0,
        replicas: count(replicas[0][node]),
        replicas_after: count(replicas[1][node]),
        leads: count(leads[0][node]),
        leads_after: count(leads[1][node]),
        bytes: bytes[0][node],
        bytes_after: bytes[1][node],
        disk_bytes: layouts[0].observed.disk_bytes(*node).unwrap_or(0),
        load: load[0][node],
        load_after: load[1][node],
    };
    layouts[0].nodes.keys().map(of).collect()
}
