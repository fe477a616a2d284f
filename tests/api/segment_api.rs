//! The Segment HTTP API at one node. Real libraries, and a node that dies, are in
//! `tests/external/segment_libraries.rs`.

mod browser;

use serde_json::{Value, json};
use tests::curl::CurlResponse;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::harness::{IngressFixture, gzip};

fn clicks(customer: &str, count: usize) -> impl Iterator<Item = Value> {
    (0..count)
        .map(move |n| json!({"type": "track", "userId": customer, "event": "Clicked", "messageId": format!("m{n}")}))
}

#[tokio::test(flavor = "multi_thread")]
async fn spec_and_library_payloads_are_accepted() {
    let shop = IngressFixture::start(1, "").await;
    let lines = |text: &'static str| text.lines().map(|line| line.parse::<Value>().unwrap());
    for mut printed in lines(include_str!("../../crates/wire/data/segment-payloads.jsonl")) {
        let call = printed["payload"].as_object_mut().unwrap();
        // Some payloads have no customer id or share a message id, and all are years old.
        call.entry("anonymousId").or_insert("reader".into());
        call.retain(|name, _| {
            !["timestamp", "originalTimestamp", "receivedAt", "sentAt", "messageId"].contains(&name.as_str())
        });
        let path = format!("/v1/{}", call.get("type").or(call.get("action")).unwrap().as_str().unwrap());
        let mut body = shop.post(&path, &printed["payload"]).await.json();
        let warnings = body.as_object_mut().unwrap().remove("warnings");
        assert!(warnings.is_some() || printed["payload"]["event"] != "Unsubscribed", "it resembles a special event");
        assert_eq!(body, json!({"success": true}), "{printed}");
    }
    let calls =
        json!({"batch": clicks("ada", 2).collect::<Vec<_>>(), "context": {"locale": "de"}, "writeKey": shop.key});
    let calls = calls.to_string().into_bytes();
    let jitsu = format!("x-write-key: shop:{}", shop.key);
    for (path, words, body) in [
        ("/v1/batch", &[][..], calls.clone()),
        ("/v1/import", &["-H", "content-encoding: gzip"], gzip(&calls)),
        (
            "/api/s/s2s/screen",
            &["-H", &jitsu],
            br#"{"userId": "ada", "messageId": "m2", "writeKey": "shop:***"}"#.to_vec(),
        ),
    ] {
        assert_eq!(shop.request(path, words, &body).await.json(), json!({"success": true}), "{path}");
    }
    let events = shop.events("ada").await;
    let output: Vec<_> =
        events.iter().map(|event| json!([event["message_id"], event["name"], event["context"]])).collect();
    let locale = json!({"locale": "de"});
    assert_eq!(
        output,
        [json!(["m0", "Clicked", locale]), json!(["m1", "Clicked", locale]), json!(["m2", "screen", null])]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_call_costs_no_other_and_the_operator_sees_it() {
    let shop = IngressFixture::start(1, "actors.customer_queue_max = 4").await;
    let mut batch: Vec<Value> = clicks("ada", 30).collect();
    batch.insert(3, json!({"type": "track", "event": "Nobody's"}));
    batch.insert(9, json!({"type": "track", "userId": "ada", "event": "Old", "timestamp": "1999-01-01T00:00:00Z"}));
    batch.push(json!({"type": "track", "userId": "ada", "event": "Odd", "timestamp": "\u{1b}[2Jtoday"}));
    let batch = json!({"batch": batch});
    let reply = post_with_retries(&shop, &batch).await.json();
    let rejected: Vec<_> =
        reply["rejected"].as_array().unwrap().iter().map(|call| json!([call["index"], call["reason"]])).collect();
    assert_eq!(rejected, [json!([3, "invalid_event"]), json!([9, "too_old"]), json!([32, "invalid_event"])]);
    let ids = |events: &[Value], name: &str| events.iter().map(|event| event[name].clone()).collect::<Vec<_>>();
    assert_eq!(ids(&shop.events("ada").await, "message_id"), ids(&clicks("ada", 30).collect::<Vec<_>>(), "messageId"));
    let health = shop.operator.run("cluster health").await;
    assert!(health.contains("a call with API key `shop` was rejected: the event has no customer id"), "{health}");
    assert!(health.contains("[2Jtoday") && !health.contains('\u{1b}'), "{health}");
    assert!(shop.metrics().await.contains("baton_event_warnings_total{reason=\"rejected\"}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn extra_slashes_do_not_count_and_the_operator_sees_unknown_paths() {
    let shop = IngressFixture::start(1, "").await;
    let paths = ["/v1/import/", "//v1/batch", "/v1//batch//?a=b", "/api/s/s2s/batch/"];
    for (path, call) in paths.into_iter().zip(clicks("ada", paths.len())) {
        assert_eq!(shop.post(path, &json!({"batch": [call]})).await.json(), json!({"success": true}), "{path}");
    }
    assert_eq!(shop.events("ada").await.len(), paths.len());
    assert_eq!(shop.request(&format!("//v1/projects/{}/settings/", shop.key), &[], b"").await.status, 200);
    for path in ["/v1/batches", "/v1/v1/batch", &format!("/v1/projects/{}/plan", shop.key)] {
        assert_eq!(shop.post(path, &json!({})).await.json()["code"], "no_call", "{path}");
    }
    shop.post("/wp-login.php", &json!({})).await;
    let health = shop.operator.run("cluster health").await;
    assert!(
        health.contains("1 × path: a request to `/v1/v1/batch`") && health.contains("`/v1/projects/KEY/plan`"),
        "{health}"
    );
    assert!(shop.metrics().await.contains("baton_access_refusals_total{reason=\"no_call\"} 3"));
}

/// Posts a batch, and retries as libraries do. A busy machine can cause retryable errors.
async fn post_with_retries(shop: &IngressFixture, batch: &Value) -> CurlResponse {
    tests::waiting::eventually("it is taken", async || {
        Some(shop.post("/v1/batch", batch).await).filter(|reply| reply.status != 429)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_get_specific_errors_and_block_no_others() {
    let shop = IngressFixture::start(1, "limits.request_seconds = 2").await;
    let mut slow = TcpStream::connect(shop.address).await.unwrap();
    slow.write_all(b"POST /v1/batch HTTP/1.1\r\nHost: shop\r\nContent-Length: 100\r\n\r\n{").await.unwrap();
    let reader = shop.operator.run("key create reader --role read").await;
    let key = format!("{}:", shop.key);
    let reader = format!("{reader}:");
    let packed = "content-encoding: gzip";
    let call = br#"{"userId": "ada", "event": "Clicked"}"#.to_vec();
    for (path, words, body, status, code) in [
        ("/v1/track", &[][..], call.clone(), 401, "no_key"),
        ("/v1/track", &["--user", "abc123:"], call.clone(), 401, "unknown_key"),
        ("/v1/track", &["--user", &reader], call.clone(), 403, "role"),
        ("/v1/track", &["--user", &key, "-H", "origin: https://shop.example"], call.clone(), 403, "origin"),
        ("/v1/tracks", &["--user", &key], call.clone(), 404, "no_call"),
        ("/v1/track", &["--user", &key], b"{\"userId\":".to_vec(), 400, "malformed"),
        ("/v1/track", &["--user", &key], b"\"\xff\"".to_vec(), 400, "malformed"),
        ("/v1/track", &["--user", &key, "-H", packed], call.clone(), 400, "malformed"),
        ("/v1/track", &["--user", &key, "-H", "content-encoding: br"], call.clone(), 415, "compressed"),
        ("/v1/track", &["--user", &key], vec![b' '; 33_000], 400, "too_large"),
        ("/v1/batch", &["--user", &key, "-H", "transfer-encoding: chunked"], vec![b' '; 513_000], 400, "too_large"),
        ("/v1/batch", &["--user", &key, "-H", packed], gzip(&vec![b' '; 20_000_000]), 400, "too_large"),
    ] {
        let reply = shop.request(path, words, &body).await;
        // On a busy machine, the node may be unsure whether its list of keys is current.
        let is_key_unverifiable = code == "unknown_key" && reply.json()["code"] == "out_of_touch";
        assert!(is_key_unverifiable || (reply.status == status && reply.json()["code"] == code), "{code}: {reply:?}");
    }
    assert_eq!(shop.events("ada").await, [] as [Value; 0]);
    assert_eq!(shop.request("/v1/track", &["--user", &key], &call).await.status, 200);
    let mut status = [0; 12];
    slow.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 408");
    let metrics = shop.metrics().await;
    for reason in ["no_key", "origin", "malformed", "too_large", "slow"] {
        assert!(metrics.contains(&format!("baton_access_refusals_total{{reason=\"{reason}\"}}")), "{reason}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_waits_and_gets_a_retryable_error_without_a_leader() {
    let mut shop = IngressFixture::start(2, "").await;
    // More events than one node forwards to another in a single call.
    let calls = (0..2_200).map(|n| json!({"userId": format!("c{n}"), "event": "E", "messageId": "m"}));
    assert_eq!(
        post_with_retries(&shop, &json!({"batch": calls.collect::<Vec<_>>()})).await.json(),
        json!({"success": true})
    );
    shop.cluster.node_mut(2).kill().await.unwrap();
    let batch = json!({"batch": clicks("ada", 3).collect::<Vec<_>>()});
    let began = tokio::time::Instant::now();
    let refused = shop.post("/v1/batch", &batch).await;
    assert!(refused.status == 429 && refused.header("retry-after").is_some(), "{refused:?}");
    assert!(began.elapsed().as_secs() >= 5);
    shop.cluster.node_mut(2).start().unwrap();
    assert_eq!(post_with_retries(&shop, &batch).await.status, 200);
    assert_eq!(shop.events("ada").await.len(), 3);
}
