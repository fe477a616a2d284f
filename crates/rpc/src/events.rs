//! Event ingestion over gRPC (`baton.v1.EventService`). Each event gets its own result, in request order, so an invalid
//! event does not affect the others.

mod batch;
mod blocked_customers;
pub mod event_result;
mod origins;
pub mod router;
pub(crate) mod server;
mod stream;

use std::pin::Pin;
use std::sync::Arc;

use baton_ports::events::ParkedEventPolicy;
use baton_wire::event::{CustomerEvent, DirectRequest};
use baton_wire::pb::v1 as pb;
use futures::{Stream, StreamExt};
use tokio::sync::watch;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};

use crate::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use crate::observer::RpcObserver;
use crate::request::check_workspace;
use crate::server::admitted_call::AdmittedCall;
use crate::status;
use router::{BatchResults, EventRouter};

/// Implements the unary and streaming ingest methods, which pass events to the leaders of their customers' shards.
pub struct EventService {
    router: Arc<EventRouter>,
    observer: Arc<dyn RpcObserver>,
    shutting_down: watch::Receiver<bool>,
}

impl EventService {
    /// Creates the service. `shutting_down` becomes true when the server starts to shut down.
    pub fn new(router: EventRouter, observer: Arc<dyn RpcObserver>, shutting_down: watch::Receiver<bool>) -> Self {
        Self { router: Arc::new(router), observer, shutting_down }
    }

    /// Handles an `Ingest` request whose events are already parsed.
    async fn ingest_parsed(
        &self,
        metadata: &MetadataMap,
        request: DirectRequest,
    ) -> Result<Response<pb::IngestResponse>, Status> {
        status::grpc_response(async {
            let deadline = CallDeadline::from_metadata(metadata, CALL_TIMEOUT_MAX)?;
            check_workspace(request.workspace)?;
            // A customer is parked while their decisions are suspended after repeated failures.
            let when_parked = if request.store_if_parked { ParkedEventPolicy::Store } else { ParkedEventPolicy::Retry };
            let mut events: Vec<_> =
                request.events.into_iter().map(|event| event.map(batch::to_ingest_event)).collect();
            if !self.router.forwarder.may_forward() {
                origins::restore(metadata, &mut events);
            }
            let BatchResults { results, hints } = batch::ingest(&self.router, events, when_parked, deadline).await;
            event_result::record_metrics(&*self.observer, &results);
            Ok(pb::IngestResponse { results: results.iter().map(event_result::to_pb).collect(), hints })
        })
        .await
    }
}

#[tonic::async_trait]
impl pb::event_service_server::EventService for EventService {
    type IngestStreamStream = Pin<Box<dyn Stream<Item = Result<pb::IngestStreamResponse, Status>> + Send>>;

    async fn ingest(&self, request: Request<pb::IngestRequest>) -> Result<Response<pb::IngestResponse>, Status> {
        let (metadata, _, pb::IngestRequest { workspace, events, store_if_parked }) = request.into_parts();
        // Whether anonymous site visitors get customer ids of their own.
        let has_visitors = self.router.local.has_visitors();
        let events = events.into_iter().map(|event| CustomerEvent::parse(event, has_visitors)).collect();
        self.ingest_parsed(&metadata, DirectRequest { workspace, events, store_if_parked }).await
    }

    async fn ingest_stream(
        &self,
        request: Request<Streaming<pb::IngestStreamRequest>>,
    ) -> Result<Response<Self::IngestStreamStream>, Status> {
        let admitted = request.extensions().get::<Arc<AdmittedCall>>().cloned();
        let headers = request.metadata().clone().into_headers();
        let memory = admitted.as_ref().map(|admitted| Arc::clone(&admitted.memory));
        let requests = request.into_inner().then(move |request| {
            let admitted = admitted.clone();
            async move {
                if let Some(admitted) = admitted {
                    admitted.wait_for_rate_limit().await;
                }
                request
            }
        });
        let session = stream::IngestSession::new(
            Arc::clone(&self.router),
            Arc::clone(&self.observer),
            requests.boxed(),
            self.shutting_down.clone(),
            stream::RESULT_TIMEOUT,
            headers,
        );
        Ok(Response::new(session.charged_to(memory).responses().boxed()))
    }
}
