//! Tests of `WebhookProvider` against an `HttpSink` on loopback.

use std::net::{Ipv4Addr, SocketAddr};

use super::*;
use crate::sink::{HttpSink, ScriptedResponse};
use crate::testing;

const SECRET: &str = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD";

async fn sink() -> HttpSink {
    HttpSink::start(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), &Secret::new(SECRET)).await.unwrap()
}

fn config(url: &str) -> WebhookConfig {
    WebhookConfig {
        name: "push-gateway".to_owned(),
        url: url.to_owned(),
        secret: Secret::new(SECRET),
        connect_timeout: Duration::from_secs(2),
        timeout: Duration::from_secs(5),
    }
}

fn provider(url: &str) -> WebhookProvider {
    WebhookProvider::new(config(url)).unwrap()
}

const ACCEPTED: ProviderOutcome = ProviderOutcome::Accepted { provider_message_id: None };

#[tokio::test]
async fn a_repeated_attempt_is_the_same_send_with_the_same_body() {
    let sink = sink().await;
    let provider = provider(&sink.url());
    let later = DeliveryAttempt { epoch: baton_model::ids::Epoch(9), ..testing::push_message(1, 2) };
    for delivery in [testing::push_message(1, 1), later, testing::push_message(2, 1)] {
        assert_eq!(provider.deliver(delivery).await, ACCEPTED);
    }
    let receipts = sink.receipts();
    assert_eq!((receipts.sends(), receipts.attempts(), receipts.rejected()), (2, 3, 0));
    let receipt = receipts.get(testing::push_message(1, 1).send_id).unwrap();
    assert_eq!((receipt.attempts, receipt.newest.0.0, receipt.newest.1), (2, 9, 2));
    let body: serde_json::Value = serde_json::from_slice(&receipt.body.unwrap()).unwrap();
    assert_eq!(body["type"], "message.send");
    assert_eq!(body["data"]["message"]["body"], "waits");
    assert_eq!(payload::send(&testing::push_message(1, 1)), payload::send(&testing::push_message(1, 2)));
}

#[tokio::test]
async fn wrong_secret_is_rejected_and_retried() {
    let sink = sink().await;
    let wrong = WebhookConfig { secret: Secret::new("whsec_AAAAsBQIhrscChlQIMV+b5sSYspob7oD"), ..config(&sink.url()) };
    let outcome = WebhookProvider::new(wrong).unwrap().deliver(testing::push_message(1, 1)).await;
    assert_eq!(outcome, ProviderOutcome::RetryLater { reason: "answered 401".to_owned(), after: None });
    assert_eq!((sink.receipts().sends(), sink.receipts().rejected()), (0, 1));
}

#[tokio::test]
async fn stale_signature_is_rejected() {
    let sink = sink().await;
    let mut replayed = testing::push_message(1, 1);
    replayed.attempted_at -= jiff::SignedDuration::from_mins(6);
    assert_eq!(provider(&sink.url()).deliver(replayed).await.name(), "retry");
    assert_eq!((sink.receipts().sends(), sink.receipts().rejected()), (0, 1));
}

#[tokio::test]
async fn receiver_failures_map_to_outcomes() {
    let sink = sink().await;
    let provider =
        WebhookProvider::new(WebhookConfig { timeout: Duration::from_secs(1), ..config(&sink.url()) }).unwrap();
    let table = [
        (ScriptedResponse::Refuse(429, Some(3)), "retry", 0),
        (ScriptedResponse::Refuse(503, None), "retry", 0),
        (ScriptedResponse::Refuse(410, None), "failed", 0),
        (ScriptedResponse::Refuse(307, None), "retry", 0),
        (ScriptedResponse::AcceptAndHangUp, "unknown", 1),
        (ScriptedResponse::AcceptAndStall(Duration::from_secs(5)), "unknown", 2),
    ];
    for (send, (response, outcome, sends)) in table.into_iter().enumerate() {
        sink.script([response]);
        let got = provider.deliver(testing::push_message(send as u128, 1)).await;
        assert_eq!((got.name(), sink.receipts().sends()), (outcome, sends), "{response:?}: {got:?}");
    }
    assert_eq!(provider.deliver(testing::push_message(4, 2)).await, ACCEPTED);
    assert_eq!(sink.receipts().get(testing::push_message(4, 1).send_id).unwrap().attempts, 2);
}

#[tokio::test]
async fn oversized_body_is_rejected() {
    let sink = sink().await;
    let mut delivery = testing::push_message(1, 1);
    let RenderedMessage::Note(note) = &mut delivery.message else { unreachable!() };
    note.body = "x".repeat(2 * 1024 * 1024);
    let outcome = provider(&sink.url()).deliver(delivery).await;
    // The receiver responds without reading the whole body, so the connection may break before the response arrives.
    assert!(
        matches!(outcome, ProviderOutcome::FailedPermanently { .. } | ProviderOutcome::Unknown { .. }),
        "{outcome:?}"
    );
    assert_eq!((sink.receipts().sends(), sink.receipts().rejected()), (0, 1));
}

#[tokio::test]
async fn unreachable_receiver_is_retried() {
    let closed = {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        format!("http://{}/", listener.local_addr().unwrap())
    };
    let ProviderOutcome::RetryLater { reason, after: None } =
        provider(&closed).deliver(testing::push_message(1, 1)).await
    else {
        panic!("nothing was sent, so it is a retry");
    };
    assert!(reason.starts_with("no connection: "), "{reason}");
}

#[tokio::test]
async fn plain_text_where_tls_is_expected_is_a_retry() {
    let sink = sink().await;
    let outcome = provider(&sink.url().replace("http:", "https:")).deliver(testing::push_message(1, 1)).await;
    assert_eq!(outcome.name(), "retry", "{outcome:?}");
}

#[test]
fn configuration_errors_omit_the_secret() {
    let table = [
        (WebhookConfig { url: "shop".to_owned(), ..config("") }, "url `shop` is not an http:// or https:// URL"),
        (
            WebhookConfig { url: "ftp://x/".to_owned(), ..config("") },
            "url `ftp://x/` is not an http:// or https:// URL",
        ),
        (
            WebhookConfig { secret: Secret::new("hunter2!"), ..config("http://x/") },
            "secret is not `whsec_` followed by base64",
        ),
    ];
    for (config, expected) in table {
        let printed = format!("{config:?}");
        assert!(!printed.contains("hunter2") && !printed.contains("C2FVs"), "{printed}");
        assert_eq!(WebhookProvider::new(config).err().unwrap().to_string(), expected);
    }
}
