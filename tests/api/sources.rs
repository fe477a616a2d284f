//! Sources that are webhooks. Kafka and NATS are in `tests/external/brokers.rs`.

mod examples;
mod identities;
pub(crate) mod parked;

use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use ring::hmac;
use serde_json::{Value, json};
use tests::curl::CurlResponse;
use tests::page;
use tests::waiting::now;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::harness::{IngressFixture, eventually, gzip};

const SECRETS: &str = "sources.secrets.helpdesk = {secret = 'new', previous = 'old'}";

/// The headers of a request that a sender signs at that time, as its documentation says.
fn signature(sender: &str, secret: &str, body: &[u8], at: Timestamp) -> Vec<String> {
    let sign = |algorithm, before: &str| {
        hmac::sign(&hmac::Key::new(algorithm, secret.as_bytes()), &[before.as_bytes(), body].concat())
    };
    let seconds = at.as_second();
    let time = format!("{at:.0}");
    match sender {
        "stripe" => {
            vec![format!(
                "Stripe-Signature: t={seconds},v1={}",
                hex::encode(sign(hmac::HMAC_SHA256, &format!("{seconds}.")))
            )]
        }
        "shopify" => vec![format!("X-Shopify-Hmac-Sha256: {}", BASE64_STANDARD.encode(sign(hmac::HMAC_SHA256, "")))],
        "zendesk" => vec![
            format!("X-Zendesk-Webhook-Signature: {}", BASE64_STANDARD.encode(sign(hmac::HMAC_SHA256, &time))),
            format!("X-Zendesk-Webhook-Signature-Timestamp: {time}"),
        ],
        "intercom" => {
            vec![format!("X-Hub-Signature: sha1={}", hex::encode(sign(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, "")))]
        }
        _ => panic!("{sender} does not sign"),
    }
}

fn by_helpdesk(body: &[u8]) -> Vec<String> {
    signature("zendesk", "new", body, now())
}

impl IngressFixture {
    /// With the source that the manual begins with.
    async fn with_helpdesk(nodes: usize, settings: &str) -> Self {
        let shop = Self::start(nodes, &format!("{SECRETS}\n{settings}")).await;
        let manual = page::read("docs/guides/sources.md");
        shop.operator.apply(page::blocks(page::beginning(&manual))[0].1).await;
        shop
    }

    /// Posts a webhook, and retries as senders do. A busy machine can cause retryable errors.
    async fn deliver(&self, source: &str, headers: &[String], body: &[u8]) -> CurlResponse {
        let words: Vec<&str> = headers.iter().flat_map(|header| ["-H", header]).collect();
        let path = format!("/in/{source}");
        eventually("it is answered", async || {
            Some(self.request(&path, &words, body).await).filter(|it| it.status != 503)
        })
        .await
    }

    /// One field of each event of a customer.
    async fn event_fields(&self, customer: &str, field: &str) -> Value {
        self.events(customer).await.iter().map(|event| event[field].clone()).collect()
    }
}

fn tickets(whose: &[Value]) -> Vec<u8> {
    let ticket = |(number, whose): (usize, &Value)| {
        let mut item = json!({"type": "ticket.created", "id": number, "ticket": {"id": number, "priority": "high"}});
        item.as_object_mut().unwrap().extend(whose.as_object().unwrap().clone());
        item
    };
    json!({"events": whose.iter().enumerate().map(ticket).collect::<Vec<_>>()}).to_string().into_bytes()
}

