//! Events go to the leaders of their customers' shards: those of a batch are grouped by node, forwarded at once, and
//! answered in the order of the batch.
//!
//! The events of one customer go one way together, so that whatever happens on it happens to all of them in order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_model::event::Event;
use baton_model::identity::with_merged_from;
use baton_model::ids::{NodeId, ShardId};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventAnswer, Events, IngestEvent, RetryReason, WhenParked};
use baton_ports::routing::{PeerNode, RETRY_WITHOUT_LEADER, Route};
use baton_telemetry::trace::Trace;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use futures::future::join_all;

use super::answer;
use crate::deadline::Deadline;
use crate::forward::ALIAS_HOPS_MAX;
use crate::forward::{Forwarder, PeerError};
use crate::method;

/// Takes events to the leaders of their shards.
pub struct Router {
    /// Takes the events of the shards that this node leads.
    pub local: Arc<dyn Events>,
    /// Reaches the other leaders.
    pub forwarder: Forwarder,
}

/// What became of a batch.
#[derive(Debug, Default)]
pub struct Taken {
    /// One per event, in order.
    pub answers: Vec<EventAnswer>,
    /// The leaders of the shards whose events were forwarded.
    pub(crate) hints: Vec<pb::RoutingHint>,
}

/// The events of a batch that go one way.
struct Part {
    route: Route,
    /// Their places in the batch.
    places: Vec<usize>,
    shards: BTreeSet<ShardId>,
    events: Vec<IngestEvent>,
}

/// What tells ways apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Here,
    Node(NodeId),
    NoLeader(ShardId),
}

impl Router {
    /// Takes a batch. Events that were not answered within the deadline may have been taken.
    pub async fn take(&self, events: Vec<IngestEvent>, parked: WhenParked, deadline: Deadline) -> Taken {
        if !self.forwarder.forwards() {
            return self.take_once(events, parked, deadline).await;
        }
        let mut taken = self.take_once(events.clone(), parked, deadline).await;
        for _ in 0..ALIAS_HOPS_MAX {
            let redirect = |(place, (answer, sent)): (usize, (&EventAnswer, &IngestEvent))| {
                let customer = merged_into(answer)?;
                let context = with_merged_from(&sent.event.context, &sent.customer);
                Some((place, IngestEvent { customer, event: Event { context, ..sent.event.clone() } }))
            };
            let (places, moved): (Vec<_>, Vec<_>) =
                taken.answers.iter().zip(&events).enumerate().filter_map(redirect).unzip();
            if moved.is_empty() {
                break;
            }
            for (place, answer) in places.into_iter().zip(self.take_once(moved, parked, deadline).await.answers) {
                taken.answers[place] = answer;
            }
        }
        // The call succeeds either way, so its own span does not show this.
        if let Some(reason) = taken.answers.iter().find_map(reason_to_retry) {
            Trace::current().child("not accepted").fail(reason);
        }
        taken
    }

    /// Takes a batch without following aliases.
    async fn take_once(&self, events: Vec<IngestEvent>, parked: WhenParked, deadline: Deadline) -> Taken {
        let mut answers = vec![EventAnswer::Unknown; events.len()];
        let mut hints = Vec::new();
        let asked = self.split(events).into_iter().map(|part| async move {
            let Part { route, places, shards, events } = part;
            (places, self.ask(route, shards, events, parked, deadline).await)
        });
        for (places, taken) in join_all(asked).await {
            debug_assert_eq!(places.len(), taken.answers.len(), "each event is answered");
            for (place, answer) in places.into_iter().zip(taken.answers) {
                answers[place] = answer;
            }
            hints.extend(taken.hints);
        }
        hints.sort_unstable_by_key(|hint: &pb::RoutingHint| hint.shard);
        Taken { answers, hints }
    }

    /// Groups a batch by where its events go. A route is looked up once per shard, so that it cannot change in between.
    fn split(&self, events: Vec<IngestEvent>) -> Vec<Part> {
        let mut routes = BTreeMap::new();
        let mut parts = BTreeMap::new();
        for (place, event) in events.into_iter().enumerate() {
            let shard = self.forwarder.routing.shard_of(&event.customer);
            let route: &Route = routes.entry(shard).or_insert_with(|| self.route(shard));
            let destination = match route {
                Route::Here => Destination::Here,
                Route::Peer(peer) => Destination::Node(peer.node),
                Route::NoLeader { .. } => Destination::NoLeader(shard),
            };
            let part = parts.entry(destination).or_insert_with(|| Part {
                route: route.clone(),
                places: Vec::new(),
                shards: BTreeSet::new(),
                events: Vec::new(),
            });
            part.places.push(place);
            part.shards.insert(shard);
            part.events.push(event);
        }
        parts.into_values().collect()
    }

