//! `baton.admin.v1.ClusterService`: what operators ask. Every node is asked for what it leads, and the answers become one.

mod balancer;
mod catch_up;
mod diagnostics;
pub(crate) mod found;
mod merge;
pub(crate) mod placement;
mod report;
mod token;
mod view;

use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_placement::operation::OperationId;
use baton_ports::gatekeeper::Gatekeeper;
use baton_ports::gateway::{BalancerRequest, Cluster, Drained, DutyRequest, Membership, NodeDuty, Placement};
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use tonic::{Request, Response, Status};

use crate::deadline::{CALL_MAX, Deadline, WALK_MAX};
use crate::forward::fan_out::{Whom, whole};
use crate::forward::{Way, method};
use crate::request::{self, RequestError, wrong};
use crate::server::pass::Pass;
use crate::status::{Failure, answer};
use view::settings_to_pb;

/// How long a node may take to say how it is. One that takes longer is shown as unreachable: whoever asks for the cluster
/// wants to know about the others.
const VIEW_MAX: Duration = Duration::from_secs(2);

/// The service.
pub(crate) struct ClusterService {
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) membership: Arc<dyn Membership>,
    pub(crate) placement: Arc<dyn Placement>,
    pub(crate) gatekeeper: Arc<dyn Gatekeeper>,
    pub(crate) way: Way,
}

#[tonic::async_trait]
impl pb::cluster_service_server::ClusterService for ClusterService {
    async fn get_cluster(&self, request: Request<pb::GetClusterRequest>) -> Result<Response<pb::Cluster>, Status> {
        let may_read = request.extensions().get::<Arc<Pass>>().is_none_or(|pass| pass.principal.may_read());
        let cluster = self.view(Deadline::of(request.metadata(), CALL_MAX)).await?;
        Ok(Response::new(if may_read { cluster } else { view::routes_only(cluster) }))
    }

