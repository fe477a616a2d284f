//! The gRPC server for `baton.v1.EventService`. It delegates to tonic's generated server, except that `Ingest` first
//! tries [`DirectRequest`], a faster decoder that builds events straight from the request's bytes.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use baton_wire::event::DirectRequest;
use baton_wire::pb::v1::IngestResponse;
use baton_wire::pb::v1::event_service_server::{EventService as _, EventServiceServer, SERVICE_NAME};
use baton_wire::unary::serve_encoded;
use futures::FutureExt;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Bytes, Service, http};
use tonic::server::NamedService;
use tonic::{Request, Response, Status};

use super::EventService;

/// A tower service that dispatches HTTP requests to the event service.
#[derive(Clone)]
pub(crate) struct EventServer {
    pub(crate) service: Arc<EventService>,
    pub(crate) request_bytes_max: usize,
    pub(crate) response_bytes_max: usize,
}

impl NamedService for EventServer {
    const NAME: &'static str = SERVICE_NAME;
}

impl Service<http::Request<Body>> for EventServer {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let Self { service, request_bytes_max, response_bytes_max } = self.clone();
        if request.uri().path() == "/baton.v1.EventService/Ingest" {
            return serve_encoded(request, request_bytes_max, response_bytes_max, move |request| {
                ingest(Arc::clone(&service), request).boxed()
            })
            .map(Ok)
            .boxed();
        }
        let generated = EventServiceServer::from_arc(service).max_decoding_message_size(request_bytes_max);
        generated.max_encoding_message_size(response_bytes_max).call(request)
    }
}

async fn ingest(service: Arc<EventService>, request: Request<Bytes>) -> Result<Response<IngestResponse>, Status> {
    let (metadata, extensions, encoded) = request.into_parts();
    // `has_visitors` is whether anonymous site visitors get customer ids of their own.
    if let Some(decoded) = DirectRequest::decode(&encoded, service.router.local.has_visitors()) {
        // Free the request's bytes before waiting for the shards.
        drop(encoded);
        return service.ingest_parsed(&metadata, decoded).await;
    }
    service.ingest(Request::from_parts(metadata, extensions, baton_wire::request::decode(encoded)?)).await
}
