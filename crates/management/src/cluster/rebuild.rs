//! Rebuilds a shard from its surviving replica and releases it, and rebuilds the system group and the suppression list.

use baton_control::system::audit::AuditedCall;
use baton_control::system::rebuild::SystemRebuildPlan;
use baton_control::system::update::rebuilding::RebuildPlan;
use baton_jobs::rebuilds::is_replay_pending;
use baton_model::catch_up::CatchUpFinish;
use baton_model::ids::{NodeId, ShardId};
use baton_placement::observed::RaftGroup;
use baton_ports::errors::ClusterError;
use baton_ports::routing::PeerNode;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::PeerClient;
use baton_rpc::status::RpcError;
use baton_rpc::{method, request};
use baton_storage::records::NodeRecord;
use baton_storage::records::rebuilds::SystemRebuildRecord;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::peer::v1::TakeOverRequest;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use jiff::Timestamp;
use tonic::Request;

use super::ClusterService;

impl ClusterService {
    pub(super) async fn rebuild_here(
        &self,
        request: pb::RebuildShardRequest,
        by: &AuditActor,
    ) -> Result<pb::ShardRebuild, RpcError> {
        let shard = ShardId(request.shard);
        let started = !request.confirmation.is_empty();
        self.system.poll_peers().await;
        let plan = if started {
            let call = AuditedCall::new(format!("rebuild {shard}"), by);
            self.system
                .administer(call, |placing| {
                    placing.rebuild(shard, &request.confirmation, self.clock.now(), by.as_str())
                })
                .await?
        } else {
            self.system.update_topology(|placing| placing.plan_rebuild(shard)).await?
        };
        Ok(pb::ShardRebuild {
            survivor: plan.survivor.node.0,
            lost_nodes: plan.lost.iter().map(|node| node.0).collect(),
            complete_time: Some(instant::to_pb(plan.complete_at)),
            warning: warning(shard, &plan, self.system.topology().system_rebuild.as_ref()),
            confirmation: plan.confirmation(),
            started,
        })
    }

    pub(super) async fn release_here(
        &self,
        request: pb::ReleaseShardRequest,
        by: &AuditActor,
    ) -> Result<pb::ReleaseShardResponse, RpcError> {
        let shard = ShardId(request.shard);
        let finish = CatchUpFinish {
            at: self.clock.now(),
            drop_before: request::parse_optional_timestamp("drop_before", request.drop_before)?,
        };
        if is_replay_pending(&self.system.topology(), shard) {
            let reason = format!("shard {shard} is still applying the known erasures: see `baton cluster jobs`");
            return Err(ClusterError::unavailable(reason).into());
        }
        self.system
            .administer(AuditedCall::new(format!("release {shard}"), by), |placing| placing.release(shard, finish))
            .await?;
        Ok(pb::ReleaseShardResponse {})
    }

    pub(super) async fn rebuild_system_here(
        &self,
        request: Request<pb::RebuildSystemRequest>,
        by: &AuditActor,
    ) -> Result<pb::SystemRebuild, RpcError> {
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
        let planner = self.system.rebuild_planner().await?;
        if planner != self.system.node() && self.forwarder.may_forward() {
            let there = method!(ClusterServiceClient::rebuild_system);
            return Ok(self.peer(planner)?.call(deadline, request.into_inner(), there).await?);
        }
        let confirmation = &request.get_ref().confirmation;
        let SystemRebuildPlan { record, steps } = self.system.plan_rebuild().await?;
        if steps.is_empty() {
            let done = self.system.topology().system_rebuild.as_ref().map(|done| system_rebuild_to_pb(done, true));
            let reason = "a majority of the voters is reachable, so the cluster recovers by itself";
            return Ok(done
                .filter(|done| done.confirmation == *confirmation)
                .ok_or_else(|| ClusterError::refused(reason))?);
        }
        let mut rebuild = system_rebuild_to_pb(&record, !confirmation.is_empty());
        if !rebuild.started {
            let topology = self.system.topology();
            let survivors = topology.nodes.keys().filter(|node| !record.lost_nodes.contains(node));
            rebuild.warning = format!(
                "{}\nSurviving nodes: {}. If any other node is running, do not confirm, and ask that node instead.",
                rebuild.warning,
                Vec::from_iter(survivors.map(ToString::to_string)).join(", ")
            );
        }
        if rebuild.started && rebuild.confirmation != *confirmation {
            let reason = "the confirmation does not match: run `baton cluster rebuild system` to get it";
            return Err(ClusterError::refused(reason).into());
        }
        for (group, node) in steps.into_iter().filter(|_| rebuild.started) {
            self.take_over_on(node, group, &record, by, deadline).await?;
        }
        Ok(rebuild)
    }

