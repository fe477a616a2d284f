//! Messages that wait for a provider.

use std::time::Duration;

use serde_json::json;
use tests::fake_http::FakeResponse;

use super::account::FakeAccount;
use super::fixture::{ProviderFixture, state_and_reason};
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
async fn occupy(fixture: &ProviderFixture, twilio: &FakeAccount, latency: Duration) {
    twilio.script([FakeResponse { delay: latency, ..twilio.sample_response("accepted").unwrap() }]);
    fixture.add_customer("first", twilio, &json!({"phone": "+4915112340000"})).await;
    fixture.trigger("first", "twilio").await;
    twilio.wait_for_requests().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_leaves_only_the_request_in_flight_unknown() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let mut fixture = ProviderFixture::start(1, &accounts, "in_flight_max = 1").await;
    fixture.operator.apply("{kind: Channel, id: twilio, type: sms, providers: [twilio], at_most_once: true}").await;
    occupy(&fixture, twilio, Duration::from_mins(5)).await;
    let customers = ["ada", "ben", "cleo", "dan"];
    for customer in customers {
        fixture.add_customer(customer, twilio, &json!({})).await;
        fixture.trigger(customer, "twilio").await;
    }
    let why = eventually("the list says why", async || fixture.newest("ada").await.attempts.pop()).await;
    assert_eq!((why.outcome.as_str(), why.answer.as_str()), ("not_asked", "the provider is at its concurrency limit"));
    fixture.crash().await;
    for customer in customers {
        assert_eq!(state_and_reason(&fixture.wait_for_outcome(customer).await), "accepted");
    }
    assert_eq!(
        (fixture.wait_for_outcome("first").await.state.as_str(), twilio.take_requests().len()),
        ("unknown", customers.len())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_a_crash_interrupted_is_unknown_although_no_provider_admits_it() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    occupy(&fixture, twilio, Duration::from_mins(5)).await;
    fixture.operator.apply("{kind: Channel, id: twilio, type: sms, providers: [absent], at_most_once: true}").await;
    fixture.crash().await;
    assert_eq!(fixture.wait_for_outcome("first").await.state, "unknown");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_cancelled_while_it_waits_uses_up_no_cap() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "in_flight_max = 1").await;
    fixture.operator.apply(CAPPED).await;
    occupy(&fixture, twilio, Duration::from_secs(3)).await;
    fixture.add_customer("ada", twilio, &json!({})).await;
    fixture.ingest(vec![track("ada", "yes", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}))]).await;
    fixture.trigger("ada", "sale").await;
    let change = |status| track("ada", status, "Subscription Changed", &json!({"topic": "offers", "status": status}));
    fixture.ingest(vec![change("unsubscribed")]).await;
    fixture.wait_for_outcome("first").await;
    assert_eq!(
        (fixture.wait_for_outcome("ada").await.reason.as_str(), twilio.take_requests().len()),
        ("unsubscribed", 0)
    );
    fixture.ingest(vec![change("subscribed")]).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "sale").await), "accepted");
    fixture.trigger("ada", "sale").await;
    assert_eq!(fixture.newest("ada").await.reason, "frequency_cap");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_of_refusals_shows_in_health_until_a_message_is_accepted() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    twilio.script(vec![twilio.sample_response("refused").unwrap(); 10]);
    for number in 0..10 {
        fixture.add_customer(&format!("c{number}"), twilio, &json!({})).await;
        assert_eq!(fixture.send(&format!("c{number}"), "twilio").await.state, "failed");
    }
    // The refusals also pause the journey. Only a later message counts as a probe, and ends the pause.
    let shows_pause =
        async || fixture.operator.try_run("cluster health").await.err().filter(|it| it.contains("paused"));
    let output = eventually("the journey is paused", shows_pause).await;
    assert!(output.contains("twilio has refused 10 messages in a row"), "{output}");
    fixture.wait_for_metric(r#"baton_provider_refusals_in_a_row{provider="twilio"} 10"#).await;
    assert_eq!(state_and_reason(&fixture.send("c0", "twilio").await), "accepted");
    fixture.operator.run("cluster health --wait=1m").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn suppressed_recipients_do_not_use_up_the_rate_limit() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "per_second = 2").await;
    let phones: Vec<_> = (0..12).map(|number| format!("+491511234{number:04}")).collect();
    for (number, phone) in phones.iter().enumerate() {
        fixture.add_customer(phone, twilio, &json!({"phone": phone})).await;
        if number % 2 == 0 {
            fixture.operator.run(&format!("suppression add {phone}")).await;
        }
    }
    fixture.ingest(phones.iter().map(|phone| track(phone, "go", "twilio", &json!({}))).collect()).await;
    for (number, phone) in phones.iter().enumerate() {
        assert_eq!(fixture.wait_for_outcome(phone).await.state, ["failed", "accepted"][number % 2], "{phone}");
    }
}
