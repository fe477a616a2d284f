//! Tests the forwarding of events to shard leaders, and the routing hints that tell a client each leader and its epoch
//! (period of leadership).
//!
//! Events go to node 1 of a `TwoNodeCluster`, in which node 2 leads shard 1. In `event(customer, message_id, name)`,
//! the customer's last digit is the shard, and the name selects the fake node's result: `buy` is accepted, `repeat` is
//! a duplicate, `old` is rejected, `busy` must be retried, `lost` is unknown, and `hang` stalls its batch.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::routing::LeaderRoute;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::google::{Kind, Struct, Value};
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::{Event, IngestRequest, IngestStreamRequest, RoutingHint};
use futures::StreamExt;
use tonic::Request;

use super::proxy::TcpProxy;
use super::{CLUSTER, TwoNodeCluster, UNREACHABLE_ADDRESS, channels, start_first_node};
use crate::deadline::CallDeadline;
use crate::events::router::EventRouter;
use crate::forward::Forwarder;
use crate::server::routes::PortKind;
use crate::tests::fake_cluster::{FakeRouting, no_leader, peer_node};
use crate::tests::fake_node::FakeNode;
use crate::tests::fixture::{Fixture, event, summarise_result};
use crate::tests::peers::PeerFixture;

/// Sends one batch, and returns a summary of each event's result, and the routing hints.
async fn ingest(fixture: &Fixture, events: Vec<Event>) -> (Vec<String>, Vec<RoutingHint>) {
    let mut client = EventServiceClient::new(fixture.channel.clone());
    let response =
        client.ingest(IngestRequest { workspace: 0, store_if_parked: false, events }).await.unwrap().into_inner();
    (response.results.iter().map(summarise_result).collect(), response.hints)
}

/// Returns events for both nodes, with every kind of result.
fn mixed_batch() -> Vec<Event> {
    vec![
        event("ada1", "m1", "repeat"),
        event("bob0", "m2", "buy"),
        event("ada1", "m3", "buy"),
        event("", "m4", "buy"),
        event("cyd1", "m5", "busy"),
        event("bob0", "m6", "old"),
        event("dan1", "m7", "lost"),
    ]
}

#[tokio::test]
async fn events_and_results_keep_their_order_across_nodes() {
    let cluster = TwoNodeCluster::start().await;
    let (results, hints) = ingest(&cluster.first, mixed_batch()).await;
    let expected = [
        "duplicate",
        "accepted",
        "accepted",
        "rejected invalid_event customer_id",
        "retry customer_busy",
        "rejected too_old",
        "unknown",
    ];
    assert_eq!(results, expected);
    assert_eq!(cluster.first.batches(), [["m2", "m6"]]);
    assert_eq!(cluster.second_batches(), [["m1", "m3", "m5", "m7"]]);
    assert_eq!(hints, [RoutingHint { shard: 1, node: 2, grpc_address: "grpc-2:7400".to_owned(), epoch: 0 }]);

    let counted = |counted: &[(&'static str, u64)]| counted.iter().map(|(_, count)| count).sum::<u64>();
    assert_eq!(counted(&cluster.first.node.event_counts.lock().unwrap()), 7);
    assert_eq!(counted(&cluster.second.node.event_counts.lock().unwrap()), 0, "only the first node counts events");
}

#[tokio::test]
async fn a_hint_has_the_epoch_in_which_events_were_accepted() {
    // A fake node reports every accepted event as being in shard 3, epoch 2.
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let peer = peer_node(2, &second.address.to_string());
    let route = LeaderRoute::Peer(peer.clone());
    let first = start_first_node(peer, |routing| routing.set_leader(3, route)).await;
    let (_, hints) = ingest(&first, vec![event("eve3", "m1", "buy"), event("ada1", "m2", "busy")]).await;
    let epochs: Vec<_> = hints.iter().map(|hint| (hint.shard, hint.epoch)).collect();
    assert_eq!(epochs, [(1, 0), (3, 2)]);
}

#[tokio::test]
async fn events_that_reach_no_leader_must_be_retried_and_block_only_their_customers() {
    let leaderless = TwoNodeCluster::start_with(|routing| routing.set_leader(1, no_leader())).await;
    let unreachable = start_first_node(peer_node(2, UNREACHABLE_ADDRESS), |_| {}).await;
    for first in [&leaderless.first, &unreachable] {
        let (results, hints) = ingest(first, mixed_batch()).await;
        let expected = [
            "retry no_leader",
            "accepted",
            "retry predecessor",
            "rejected invalid_event customer_id",
            "retry no_leader",
            "rejected too_old",
            "retry no_leader",
        ];
        assert_eq!(results, expected);
        assert_eq!(hints, [], "hints name only nodes that responded");
    }
}

#[tokio::test]
async fn events_wait_briefly_for_an_election() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let peer = peer_node(2, &second.address.to_string());
    let routing = Arc::new(FakeRouting::new(peer_node(1, UNREACHABLE_ADDRESS), vec![peer.clone()]));
    routing.set_leader(1, no_leader());
    let forwarder = Forwarder { routing: Arc::clone(&routing) as _, peers: channels(CLUSTER), port: PortKind::Public };
    let router = EventRouter { local: Arc::new(FakeNode::default()), forwarder };
    let CustomerEvent { customer, event } = event("ada1", "m1", "buy").try_into().unwrap();
    let ingestion = router.ingest(
        vec![IngestEvent { customer, event }],
        ParkedEventPolicy::Retry,
        CallDeadline::after(Duration::from_secs(30)),
    );
    let election = async {
        tokio::time::sleep(Duration::from_millis(10)).await;
        routing.set_leader(1, LeaderRoute::Peer(peer));
    };
    let (batch, ()) = tokio::join!(ingestion, election);
    assert!(matches!(batch.results[..], [EventOutcome::Accepted(_)]), "{:?}", batch.results);
}

#[tokio::test]
async fn events_in_flight_on_a_broken_connection_are_unknown() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let proxy = TcpProxy::start(second.address).await;
    let first = start_first_node(peer_node(2, &proxy.address.to_string()), |_| {}).await;
    let batch = vec![event("ada1", "m1", "hang"), event("bob0", "m2", "buy"), event("cyd1", "m3", "buy")];
    let cut = async {
        while second.node.batches.lock().unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        drop(proxy);
    };
    let ((results, _), ()) = tokio::join!(ingest(&first, batch.clone()), cut);
    assert_eq!(results, ["unknown", "accepted", "unknown"]);

    let (results, _) = ingest(&first, batch).await;
    assert_eq!(results, ["retry no_leader", "accepted", "retry no_leader"], "unsent events are not unknown");
}