    async fn take_over_on(
        &self,
        node: NodeId,
        group: RaftGroup,
        record: &SystemRebuildRecord,
        by: &AuditActor,
        deadline: CallDeadline,
    ) -> Result<(), RpcError> {
        if node == self.system.node() {
            return Ok(self.system.take_over(group, record.clone(), by).await?);
        }
        let request = TakeOverRequest {
            suppression_list: group == RaftGroup::SuppressionList,
            lost_nodes: record.lost_nodes.iter().map(|node| node.0).collect(),
            system_complete_unix_ms: record.system_complete_at.map(Timestamp::as_millisecond),
            list_complete_unix_ms: record.list_complete_at.map(Timestamp::as_millisecond),
            by: by.to_string(),
        };
        self.peer(node)?.call(deadline, request, method!(PeerServiceClient::take_over)).await?;
        Ok(())
    }

    /// Returns a client for any member. The routing leaves out lost ones, which no controller has seen return.
    fn peer(&self, node: NodeId) -> Result<PeerClient, ClusterError> {
        let record = self.system.topology().nodes.get(&node).cloned();
        let NodeRecord { peer_address, grpc_address, .. } =
            record.ok_or_else(|| ClusterError::unavailable(format!("node {node} is not known here")))?;
        Ok(self.forwarder.peer(PeerNode { node, peer_address, grpc_address }))
    }
}

pub(super) fn system_rebuild_to_pb(record: &SystemRebuildRecord, started: bool) -> pb::SystemRebuild {
    let SystemRebuildRecord { lost_nodes, system_complete_at, list_complete_at, .. } = record;
    let list =
        list_complete_at.map(|at| format!("Opt-outs, bounces, complaints and erasures after {at} may be missing."));
    let system = system_complete_at.map(|at| {
        format!(
            "Kill switches, documents, revocations of API keys, settings and budget draws after {at} may be missing."
        )
    });
    let names: Vec<_> = lost_nodes.iter().map(ToString::to_string).collect();
    // A plan that keeps an older copy than the previewed one must not match.
    let copies: i64 = system_complete_at.iter().chain(list_complete_at).map(|at| at.as_millisecond()).sum();
    pb::SystemRebuild {
        lost_nodes: lost_nodes.iter().map(|node| node.0).collect(),
        system_complete_time: system_complete_at.map(instant::to_pb),
        list_complete_time: list_complete_at.map(instant::to_pb),
        warning: Vec::from_iter(list.into_iter().chain(system)).join(" "),
        confirmation: format!("remove-nodes-{}-keep-{copies:x}", names.join("-")),
        started,
    }
}

fn warning(shard: ShardId, plan: &RebuildPlan, system: Option<&SystemRebuildRecord>) -> String {
    let RebuildPlan { survivor, complete_at, lost } = plan;
    let same_loss = system.filter(|system| lost.iter().any(|node| system.lost_nodes.contains(node)));
    let list = match same_loss.and_then(|system| system.list_complete_at) {
        Some(at) => format!("The suppression list was rebuilt too, so erasures and opt-outs after {at} may be lost."),
        None => "Erasures and the suppression list are kept.".to_owned(),
    };
    format!(
        "Node {} has the writes of shard {shard} up to {complete_at}. Later ones may be lost: events, including consent and \
         subscription changes, support actions, merges, and the record of sent messages. {list}",
        survivor.node
    )
}