#[tokio::test(flavor = "multi_thread")]
async fn request_creates_its_events_once_and_leftovers_are_listed() {
    let shop = IngressFixture::with_helpdesk(2, "").await;
    for (customer, email) in [("bo", "Bo@example.org"), ("cy", "home@example.org"), ("dee", "home@example.org")] {
        shop.operator.run(&format!("event send {customer} --trait email={email}")).await;
    }
    let found = shop.operator.run("customer find HOME@example.org").await;
    assert!(found.contains("cy") && found.contains("dee") && !found.contains("bo"), "{found}");
    let body = tickets(&[
        json!({"user_id": "ada"}),
        json!({"email": "bo@example.org"}),
        json!({"email": "home@example.org"}),
        json!({"type": "ticket.tagged"}),
    ]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &body).unwrap();
    let tried = shop.operator.try_run(&format!("source try {}", file.path().display())).await.unwrap_err();
    assert!(tried.contains("Ticket Opened, for customer bo") && tried.contains("including `cy`, `dee`"), "{tried}");
    assert_eq!(shop.events("ada").await.len(), 0, "a trial takes nothing");

    let packed = [by_helpdesk(&body), vec!["content-encoding: gzip".to_owned()]].concat();
    for (headers, body) in [(signature("zendesk", "old", &body, now()), &body), (packed, &gzip(&body))] {
        let receipt = shop.deliver("helpdesk", &headers, body).await.json();
        assert_eq!(
            json!([receipt["events"], receipt["unmatched"], receipt["set_aside"]]),
            json!([2, 1, 1]),
            "{receipt}"
        );
    }
    assert_eq!(shop.event_fields("ada", "properties").await, json!([{"ticket_id": 0, "severity": "high"}]));
    assert_eq!(shop.event_fields("bo", "name").await, json!([null, "Ticket Opened"]));
    let shown = tests::caller::TestCaller::new(shop.cluster.node(2).endpoint()).run("source show helpdesk").await;
    for words in ["2 payloads: 4 events", "item 2: events[0].customer: several", "item 3: no entry", "ticket.tagged"] {
        assert!(shown.contains(words), "{words}: {shown}");
    }
    assert!(shop.metrics().await.contains(r#"baton_source_items_total{source="helpdesk",result="unmatched"} 2"#));
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_get_specific_errors_and_block_no_others() {
    let shop = IngressFixture::with_helpdesk(1, "limits.request_seconds = 2").await;
    let mut slow = TcpStream::connect(shop.address).await.unwrap();
    slow.write_all(b"POST /in/helpdesk HTTP/1.1\r\nHost: shop\r\nContent-Length: 100\r\n\r\n{").await.unwrap();
    let body = tickets(&[json!({"user_id": "ada"})]);
    let long_ago = now() - jiff::Span::new().minutes(6);
    let one = |header: &str| vec![header.to_owned()];
    for (source, headers, body, status, words) in [
        ("nobody", by_helpdesk(&body), body.clone(), 404, "baton source list"),
        ("helpdesk", one(&format!("authorization: Bearer {}", shop.key)), body.clone(), 401, "accepts signed requests"),
        ("helpdesk", signature("zendesk", "other", &body, now()), body.clone(), 401, "does not match"),
        ("helpdesk", signature("zendesk", "new", &body, long_ago), body.clone(), 401, "replay"),
        ("helpdesk", by_helpdesk(b"{\"events\""), b"{\"events\"".to_vec(), 400, "not valid UTF-8 JSON"),
        ("helpdesk", one("transfer-encoding: chunked"), vec![b' '; 1_050_000], 400, "too_large"),
        ("helpdesk", one("content-encoding: gzip"), gzip(&vec![b' '; 20_000_000]), 400, "too_large"),
        ("helpdesk", one("content-encoding: br"), body.clone(), 415, "gzip"),
    ] {
        let reply = shop.deliver(source, &headers, &body).await;
        assert!(reply.status == status && reply.body.contains(words), "{words}: {reply:?}");
    }
    assert_eq!(shop.events("ada").await.len(), 0);
    assert_eq!(shop.deliver("helpdesk", &by_helpdesk(&body), &body).await.status, 200);
    let mut status = [0; 12];
    slow.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 408");
    assert!(shop.operator.run("source show helpdesk").await.contains("3 requests refused"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_whose_signatures_all_fail_is_reported_until_one_is_valid() {
    let shop = IngressFixture::with_helpdesk(1, "").await;
    let body = tickets(&[json!({"user_id": "ada"})]);
    assert_eq!(shop.deliver("helpdesk", &[], &body).await.status, 401);
    shop.operator.run("cluster health").await;
    for _ in 0..5 {
        shop.deliver("helpdesk", &signature("zendesk", "rotated", &body, now()), &body).await;
    }
    let health = shop.operator.try_run("cluster health").await.unwrap_err();
    assert!(health.contains("source helpdesk: node 1: the last 6 requests all failed"), "{health}");
    assert!(shop.operator.run("source list").await.contains("failing"));
    let failing = r#"baton_source_failing{source="helpdesk"} 1"#;
    eventually("the metric is set", async || shop.metrics().await.contains(failing).then_some(())).await;
    assert_eq!(shop.deliver("helpdesk", &by_helpdesk(&body), &body).await.status, 200);
    shop.operator.run("cluster health").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cloud_events_come_in_every_mode_with_a_key() {
    let shop = IngressFixture::start(1, "").await;
    shop.operator.apply("{kind: Source, id: bus, webhook: {}, format: cloudevents}").await;
    let handshake = shop.request("/in/bus", &["-X", "OPTIONS", "-H", "webhook-request-origin: bus.example"], b"").await;
    assert_eq!(handshake.header("webhook-allowed-origin"), Some("*"));
    let event =
        |id| json!({"specversion": "1.0", "type": "t", "source": "/s", "subject": "ada", "id": id, "data": {"id": id}});
    let headers = |lines: &str| {
        lines.lines().map(str::to_owned).chain([format!("authorization: Bearer {}", shop.key)]).collect::<Vec<_>>()
    };
    let binary =
        "ce-specversion: 1.0\nce-type: t\nce-source: /s\nce-subject: ada\nce-id: a\ncontent-type: application/json";
    for (lines, body) in [
        (binary, json!({"id": "a"})),
        ("content-type: application/cloudevents+json", event("b")),
        ("content-type: application/cloudevents-batch+json", json!([event("a"), event("b"), event("c")])),
    ] {
        assert_eq!(shop.deliver("bus", &headers(lines), body.to_string().as_bytes()).await.status, 200);
    }
    let last = event("d").to_string().into_bytes();
    assert_eq!(shop.deliver("bus", &[], &last).await.status, 401, "even in an unsecured cluster");
    assert_eq!(shop.deliver(&format!("bus?access_token={}", shop.key), &[], &last).await.status, 200);
    assert_eq!(
        shop.event_fields("ada", "properties").await,
        json!([{"id": "a"}, {"id": "b"}, {"id": "c"}, {"id": "d"}])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unavailable_source_returns_a_retryable_error() {
    let shop = IngressFixture::start(1, "").await;
    let documents = "{kind: Source, id: resting, webhook: {}, paused: true, format: cloudevents}\n---
{kind: Source, id: lacking, webhook: {verify: shopify, secret: absent}, format: cloudevents}";
    shop.operator.apply(documents).await;
    for (source, words) in [("resting", "paused"), ("lacking", "sources.secrets.absent")] {
        let reply = shop.post(&format!("/in/{source}"), &json!([])).await;
        assert!(
            reply.status == 503 && reply.header("retry-after").is_some() && reply.body.contains(words),
            "{reply:?}"
        );
    }
    assert!(shop.operator.try_run("cluster health").await.unwrap_err().contains("source lacking: "));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_counts_once_although_the_entries_were_reordered() {
    let shop = IngressFixture::start(1, "").await;
    let key = [format!("authorization: Bearer {}", shop.key)];
    for names in [&["Paid", "Shipped"][..], &["New", "Shipped", "Paid"], &["Shipped", "New"]] {
        let entries: Vec<_> =
            names.iter().map(|name| json!({"customer": "item.user", "id": "item.id", "event": name})).collect();
        shop.operator
            .apply(&json!({"kind": "Source", "id": "shop", "webhook": {}, "events": entries}).to_string())
            .await;
        assert_eq!(shop.deliver("shop", &key, br#"{"user": "ada", "id": "1"}"#).await.status, 200);
    }
    assert_eq!(shop.event_fields("ada", "name").await, json!(["Paid", "Shipped", "New"]));
}
