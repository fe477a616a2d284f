//! `baton.admin.v1.ClusterService`: the operators' API. For calls about all shards, each node responds for the shards
//! that it leads, and the responses are merged.

mod audit;
mod balancer;
mod catch_up;
pub mod check;
pub mod diagnostics;
mod health;
mod jobs;
mod join_token;
mod kill_switches;
pub mod merge;
mod nodes;
mod placement;
pub(crate) mod plans;
mod rebuild;
pub mod replicas;
mod scrub;
mod settings;
mod split;
pub mod test_clock;
pub mod view;
mod watch;

use std::sync::Arc;

use baton_api::events::warnings::EventWarnings;
use baton_api::sources::SourceService;
use baton_config::Config;
use baton_control::access::NodeGatekeeper;
use baton_control::clock::TestClock;
use baton_control::controller::operations::OperationWaits;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_control::system::update::requests::{BalancerRequest, MoveRequest};
use baton_delivery::provider_health::ProviderHealth;
use baton_jobs::archive::Archiver;
use baton_jobs::conversations::ConversationHealth;
use baton_jobs::embeddings::EmbeddingsEndpoint;
use baton_jobs::feed::FeedLeaderState;
use baton_jobs::syncs::SyncProgress;
use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ShardId};
use baton_placement::operation::OperationId;
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_ports::errors::MembershipError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::server::bootstrap::parse_init;
use baton_rpc::status::{RpcError, grpc_response};
use baton_telemetry::Metrics;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::vitals::NodeVitals;
use baton_worker::shards::LocalShards;
use futures::stream::BoxStream;
use tonic::{Request, Response, Status};

use self::placement::{operation_to_pb, parse_node};
use crate::journeys::JourneyService;

pub(crate) struct ClusterService {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) readiness: Arc<NodeReadiness>,
    pub(crate) shards: Arc<LocalShards>,
    pub(crate) list: Arc<SuppressionList>,
    /// What operations wait for.
    pub(crate) waits: Arc<OperationWaits>,
    pub(crate) syncs: Arc<SyncProgress>,
    pub(crate) feed: Arc<FeedLeaderState>,
    pub(crate) archiver: Option<Arc<Archiver>>,
    pub(crate) conversations: Arc<ConversationHealth>,
    pub(crate) embeddings: Arc<EmbeddingsEndpoint>,
    pub(crate) plans: Arc<plans::ShownPlans>,
    pub(crate) configured: AdvertisedConfig,
    pub(crate) vitals: Arc<NodeVitals>,
    pub(crate) providers: Arc<ProviderHealth>,
    pub(crate) warnings: Arc<EventWarnings>,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) test_clock: Option<Arc<TestClock>>,
    /// Held while the test clock is stepped, so that two callers do not step it at once.
    pub(crate) stepping: Arc<tokio::sync::Mutex<()>>,
    pub(crate) config: Arc<Config>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) forwarder: Forwarder,
    pub(crate) sources: SourceService,
    pub(crate) journeys: JourneyService,
    /// Becomes true when the server shuts down.
    pub(crate) shutdown: tokio::sync::watch::Receiver<bool>,
}

#[baton_macros::grpc_service]
impl pb::cluster_service_server::ClusterService for ClusterService {
    type WatchClusterStream = BoxStream<'static, Result<pb::ClusterUpdate, Status>>;