    async fn check(&self, request: Request<pb::CheckRequest>) -> Result<Response<pb::CheckResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
            self.way.check_leads(request.metadata())?;
            let here = async { Ok(report::to_pb(deadline.bound(self.cluster.check()).await??)) };
            if !self.way.forwards() {
                return here.await;
            }
            let there = method!(ClusterServiceClient::check);
            let parts = self.way.ask_each(Whom::Leaders, deadline, request.get_ref(), here, there).await?;
            Ok(merge::reports(whole(parts)?))
        })
        .await
    }

    async fn get_settings(&self, request: Request<pb::GetSettingsRequest>) -> Result<Response<pb::Settings>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let settings = deadline.bound(self.cluster.settings()).await??;
            Ok(settings_to_pb(settings))
        })
        .await
    }

    async fn set_settings(&self, request: Request<pb::SetSettingsRequest>) -> Result<Response<pb::Settings>, Status> {
        let decide = async |request: pb::SetSettingsRequest| {
            let (by, changes) = placement::settings_from_pb(request)?;
            self.placement.set_settings(by, changes).await?;
            Ok(settings_to_pb(self.cluster.settings().await?))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::set_settings)).await
    }

    async fn advance_clock(
        &self,
        request: Request<pb::AdvanceClockRequest>,
    ) -> Result<Response<pb::AdvanceClockResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
            self.way.check_leads(request.metadata())?;
            let to = request::instant("to", request.get_ref().to)?;
            let to = to.ok_or_else(|| wrong("to", "is missing: write the instant to step to"))?;
            let by = &placement::who(request.get_ref().by.clone())?;
            let step = |settle| async move {
                let settled = || self.cluster.settle_clock(to, by.clone());
                let stepped = if settle { settled() } else { self.cluster.advance_clock(to) };
                deadline.bound(stepped).await??;
                Ok(pb::AdvanceClockResponse {})
            };
            if !self.way.forwards() {
                return step(request.get_ref().settle).await;
            }
            // First every shard comes to the instant, then the clock stands there: a shard that finds another leader in
            // between begins where all of them began.
            let ask = |settle| pb::AdvanceClockRequest { settle, ..request.get_ref().clone() };
            let there = method!(ClusterServiceClient::advance_clock);
            whole(self.way.ask_each(Whom::Leaders, deadline, &ask(false), step(false), there).await?)?;
            // A node that is away learns it when it is back.
            let parts = self.way.ask_as_they_are(deadline, &ask(true), step(true), there).await;
            merge::settled(parts)
        })
        .await
    }

    async fn init(&self, request: Request<pb::InitRequest>) -> Result<Response<pb::InitResponse>, Status> {
        answer(found::found(&*self.membership, request)).await
    }

    async fn plan_rebalance(&self, request: Request<pb::PlanRebalanceRequest>) -> Result<Response<pb::Plan>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            // The leader of the system group knows who is away.
            let here = async |_| Ok(placement::plan_to_pb(self.placement.plan()));
            let there = method!(ClusterServiceClient::plan_rebalance);
            let mut plan = self.way.ask_system(deadline, request.into_inner(), here, there).await?;
            placement::weigh(&mut plan, &self.view(Ok(deadline)).await?.shards);
            Ok(plan)
        })
        .await
    }

    async fn apply_plan(&self, request: Request<pb::ApplyPlanRequest>) -> Result<Response<pb::Operations>, Status> {
        let decide = async |request: pb::ApplyPlanRequest| {
            let by = placement::who(request.by)?;
            Ok(placement::begun(self.placement.apply_plan(request.version, by).await?))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::apply_plan)).await
    }

    async fn move_replica(&self, request: Request<pb::MoveReplicaRequest>) -> Result<Response<pb::Operation>, Status> {
        let decide = async |request| {
            let operation = self.placement.move_replica(placement::move_from_pb(request)?).await?;
            Ok(placement::operation_to_pb(operation))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::move_replica)).await
    }

    async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
    ) -> Result<Response<pb::TransferLeaderResponse>, Status> {
        let decide = async |request: pb::TransferLeaderRequest| {
            let by = placement::who(request.by)?;
            self.placement.lead(ShardId(request.shard), placement::node("to", request.to)?, by).await?;
            Ok(pb::TransferLeaderResponse {})
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::transfer_leader)).await
    }

    async fn pin_leader(
        &self,
        request: Request<pb::PinLeaderRequest>,
    ) -> Result<Response<pb::PinLeaderResponse>, Status> {
        let decide = async |request: pb::PinLeaderRequest| {
            let node = (request.to != 0).then_some(NodeId(request.to));
            self.placement.pin(ShardId(request.shard), node, placement::who(request.by)?).await?;
            Ok(pb::PinLeaderResponse {})
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::pin_leader)).await
    }

    async fn list_operations(
        &self,
        request: Request<pb::ListOperationsRequest>,
    ) -> Result<Response<pb::Operations>, Status> {
        // The leader of the system group knows what they wait for.
        let decide = async |_| Ok(placement::listed(self.placement.operations()));
        self.way.decide(request, decide, method!(ClusterServiceClient::list_operations)).await
    }

    async fn cancel_operation(
        &self,
        request: Request<pb::CancelOperationRequest>,
    ) -> Result<Response<pb::Operation>, Status> {
        let decide = async |request: pb::CancelOperationRequest| {
            let by = placement::who(request.by)?;
            let operation = self.placement.cancel(OperationId(request.id), by).await?;
            Ok(placement::operation_to_pb(operation))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::cancel_operation)).await
    }

    async fn drain(&self, request: Request<pb::DrainRequest>) -> Result<Response<pb::DrainResponse>, Status> {
        let decide = async |request: pb::DrainRequest| {
            let by = placement::who(request.by)?;
            let Drained { leaders, stay } = self.placement.drain(placement::node("node", request.node)?, by).await?;
            let (leads, stay) = (leaders.into_iter().map(placement::lead_to_pb), stay.into_iter().map(|shard| shard.0));
            Ok(pb::DrainResponse { leads: leads.collect(), stay: stay.collect() })
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::drain)).await
    }

    async fn set_maintenance(
        &self,
        request: Request<pb::SetMaintenanceRequest>,
    ) -> Result<Response<pb::Operations>, Status> {
        let decide = async |request: pb::SetMaintenanceRequest| {
            let duty = if request.on { NodeDuty::Follows } else { NodeDuty::Returns };
            self.set_duty(request.node, duty, request.by, request.reason, false).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::set_maintenance)).await
    }

    async fn decommission(
        &self,
        request: Request<pb::DecommissionRequest>,
    ) -> Result<Response<pb::Operations>, Status> {
        let decide = async |request: pb::DecommissionRequest| {
            let pb::DecommissionRequest { node, by, reason, dry_run } = request;
            self.set_duty(node, NodeDuty::Leaves, by, reason, dry_run).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::decommission)).await
    }

    async fn recommission(
        &self,
        request: Request<pb::RecommissionRequest>,
    ) -> Result<Response<pb::Operations>, Status> {
        let decide = async |request: pb::RecommissionRequest| {
            self.set_duty(request.node, NodeDuty::Serves, request.by, String::new(), false).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::recommission)).await
    }

    async fn remove_node(&self, request: Request<pb::RemoveNodeRequest>) -> Result<Response<pb::Operations>, Status> {
        let decide = async |request: pb::RemoveNodeRequest| {
            self.set_duty(request.node, NodeDuty::Gone, request.by, String::new(), false).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::remove_node)).await
    }

    async fn pause_balancer(
        &self,
        request: Request<pb::PauseBalancerRequest>,
    ) -> Result<Response<pb::Balancer>, Status> {
        let decide = async |request: pb::PauseBalancerRequest| {
            let pb::PauseBalancerRequest { by, reason, duration_ms } = request;
            self.set_balancer(by, balancer::pause(reason, duration_ms)?).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::pause_balancer)).await
    }

    async fn resume_balancer(
        &self,
        request: Request<pb::ResumeBalancerRequest>,
    ) -> Result<Response<pb::Balancer>, Status> {
        let decide =
            async |request: pb::ResumeBalancerRequest| self.set_balancer(request.by, BalancerRequest::Resume).await;
        self.way.decide(request, decide, method!(ClusterServiceClient::resume_balancer)).await
    }

    async fn set_throttles(&self, request: Request<pb::SetThrottlesRequest>) -> Result<Response<pb::Balancer>, Status> {
        let decide = async |request: pb::SetThrottlesRequest| {
            self.set_balancer(request.by.clone(), balancer::throttle(&request)?).await
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::set_throttles)).await
    }

    async fn set_kill_switch(
        &self,
        request: Request<pb::SetKillSwitchRequest>,
    ) -> Result<Response<pb::KillSwitches>, Status> {
        let decide = async |request: pb::SetKillSwitchRequest| {
            let switches = self.placement.set_kill_switch(balancer::kill_switch(request)?).await?;
            Ok(pb::KillSwitches { switches: switches.iter().map(balancer::kill_switch_to_pb).collect() })
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::set_kill_switch)).await
    }

    async fn preview_catch_up(
        &self,
        request: Request<pb::PreviewCatchUpRequest>,
    ) -> Result<Response<pb::CatchUpPreview>, Status> {
        answer(catch_up::preview(self, request)).await
    }

    async fn get_audit_log(&self, request: Request<pb::GetAuditLogRequest>) -> Result<Response<pb::AuditLog>, Status> {
        let decide = async |request: pb::GetAuditLogRequest| {
            let (before, size) = balancer::audit_page(&request)?;
            // One more tells whether there is another page.
            Ok(balancer::audit_to_pb(self.placement.audit(before, size + 1).await?, size))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::get_audit_log)).await
    }

    async fn get_join_token(
        &self,
        request: Request<pb::GetJoinTokenRequest>,
    ) -> Result<Response<pb::JoinToken>, Status> {
        let decide = async |_| Ok(token::to_pb(self.cluster.join_token().await?));
        self.way.decide(request, decide, method!(ClusterServiceClient::get_join_token)).await
    }

    async fn renew_join_token(
        &self,
        request: Request<pb::RenewJoinTokenRequest>,
    ) -> Result<Response<pb::JoinToken>, Status> {
        let decide = async |request: pb::RenewJoinTokenRequest| {
            Ok(token::to_pb(self.cluster.renew_join_token(placement::who(request.by)?).await?))
        };
        self.way.decide(request, decide, method!(ClusterServiceClient::renew_join_token)).await
    }

    async fn get_diagnostics(
        &self,
        request: Request<pb::GetDiagnosticsRequest>,
    ) -> Result<Response<pb::Diagnostics>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let request = request.into_inner();
            let Some(node) = diagnostics::elsewhere(&self.way, request.node)? else {
                return Ok(diagnostics::to_pb(self.cluster.diagnostics()));
            };
            let there = method!(ClusterServiceClient::get_diagnostics);
            Ok(self.way.peer(node).ask(deadline, request, there).await?)
        })
        .await
    }
}

impl ClusterService {
    /// The cluster as its nodes see it.
    async fn view(&self, deadline: Result<Deadline, RequestError>) -> Result<pb::Cluster, Failure> {
        let deadline = deadline?;
        let here = async { Ok(view::to_pb(deadline.bound(self.cluster.view()).await??, self.gatekeeper.is_closed())) };
        if !self.way.forwards() {
            return here.await;
        }
        let there = method!(ClusterServiceClient::get_cluster);
        let deadline = deadline.within(VIEW_MAX);
        merge::views(self.way.ask_as_they_are(deadline, &pb::GetClusterRequest {}, here, there).await)
    }

    async fn set_duty(
        &self,
        node: u64,
        duty: NodeDuty,
        by: String,
        reason: String,
        dry_run: bool,
    ) -> Result<pb::Operations, Failure> {
        let (node, by) = (placement::node("node", node)?, placement::who(by)?);
        Ok(placement::begun(self.placement.set_duty(DutyRequest { node, duty, by, reason, dry_run }).await?))
    }

    async fn set_balancer(&self, by: String, request: BalancerRequest) -> Result<pb::Balancer, Failure> {
        Ok(balancer::to_pb(self.placement.set_balancer(placement::who(by)?, request).await?))
    }
}
