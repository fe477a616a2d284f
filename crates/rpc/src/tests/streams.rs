//! Tests `IngestStream`: sequence numbers, credits (the limit on unacknowledged events), cumulative acknowledgements,
//! and the order of a customer's events.
//!
//! `Fixture` runs a real server over a fake node, which acts on the name in `event(customer, message_id, name)`: `buy`
//! is accepted, `repeat` is a duplicate, `busy` must be retried, and `lost` has an unknown outcome.

use std::time::Duration;

use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::{Event, IngestStreamRequest, IngestStreamResponse};
use futures::StreamExt;
use futures::channel::mpsc;
use tonic::{Code, Status, Streaming};
use tonic_types::StatusExt;

use super::fixture::{Fixture, event, summarise_result};

/// The client's side of a stream.
struct StreamClient {
    requests: mpsc::Sender<IngestStreamRequest>,
    responses: Streaming<IngestStreamResponse>,
    next_sequence: u64,
}

impl StreamClient {
    /// Opens a stream, and reads the first response, which grants the credits.
    async fn open(fixture: &Fixture) -> Self {
        let (requests, outgoing) = mpsc::channel(16);
        let mut client = EventServiceClient::new(fixture.channel.clone());
        let responses = client.ingest_stream(outgoing).await.unwrap().into_inner();
        let mut stream = Self { requests, responses, next_sequence: 1 };
        let first = stream.response().await.unwrap();
        assert_eq!((first.acknowledged_sequence, first.credits), (0, 2_000), "credits come before any event");
        stream
    }

    fn send(&mut self, events: Vec<Event>) {
        let first_sequence = self.next_sequence;
        self.next_sequence += events.len() as u64;
        self.send_with_sequence(first_sequence, events);
    }

    fn send_with_sequence(&mut self, first_sequence: u64, events: Vec<Event>) {
        self.requests.try_send(IngestStreamRequest { workspace: 0, first_sequence, events }).unwrap();
    }

    async fn response(&mut self) -> Result<IngestStreamResponse, Status> {
        let response = tokio::time::timeout(Duration::from_secs(20), self.responses.next()).await;
        response.expect("a response arrives in time").expect("the stream is open")
    }

    /// Sends `events` and waits until all are acknowledged. Returns `<sequence number> <result>` for each unaccepted
    /// event.
    async fn send_and_wait(&mut self, events: Vec<Event>) -> Vec<String> {
        self.send(events);
        self.until_all_acknowledged().await
    }

    async fn until_all_acknowledged(&mut self) -> Vec<String> {
        let mut not_accepted = Vec::new();
        loop {
            let response = self.response().await.unwrap();
            assert_eq!(response.credits, 2_000);
            let results = response.not_accepted.iter();
            not_accepted.extend(
                results.map(|entry| format!("{} {}", entry.sequence, summarise_result(entry.result.as_ref().unwrap()))),
            );
            if response.acknowledged_sequence + 1 == self.next_sequence {
                return not_accepted;
            }
        }
    }
}

#[tokio::test]
async fn acknowledgements_are_cumulative_and_list_unaccepted_events() {
    let fixture = Fixture::start().await;
    let mut client = StreamClient::open(&fixture).await;
    let batch =
        vec![event("a", "m1", "buy"), event("", "m2", "buy"), event("b", "m3", "repeat"), event("c", "m4", "buy")];
    assert_eq!(client.send_and_wait(batch).await, ["2 rejected invalid_event customer_id", "3 duplicate"]);
    assert_eq!(client.send_and_wait(vec![event("a", "m5", "buy")]).await, Vec::<String>::new());

    client.requests.close_channel();
    assert!(client.responses.next().await.is_none(), "the stream ends cleanly after the client closes it");
}