    fn route(&self, shard: ShardId) -> Route {
        if self.forwarder.forwards() { self.forwarder.routing.shard(shard) } else { Route::Here }
    }

    async fn ask(
        &self,
        route: Route,
        shards: BTreeSet<ShardId>,
        events: Vec<IngestEvent>,
        parked: WhenParked,
        deadline: Deadline,
    ) -> Taken {
        // Events without a leader go alone, by shard.
        let route = match shards.first() {
            Some(shard) => self.forwarder.once_led(route, *shard, deadline).await,
            None => route,
        };
        match route {
            Route::Here => {
                let count = events.len();
                let answers = deadline.bound(self.local.ingest(events, parked)).await;
                let answers = answers.unwrap_or_else(|_| vec![EventAnswer::Unknown; count]);
                Taken { answers, hints: Vec::new() }
            }
            Route::Peer(node) => self.forward(node, &shards, events, parked, deadline).await,
            Route::NoLeader { after, .. } => {
                Taken { answers: not_taken(&customers(&events), after), hints: Vec::new() }
            }
        }
    }

    async fn forward(
        &self,
        node: PeerNode,
        shards: &BTreeSet<ShardId>,
        events: Vec<IngestEvent>,
        parked: WhenParked,
        deadline: Deadline,
    ) -> Taken {
        let peer = self.forwarder.peer(node);
        let customers = customers(&events);
        let events = events.into_iter().map(to_pb).collect();
        let store_if_parked = parked == WhenParked::Store;
        let request = pb::IngestRequest { workspace: 0, events, store_if_parked };
        let answered = peer.ask(deadline, request, method!(EventServiceClient::ingest)).await;
        let answers = match answered {
            Ok(response) => {
                let mut answers: Vec<_> = response.results.into_iter().map(answer::from_pb).collect();
                answers.resize(customers.len(), EventAnswer::Unknown);
                return Taken { hints: hints(&peer.node, shards, &answers), answers };
            }
            Err(PeerError::Unknown { .. }) => vec![EventAnswer::Unknown; customers.len()],
            // A call fails as a whole only if no event was tried.
            Err(error @ (PeerError::NotReached { .. } | PeerError::Answered(_) | PeerError::NoLeader { .. })) => {
                tracing::debug!(%error, events = customers.len(), "failed to forward events");
                not_taken(&customers, RETRY_WITHOUT_LEADER)
            }
        };
        Taken { answers, hints: Vec::new() }
    }
}

fn reason_to_retry(answer: &EventAnswer) -> Option<&'static str> {
    match answer {
        EventAnswer::Retry { reason, .. } => Some(reason.as_str()),
        EventAnswer::Unknown => Some("unknown"),
        _ => None,
    }
}

/// The customer to whom an alias refers an event.
fn merged_into(answer: &EventAnswer) -> Option<CustomerId> {
    let EventAnswer::Rejected { reason, .. } = answer else { return None };
    (reason.code == ReasonCode::Merged).then(|| CustomerId::new(&reason.detail).ok())?
}

fn to_pb(IngestEvent { customer, event }: IngestEvent) -> pb::Event {
    CustomerEvent { customer, event }.into_forwarded()
}

fn customers(events: &[IngestEvent]) -> Vec<CustomerId> {
    events.iter().map(|event| event.customer.clone()).collect()
}

/// The answers to events of these customers that certainly did not reach a leader: the first of each says why.
fn not_taken(customers: &[CustomerId], after: Duration) -> Vec<EventAnswer> {
    let mut seen = BTreeSet::new();
    let answer = |customer| {
        let first = seen.insert(customer);
        let reason = if first { RetryReason::NoLeader } else { RetryReason::Predecessor };
        EventAnswer::Retry { reason, after }
    };
    customers.iter().map(answer).collect()
}

/// What a client needs to ask `node` itself. The epoch is that of the answers, where one tells it.
fn hints(node: &PeerNode, shards: &BTreeSet<ShardId>, answers: &[EventAnswer]) -> Vec<pb::RoutingHint> {
    let epochs: BTreeMap<_, _> = answers
        .iter()
        .filter_map(|answer| match answer {
            EventAnswer::Accepted(taken) => Some((taken.position.shard, taken.position.epoch.0)),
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