    async fn get_cluster(&self, request: Request<pb::GetClusterRequest>) -> Result<Response<pb::Cluster>, Status> {
        let may_read = AdmittedCall::key_without_read(&request).is_none();
        let cluster = self
            .view(CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX).map_err(RpcError::from)?)
            .await?;
        Ok(Response::new(if may_read { cluster } else { view::routes_only(cluster) }))
    }

    async fn get_health(&self, request: Request<pb::GetHealthRequest>) -> Result<Response<pb::Health>, Status> {
        grpc_response(async { self.health(CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?).await })
            .await
    }

    async fn watch_cluster(
        &self,
        _request: Request<pb::WatchClusterRequest>,
    ) -> Result<Response<BoxStream<'static, Result<pb::ClusterUpdate, Status>>>, Status> {
        Ok(Response::new(watch::updates(Arc::clone(&self.system), self.shutdown.clone())))
    }

    async fn check(&self, request: Request<pb::CheckRequest>) -> Result<Response<pb::CheckResponse>, Status> {
        grpc_response(self.check_all(request)).await
    }

    async fn get_settings(&self, request: Request<pb::GetSettingsRequest>) -> Result<Response<pb::Settings>, Status> {
        grpc_response(async {
            CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX).map(|_| self.settings())?
        })
        .await
    }

    async fn set_settings(
        &self,
        request: Request<pb::SetSettingsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Settings>, Status> {
        let here = |request| self.change_settings(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::set_settings)).await
    }

    async fn advance_clock(
        &self,
        request: Request<pb::AdvanceClockRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::AdvanceClockResponse>, Status> {
        grpc_response(self.advance_all(request, by)).await
    }

    async fn init(&self, request: Request<pb::InitRequest>) -> Result<Response<pb::InitResponse>, Status> {
        let refuse = async {
            parse_init(request)?;
            Err(MembershipError::AlreadyInitialised { cluster: self.customers.cluster }.into())
        };
        grpc_response(refuse).await
    }

    async fn plan_rebalance(&self, request: Request<pb::PlanRebalanceRequest>) -> Result<Response<pb::Plan>, Status> {
        // Only the leader of the system group tracks which nodes are unreachable.
        self.forwarder
            .serve_on_system_leader(
                request,
                async |request| self.plan(request).await,
                method!(ClusterServiceClient::plan_rebalance),
            )
            .await
    }

    async fn apply_plan(
        &self,
        request: Request<pb::ApplyPlanRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request: pb::ApplyPlanRequest| self.apply_plan_here(request.version, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::apply_plan)).await
    }

    async fn move_replica(
        &self,
        request: Request<pb::MoveReplicaRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operation>, Status> {
        let here = async |pb::MoveReplicaRequest { shard, from, to, force, .. }| {
            let from = (from != 0).then_some(NodeId(from));
            let request = MoveRequest {
                shard: ShardId(shard),
                from,
                to: parse_node("to", to)?,
                is_forced: force,
                by: by.to_string(),
            };
            let call = AuditedCall::new("move", by);
            Ok(operation_to_pb(self.system.administer(call, |placing| placing.begin_move(&request)).await?))
        };
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::move_replica)).await
    }

    async fn split_shards(
        &self,
        request: Request<pb::SplitShardsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request| self.split_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::split_shards)).await
    }

    async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::TransferLeaderResponse>, Status> {
        let here = async |pb::TransferLeaderRequest { shard, to, .. }| {
            let call = AuditedCall::new("transfer", by);
            let to = parse_node("to", to)?;
            self.system.administer(call, |placing| placing.choose_leader(ShardId(shard), to)).await?;
            Ok(pb::TransferLeaderResponse {})
        };
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::transfer_leader)).await
    }

    async fn pin_leader(
        &self,
        request: Request<pb::PinLeaderRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::PinLeaderResponse>, Status> {
        let here = async |pb::PinLeaderRequest { shard, to, .. }| {
            let node = (to != 0).then_some(NodeId(to));
            let call = AuditedCall::new(if node.is_some() { "pin" } else { "pin --off" }, by);
            self.system.administer(call, |placing| placing.pin(ShardId(shard), node)).await?;
            Ok(pb::PinLeaderResponse {})
        };
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::pin_leader)).await
    }

    async fn list_operations(
        &self,
        request: Request<pb::ListOperationsRequest>,
    ) -> Result<Response<pb::Operations>, Status> {
        // Only the leader of the system group knows what each operation waits for.
        let here = async |_| Ok(self.operations());
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::list_operations)).await
    }

    async fn cancel_operation(
        &self,
        request: Request<pb::CancelOperationRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operation>, Status> {
        let here = async |pb::CancelOperationRequest { id, .. }| {
            let call = AuditedCall::new("cancel", by);
            let cancel = |placing: &mut TopologyUpdate| match placing.cancel_split(OperationId(id))? {
                Some(split) => Ok(split::split_to_pb(&split)),
                None => placing.cancel(OperationId(id)).map(operation_to_pb),
            };
            Ok(self.system.administer(call, cancel).await?)
        };
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::cancel_operation)).await
    }

    async fn drain(
        &self,
        request: Request<pb::DrainRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DrainResponse>, Status> {
        let here = |request| self.drain_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::drain)).await
    }

    async fn set_maintenance(
        &self,
        request: Request<pb::SetMaintenanceRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request| self.set_maintenance_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::set_maintenance)).await
    }

    async fn decommission(
        &self,
        request: Request<pb::DecommissionRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request| self.decommission_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::decommission)).await
    }

    async fn recommission(
        &self,
        request: Request<pb::RecommissionRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request: pb::RecommissionRequest| self.recommission_here(request.node, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::recommission)).await
    }

    async fn remove_node(
        &self,
        request: Request<pb::RemoveNodeRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Operations>, Status> {
        let here = |request: pb::RemoveNodeRequest| self.remove_here(request.node, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::remove_node)).await
    }

    async fn pause_balancer(
        &self,
        request: Request<pb::PauseBalancerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Balancer>, Status> {
        let here = async |request: pb::PauseBalancerRequest| {
            let pb::PauseBalancerRequest { reason, duration_ms, .. } = request;
            self.set_balancer(by, balancer::parse_pause(reason, duration_ms)?).await
        };
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::pause_balancer)).await
    }

    async fn resume_balancer(
        &self,
        request: Request<pb::ResumeBalancerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Balancer>, Status> {
        let here = async |_| self.set_balancer(by, BalancerRequest::Resume).await;
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::resume_balancer)).await
    }

    async fn set_throttles(
        &self,
        request: Request<pb::SetThrottlesRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Balancer>, Status> {
        // The controller may run a release that would ignore these.
        if request.get_ref().removal_grace_ms.or(request.get_ref().split_above_mib).is_some() {
            self.system.check_format(DataFormat::UNATTENDED).map_err(RpcError::from)?;
        }
        let here =
            async |request: pb::SetThrottlesRequest| self.set_balancer(by, balancer::parse_throttles(&request)?).await;
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::set_throttles)).await
    }

    async fn set_kill_switch(
        &self,
        request: Request<pb::SetKillSwitchRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::KillSwitches>, Status> {
        let is_upgrading = self.system.format() < DataFormat::LASTING_KILL_SWITCHES;
        let request = if is_upgrading { request.map(baton_wire::kill_switch::for_format_10) } else { request };
        let here = |request| self.set_kill_switch_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::set_kill_switch)).await
    }

    async fn preview_catch_up(
        &self,
        request: Request<pb::PreviewCatchUpRequest>,
    ) -> Result<Response<pb::CatchUpPreview>, Status> {
        grpc_response(self.preview_all(request)).await
    }

    async fn get_audit_log(&self, request: Request<pb::GetAuditLogRequest>) -> Result<Response<pb::AuditLog>, Status> {
        let here = |request| self.audit_log(request);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::get_audit_log)).await
    }

    async fn get_join_token(
        &self,
        request: Request<pb::GetJoinTokenRequest>,
    ) -> Result<Response<pb::JoinToken>, Status> {
        let here = |_| self.join_token();
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::get_join_token)).await
    }

    async fn renew_join_token(
        &self,
        request: Request<pb::RenewJoinTokenRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::JoinToken>, Status> {
        // The leader may run a release that would ignore the lifetime.
        if request.get_ref().lifetime_ms > 0 && self.system.format() < DataFormat::EXPIRING_JOIN_TOKENS {
            let reason = "a join token can expire only after all nodes are upgraded and the data format is raised";
            return Err(RpcError::from(ClusterError::refused(reason)).into());
        }
        let here = |request: pb::RenewJoinTokenRequest| self.renew_token(request.lifetime_ms, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::renew_join_token)).await
    }

    async fn start_scrub(
        &self,
        request: Request<pb::StartScrubRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Scrub>, Status> {
        let here = |_| self.start_scrub_here(by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::start_scrub)).await
    }

    async fn rebuild_shard(
        &self,
        request: Request<pb::RebuildShardRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ShardRebuild>, Status> {
        let here = |request| self.rebuild_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::rebuild_shard)).await
    }

    async fn rebuild_system(
        &self,
        request: Request<pb::RebuildSystemRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::SystemRebuild>, Status> {
        // There is no controller, so the node that takes the call coordinates the others.
        grpc_response(self.rebuild_system_here(request, by)).await
    }

    async fn release_shard(
        &self,
        request: Request<pb::ReleaseShardRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ReleaseShardResponse>, Status> {
        let here = |request| self.release_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::release_shard)).await
    }

    async fn release_restore(
        &self,
        request: Request<pb::ReleaseRestoreRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ReleaseRestoreResponse>, Status> {
        let here = |request| self.release_restore_here(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(ClusterServiceClient::release_restore)).await
    }

    async fn list_jobs(&self, request: Request<pb::ListJobsRequest>) -> Result<Response<pb::ListJobsResponse>, Status> {
        grpc_response(async { Ok(self.jobs(CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?).await) })
            .await
    }

    async fn get_diagnostics(
        &self,
        request: Request<pb::GetDiagnosticsRequest>,
    ) -> Result<Response<pb::Diagnostics>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let request = request.into_inner();
            let Some(node) = diagnostics::remote_node(&self.forwarder, request.node)? else {
                return Ok(diagnostics::collect_local(&self.config, &self.metrics, &*self.clock));
            };
            let there = method!(ClusterServiceClient::get_diagnostics);
            Ok(self.forwarder.peer(node).call(deadline, request, there).await?)
        })
        .await
    }
}
