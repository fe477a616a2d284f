//! Baton sends the change feed to a webhook that is down for a while.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::stand_in::StandIn;
use tests::waiting::eventually;

use super::account::{Account, body, told};
use super::stage::Stage;
use crate::erasure::subscription;

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_webhook_delays_no_message_and_misses_no_change() {
    let is_up = Arc::new(AtomicBool::new(false));
    let received = Arc::new(Mutex::new(Vec::<Value>::new()));
    let server = StandIn::start({
        let is_up = Arc::clone(&is_up);
        let received = Arc::clone(&received);
        move |asked| {
            if !is_up.load(Ordering::Relaxed) || !asked.headers.contains_key("webhook-signature") {
                return told(&json!({"status": 400}));
            }
            received.lock().unwrap().push(body(&asked));
            told(&json!({"status": 200}))
        }
    })
    .await;
    let accounts = [Account::of("resend").await];
    let provider = format!(
        "\n[delivery.providers.hook]\ntype = 'webhook'\nurl = '{}'\nsecret = 'whsec_{}'",
        server.origin(),
        "c2Vj".repeat(8)
    );
    let mut stage = Stage::start(1, &accounts, &provider).await;
    assert!(stage.operator.tries("feed create shop --to resend").await.unwrap_err().contains("of the type `webhook`"));
    let create = "feed create shop --to hook --types permissions --no-snapshot";
    stage.operator.does(create).await;
    stage.meet("ada", &accounts[0], &json!({})).await;
    stage.ingest(vec![subscription("ada", "offers", "subscribed")]).await;
    let health_has = async |stage: &Stage, finding: &str| {
        let health = async || stage.operator.tries("cluster health -o json").await.unwrap_or_else(|error| error);
        eventually(finding, async || health().await.contains(finding).then_some(())).await;
    };
    health_has(&stage, "consumer shop is failing").await;
    assert_eq!(stage.send("ada", "resend").await.state, "accepted");
    stage.ingest(vec![subscription("ada", "offers", "unsubscribed")]).await;

    stage.crash().await;
    is_up.store(true, Ordering::Relaxed);
    let request = eventually("the changes arrive", async || received.lock().unwrap().pop()).await;
    let changes = request["data"]["changes"].as_array().unwrap();
    let states: Vec<_> = changes.iter().map(|change| &change["permissions"]["subscriptions"][0]["value"]).collect();
    assert_eq!(states, ["subscribed", "unsubscribed"]);
    stage.measures("baton_feed_lag_seconds{consumer=\"shop\"} 0").await;

    is_up.store(false, Ordering::Relaxed);
    stage.operator.does(&format!("{create} --replace --retention 1s")).await;
    stage.ingest(vec![subscription("ada", "*", "unsubscribed")]).await;
    health_has(&stage, "consumer shop is interrupted").await;
    is_up.store(true, Ordering::Relaxed);
    let notice = eventually("it is told", async || received.lock().unwrap().pop()).await;
    assert_eq!([&notice["type"], &notice["data"]["reason"]], ["feed.interrupted", "expired"]);
}
