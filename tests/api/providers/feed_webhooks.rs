//! Baton sends the change feed to a webhook that is down for a while, or cannot store one change.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::events::{identify, track};
use tests::fake_http::FakeHttpServer;
use tests::waiting::eventually;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::{ProviderFixture, unique_id};
use crate::erasure::{did, subscription};

fn provider(server: &FakeHttpServer) -> String {
    let secret = "c2Vj".repeat(8);
    format!("\n[delivery.providers.hook]\ntype = 'webhook'\nurl = '{}'\nsecret = 'whsec_{secret}'", server.origin())
}

/// The changes of all requests, in order.
fn changes_of(requests: &Mutex<Vec<Value>>) -> Vec<Value> {
    requests.lock().unwrap().iter().flat_map(|request| request["data"]["changes"].as_array().unwrap().clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_the_webhook_cannot_store_is_named_and_can_be_skipped() {
    let received = Arc::new(Mutex::new(Vec::<Value>::new()));
    let server = FakeHttpServer::start({
        let received = Arc::clone(&received);
        move |request| {
            let body = body(&request);
            let status = [400, 500].into_iter().find(|status| body.to_string().contains(&format!("Cause{status}")));
            received.lock().unwrap().extend(status.is_none().then_some(body));
            parse_response(&json!({"status": status.unwrap_or(200)}))
        }
    })
    .await;
    let fixture = ProviderFixture::start(1, &[], &provider(&server)).await;
    fixture.operator.run("feed create shop --to hook --types event --no-snapshot").await;
    let names = ["First", "Second", "Cause400", "Third", "Cause500", "Fourth"];
    fixture.ingest(names.map(|name| did("ada", name)).into()).await;
    let arrived = || changes_of(&received).iter().map(|change| change["event"]["name"].clone()).collect::<Vec<_>>();
    let refusal = fixture.operator.try_run("feed skip shop 1").await.unwrap_err();
    assert!(refusal.contains("only a change that is failing"), "{refusal}");

    for (status, before) in [(400, 2), (500, 3)] {
        let consumer = eventually("the change is named", async || {
            let listed: Value = fixture.operator.run("feed list -o json").await.parse().unwrap();
            let consumer = listed["consumers"][0].clone();
            let is_named = consumer["failing_change_ids"][0].is_string();
            (is_named && consumer["error"].as_str()?.contains(&format!("answered {status}"))).then_some(consumer)
        })
        .await;
        assert_eq!(arrived().len(), before);
        let id = consumer["failing_change_ids"][0].as_str().unwrap();
        let skip = format!("feed skip shop {id}");
        if status == 400 {
            let health = async || fixture.operator.try_run("cluster health").await.err();
            assert!(eventually("health fails", health).await.contains(&skip));
        }
        fixture.operator.run(&skip).await;
        assert!(fixture.operator.run("cluster audit").await.contains(&format!("skipped change {id}")));
    }
    eventually("the rest arrives", async || (arrived() == ["First", "Second", "Third", "Fourth"]).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_part_of_the_snapshot_is_named_and_skipped_while_its_shard_keeps_changing() {
    let received = Arc::new(Mutex::new(Vec::<Value>::new()));
    let server = FakeHttpServer::start({
        let received = Arc::clone(&received);
        move |request| {
            let body = body(&request);
            let is_stored = !body.to_string().contains("unstorable");
            received.lock().unwrap().extend(is_stored.then_some(body));
            parse_response(&json!({"status": if is_stored { 200 } else { 500 }}))
        }
    })
    .await;
    let fixture = ProviderFixture::start(1, &[], &provider(&server)).await;
    let customers = || (0..12).map(|number| format!("c{number}"));
    let profile =
        |id: String| identify(&id, "profile", &json!({"name": if id == "c7" { "unstorable" } else { "Ada" }}));
    fixture.ingest(customers().map(profile).collect()).await;
    fixture.operator.run("feed create shop --to hook --types profile,event").await;
    let consumer_after_events = async || {
        fixture.ingest(customers().map(|id| track(&id, &unique_id(), "Seen", &json!({}))).collect()).await;
        fixture.operator.run("feed list -o json").await.parse::<Value>().unwrap()["consumers"][0].clone()
    };
    let failing = async || consumer_after_events().await["failing_change_ids"][0].as_str().map(str::to_owned);
    let id = eventually("the change is named", failing).await;
    fixture.operator.run(&format!("feed skip shop {id}")).await;
    eventually("it continues", async || (consumer_after_events().await["state"] == "current").then_some(())).await;
    assert_eq!(changes_of(&received).iter().filter(|change| change["snapshot"] == true).count(), 11);
}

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
    let mut fixture = ProviderFixture::start(1, &accounts, &provider(&server)).await;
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
    let changes = eventually("both arrive", async || Some(changes_of(&received)).filter(|all| all.len() > 1)).await;
    received.lock().unwrap().clear();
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
