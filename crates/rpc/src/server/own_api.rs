//! The API for callers in this process, behind the guard of the public port: keys, roles and rates hold as they do there.

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};

use super::guard::{Guard, Guarded};
use super::routes::{Port, Services};

/// Serves unary calls without a connection.
pub struct OwnApi(Guarded);

impl OwnApi {
    /// The API of the node that has these services.
    pub fn new(services: &Services) -> Self {
        let guard = Guard::of_callers(services.entrance.clone());
        // Only streams ask whether the server ends.
        let routes = services.routes(Port::Public, watch::channel(false).1, None);
        Self(guard.before(routes.routes()))
    }

    /// Answers a gRPC request that has its caller's `Arc<Origin>` as an extension.
    pub fn call(&self, request: Request<Body>) -> BoxFuture<'static, Response<Body>> {
        self.0.clone().call(request).map(|Ok(response)| response).boxed()
    }
}
