//! Ingests one batch of events: rejects the invalid ones, routes the rest to the leaders of their shards, and returns
//! the results in the original order.

use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_wire::event::{CustomerEvent, EventError};
use baton_wire::pb::v1 as pb;

use super::event_result;
use super::router::{BatchResults, EventRouter};
use crate::deadline::CallDeadline;

/// A valid event, or the reason why it failed to parse.
pub(super) type ParsedEvent = Result<IngestEvent, EventError>;

/// Parses a protobuf event. `has_visitors` is whether anonymous site visitors get customer ids of their own, separate
/// from those of known customers.
pub(super) fn parse(message: pb::Event, has_visitors: bool) -> ParsedEvent {
    CustomerEvent::parse(message, has_visitors).map(to_ingest_event)
}

pub(super) fn to_ingest_event(CustomerEvent { customer, event }: CustomerEvent) -> IngestEvent {
    IngestEvent { customer, event }
}

/// Returns one result per event, in order. An event without a result by the deadline gets `Unknown`, because it may
/// have been accepted. `when_parked` applies to customers whose decisions are suspended after repeated failures.
pub(super) async fn ingest(
    router: &EventRouter,
    batch: Vec<ParsedEvent>,
    when_parked: ParkedEventPolicy,
    deadline: CallDeadline,
) -> BatchResults {
    let mut events = Vec::with_capacity(batch.len());
    let mut results = Vec::with_capacity(batch.len());
    for parsed in batch {
        match parsed {
            Ok(event) => {
                events.push(event);
                results.push(None);
            }
            Err(error) => results.push(Some(event_result::rejected(error))),
        }
    }
    let BatchResults { results: routed, hints } = router.ingest(events, when_parked, deadline).await;
    let mut routed = routed.into_iter();
    let next_result =
        |rejection: Option<EventOutcome>| rejection.or_else(|| routed.next()).unwrap_or(EventOutcome::Unknown);
    BatchResults { results: results.into_iter().map(next_result).collect(), hints }
}
