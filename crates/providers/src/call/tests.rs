//! Tests of `CallProvider` against a scripted HTTP server on loopback.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::*;
use crate::testing;

/// Starts a server that responds to one request. The task returns the request that it received.
async fn service(response: &'static str) -> (String, JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let received = tokio::spawn(async move {
        let (mut connection, _) = listener.accept().await.unwrap();
        let mut received = Vec::new();
        while !received.ends_with(b"}") {
            let mut bytes = [0; 4096];
            let count = connection.read(&mut bytes).await.unwrap();
            received.extend_from_slice(&bytes[..count]);
        }
        connection.write_all(response.as_bytes()).await.unwrap();
        String::from_utf8(received).unwrap()
    });
    (host, received)
}

/// Creates a provider that may call `host`, and resolves every name to loopback.
fn provider(host: &str) -> CallProvider {
    let authorization = Some(Secret::new("Bearer t0ken"));
    let name = "scores".to_owned();
    let hosts = vec![format!("http://{host}"), host.to_owned()];
    let connect_timeout = Duration::from_secs(2);
    let timeout = Duration::from_secs(5);
    let resolver = FilteringResolver(|_| Box::pin(async { Ok(vec![SocketAddr::from(([127, 0, 0, 1], 0))]) }));
    CallProvider::with_resolver(CallConfig { name, hosts, authorization, connect_timeout, timeout }, resolver).unwrap()
}

