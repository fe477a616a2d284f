//! The server of a node that belongs to no cluster yet: it founds one, and says of every other call why it cannot.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use baton_net::Incoming;
use baton_ports::gateway::{ClusterError, Membership};
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::access_service_server::AccessServiceServer;
use baton_wire::pb::admin::v1::backup_service_server::BackupServiceServer;
use baton_wire::pb::admin::v1::cluster_service_server::ClusterServiceServer;
use baton_wire::pb::v1::approval_service_server::ApprovalServiceServer;
use baton_wire::pb::v1::catalog_service_server::CatalogServiceServer;
use baton_wire::pb::v1::customer_service_server::CustomerServiceServer;
use baton_wire::pb::v1::definition_service_server::DefinitionServiceServer;
use baton_wire::pb::v1::event_service_server::EventServiceServer;
use baton_wire::pb::v1::inbox_service_server::InboxServiceServer;
use baton_wire::pb::v1::journey_service_server::JourneyServiceServer;
use baton_wire::pb::v1::message_service_server::MessageServiceServer;
use baton_wire::pb::v1::source_service_server::SourceServiceServer;
use baton_wire::pb::v1::suppression_service_server::SuppressionServiceServer;
use futures::future::BoxFuture;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use super::drain::Drain;
use super::guard::Guard;
use super::{Entrance, ServerError, add_reflection};
use crate::access::AccessService;
use crate::approvals::ApprovalService;
use crate::backups::BackupService;
use crate::catalogs::CatalogService;
use crate::cluster::found::found;
use crate::customers::CustomerService;
use crate::definitions::DefinitionService;
use crate::events::EventService;
use crate::inboxes::InboxService;
use crate::journeys::JourneyService;
use crate::messages::MessageService;
use crate::sources::SourceService;
use crate::status::{Failure, answer};
use crate::suppressions::SuppressionService;

/// Serves one address until a cluster is founded. After that the address is free for [`super::Server`].
pub struct FoundingServer {
    incoming: Incoming,
    entrance: Entrance,
    local: SocketAddr,
    membership: Arc<dyn Membership>,
}

impl FoundingServer {
    /// Listens on `address`; with port 0 the system picks one. Nothing is answered before [`FoundingServer::run`]. Must be
    /// called within a tokio runtime.
    pub fn bind(address: SocketAddr, membership: Arc<dyn Membership>, entrance: Entrance) -> Result<Self, ServerError> {
        let (incoming, local) = entrance.listen(address)?;
        Ok(Self { incoming, entrance, local, membership })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until `founded` ends. The request that founded the cluster is still answered.
    pub fn run(self, founded: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), ServerError>> {
        Box::pin(async move {
            let drain = Drain::new();
            let mut routes = Routes::builder();
            add_reflection(&mut routes)?;
            routes
                .add_service(ClusterServiceServer::new(FoundingService { membership: self.membership }))
                .add_service(Absent::<AccessServiceServer<AccessService>>::new())
                .add_service(Absent::<BackupServiceServer<BackupService>>::new())
                .add_service(Absent::<ApprovalServiceServer<ApprovalService>>::new())
                .add_service(Absent::<JourneyServiceServer<JourneyService>>::new())
                .add_service(Absent::<EventServiceServer<EventService>>::new())
                .add_service(Absent::<DefinitionServiceServer<DefinitionService>>::new())
                .add_service(Absent::<CustomerServiceServer<CustomerService>>::new())
                .add_service(Absent::<CatalogServiceServer<CatalogService>>::new())
                .add_service(Absent::<SuppressionServiceServer<SuppressionService>>::new())
                .add_service(Absent::<InboxServiceServer<InboxService>>::new())
                .add_service(Absent::<SourceServiceServer<SourceService>>::new())
                .add_service(Absent::<MessageServiceServer<MessageService>>::new());
            let server = tonic::transport::Server::builder();
            let serve = Guard::of_callers(self.entrance).serve(server, routes.routes(), self.incoming, &drain);
            drain.run(serve, founded).await
        })
    }
}

/// Why every call but one is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no cluster here: baton cluster init, or configure cluster.id, cluster.join_token and cluster.seeds")]
struct NoCluster;

impl From<NoCluster> for Status {
    fn from(error: NoCluster) -> Self {
        Failure::from(ClusterError::Refused { reason: error.to_string() }).into()
    }
}

/// Founds a cluster, and nothing else.
struct FoundingService {
    membership: Arc<dyn Membership>,
}

/// A service that founds clusters, and refuses every other call of it.
macro_rules! founds_only {
    ($($call:ident($request:ident) -> $response:ident),* $(,)?) => {
        #[tonic::async_trait]
        impl pb::cluster_service_server::ClusterService for FoundingService {
            async fn init(&self, request: Request<pb::InitRequest>) -> Result<Response<pb::InitResponse>, Status> {
                answer(found(&*self.membership, request)).await
            }

            $(async fn $call(&self, _: Request<pb::$request>) -> Result<Response<pb::$response>, Status> {
                Err(NoCluster.into())
            })*
        }
    };
}

founds_only! {
    get_cluster(GetClusterRequest) -> Cluster,
    check(CheckRequest) -> CheckResponse,
    get_settings(GetSettingsRequest) -> Settings,
    set_settings(SetSettingsRequest) -> Settings,
    drain(DrainRequest) -> DrainResponse,
    advance_clock(AdvanceClockRequest) -> AdvanceClockResponse,
    plan_rebalance(PlanRebalanceRequest) -> Plan,
    apply_plan(ApplyPlanRequest) -> Operations,
    move_replica(MoveReplicaRequest) -> Operation,
    transfer_leader(TransferLeaderRequest) -> TransferLeaderResponse,
    pin_leader(PinLeaderRequest) -> PinLeaderResponse,
    list_operations(ListOperationsRequest) -> Operations,
    cancel_operation(CancelOperationRequest) -> Operation,
    set_maintenance(SetMaintenanceRequest) -> Operations,
    decommission(DecommissionRequest) -> Operations,
    recommission(RecommissionRequest) -> Operations,
    remove_node(RemoveNodeRequest) -> Operations,
    pause_balancer(PauseBalancerRequest) -> Balancer,
    resume_balancer(ResumeBalancerRequest) -> Balancer,
    set_throttles(SetThrottlesRequest) -> Balancer,
    set_kill_switch(SetKillSwitchRequest) -> KillSwitches,
    preview_catch_up(PreviewCatchUpRequest) -> CatchUpPreview,
    get_audit_log(GetAuditLogRequest) -> AuditLog,
    get_join_token(GetJoinTokenRequest) -> JoinToken,
    renew_join_token(RenewJoinTokenRequest) -> JoinToken,
    get_diagnostics(GetDiagnosticsRequest) -> Diagnostics,
}

/// Stands in the place of the service `S` and refuses each of its calls.
struct Absent<S>(PhantomData<fn() -> S>);

impl<S> Absent<S> {
    fn new() -> Self {
        Self(PhantomData)
    }
}

impl<S> Clone for Absent<S> {
    fn clone(&self) -> Self {
        Self::new()
    }
}

impl<S: NamedService> NamedService for Absent<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for Absent<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: http::Request<Body>) -> Self::Future {
        ready(Ok(Status::from(NoCluster).into_http()))
    }
}
