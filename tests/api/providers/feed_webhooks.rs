//! Baton sends the change feed to a webhook that is down for a while.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::fake_http::FakeHttpServer;
use tests::waiting::eventually;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::ProviderFixture;
use crate::erasure::subscription;

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_webhook_delays_no_message_and_misses_no_change() {
    let is_up = Arc::new(AtomicBool::new(false));
    let received = Arc::new(Mutex::new(Vec::<Value>::new()));
    let server = FakeHttpServer::start({
        let is_up = Arc::clone(&is_up);
        let received = Arc::clone(&received);
        move |request| {
            if !is_up.load(Ordering::Relaxed) || !request.headers.contains_key("webhook-signature") {
                return parse_response(&json!({"status": 400}));
            }
            received.lock().unwrap().push(body(&request));
            parse_response(&json!({"status": 200}))
        }
    })
    .await;
    let accounts = [FakeAccount::start("resend").await];
    let provider = format!(
        "\n[delivery.providers.hook]\ntype = 'webhook'\nurl = '{}'\nsecret = 'whsec_{}'",
        server.origin(),
        "c2Vj".repeat(8)
    );
    let mut fixture = ProviderFixture::start(1, &accounts, &provider).await;
    assert!(
        fixture.operator.try_run("feed create shop --to resend").await.unwrap_err().contains("of the type `webhook`")
    );
    let create = "feed create shop --to hook --types permissions --no-snapshot";
    fixture.operator.run(create).await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    fixture.ingest(vec![subscription("ada", "offers", "subscribed")]).await;
    let health_has = async |fixture: &ProviderFixture, finding: &str| {
        let health = async || fixture.operator.try_run("cluster health -o json").await.unwrap_or_else(|error| error);
        eventually(finding, async || health().await.contains(finding).then_some(())).await;
    };
    health_has(&fixture, "consumer shop is failing").await;
    assert_eq!(fixture.send("ada", "resend").await.state, "accepted");
    fixture.ingest(vec![subscription("ada", "offers", "unsubscribed")]).await;

    fixture.crash().await;
    is_up.store(true, Ordering::Relaxed);
    let request = eventually("the changes arrive", async || received.lock().unwrap().pop()).await;
    let changes = request["data"]["changes"].as_array().unwrap();
    let states: Vec<_> = changes.iter().map(|change| &change["permissions"]["subscriptions"][0]["value"]).collect();
    assert_eq!(states, ["subscribed", "unsubscribed"]);
    fixture.wait_for_metric("baton_feed_lag_seconds{consumer=\"shop\"} 0").await;

    is_up.store(false, Ordering::Relaxed);
    fixture.operator.run(&format!("{create} --replace --retention 1s")).await;
    fixture.ingest(vec![subscription("ada", "*", "unsubscribed")]).await;
    health_has(&fixture, "consumer shop is interrupted").await;
    is_up.store(true, Ordering::Relaxed);
    let notice = eventually("it is told", async || received.lock().unwrap().pop()).await;
    assert_eq!([&notice["type"], &notice["data"]["reason"]], ["feed.interrupted", "expired"]);
}
