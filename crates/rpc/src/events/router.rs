//! Routes events to the leaders of their customers' shards. A batch is grouped by node, the groups are sent
//! concurrently, and the results are returned in the order of the batch.
//!
//! All events of one customer travel in the same group, so they stay in order and a failure affects them together. An
//! event for an alias (an id that was merged into another customer, its primary) is resent to the primary.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_model::event::Event;
use baton_model::identity::with_merged_from;
use baton_model::ids::{NodeId, ShardId};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventIngester, EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::routing::{LeaderRoute, PeerNode, RETRY_WITHOUT_LEADER};
use baton_telemetry::trace::Trace;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use futures::future::join_all;

use super::{event_result, origins};
use crate::deadline::CallDeadline;
use crate::forward::ALIAS_HOPS_MAX;
use crate::forward::{Forwarder, PeerError};
use crate::method;

/// Passes each event to the leader of its shard, on this node or another.
pub struct EventRouter {
    /// Ingests events into the shards that this node leads.
    pub local: Arc<dyn EventIngester>,
    /// Reaches the other leaders.
    pub forwarder: Forwarder,
}

/// The outcome of ingesting a batch of events.
#[derive(Debug, Default)]
pub struct BatchResults {
    /// One result per event, in the order of the batch.
    pub results: Vec<EventOutcome>,
    /// The leaders to which events were forwarded, so that the client can call them directly next time.
    pub(crate) hints: Vec<pb::RoutingHint>,
}

/// The events of a batch that have the same destination.
struct SubBatch {
    route: LeaderRoute,
    /// The index of each event in the original batch.
    indices: Vec<usize>,
    shards: BTreeSet<ShardId>,
    events: Vec<IngestEvent>,
}

/// The key by which a batch is grouped into sub-batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Local,
    Node(NodeId),
    NoLeader(ShardId),
}

impl EventRouter {
    /// Ingests a batch. An event without a result by the deadline gets `Unknown`, because it may have been accepted.
    ///
    /// `when_parked` selects whether to store or refuse the events of a parked customer, whose decisions are suspended
    /// after repeated failures.
    pub async fn ingest(
        &self,
        events: Vec<IngestEvent>,
        when_parked: ParkedEventPolicy,
        deadline: CallDeadline,
    ) -> BatchResults {
        if !self.forwarder.may_forward() {
            return self.ingest_once(events, when_parked, deadline).await;
        }
        let mut batch = self.ingest_once(events.clone(), when_parked, deadline).await;
        for _ in 0..ALIAS_HOPS_MAX {
            let redirect = |(index, (result, sent)): (usize, (&EventOutcome, &IngestEvent))| {
                let customer = merged_into(result)?;
                let context = with_merged_from(&sent.event.context, &sent.customer);
                Some((index, IngestEvent { customer, event: Event { context, ..sent.event.clone() } }))
            };
            let (indices, redirected): (Vec<_>, Vec<_>) =
                batch.results.iter().zip(&events).enumerate().filter_map(redirect).unzip();
            if redirected.is_empty() {
                break;
            }
            for (index, result) in
                indices.into_iter().zip(self.ingest_once(redirected, when_parked, deadline).await.results)
            {
                batch.results[index] = result;
            }
        }
        // The gRPC call succeeds even if events must be retried, so record that in a separate, failed span.
        if let Some(reason) = batch.results.iter().find_map(reason_to_retry) {
            Trace::current().child("not accepted").fail(reason);
        }
        batch
    }

    /// Ingests a batch without following aliases.
    async fn ingest_once(
        &self,
        events: Vec<IngestEvent>,
        when_parked: ParkedEventPolicy,
        deadline: CallDeadline,
    ) -> BatchResults {
        let mut results = vec![EventOutcome::Unknown; events.len()];
        let mut hints = Vec::new();
        let calls = self.group_by_destination(events).into_iter().map(|sub_batch| async move {
            let SubBatch { route, indices, shards, events } = sub_batch;
            (indices, self.ingest_sub_batch(route, shards, events, when_parked, deadline).await)
        });
        for (indices, batch) in join_all(calls).await {
            debug_assert_eq!(indices.len(), batch.results.len(), "every event has a result");
            for (index, result) in indices.into_iter().zip(batch.results) {
                results[index] = result;
            }
            hints.extend(batch.hints);
        }
        hints.sort_unstable_by_key(|hint: &pb::RoutingHint| hint.shard);
        BatchResults { results, hints }
    }

    /// Looks up each shard's route only once, so that a leader change cannot split a customer's events between groups.
    fn group_by_destination(&self, events: Vec<IngestEvent>) -> Vec<SubBatch> {
        let mut routes = BTreeMap::new();
        let mut sub_batches = BTreeMap::new();
        for (index, event) in events.into_iter().enumerate() {
            let shard = self.forwarder.routing.shard_of(&event.customer);
            let route: &LeaderRoute = routes.entry(shard).or_insert_with(|| self.route(shard));
            let destination = match route {
                LeaderRoute::Local => Destination::Local,
                LeaderRoute::Peer(peer) => Destination::Node(peer.node),
                LeaderRoute::NoLeader { .. } => Destination::NoLeader(shard),
            };
            let sub_batch = sub_batches.entry(destination).or_insert_with(|| SubBatch {
                route: route.clone(),
                indices: Vec::new(),
                shards: BTreeSet::new(),
                events: Vec::new(),
            });
            sub_batch.indices.push(index);
            sub_batch.shards.insert(shard);
            sub_batch.events.push(event);
        }
        sub_batches.into_values().collect()
    }

