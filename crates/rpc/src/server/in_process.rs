//! The API for callers in this process. API keys, roles and rate limits apply as they do on the public port.

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};

use super::guard::{AccessGuard, GuardedRoutes};
use super::routes::{PortKind, RpcServices};

/// Serves unary calls without a connection.
pub struct InProcessApi(GuardedRoutes);

impl InProcessApi {
    /// Creates an in-process entry point to `services`.
    pub fn new(services: &RpcServices) -> Self {
        let guard = AccessGuard::for_clients(services.options.clone());
        // Only streams watch the shutdown flag, so a dummy is enough.
        let routes = services.routes(PortKind::Public, watch::channel(false).1, None);
        Self(guard.wrap(routes.routes()))
    }

    /// Serves a gRPC request. It must have an `Arc<ConnectionOrigin>` extension, which describes the caller's
    /// connection.
    pub fn call(&self, request: Request<Body>) -> BoxFuture<'static, Response<Body>> {
        self.0.clone().call(request).map(|Ok(response)| response).boxed()
    }
}
