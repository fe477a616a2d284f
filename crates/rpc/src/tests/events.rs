//! Tests the unary `Ingest` method.
//!
//! `Fixture` runs a real server over a fake node, which acts on the name in `event(customer, message_id, name)`: `buy`
//! is accepted, `repeat` is a duplicate, `old` is rejected, `busy` must be retried, `lost` has an unknown outcome, and
//! `hang` stalls its batch.

use std::time::Duration;

use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::{Event, IngestRequest};
use tonic::{Code, Request, Status};
use tonic_types::StatusExt;

use super::fixture::{Fixture, event, summarise_result};

/// Sends one batch, and returns a summary of each event's result.
async fn ingest(fixture: &Fixture, events: Vec<Event>) -> Result<Vec<String>, Status> {
    let mut client = EventServiceClient::new(fixture.channel.clone());
    let response = client.ingest(IngestRequest { workspace: 0, store_if_parked: false, events }).await?.into_inner();
    Ok(response.results.iter().map(summarise_result).collect())
}

#[tokio::test]
async fn each_event_gets_its_own_result_in_request_order() {
    let fixture = Fixture::start().await;
    let undated = Event { timestamp: "yesterday".to_owned(), ..event("a", "m2", "buy") };
    let batch = vec![
        event("a", "m1", "buy"),
        undated,
        event("a", "m3", "repeat"),
        event("", "m4", "buy"),
        event("b", "m5", "old"),
        event("c", "m6", "busy"),
        event("d", "m7", "lost"),
        event("e", "m8", "buy"),
    ];
    let expected = [
        "accepted",
        "rejected invalid_event timestamp",
        "duplicate",
        "rejected invalid_event customer_id",
        "rejected too_old",
        "retry customer_busy",
        "unknown",
        "accepted",
    ];
    assert_eq!(ingest(&fixture, batch).await.unwrap(), expected);
    assert_eq!(fixture.batches(), [["m1", "m3", "m5", "m6", "m7", "m8"]], "bad events do not reach the node");
    let mut counted = fixture.node.event_counts.lock().unwrap().clone();
    counted.sort_unstable();
    assert_eq!(counted, [("accepted", 2), ("duplicate", 1), ("rejected", 3), ("retry", 1), ("unknown", 1)]);
}

#[tokio::test]
async fn an_empty_batch_has_no_results_and_does_not_reach_the_node() {
    let fixture = Fixture::start().await;
    assert_eq!(ingest(&fixture, Vec::new()).await.unwrap(), Vec::<String>::new());
    assert!(fixture.batches().is_empty());
}

#[tokio::test]
async fn an_oversized_batch_is_refused_before_any_event_is_attempted() {
    let fixture = Fixture::start().await;
    let batch: Vec<_> = (0..1_001).map(|index| event("a", &format!("m{index}"), "buy")).collect();
    assert_eq!(ingest(&fixture, batch[..1_000].to_vec()).await.unwrap().len(), 1_000);

    let status = ingest(&fixture, batch).await.unwrap_err();

    assert_eq!(status.code(), Code::InvalidArgument);
    assert_eq!(status.message(), "events: too many events (1001): send at most 1000 in one request");
    assert_eq!(fixture.batches().len(), 1);
}

#[tokio::test]
async fn a_request_over_4_mib_is_refused_by_the_transport() {
    let fixture = Fixture::start().await;
    let large = "x".repeat(5 * 1024 * 1024);
    let status = ingest(&fixture, vec![event("a", &large, "buy")]).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange);
    assert!(fixture.batches().is_empty());
}

#[tokio::test]
async fn another_workspace_is_refused_clearly() {
    let fixture = Fixture::start().await;
    let mut client = EventServiceClient::new(fixture.channel.clone());
    let request = IngestRequest { workspace: 7, store_if_parked: false, events: vec![event("a", "m", "buy")] };
    let status = client.ingest(request).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    let violations = status.get_details_bad_request().unwrap().field_violations;
    assert_eq!(violations[0].field, "workspace");
    assert_eq!(violations[0].description, "7 does not exist; this cluster has only workspace 0, so omit the field");
}

#[tokio::test]
async fn hanging_events_are_reported_as_unknown_before_the_client_times_out() {
    baton_testkit::virtual_time::advance_while_idle();
    let fixture = Fixture::start().await;
    let mut client = EventServiceClient::new(fixture.channel.clone());
    // Warm up the connection. Its handshake would otherwise use up the part of the timeout that the server reserves for
    // its response.
    client.ingest(IngestRequest { events: vec![event("c", "m0", "buy")], ..Default::default() }).await.unwrap();
    let events = vec![event("a", "m1", "buy"), event("", "m2", "buy"), event("b", "m3", "hang")];
    let mut request = Request::new(IngestRequest { workspace: 0, store_if_parked: false, events });
    request.set_timeout(Duration::from_secs(1));
    let results = client.ingest(request).await.unwrap().into_inner().results;
    let results: Vec<_> = results.iter().map(summarise_result).collect();
    assert_eq!(results, ["unknown", "rejected invalid_event customer_id", "unknown"]);
}
