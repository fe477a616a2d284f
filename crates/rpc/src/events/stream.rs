//! The server side of one ingest stream. The client sends events with consecutive sequence numbers. The server responds
//! with cumulative acknowledgements and credits, which limit the number of unacknowledged events.
//!
//! Events wait in a queue, and go in batches to the router, which passes them to the leaders of their shards. Only one
//! router call is in flight at a time, so each customer's events are attempted in order. Events that arrive meanwhile
//! form the next batch.
//!
//! Polling the response stream drives all of this, so the server stops reading from a client that does not read its
//! responses.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use baton_model::text_id::{CustomerId, MessageId};
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_telemetry::trace::Span;
use baton_wire::limits::BATCH_EVENTS_MAX;
use baton_wire::pb::v1 as pb;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use tokio::sync::watch;
use tonic::Status;
use tonic::codegen::http::HeaderMap;

use super::batch::{self, ParsedEvent};
use super::blocked_customers::{BLOCKED_CUSTOMERS_MAX, BlockedCustomers};
use super::event_result;
use super::router::{BatchResults, EventRouter};
use crate::deadline::CallDeadline;
use crate::observer::RpcObserver;
use crate::request::{RequestError, check_workspace, invalid_field};
use crate::server::budget::CallMemory;
use crate::status::RpcError;

/// The most unacknowledged events per stream. Two batches let the next one fill while one is in flight. If a client
/// sends more, its stream ends with an error.
const CREDITS: u32 = 2_000;

const _: () = assert!(CREDITS as usize == 2 * BATCH_EVENTS_MAX);

/// Every event gets a result within this time of its receipt. It is longer than a leader election, and is part of the
/// API contract.
pub(super) const RESULT_TIMEOUT: Duration = Duration::from_secs(10);

/// The retry delay for an event that was not attempted, because it timed out in the queue or its customer is blocked.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The state of one ingest stream.
pub(super) struct IngestSession {
    router: Arc<EventRouter>,
    observer: Arc<dyn RpcObserver>,
    requests: BoxStream<'static, Result<pb::IngestStreamRequest, Status>>,
    shutting_down: watch::Receiver<bool>,
    result_timeout: Duration,
    /// The stream's headers. Each batch is sampled and traced like a call with these.
    headers: HeaderMap,
    phase: Phase,
    /// The sequence number of the last event received.
    received: u64,
    /// The sequence number of the last event acknowledged.
    acknowledged: u64,
    waiting: VecDeque<QueuedEvent>,
    call: Option<RouterCall>,
    /// Customers whose events are refused until the client resends an earlier event of theirs.
    blocked: BlockedCustomers,
    /// The memory of the requests whose events are not all acknowledged.
    memory: Option<Arc<CallMemory>>,
    /// The sequence number with which each of those requests ends.
    request_ends: VecDeque<u64>,
}

/// The lifecycle of a stream.
enum Phase {
    /// The initial credits have not been sent yet.
    New,
    /// Requests are being read.
    Open,
    /// No more requests are read. Once all received events are acknowledged, the stream ends with this status.
    Closing(Result<(), Box<Status>>),
    Ended,
}

/// An event that was received but not yet attempted.
struct QueuedEvent {
    event: ParsedEvent,
    deadline: CallDeadline,
}

/// A batch that the router is processing.
struct RouterCall {
    /// All events of the batch, in sequence order.
    events: Vec<InFlightEvent>,
    /// The results of the `Routed` events, in the same order.
    results: BoxFuture<'static, BatchResults>,
}

/// One event of a [`RouterCall`].
enum InFlightEvent {
    /// The event got this result without being routed.
    Resolved(EventOutcome),
    /// The event was passed to the router.
    Routed(CustomerId, MessageId),
}

/// The reason why the session woke up. `Request(None)` means that the client closed its side of the stream.
enum Wakeup {
    Results(BatchResults),
    Request(Option<Result<pb::IngestStreamRequest, Status>>),
    Shutdown,
}