    fn route(&self, shard: ShardId) -> LeaderRoute {
        if self.forwarder.may_forward() { self.forwarder.routing.shard_leader(shard) } else { LeaderRoute::Local }
    }

    async fn ingest_sub_batch(
        &self,
        route: LeaderRoute,
        shards: BTreeSet<ShardId>,
        events: Vec<IngestEvent>,
        when_parked: ParkedEventPolicy,
        deadline: CallDeadline,
    ) -> BatchResults {
        // Wait briefly if there is no leader. A leaderless sub-batch always contains exactly one shard.
        let route = match shards.first() {
            Some(shard) => self.forwarder.wait_for_leader(route, *shard, deadline).await,
            None => route,
        };
        match route {
            LeaderRoute::Local => {
                let count = events.len();
                let results = deadline.run(self.local.ingest(events, when_parked)).await;
                let results = results.unwrap_or_else(|_| vec![EventOutcome::Unknown; count]);
                BatchResults { results, hints: Vec::new() }
            }
            LeaderRoute::Peer(node) => self.forward(node, &shards, events, when_parked, deadline).await,
            LeaderRoute::NoLeader { after, .. } => BatchResults {
                results: retry_results(&customer_ids(&events), RetryReason::NoLeader, after),
                hints: Vec::new(),
            },
        }
    }

    async fn forward(
        &self,
        node: PeerNode,
        shards: &BTreeSet<ShardId>,
        events: Vec<IngestEvent>,
        when_parked: ParkedEventPolicy,
        deadline: CallDeadline,
    ) -> BatchResults {
        let peer = self.forwarder.peer(node);
        let customers = customer_ids(&events);
        let origins = origins::encode(&events);
        let events = events.into_iter().map(to_pb).collect();
        let store_if_parked = when_parked == ParkedEventPolicy::Store;
        let request = pb::IngestRequest { workspace: 0, events, store_if_parked };
        let ingest = |channel, mut request: tonic::Request<pb::IngestRequest>| {
            request.metadata_mut().insert(origins::HEADER, origins);
            method!(EventServiceClient::ingest)(channel, request)
        };
        let reply = peer.call(deadline, request, ingest).await;
        let results = match reply {
            Ok(response) => {
                let mut results: Vec<_> = response.results.into_iter().map(event_result::from_pb).collect();
                results.resize(customers.len(), EventOutcome::Unknown);
                return BatchResults { hints: routing_hints(&peer.node, shards, &results), results };
            }
            Err(PeerError::OutcomeUnknown { .. }) => vec![EventOutcome::Unknown; customers.len()],
            // `Ingest` returns an error only if it attempted no event, so none was accepted.
            Err(error @ (PeerError::Unreachable { .. } | PeerError::Remote(_) | PeerError::NoLeader { .. })) => {
                tracing::debug!(%error, events = customers.len(), "failed to forward events");
                retry_results(&customers, error.retry_reason(), RETRY_WITHOUT_LEADER)
            }
        };
        BatchResults { results, hints: Vec::new() }
    }
}

fn reason_to_retry(result: &EventOutcome) -> Option<&'static str> {
    match result {
        EventOutcome::Retry { reason, .. } => Some(reason.as_str()),
        EventOutcome::Unknown => Some("unknown"),
        _ => None,
    }
}

/// Returns the primary customer if the event was rejected because its customer id is an alias.
fn merged_into(result: &EventOutcome) -> Option<CustomerId> {
    let EventOutcome::Rejected { reason, .. } = result else { return None };
    (reason.code == ReasonCode::Merged).then(|| CustomerId::new(&reason.detail).ok())?
}

fn to_pb(IngestEvent { customer, event }: IngestEvent) -> pb::Event {
    CustomerEvent { customer, event }.into_forwarded()
}

fn customer_ids(events: &[IngestEvent]) -> Vec<CustomerId> {
    events.iter().map(|event| event.customer.clone()).collect()
}

/// Returns `Retry` results for events that certainly reached no shard. `customers` has one entry per event. A
/// customer's first event gets `reason`, and their later ones `Predecessor`.
fn retry_results(customers: &[CustomerId], reason: RetryReason, after: Duration) -> Vec<EventOutcome> {
    let mut seen = BTreeSet::new();
    let result = |customer| {
        let first = seen.insert(customer);
        let reason = if first { reason } else { RetryReason::Predecessor };
        EventOutcome::Retry { reason, after }
    };
    customers.iter().map(result).collect()
}

/// Returns hints that `node` leads `shards`. A hint's epoch, which identifies the period of leadership, comes from an
/// accepted event of the shard, and is 0 if there is none.
fn routing_hints(node: &PeerNode, shards: &BTreeSet<ShardId>, results: &[EventOutcome]) -> Vec<pb::RoutingHint> {
    let epochs: BTreeMap<_, _> = results
        .iter()
        .filter_map(|result| match result {
            EventOutcome::Accepted(acceptance) => Some((acceptance.position.shard, acceptance.position.epoch.0)),
            _ => None,
        })
        .collect();
    let hint = |shard: &ShardId| pb::RoutingHint {
        shard: shard.0,
        node: node.node.0,
        grpc_address: node.grpc_address.clone(),
        epoch: epochs.get(shard).copied().unwrap_or(0),
    };
    shards.iter().map(hint).collect()
}
