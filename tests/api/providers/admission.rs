//! Messages that wait for a provider.

use std::time::Duration;

use serde_json::json;
use tests::stand_in::Told;

use super::account::Account;
use super::stage::{Stage, fate};
use crate::harness::{eventually, track};

/// One marketing message a day.
const CAPPED: &str = "
{kind: Policy, id: daily, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 1d}}]}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Journey, id: sale, category: marketing, purpose: ads, topic: offers, entry: {event: sale}, reentry: {policy: after_exit},
 steps: [{id: tell, message: {channel: twilio, template: tea, vars: {cups: 2}}}]}
";

/// Has the provider keep its only slot for a while with a message to `first`.
async fn occupy(stage: &Stage, twilio: &Account, latency: Duration) {
    twilio.script([Told { after: latency, ..twilio.answer("accepted").unwrap() }]);
    stage.meet("first", twilio, &json!({"phone": "+4915112340000"})).await;
    stage.begin("first", "twilio").await;
    twilio.next_asked().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_leaves_only_the_request_in_flight_unknown() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let mut stage = Stage::start(1, &accounts, "in_flight_max = 1").await;
    occupy(&stage, twilio, Duration::from_mins(5)).await;
    let customers = ["ada", "ben", "cleo", "dan"];
    for customer in customers {
        stage.meet(customer, twilio, &json!({})).await;
        stage.begin(customer, "twilio").await;
    }
    let why = eventually("the list says why", async || stage.newest("ada").await.attempts.pop()).await;
    assert_eq!((why.outcome.as_str(), why.answer.as_str()), ("not_asked", "the provider is at its concurrency limit"));
    stage.crash().await;
    for customer in customers {
        assert_eq!(fate(&stage.ended(customer).await), "accepted");
    }
    assert_eq!((stage.ended("first").await.state.as_str(), twilio.asked().len()), ("unknown", customers.len()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_a_crash_interrupted_is_unknown_although_no_provider_admits_it() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let mut stage = Stage::start(1, &accounts, "").await;
    occupy(&stage, twilio, Duration::from_mins(5)).await;
    stage.operator.applies("{kind: Channel, id: twilio, type: sms, providers: [absent], at_most_once: true}").await;
    stage.crash().await;
    assert_eq!(stage.ended("first").await.state, "unknown");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_cancelled_while_it_waits_uses_up_no_cap() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let stage = Stage::start(1, &accounts, "in_flight_max = 1").await;
    stage.operator.applies(CAPPED).await;
    occupy(&stage, twilio, Duration::from_secs(3)).await;
    stage.meet("ada", twilio, &json!({})).await;
    stage.ingest(vec![track("ada", "yes", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}))]).await;
    stage.begin("ada", "sale").await;
    let change = |status| track("ada", status, "Subscription Changed", &json!({"topic": "offers", "status": status}));
    stage.ingest(vec![change("unsubscribed")]).await;
    stage.ended("first").await;
    assert_eq!((stage.ended("ada").await.reason.as_str(), twilio.asked().len()), ("unsubscribed", 0));
    stage.ingest(vec![change("subscribed")]).await;
    assert_eq!(fate(&stage.send("ada", "sale").await), "accepted");
    stage.begin("ada", "sale").await;
    assert_eq!(stage.newest("ada").await.reason, "frequency_cap");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_of_refusals_shows_in_health_until_a_message_is_accepted() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    twilio.script(vec![twilio.answer("refused").unwrap(); 10]);
    for number in 0..10 {
        stage.meet(&format!("c{number}"), twilio, &json!({})).await;
        assert_eq!(stage.send(&format!("c{number}"), "twilio").await.state, "failed");
    }
    let said = eventually("health complains", async || stage.operator.tries("cluster health").await.err()).await;
    assert!(said.contains("twilio has refused 10 messages in a row"), "{said}");
    stage.measures(r#"baton_provider_refusals_in_a_row{provider="twilio"} 10"#).await;
    assert_eq!(fate(&stage.send("c0", "twilio").await), "accepted");
    stage.operator.does("cluster health --wait=1m").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn suppressed_recipients_hold_up_nobody_at_a_limited_rate() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let stage = Stage::start(1, &accounts, "per_second = 2").await;
    let phones: Vec<_> = (0..12).map(|number| format!("+491511234{number:04}")).collect();
    for (number, phone) in phones.iter().enumerate() {
        stage.meet(phone, twilio, &json!({"phone": phone})).await;
        if number % 2 == 0 {
            stage.operator.does(&format!("suppression add {phone}")).await;
        }
    }
    stage.ingest(phones.iter().map(|phone| track(phone, "go", "twilio", &json!({}))).collect()).await;
    for (number, phone) in phones.iter().enumerate() {
        assert_eq!(stage.ended(phone).await.state, ["failed", "accepted"][number % 2], "{phone}");
    }
}