impl IngestSession {
    /// Creates a session that gives each event a result within `result_timeout` of its receipt, and closes early when
    /// `shutting_down` becomes true.
    pub(super) fn new(
        router: Arc<EventRouter>,
        observer: Arc<dyn RpcObserver>,
        requests: BoxStream<'static, Result<pb::IngestStreamRequest, Status>>,
        shutting_down: watch::Receiver<bool>,
        result_timeout: Duration,
        headers: HeaderMap,
    ) -> Self {
        Self {
            router,
            observer,
            requests,
            shutting_down,
            result_timeout,
            headers,
            phase: Phase::New,
            received: 0,
            acknowledged: 0,
            waiting: VecDeque::new(),
            call: None,
            blocked: BlockedCustomers::default(),
            memory: None,
            request_ends: VecDeque::new(),
        }
    }

    /// Makes the session return the memory of each request once its events are acknowledged.
    pub(super) fn charged_to(self, memory: Option<Arc<CallMemory>>) -> Self {
        Self { memory, ..self }
    }

    /// Returns the response stream, which ends once the session is closed and every received event is acknowledged.
    pub(super) fn responses(self) -> impl Stream<Item = Result<pb::IngestStreamResponse, Status>> {
        futures::stream::unfold(self, |mut session| async move { Some((session.next_response().await?, session)) })
    }

    async fn next_response(&mut self) -> Option<Result<pb::IngestStreamResponse, Status>> {
        if matches!(self.phase, Phase::New) {
            self.phase = Phase::Open;
            return Some(Ok(self.acknowledge(&[], Vec::new())));
        }
        loop {
            if self.call.is_none() && !self.waiting.is_empty() {
                self.call = Some(self.start_call());
            }
            if self.call.is_none() && !matches!(self.phase, Phase::Open) {
                return self.end();
            }
            match self.next_wakeup().await {
                Wakeup::Results(batch) => return Some(Ok(self.finish_call(batch))),
                Wakeup::Request(Some(Ok(request))) => {
                    if let Err(error) = self.receive(request) {
                        self.close(Err(error));
                    }
                }
                Wakeup::Request(Some(Err(status))) => self.phase = Phase::Closing(Err(Box::new(status))),
                Wakeup::Request(None) => self.close(Ok(())),
                Wakeup::Shutdown => self.close(Err(RequestError::ShuttingDown)),
            }
        }
    }

