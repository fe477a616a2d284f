//! Builds the routes of a port from the API's services, with metrics and message size limits.

use std::convert::Infallible;
use std::sync::Arc;

use baton_ports::readiness::Readiness;
use baton_wire::limits::{REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tonic::service::RoutesBuilder;

use super::ServerOptions;
use super::timed::TimedService;
use crate::events::EventService;
use crate::events::router::EventRouter;
use crate::events::server::EventServer;
use crate::observer::{NoopRpcObserver, RpcObserver};
use crate::peer::MESSAGE_BYTES_MAX;
use crate::peer::offload::OffloadedService;

/// The gRPC services of a node, and the dependencies that its servers share.
#[derive(Clone)]
pub struct RpcServices {
    /// Adds the services to the routes of a port.
    pub register: Arc<dyn Fn(&mut PortRoutes) + Send + Sync>,
    /// Access control, TLS and connection limits.
    pub options: ServerOptions,
    /// Reports whether the node can serve, for `grpc.health.v1`.
    pub readiness: Arc<dyn Readiness>,
    /// Records metrics for the public port.
    pub observer: Arc<dyn RpcObserver>,
}

impl RpcServices {
    /// Builds the routes of one server. API calls run on `api_runtime`, or on the server's own runtime if that is
    /// `None`.
    pub(crate) fn routes(
        &self,
        port: PortKind,
        shutting_down: watch::Receiver<bool>,
        api_runtime: Option<Handle>,
    ) -> RoutesBuilder {
        let observer = match port {
            PortKind::Public => Arc::clone(&self.observer),
            PortKind::Peer => Arc::new(NoopRpcObserver),
        };
        let mut routes = PortRoutes { routes: RoutesBuilder::default(), port, shutting_down, api_runtime, observer };
        (self.register)(&mut routes);
        routes.routes
    }
}

/// Which of a node's two gRPC ports a call arrives on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortKind {
    /// The port for clients. Calls are forwarded to the leader of the relevant Raft group.
    Public,
    /// The port for other nodes. Calls are never forwarded again, and only the node that first received a call counts
    /// it.
    Peer,
}

impl PortKind {
    /// Returns the size limit of a request.
    pub fn request_bytes_max(self) -> usize {
        match self {
            Self::Public => REQUEST_BYTES_MAX,
            Self::Peer => MESSAGE_BYTES_MAX,
        }
    }

    /// Returns the size limit of a response.
    pub fn response_bytes_max(self) -> usize {
        match self {
            Self::Public => RESPONSE_BYTES_MAX,
            Self::Peer => MESSAGE_BYTES_MAX,
        }
    }
}

/// Shorthand for the trait bounds of a server that tonic has generated.
pub trait GrpcService:
    Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send + 'static>
    + NamedService
    + Clone
    + Send
    + Sync
    + 'static
{
}

impl<S> GrpcService for S where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send + 'static>
        + NamedService
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// Adds a service to [`PortRoutes`] with the port's size limits. This is a macro, because the servers that tonic
/// generates share no trait for those limits.
#[macro_export]
macro_rules! add_server {
    ($routes:ident, $server:ident, $service:expr) => {{
        let port = $routes.port();
        let server = $server::new($service).max_decoding_message_size(port.request_bytes_max());
        $routes.add(server.max_encoding_message_size(port.response_bytes_max()));
    }};
}

/// A builder for the routes of one port.
pub struct PortRoutes {
    routes: RoutesBuilder,
    port: PortKind,
    shutting_down: watch::Receiver<bool>,
    api_runtime: Option<Handle>,
    observer: Arc<dyn RpcObserver>,
}

impl PortRoutes {
    /// Returns the port that these routes are for.
    pub fn port(&self) -> PortKind {
        self.port
    }

    /// Returns a flag that becomes true when the server starts to shut down.
    pub fn shutting_down(&self) -> watch::Receiver<bool> {
        self.shutting_down.clone()
    }

    /// Returns the observer that records this port's metrics.
    pub fn observer(&self) -> Arc<dyn RpcObserver> {
        Arc::clone(&self.observer)
    }

    /// Adds a service of the API.
    pub fn add(&mut self, service: impl GrpcService) {
        let service = TimedService { service, observer: self.observer(), port: self.port };
        self.routes.add_service(OffloadedService { service, runtime: self.api_runtime.clone() });
    }

    /// Adds `baton.v1.EventService`. Its server is instantiated here, because this crate is fully optimised and
    /// `baton-api` is not.
    pub fn add_events(&mut self, router: EventRouter) {
        let service = Arc::new(EventService::new(router, self.observer(), self.shutting_down()));
        self.add(EventServer {
            service,
            request_bytes_max: self.port.request_bytes_max(),
            response_bytes_max: self.port.response_bytes_max(),
        });
    }

    /// Adds a service without metrics. Its calls run on the server's own threads, which the peer port shares with Raft.
    pub fn add_for_raft(&mut self, service: impl GrpcService) {
        self.routes.add_service(service);
    }
}