#[tokio::test]
async fn a_customer_is_blocked_until_the_unaccepted_event_is_resent() {
    let fixture = Fixture::start().await;
    let mut client = StreamClient::open(&fixture).await;
    assert_eq!(
        client.send_and_wait(vec![event("a", "m1", "busy"), event("b", "m2", "lost")]).await,
        ["1 retry customer_busy", "2 unknown"]
    );
    let later = vec![event("a", "m3", "buy"), event("b", "m4", "buy"), event("c", "m5", "buy")];
    assert_eq!(client.send_and_wait(later).await, ["3 retry predecessor", "4 retry predecessor"]);
    assert_eq!(
        client
            .send_and_wait(vec![
                Event { timestamp: "bad".to_owned(), ..event("c", "m6", "buy") },
                event("c", "m7", "buy")
            ])
            .await,
        ["6 rejected invalid_event timestamp"],
        "an invalid event does not block its customer"
    );
    let repeated = vec![event("b", "m2", "busy"), event("a", "m1", "buy"), event("a", "m3", "buy")];
    assert_eq!(
        client.send_and_wait(repeated).await,
        ["8 retry customer_busy"],
        "`a` is unblocked, and `b` is blocked again"
    );
    assert_eq!(client.send_and_wait(vec![event("b", "m4", "buy")]).await, ["11 retry predecessor"]);
    assert_eq!(
        client.send_and_wait(vec![event("b", "m2", "buy"), event("b", "m4", "buy")]).await,
        Vec::<String>::new()
    );

    let tried: Vec<_> = fixture.batches().concat();
    assert_eq!(tried, ["m1", "m2", "m5", "m7", "m2", "m1", "m3", "m2", "m4"], "blocked events are not ingested");
}

#[tokio::test]
async fn queued_events_are_ingested_in_batches_within_the_limit() {
    let fixture = Fixture::start().await;
    let mut client = StreamClient::open(&fixture).await;
    for round in 0..10 {
        let batch =
            (0..200).map(|customer| event(&format!("c{customer}"), &format!("m{round}.{customer}"), "buy")).collect();
        client.send(batch);
    }
    assert_eq!(client.until_all_acknowledged().await, Vec::<String>::new());
    let batches = fixture.batches();
    assert_eq!(batches.iter().map(Vec::len).sum::<usize>(), 2_000);
    assert!(batches.iter().all(|batch| batch.len() <= 1_000), "no batch exceeds the limit");
}

/// Stream requests, each as `(first sequence number, events)`.
type Requests = Vec<(u64, Vec<Event>)>;

#[tokio::test]
async fn a_protocol_violation_ends_the_stream_after_earlier_events_are_acknowledged() {
    let one_event = || vec![event("a", "m", "buy")];
    let cases: [(Requests, &str, &str); 3] = [
        (
            vec![(2, one_event())],
            "first_sequence",
            "expected 1, the number of the next event in this stream, but found 2",
        ),
        (
            vec![(1, one_event()), (1, one_event())],
            "first_sequence",
            "expected 2, the number of the next event in this stream, but found 1",
        ),
        (
            vec![(1, (0..1_001).flat_map(|_| one_event()).collect())],
            "events",
            "too many events (1001): send at most 1000 in one request",
        ),
    ];
    for (requests, field, message) in cases {
        let fixture = Fixture::start().await;
        let mut client = StreamClient::open(&fixture).await;
        let last = requests.len() - 1;
        let good: usize = requests[..last].iter().map(|(_, events)| events.len()).sum();
        for (first_sequence, events) in requests {
            client.send_with_sequence(first_sequence, events);
        }
        let mut acknowledged = 0;
        let status = loop {
            match client.response().await {
                Ok(response) => acknowledged = response.acknowledged_sequence,
                Err(status) => break status,
            }
        };
        assert_eq!(status.code(), Code::InvalidArgument, "{status}");
        let violations = status.get_details_bad_request().unwrap().field_violations;
        assert_eq!((&*violations[0].field, &*violations[0].description), (field, message));
        assert_eq!(acknowledged, good as u64, "earlier events are acknowledged");
    }
}

#[tokio::test]
async fn shutdown_ends_open_streams() {
    let fixture = Fixture::start().await;
    let mut client = StreamClient::open(&fixture).await;
    assert_eq!(client.send_and_wait(vec![event("a", "m1", "buy")]).await, Vec::<String>::new());

    let server = fixture.shut_down();

    let status = client.response().await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable);
    assert_eq!(status.get_details_error_info().unwrap().reason, "SHUTTING_DOWN");
    let ended = tokio::time::timeout(Duration::from_secs(5), server).await;
    ended.expect("the open stream does not delay shutdown").unwrap().unwrap();
}

#[tokio::test]
async fn a_stream_returns_the_memory_of_each_acknowledged_request() {
    let fixture = Fixture::start().await;
    let mut client = StreamClient::open(&fixture).await;
    // Together these requests exceed the port's budget. Their events are rejected for their size, which is quick.
    for number in 0..20 {
        let large = Event { properties_json: " ".repeat(3 << 20), ..event("a", &format!("m{number}"), "buy") };
        client.send(Vec::new());
        assert_eq!(client.send_and_wait(vec![large]).await.len(), 1);
    }
}