    /// Waits for the router's results, a request or shutdown. Every branch is cancel-safe.
    async fn next_wakeup(&mut self) -> Wakeup {
        let open = matches!(self.phase, Phase::Open);
        let results = async {
            match &mut self.call {
                Some(call) => (&mut call.results).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            results = results => Wakeup::Results(results),
            request = self.requests.next(), if open => Wakeup::Request(request),
            _ = self.shutting_down.wait_for(|shutting_down| *shutting_down), if open => Wakeup::Shutdown,
        }
    }

    /// Queues the events of a request. Fails if their sequence numbers do not follow the last one, or exceed the
    /// credits.
    fn receive(&mut self, request: pb::IngestStreamRequest) -> Result<(), RequestError> {
        check_workspace(request.workspace)?;
        let expected = self.received + 1;
        if request.first_sequence != expected {
            let message = format!(
                "expected {expected}, the number of the next event in this stream, but found {}",
                request.first_sequence
            );
            return Err(invalid_field("first_sequence", message));
        }
        let received = self.received + request.events.len() as u64;
        let granted = self.acknowledged + u64::from(CREDITS);
        if received > granted {
            let message = format!(
                "the request ends at event {received}, but credits are granted only up to {granted}: wait for the \
                     next response"
            );
            return Err(invalid_field("events", message));
        }
        self.received = received;
        self.request_ends.push_back(received);
        // A request may have no events.
        self.release_acknowledged();
        let deadline = CallDeadline::after(self.result_timeout);
        let has_visitors = self.router.local.has_visitors();
        let events = request.events.into_iter().map(|event| batch::parse(event, has_visitors));
        self.waiting.extend(events.map(|event| QueuedEvent { event, deadline }));
        Ok(())
    }

    /// Passes up to one batch of queued events to the router.
    fn start_call(&mut self) -> RouterCall {
        let count = self.waiting.len().min(BATCH_EVENTS_MAX);
        let batch: Vec<_> = self.waiting.drain(..count).collect();
        let deadline = batch.first().map_or_else(|| CallDeadline::after(self.result_timeout), |oldest| oldest.deadline);
        let mut to_route = Vec::with_capacity(count);
        let events = batch.into_iter().map(|waiting| self.admit_event(waiting, &mut to_route)).collect();
        let router = Arc::clone(&self.router);
        let span = Span::server("baton.v1.EventService/IngestStream", &self.headers);
        let results =
            async move { span.trace().scope(router.ingest(to_route, ParkedEventPolicy::Retry, deadline)).await };
        RouterCall { events, results: Box::pin(results) }
    }

    /// Adds the event to `to_route`, unless it is invalid, its customer is blocked or its deadline has passed.
    fn admit_event(&mut self, waiting: QueuedEvent, to_route: &mut Vec<IngestEvent>) -> InFlightEvent {
        let event = match waiting.event {
            Ok(event) => event,
            Err(error) => return InFlightEvent::Resolved(event_result::rejected(error)),
        };
        if !self.blocked.try_admit(&event) {
            return InFlightEvent::Resolved(retry(RetryReason::Predecessor));
        }
        let customer = event.customer.clone();
        let message = event.event.message_id.clone();
        if waiting.deadline.has_passed() {
            let result = retry(RetryReason::ShardBusy);
            self.blocked.record_result(&customer, &message, &result);
            return InFlightEvent::Resolved(result);
        }
        to_route.push(event);
        InFlightEvent::Routed(customer, message)
    }

    /// Merges the router's results with those of the events that were not routed, and acknowledges them all.
    fn finish_call(&mut self, BatchResults { results, hints }: BatchResults) -> pb::IngestStreamResponse {
        let events = self.call.take().map_or_default(|call| call.events);
        let mut routed = results.into_iter();
        let mut results = Vec::with_capacity(events.len());
        for event in events {
            results.push(match event {
                InFlightEvent::Resolved(result) => result,
                InFlightEvent::Routed(customer, message) => {
                    let result = routed.next().unwrap_or(EventOutcome::Unknown);
                    self.blocked.record_result(&customer, &message, &result);
                    result
                }
            });
        }
        event_result::record_metrics(&*self.observer, &results);
        if self.blocked.exceeds_limit() {
            let message = format!(
                "events of more than {BLOCKED_CUSTOMERS_MAX} customers were not accepted: open a new stream and \
                 resend, in order, every event that was not accepted"
            );
            self.close(Err(RequestError::StreamLimit { message }));
        }
        self.acknowledge(&results, hints)
    }

    /// Builds the response that acknowledges the next events, one per result. It omits events accepted without
    /// warnings.
    fn acknowledge(&mut self, results: &[EventOutcome], hints: Vec<pb::RoutingHint>) -> pb::IngestStreamResponse {
        let mut not_accepted = Vec::new();
        let mut warned = Vec::new();
        for (sequence, result) in (self.acknowledged + 1..).zip(results) {
            let list = match result {
                EventOutcome::Accepted(acceptance) if acceptance.warnings.is_empty() => continue,
                EventOutcome::Accepted(_) => &mut warned,
                _ => &mut not_accepted,
            };
            list.push(pb::SequencedResult { sequence, result: Some(event_result::to_pb(result)) });
        }
        self.acknowledged += results.len() as u64;
        debug_assert!(self.acknowledged <= self.received, "only received events are acknowledged");
        self.release_acknowledged();
        let acknowledged_sequence = self.acknowledged;
        pb::IngestStreamResponse { acknowledged_sequence, not_accepted, credits: CREDITS, hints, warned }
    }

    fn release_acknowledged(&mut self) {
        while self.request_ends.pop_front_if(|end| *end <= self.acknowledged).is_some() {
            if let Some(memory) = &self.memory {
                memory.release_oldest();
            }
        }
    }

    /// Stops reading requests. The stream ends with `end` once every received event is acknowledged.
    fn close(&mut self, end: Result<(), RequestError>) {
        if matches!(self.phase, Phase::Open) {
            self.phase = Phase::Closing(end.map_err(|error| Box::new(RpcError::from(error).into())));
        }
    }

    /// Ends the stream. Only the first call returns the closing error, if there is one.
    fn end(&mut self) -> Option<Result<pb::IngestStreamResponse, Status>> {
        match std::mem::replace(&mut self.phase, Phase::Ended) {
            Phase::Closing(Err(status)) => Some(Err(*status)),
            Phase::New | Phase::Open | Phase::Closing(Ok(())) | Phase::Ended => None,
        }
    }
}

fn retry(reason: RetryReason) -> EventOutcome {
    EventOutcome::Retry { reason, after: RETRY_AFTER }
}

#[cfg(test)]
mod tests;
