//! Tests the JSON-over-HTTP API on the gRPC port. `roles.rs` calls every method through it.

use serde_json::json;
use tests::caller::TestCaller;
use tests::curl::curl;
use tests::raw::{call, empty};

use crate::harness::{NodeProcess, start_secured};

const INGEST: &str = "/baton.v1.EventService/Ingest";
const GET: &str = "/baton.v1.CustomerService/Get";
const JSON: &str = "content-type: application/json";

#[tokio::test(flavor = "multi_thread")]
async fn json_responses_match_the_cli_output() {
    let (_cluster, admin) = start_secured("").await;
    let desk = admin.with_key("create desk --role ingest,approver").await;
    let traits = json!({"account": 820_982_911_946_154_508_u64, "name": "Zoë"});
    let event = json!({"customerId": "grace", "message_id": "m", "type": "EVENT_TYPE_IDENTIFY", "traits": traits});
    let request = json!({"events": [event, {"customer_id": "grace"}, event]}).to_string();
    let results = desk.post(INGEST, &request).await.json()["results"].take();
    assert_eq!(results[0]["accepted"]["position"]["shard"], 0, "{results}");
    assert_eq!((&results[1]["rejected"]["field"], &results[2]), (&json!("type"), &json!({"duplicate": {}})));
    let shown = desk.run("customer get grace -o json").await.parse::<serde_json::Value>().unwrap();
    for version in ["--http1.1", "--http2"] {
        let response = desk.curl(&desk.url(GET), &[version, "--json", r#"{"customer_id": "grace"}"#]).await.json();
        assert_eq!((&response["traits"], &response["traits"]), (&traits, &shown["traits"]), "{version}");
    }
    let pause = json!({"customer_id": "grace", "by": "bo", "reason": "holiday"}).to_string();
    assert_eq!(desk.post("/baton.v1.CustomerService/Pause", &pause).await.status, 200);
    assert!(desk.run("customer timeline grace -o json").await.contains("bo (key desk)"));

    let paced = admin.with_key("create paced --role ingest --rate 1").await;
    let replies = futures::future::join_all((0..8).map(|_| paced.post(INGEST, ""))).await;
    let refused = replies.iter().find(|reply| reply.status == 429).unwrap();
    assert_eq!(refused.header("retry-after"), Some("1"));
    let unknown = TestCaller { key: None, ..admin }.post(GET, "").await;
    assert_eq!((unknown.status, unknown.header("www-authenticate")), (401, Some("Bearer realm=\"baton\"")));
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_are_a_status_with_details() {
    let node = NodeProcess::start().await;
    let large = " ".repeat(baton_wire::limits::REQUEST_BYTES_MAX + 1);
    let chunked = "transfer-encoding: chunked";
    for (path, words, body, status, reason) in [
        (GET, &["-H", JSON][..], r#"{"customer_id": "nobody"}"#, 404, "NOT_FOUND"),
        (GET, &["-H", JSON, "--http2-prior-knowledge"], "{}", 400, "INVALID_FIELD"),
        (GET, &["-H", JSON], "{", 400, "INVALID_FIELD"),
        (GET, &[], "{}", 415, "INVALID_REQUEST"),
        (GET, &["-H", JSON, "-H", "content-encoding: br"], "{}", 415, "INVALID_REQUEST"),
        (GET, &["-H", JSON, "-X", "PUT"], "{}", 405, "INVALID_REQUEST"),
        (GET, &["-H", JSON], &large, 413, "REQUEST_TOO_LARGE"),
        (GET, &["-H", JSON, "-H", chunked], &large, 413, "REQUEST_TOO_LARGE"),
        (GET, &["-H", JSON, "-H", "origin: http://somebody.example:7400"], "{}", 401, "KEY_REQUIRED"),
        ("/baton.v1.EventService/IngestStream", &["-H", JSON], "{}", 501, "GRPC_REQUIRED"),
        ("/baton.peer.v1.PeerService/Join", &["-H", JSON], "{}", 404, "NO_METHOD"),
    ] {
        let url = format!("{}{path}", node.endpoint());
        let reply = curl(&[&[url.as_str(), "--data-binary", "@-"], words].concat(), body.as_bytes()).await;
        let info = json!({"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": reason, "domain": "baton"});
        assert_eq!(reply.status, status, "{words:?}: {reply:?}");
        assert!(reply.json()["details"].as_array().unwrap().contains(&info), "{words:?}: {reply:?}");
    }
    let wrong =
        TestCaller::new(node.endpoint().to_owned()).post(INGEST, r#"{"events": [{"userId": "ada"}]}"#).await.json();
    assert_eq!(
        (&wrong["code"], &wrong["details"][1]["field_violations"][0]["field"]),
        (&json!(3), &json!("events[0].userId"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn proxied_browser_grpc_needs_no_key_in_an_unsecured_cluster() {
    let node = NodeProcess::start().await;
    let mut proxy = TestCaller::new(node.endpoint().to_owned()).channel().await;
    assert_eq!(call(&mut proxy, INGEST, &[("origin", "https://tools.shop.example")], empty()).await, "OK");
}
