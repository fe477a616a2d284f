//! Calls of the API that other nodes forward run aside from Raft: the peer port shares its threads, and must not make it late.

use std::convert::Infallible;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;

/// The service `S`, each of whose calls runs on another runtime, if there is one. A call whose caller is gone ends.
#[derive(Clone)]
pub(crate) struct Aside<S> {
    pub(crate) service: S,
    pub(crate) runtime: Option<Handle>,
}

impl<S: NamedService> NamedService for Aside<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for Aside<S>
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
        let called = self.service.call(request);
        let Some(runtime) = &self.runtime else { return Box::pin(called) };
        let mut call = JoinSet::new();
        call.spawn_on(called, runtime);
        Box::pin(async move {
            match call.join_next().await {
                Some(Ok(answer)) => answer,
                // A panic was told where it happened.
                Some(Err(_)) | None => Ok(Status::internal("the call was aborted before it completed").into_http()),
            }
        })
    }
}
