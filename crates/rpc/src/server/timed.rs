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

use super::routes::PortKind;
use crate::observer::RpcObserver;

/// Wraps `service`, to trace each call and report it to `observer`.
#[derive(Clone)]
pub(super) struct TimedService<S> {
    pub(super) service: S,
    pub(super) observer: Arc<dyn RpcObserver>,
    pub(super) port: PortKind,
}

impl<S: NamedService> NamedService for TimedService<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for TimedService<S>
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
        let started_at = Instant::now();
        let observer = Arc::clone(&self.observer);
        let path = request.uri().clone();
        let mut span = start_span(&request, self.port);
        let future = span.trace().scope(self.service.call(request));
        Box::pin(async move {
            let response = future.await?;
            // A failed call has its status in the headers. A successful one has it in the trailers, after the message.
            let code = Status::from_header_map(response.headers()).map_or(Code::Ok, |status| status.code());
            if code != Code::Ok {
                span.fail(code_label(code));
            }
            // A client can invent any number of unknown method names, which must not become metric labels.
            if code != Code::Unimplemented {
                observer.record_call(method_label(path.path()), code_label(code), started_at.elapsed());
            }
            Ok(response)
        })
    }
}

fn start_span(request: &http::Request<Body>, port: PortKind) -> Span {
    // The node that forwards a call has already decided whether it is sampled.
    if port == PortKind::Peer && !request.headers().contains_key("traceparent") {
        return Span::default();
    }
    // Take the name from the table of known methods, because the path is untrusted input.
    Span::server(methods::by_path(request.uri().path()).path.trim_start_matches('/'), request.headers())
}

/// Strips the package from a path: `/baton.v1.EventService/Ingest` becomes `EventService/Ingest`.
fn method_label(path: &str) -> &str {
    let service = path.rfind('/').map_or(0, |end| path[..end].rfind('.').map_or(0, |dot| dot + 1));
    &path[service..]
}

/// Returns the name of a gRPC code in metrics and spans.
fn code_label(code: Code) -> &'static str {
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
