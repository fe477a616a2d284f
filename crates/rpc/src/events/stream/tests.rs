//! Tests an ingest stream's deadlines and limits, without a network. Credits limit the unacknowledged events, and a
//! customer is blocked until the client resends their unaccepted event.
//!
//! The session runs against a `FakeNode`, which acts on the name in `event(customer, message_id, name)`: `buy` is
//! accepted, `busy` must be retried, and `hang` stalls its whole batch.

use futures::channel::mpsc;
use tonic::Code;

use super::*;
use crate::tests::fake_node::FakeNode;
use crate::tests::fixture::{event, local_router, summarise_result};

/// The time within which [`run_stream`] gets a result for every event.
const TEST_TIMEOUT: Duration = Duration::from_millis(50);

/// Sends all `requests`, each as `(first sequence number, events)`, and sleeps for `pause` after reading each response.
/// Returns summaries of the unaccepted events, the last acknowledged sequence number, and the error that ended the
/// stream.
async fn run_stream(requests: Vec<(u64, Vec<pb::Event>)>, pause: Duration) -> (Vec<String>, u64, Option<Status>) {
    let node = Arc::new(FakeNode::default());
    let requests = requests
        .into_iter()
        .map(|(first_sequence, events)| Ok(pb::IngestStreamRequest { workspace: 0, first_sequence, events }));
    let (_shutdown, shutting_down) = watch::channel(false);
    let requests = futures::stream::iter(requests.collect::<Vec<_>>()).boxed();
    let session =
        IngestSession::new(local_router(&node), node, requests, shutting_down, TEST_TIMEOUT, HeaderMap::new());
    let mut responses = Box::pin(session.responses());
    let mut not_accepted = Vec::new();
    let mut acknowledged = 0;
    while let Some(response) = responses.next().await {
        tokio::time::sleep(pause).await;
        let response = match response {
            Ok(response) => response,
            Err(status) => return (not_accepted, acknowledged, Some(status)),
        };
        acknowledged = response.acknowledged_sequence;
        let results = response.not_accepted.iter();
        not_accepted.extend(
            results.map(|entry| format!("{} {}", entry.sequence, summarise_result(entry.result.as_ref().unwrap()))),
        );
    }
    (not_accepted, acknowledged, None)
}

#[tokio::test(start_paused = true)]
async fn a_hanging_batch_is_unknown_at_the_deadline() {
    let hangs = vec![event("a", "m1", "hang"), event("b", "m2", "buy"), event("a", "m3", "buy")];
    let requests = vec![(1, hangs)];
    let (results, acknowledged, end) = run_stream(requests, Duration::ZERO).await;
    assert_eq!(results, ["1 unknown", "2 unknown", "3 unknown"]);
    assert_eq!((acknowledged, end.is_none()), (3, true));
}

#[tokio::test(start_paused = true)]
async fn events_that_time_out_in_the_queue_are_not_attempted() {
    let full = (1..=1_000).map(|index| event("a", &format!("m{index}"), "hang")).collect();
    let behind = vec![event("a", "later", "buy"), event("c", "other", "buy"), event("c", "last", "buy")];
    let (results, acknowledged, _) = run_stream(vec![(1, full), (1_001, behind)], 2 * TEST_TIMEOUT).await;
    assert!(results[..1_000].iter().all(|result| result.ends_with("unknown")));
    assert_eq!(results[1_000..], ["1001 retry predecessor", "1002 retry shard_busy", "1003 retry predecessor"]);
    assert_eq!(acknowledged, 1_003);
}

#[tokio::test(start_paused = true)]
async fn exceeding_the_credits_ends_the_stream_after_earlier_events_are_acknowledged() {
    let many =
        |from: usize| (from..from + 1_000).map(|index| event("a", &format!("m{index}"), "hang")).collect::<Vec<_>>();
    let one = vec![event("a", "m", "buy")];
    let requests = vec![(1, many(1)), (1_001, many(1_001)), (2_001, one)];
    let (_, acknowledged, end) = run_stream(requests, Duration::ZERO).await;
    assert_eq!(acknowledged, 2_000);
    let status = end.unwrap();
    assert_eq!(status.code(), Code::InvalidArgument);
    let expected =
        "events: the request ends at event 2001, but credits are granted only up to 2000: wait for the next response";
    assert_eq!(status.message(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_when_too_many_customers_are_blocked() {
    let node = Arc::new(FakeNode::default());
    let (mut client, requests) = mpsc::channel(1);
    let (_shutdown, shutting_down) = watch::channel(false);
    let session = IngestSession::new(
        local_router(&node),
        node,
        requests.map(Ok).boxed(),
        shutting_down,
        RESULT_TIMEOUT,
        HeaderMap::new(),
    );
    let mut responses = Box::pin(session.responses());
    let mut first_sequence = 1;
    let mut acknowledged = 0;
    let status = loop {
        match responses.next().await.unwrap() {
            Ok(response) => acknowledged = response.acknowledged_sequence,
            Err(status) => break status,
        }
        let customers = first_sequence..first_sequence + 1_000;
        let events = customers.map(|index| event(&format!("c{index}"), "m", "busy")).collect();
        client.try_send(pb::IngestStreamRequest { workspace: 0, first_sequence, events }).unwrap();
        first_sequence += 1_000;
        assert!(first_sequence <= 20_001, "the stream should have ended by now");
    };
    assert_eq!(status.code(), Code::ResourceExhausted);
    assert_eq!(acknowledged, 11_000, "the stream ends with the first batch beyond 10,000 blocked customers");
}
