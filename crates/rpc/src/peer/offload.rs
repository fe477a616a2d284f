//! Moves forwarded API calls to a separate runtime. The server that receives them shares its threads with Raft, which
//! they must not delay.

use std::convert::Infallible;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;

/// Runs each call to `service` on `runtime`, or in place if that is `None`. A call is aborted when its caller goes
/// away.
#[derive(Clone)]
pub(crate) struct OffloadedService<S> {
    pub(crate) service: S,
    pub(crate) runtime: Option<Handle>,
}

impl<S: NamedService> NamedService for OffloadedService<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for OffloadedService<S>
where
    S: Service<http::Request<Body>, Response = http::Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let future = self.service.call(request);
        let Some(runtime) = &self.runtime else { return Box::pin(future) };
        let mut call = JoinSet::new();
        call.spawn_on(future, runtime);
        Box::pin(async move {
            match call.join_next().await {
                Some(Ok(response)) => response,
                // A panic has already been reported where it occurred.
                Some(Err(_)) | None => Ok(Status::internal("the call was aborted before it completed").into_http()),
            }
        })
    }
}