#[tokio::test]
async fn streams_forward_as_batches_do() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let proxy = TcpProxy::start(second.address).await;
    let first = start_first_node(peer_node(2, &proxy.address.to_string()), |_| {}).await;
    let (requests, outgoing) = futures::channel::mpsc::channel(4);
    let mut client = EventServiceClient::new(first.channel.clone());
    let mut responses = client.ingest_stream(outgoing).await.unwrap().into_inner();
    let mut send = {
        let mut requests = requests;
        let mut first_sequence = 1;
        move |events: Vec<Event>| {
            let next = first_sequence + events.len() as u64;
            requests.try_send(IngestStreamRequest { workspace: 0, first_sequence, events }).unwrap();
            first_sequence = next;
        }
    };
    let mut received = async || {
        let response = responses.next().await.unwrap().unwrap();
        let results = response.not_accepted.iter();
        let received: Vec<_> = results
            .map(|entry| format!("{} {}", entry.sequence, summarise_result(entry.result.as_ref().unwrap())))
            .collect();
        (received, response.hints.iter().map(|hint| (hint.shard, hint.node)).collect::<Vec<_>>())
    };
    received().await;
    send(vec![event("ada1", "m1", "buy"), event("bob0", "m2", "repeat")]);
    assert_eq!(received().await, (vec!["2 duplicate".to_owned()], vec![(1, 2)]));

    send(vec![event("ada1", "m3", "hang"), event("bob0", "m4", "buy")]);
    while second.node.batches.lock().unwrap().len() < 2 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    drop(proxy);
    assert_eq!(received().await, (vec!["3 unknown".to_owned()], vec![]));
    send(vec![event("ada1", "m5", "buy"), event("bob0", "m6", "buy")]);
    assert_eq!(received().await.0, ["5 retry predecessor"], "a customer's order is kept across nodes");
}

#[tokio::test]
async fn the_leader_responds_before_the_forwarding_node_times_out() {
    baton_testkit::virtual_time::advance_while_idle();
    let cluster = TwoNodeCluster::start().await;
    let events = vec![event("ada1", "m1", "hang"), event("bob0", "m2", "buy")];
    let mut request = Request::new(IngestRequest { workspace: 0, store_if_parked: false, events });
    request.set_timeout(Duration::from_secs(1));
    let response = EventServiceClient::new(cluster.first.channel.clone()).ingest(request).await.unwrap().into_inner();
    let results: Vec<_> = response.results.iter().map(summarise_result).collect();
    assert_eq!(results, ["unknown", "accepted"]);
    assert_eq!(response.hints.len(), 1, "the hint shows that the leader itself responded with `unknown`");
}

#[tokio::test]
async fn a_full_batch_of_large_events_is_forwarded() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let routing = FakeRouting::single_node();
    routing.set_leader(1, LeaderRoute::Peer(peer_node(2, &second.address.to_string())));
    let forwarder = Forwarder { routing: Arc::new(routing), peers: channels(CLUSTER), port: PortKind::Public };
    let router = EventRouter { local: Arc::new(FakeNode::default()), forwarder };
    let text = Value { kind: Some(Kind::StringValue("x".repeat(30_000))) };
    let properties = Struct { fields: [("text".to_owned(), text)].into() };
    let event = |index: usize| {
        let event = Event { properties: Some(properties.clone()), ..event("ada1", &format!("m{index}"), "buy") };
        let CustomerEvent { customer, event } = event.try_into().unwrap();
        IngestEvent { customer, event }
    };
    // A stream can collect a batch this large from requests that are each within the size limit.
    let events = (0..1_000).map(event).collect();
    let batch = router.ingest(events, ParkedEventPolicy::Retry, CallDeadline::after(Duration::from_secs(30))).await;
    assert_eq!(batch.results.len(), 1_000);
    assert!(batch.results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{:?}", batch.results[0]);
}
