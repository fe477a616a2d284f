//! The server of a node that belongs to no cluster yet. It serves `ClusterService.Init`, which creates a cluster, and
//! refuses every other API call with an explanation.

use std::convert::Infallible;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use baton_model::ids::ClusterId;
use baton_net::IncomingConnections;
use baton_ports::errors::{ClusterError, MembershipError};
use baton_wire::methods;
use baton_wire::pb::admin::v1 as pb;
use futures::future::BoxFuture;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::{Grpc, UnaryService};
use tonic::service::{AxumBody, Routes};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use super::guard::AccessGuard;
use super::shutdown::GracefulShutdown;
use super::{RpcServerError, ServerOptions, add_reflection};
use crate::audit_actor::AuditActor;
use crate::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use crate::peer::join::JoinToken;
use crate::request::{RequestError, invalid_field};
use crate::status::{RpcError, grpc_response};

const INIT_PATH: &str = "/baton.admin.v1.ClusterService/Init";

/// A validated request to create a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapRequest {
    /// How many nodes the cluster must have before its shards are created.
    pub nodes: u32,
    /// The cluster's id. If `None`, one is generated.
    pub cluster: Option<ClusterId>,
    /// The name of the caller.
    pub by: String,
}

/// The details that other nodes need to join a newly created cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapResponse {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The secret that a node must present to join.
    pub token: JoinToken,
    /// The peer address of the first node.
    pub seed: String,
}

/// A callback that creates a cluster with this node as its first member.
pub type InitCluster = Arc<dyn Fn(BootstrapRequest) -> Result<BootstrapResponse, MembershipError> + Send + Sync>;

/// Validates an `Init` request.
pub fn parse_init(mut request: Request<pb::InitRequest>) -> Result<BootstrapRequest, RequestError> {
    CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
    let by = AuditActor::from_request(&mut request);
    let pb::InitRequest { nodes, cluster_id, .. } = request.get_ref();
    if *nodes == 0 {
        return Err(invalid_field("nodes", "is required: specify the initial number of nodes, such as 3"));
    }
    let cluster = match cluster_id.as_str() {
        "" => None,
        digits => Some(digits.parse().map_err(|error| invalid_field("cluster_id", error))?),
    };
    Ok(BootstrapRequest { nodes: *nodes, cluster, by: by?.to_string() })
}

/// Serves the API's address until the cluster is created, and then frees it for [`super::ApiServer`].
pub struct BootstrapServer {
    incoming: IncomingConnections,
    options: ServerOptions,
    local: SocketAddr,
    init_cluster: InitCluster,
}

impl BootstrapServer {
    /// Listens on `address`; with port 0 the system picks one. No call is served before [`BootstrapServer::run`]. Must
    /// be called within a tokio runtime.
    pub fn bind(
        address: SocketAddr,
        init_cluster: InitCluster,
        options: ServerOptions,
    ) -> Result<Self, RpcServerError> {
        let (incoming, local) = options.listen(address)?;
        Ok(Self { incoming, options, local, init_cluster })
    }

    /// Returns the address that the server listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until `shutdown` completes. The `Init` call that created the cluster still gets its response.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), RpcServerError>> {
        Box::pin(async move {
            let graceful = GracefulShutdown::new();
            let mut routes = Routes::builder();
            add_reflection(&mut routes)?;
            let service = InitOnly { init_cluster: self.init_cluster };
            let routes = methods::services().into_iter().fold(routes.routes().into_axum_router(), |routes, name| {
                routes.route_service(&format!("/{name}/{{*method}}"), service.clone())
            });
            let server = tonic::transport::Server::builder();
            let serve = AccessGuard::for_clients(self.options).serve(server, routes.into(), self.incoming, &graceful);
            graceful.run(serve, shutdown).await
        })
    }
}

/// The error for every call except `Init`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this node is not part of a cluster: run `baton cluster init`, or configure it with the output of \
     `baton cluster token`"
)]
struct NoClusterError;

impl From<NoClusterError> for Status {
    fn from(error: NoClusterError) -> Self {
        RpcError::from(ClusterError::Refused { reason: error.to_string() }).into()
    }
}

/// Serves `ClusterService.Init`, and refuses every other call.
#[derive(Clone)]
struct InitOnly {
    init_cluster: InitCluster,
}

impl Service<http::Request<AxumBody>> for InitOnly {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<AxumBody>) -> Self::Future {
        if request.uri().path() != INIT_PATH {
            return Box::pin(ready(Ok(Status::from(NoClusterError).into_http())));
        }
        let this = self.clone();
        Box::pin(async move { Ok(Grpc::new(ProstCodec::default()).unary(this, request).await) })
    }
}

impl UnaryService<pb::InitRequest> for InitOnly {
    type Response = pb::InitResponse;
    type Future = BoxFuture<'static, Result<Response<pb::InitResponse>, Status>>;

    fn call(&mut self, request: Request<pb::InitRequest>) -> Self::Future {
        let init_cluster = Arc::clone(&self.init_cluster);
        Box::pin(grpc_response(async move {
            let BootstrapResponse { cluster, token, seed } = init_cluster(parse_init(request)?)?;
            Ok(pb::InitResponse { cluster_id: cluster.to_string(), join_token: token.0, seeds: vec![seed] })
        }))
    }
}