#[tokio::test]
async fn responses_are_returned_uninterpreted() {
    for (response, status, body) in [
        ("HTTP/1.1 200 OK\r\ncontent-length: 12\r\n\r\n{\"score\": 7}", 200, r#"{"score":7}"#),
        ("HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\nno", 403, r#""no""#),
        ("HTTP/1.1 404 Not Found\r\ncontent-length: 6\r\n\r\nnobody", 404, r#""nobody""#),
    ] {
        let (host, received) = service(response).await;
        let outcome = provider(&host).deliver(testing::request(&format!("http://{host}/score"))).await;
        let ProviderOutcome::Responded { status: actual_status, body: Some(actual_body) } = outcome else {
            panic!("{outcome:?}")
        };
        assert_eq!((actual_status, actual_body.to_string().as_str()), (status, body));
        let received = received.await.unwrap();
        let key = format!("idempotency-key: {}", testing::request("").send_id);
        for part in ["POST /score HTTP/1.1", &key, "authorization: Bearer t0ken", r#"{"id":"customer-1"}"#] {
            assert!(received.contains(part), "{part} is missing: {received}");
        }
    }
}

#[tokio::test]
async fn a_header_may_have_any_name_in_its_value() {
    let (host, received) = service("HTTP/1.1 204 No Content\r\n\r\n").await;
    let mut delivery = testing::request(&format!("http://{host}/"));
    let RenderedMessage::Request(request) = &mut delivery.message else { unreachable!() };
    request.headers.extend([("x-name".to_owned(), "José".to_owned())]);
    let outcome = provider(&host).deliver(delivery).await;
    assert!(matches!(outcome, ProviderOutcome::Responded { status: 204, .. }), "{outcome:?}");
    assert!(received.await.unwrap().contains("x-name: José"));
}

#[tokio::test]
async fn busy_service_is_retried() {
    let (host, _) = service("HTTP/1.1 503 Busy\r\nretry-after: 3\r\ncontent-length: 0\r\n\r\n").await;
    let outcome = provider(&host).deliver(testing::request(&format!("http://{host}/"))).await;
    assert_eq!(
        outcome,
        ProviderOutcome::RetryLater { reason: "answered 503".to_owned(), after: Some(Duration::from_secs(3)) }
    );
}

#[tokio::test]
async fn rejected_credentials_are_retried_unless_the_journey_supplied_them() {
    for (own, expected) in [(None, "retry"), (Some("Authorization"), "answered")] {
        let (host, _) = service("HTTP/1.1 401 Unauthorized\r\ncontent-length: 4\r\n\r\nwho?").await;
        let mut delivery = testing::request(&format!("http://{host}/"));
        let RenderedMessage::Request(request) = &mut delivery.message else { unreachable!() };
        request.headers.extend(own.map(|name| (name.to_owned(), "Bearer of-a-customer".to_owned())));
        let outcome = provider(&host).deliver(delivery).await;
        assert_eq!(outcome.name(), expected, "{outcome:?}");
    }
}

/// A journey cannot continue with the status alone.
#[tokio::test]
async fn truncated_and_oversized_responses_are_not_returned() {
    let (host, _) = service("HTTP/1.1 200 OK\r\ncontent-length: 12\r\n\r\n{\"sco").await;
    let outcome = provider(&host).deliver(testing::request(&format!("http://{host}/"))).await;
    assert!(!matches!(outcome, ProviderOutcome::Responded { .. }), "{outcome:?}");
    let long = format!("HTTP/1.1 200 OK\r\ncontent-length: 20000\r\n\r\n{}", "a".repeat(20_000));
    let (host, _) = service(long.leak()).await;
    let outcome = provider(&host).deliver(testing::request(&format!("http://{host}/"))).await;
    assert_eq!(outcome, ProviderOutcome::Responded { status: 200, body: None });
}

#[tokio::test]
async fn unlisted_hosts_are_not_called() {
    let provider = CallProvider::new(CallConfig {
        name: "scores".to_owned(),
        hosts: vec!["api.example.com".to_owned()],
        authorization: None,
        connect_timeout: Duration::from_secs(2),
        timeout: Duration::from_secs(2),
    });
    let provider = provider.unwrap();
    for url in [
        "http://api.example.com/",
        "http://127.0.0.1:1/",
        "http://api.example.com:81/",
        "http://api.example.com@127.0.0.1/",
    ] {
        let outcome = provider.deliver(testing::request(url)).await;
        assert!(
            matches!(&outcome, ProviderOutcome::FailedPermanently { reason } if reason.contains("`hosts`")),
            "{outcome:?}"
        );
    }
    assert!(matches!(provider.deliver(testing::push_message(1, 1)).await, ProviderOutcome::FailedPermanently { .. }));
}

#[tokio::test]
async fn only_localhost_may_resolve_to_loopback() {
    let (address, _) = service("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    for (name, expected, refused) in [("crm.example", "failed", 1), ("localhost", "answered", 0)] {
        let host = address.replace("127.0.0.1", name);
        let provider = provider(&host);
        let outcome = provider.deliver(testing::request(&format!("http://{host}/"))).await;
        assert_eq!((outcome.name(), provider.refused_calls()), (expected, Some(refused)), "{outcome:?}");
        assert_eq!(outcome.reason().contains("the loopback address 127.0.0.1"), refused == 1, "{outcome:?}");
    }
}

/// The request is only prepared, never sent.
#[test]
fn link_local_address_is_refused_even_if_listed() {
    let provider = provider("169.254.7.7");
    let delivery = testing::request("http://169.254.7.7/");
    let RenderedMessage::Request(request) = &delivery.message else { unreachable!() };
    let reason = provider.prepare(&delivery, request).unwrap_err();
    assert!(reason.contains("link-local"), "{reason}");
    assert_eq!(provider.refused_calls(), Some(1));
}

#[tokio::test]
async fn redirect_is_returned_and_not_followed() {
    let (elsewhere, _) = service("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    let moved = format!("HTTP/1.1 307 Moved\r\nlocation: http://{elsewhere}/\r\ncontent-length: 0\r\n\r\n");
    let (host, _) = service(moved.leak()).await;
    let outcome = provider(&host).deliver(testing::request(&format!("http://{host}/"))).await;
    assert!(matches!(outcome, ProviderOutcome::Responded { status: 307, .. }), "{outcome:?}");
}
