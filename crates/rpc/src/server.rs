//! The gRPC server for clients. It serves the API, health checks and reflection, and shuts down gracefully.

pub mod admitted_call;
pub mod bootstrap;
pub(crate) mod budget;
pub(crate) mod guard;
mod gzip;
mod in_process;
pub(crate) mod json;
mod options;
pub mod routes;
pub(crate) mod shutdown;
mod timed;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use baton_net::IncomingConnections;
use baton_wire::methods;
use baton_wire::pb::FILE_DESCRIPTOR_SET;
use futures::future::BoxFuture;
use tonic::service::RoutesBuilder;

use crate::health::HealthPublisher;
use guard::AccessGuard;
use routes::{PortKind, RpcServices};
use shutdown::GracefulShutdown;

pub use in_process::InProcessApi;
pub use options::ServerOptions;

/// The most concurrent calls per connection; further calls wait at the client. HTTP/2 recommends at least 100.
const CALLS_PER_CONNECTION_MAX: u32 = 256;

/// How long a connection may be silent before the server pings the client.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);

/// How long a client may take to acknowledge a ping. The connection is then closed, which frees a dead client's
/// streams.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);

/// Serves the API on one address.
pub struct ApiServer {
    incoming: IncomingConnections,
    local: SocketAddr,
    services: RpcServices,
}

/// Why a gRPC server failed to start or stopped.
#[derive(Debug, thiserror::Error)]
pub enum RpcServerError {
    /// The server cannot listen on its address.
    #[error("cannot listen on {address}: {cause}; is another process using this address?")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The operating system's error.
        #[source]
        cause: io::Error,
    },
    /// The reflection service cannot load the API's protobuf descriptors.
    #[error("the API's protobuf descriptors are corrupt")]
    Reflection(#[source] tonic_reflection::server::Error),
    /// The transport failed while serving.
    #[error("the gRPC server failed")]
    Transport(#[source] tonic::transport::Error),
}

impl ApiServer {
    /// Listens on `address`; with port 0 the system picks one. No call is served before [`ApiServer::run`]. Must be
    /// called within a tokio runtime.
    pub fn bind(address: SocketAddr, services: RpcServices) -> Result<Self, RpcServerError> {
        let (incoming, local) = services.options.listen(address)?;
        Ok(Self { incoming, local, services })
    }

    /// Returns the address that the server listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until `shutdown` completes. The server then refuses new calls, streams acknowledge the events they have
    /// received and end, and calls in flight get a grace period to finish.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), RpcServerError>> {
        Box::pin(async move {
            let graceful = GracefulShutdown::new();
            let health = HealthPublisher::new(self.services.readiness.clone());
            let mut routes = self.services.routes(PortKind::Public, graceful.subscribe(), None);
            add_reflection(&mut routes)?;
            routes.add_service(health.server());
            let guard = AccessGuard::for_clients(self.services.options.clone());
            let server = tonic::transport::Server::builder()
                .max_concurrent_streams(CALLS_PER_CONNECTION_MAX)
                .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
                .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT));
            let server = guard.serve(server, routes.routes(), self.incoming, &graceful);
            let publish_health = health.run(graceful.subscribe());
            let serve = async {
                tokio::select! {
                    served = server => served,
                    () = publish_health => Ok(()),
                }
            };
            graceful.run(serve, shutdown).await
        })
    }
}

/// Adds gRPC reflection. The services are listed explicitly, because the descriptors also contain the node-to-node
/// service, which this port does not serve.
fn add_reflection(routes: &mut RoutesBuilder) -> Result<(), RpcServerError> {
    let reflection = |reflection_service: &'static str| {
        let builder = tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
        let names = methods::services().into_iter().chain([HEALTH_SERVICE, reflection_service]);
        names.fold(builder, tonic_reflection::server::Builder::with_service_name)
    };
    routes.add_service(reflection(REFLECTION_SERVICE).build_v1().map_err(RpcServerError::Reflection)?);
    // Many clients, including Python's, support only the older version of reflection.
    let v1alpha = reflection(REFLECTION_V1ALPHA_SERVICE).build_v1alpha();
    routes.add_service(v1alpha.map_err(RpcServerError::Reflection)?);
    Ok(())
}

const HEALTH_SERVICE: &str = "grpc.health.v1.Health";
const REFLECTION_SERVICE: &str = "grpc.reflection.v1.ServerReflection";
const REFLECTION_V1ALPHA_SERVICE: &str = "grpc.reflection.v1alpha.ServerReflection";
