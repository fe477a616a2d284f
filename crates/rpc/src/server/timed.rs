//! Records the duration and the status of each call, in the metrics and in its span.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use baton_telemetry::trace::Span;
use baton_wire::methods;
use futures::future::BoxFuture;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;
use tonic::{Code, Status};

use super::routes::Port;
use crate::observer::Observer;

/// The service `S`, whose calls are told of.
#[derive(Clone)]
pub(super) struct Timed<S> {
    pub(super) service: S,
    pub(super) observer: Arc<dyn Observer>,
    pub(super) port: Port,
}

impl<S: NamedService> NamedService for Timed<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for Timed<S>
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
        let began = Instant::now();
        let observer = Arc::clone(&self.observer);
        let path = request.uri().clone();
        let mut span = span(&request, self.port);
        let called = span.trace().scope(self.service.call(request));
        Box::pin(async move {
            let answer = called.await?;
            // An error stands in the headers; after an answer its code comes behind the message.
            let code = Status::from_header_map(answer.headers()).map_or(Code::Ok, |status| status.code());
            if code != Code::Ok {
                span.fail(name(code));
            }
            // What no service has is asked for under any name.
            if code != Code::Unimplemented {
                observer.call(method(path.path()), name(code), began.elapsed());
            }
            Ok(answer)
        })
    }
}

fn span(request: &http::Request<Body>, port: Port) -> Span {
    // The node that forwards a call has already decided whether it is sampled.
    if port == Port::Peer && !request.headers().contains_key("traceparent") {
        return Span::default();
    }
    // The name comes from the table, because the path of an unknown method is the caller's text.
    Span::server(methods::by_path(request.uri().path()).path.trim_start_matches('/'), request.headers())
}

/// `/baton.v1.EventService/Ingest` without its package.
fn method(path: &str) -> &str {
    let service = path.rfind('/').map_or(0, |end| path[..end].rfind('.').map_or(0, |dot| dot + 1));
    &path[service..]
}

/// A code as it stands in a series.
fn name(code: Code) -> &'static str {
    match code {
        Code::Ok => "ok",
        Code::Cancelled => "cancelled",
        Code::Unknown => "unknown",
        Code::InvalidArgument => "invalid_argument",
        Code::DeadlineExceeded => "deadline_exceeded",
        Code::NotFound => "not_found",
        Code::AlreadyExists => "already_exists",
        Code::PermissionDenied => "permission_denied",
        Code::ResourceExhausted => "resource_exhausted",
        Code::FailedPrecondition => "failed_precondition",
        Code::Aborted => "aborted",
        Code::OutOfRange => "out_of_range",
        Code::Unimplemented => "unimplemented",
        Code::Internal => "internal",
        Code::Unavailable => "unavailable",
        Code::DataLoss => "data_loss",
        Code::Unauthenticated => "unauthenticated",
    }
}
