//! Tests limits of providers and channels: long customer ids, unknown outcomes, bounce rates and SMS costs.

use std::time::Duration;

use serde_json::json;
use tests::fake_http::FakeResponse;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::ProviderWebhook;
use crate::harness::{eventually, identify, track};

#[tokio::test(flavor = "multi_thread")]
async fn reports_find_a_customer_whose_id_is_longer_than_the_provider_repeats() {
    let accounts = [FakeAccount::start("postmark").await, FakeAccount::start("vonage").await];
    let [postmark, vonage] = &accounts;
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    let customer = "é".repeat(128);
    fixture.add_customer(&customer, vonage, &json!({})).await;

    fixture.send(&customer, "postmark").await;
    let metadata = body(&postmark.take_requests()[0])["Metadata"].clone();
    assert!(metadata.as_object().unwrap().values().all(|part| part.as_str().unwrap().len() <= 80), "{metadata}");
    ProviderWebhook::signed(postmark, "", &json!({"RecordType": "Delivery", "Metadata": metadata}))
        .deliver(&fixture)
        .await;
    assert!(fixture.newest(&customer).await.deliver_time.is_some());

    fixture.send(&customer, "vonage").await;
    assert_eq!(body(&vonage.take_requests()[0]).get("client-ref"), None);
    for (node, id, is_delivered) in [(1, &json!("somebody else's"), false), (2, &vonage.sample["id"], true)] {
        let reply = ProviderWebhook::signed(vonage, "", &json!({"messageId": id, "status": "delivered"}))
            .post(&fixture, node)
            .await;
        assert_eq!((reply.status, fixture.newest(&customer).await.deliver_time.is_some()), (200, is_delivered));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn document_can_allow_retries_after_an_unknown_outcome() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "timeout_seconds = 2").await;
    fixture.add_customer("ada", twilio, &json!({})).await;
    let silence = FakeResponse { delay: Duration::from_mins(5), ..FakeResponse::default() };
    twilio.script([silence.clone()]);
    assert_eq!((fixture.send("ada", "twilio").await.state.as_str(), twilio.take_requests().len()), ("unknown", 1));
    fixture.operator.apply("{kind: Channel, id: twilio, type: sms, providers: [twilio], at_most_once: false}").await;
    twilio.script([silence]);
    assert_eq!(
        (state_and_reason(&fixture.send("ada", "twilio").await).as_str(), twilio.take_requests().len()),
        ("accepted", 2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_pauses_when_too_much_bounces() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    // Twenty of two hundred are not too many.
    resend.script(vec![parse_response(&resend.sample["bad_address"]); 20]);
    let events = (0..200).map(|number| format!("c{number}")).flat_map(|customer| {
        [
            identify(&customer, "traits", &json!({"email": format!("{customer}@example.org")})),
            track(&customer, "go", "resend", &json!({})),
        ]
    });
    fixture.ingest(events.collect()).await;
    let mut received = Vec::new();
    let last = eventually("all are written to", async || {
        received.extend(resend.take_requests());
        received.get(199).cloned()
    });
    let last = last.await;
    let customer = body(&last)["to"][0].as_str().unwrap().replace("@example.org", "");
    fixture.wait_for_outcome(&customer).await;
    fixture.wait_for_metric(r#"baton_channel_paused{channel="resend"} 0"#).await;

    ProviderWebhook::report(resend, "bounced", &last).unwrap().deliver(&fixture).await;
    fixture.wait_for_metric(r#"baton_channel_paused{channel="resend"} 1"#).await;
    assert!(fixture.operator.run("cluster kill-switch").await.contains("21 of 200 messages bounced, more than 10 %"));
    assert!(fixture.operator.run("cluster health").await.contains("warning: channel resend is paused by reputation"));
    fixture.add_customer("late", resend, &json!({})).await;
    assert_eq!(fixture.send("late", "resend").await.state, "deferred");
    fixture.operator.run("cluster kill-switch --channel resend --off").await;
    eventually("sending resumes", async || (fixture.newest("late").await.state == "accepted").then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_part_of_an_sms_is_costed_and_taken_from_the_budget() {
    let accounts = [FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let documents = format!(
        "{{kind: Channel, id: twilio, type: sms, providers: [twilio], cost: 1, cost_per: part}}\n---\n\
         {{kind: Template, id: long, text: {}}}\n---\n\
         {{kind: Journey, id: long, category: service, entry: {{event: long}}, budget: {{amount: 5}}, \
         steps: [{{id: tell, message: {{channel: twilio, template: long}}}}]}}",
        "a".repeat(400)
    );
    fixture.operator.apply(&documents).await;
    for customer in ["ada", "ben"] {
        fixture.add_customer(customer, &accounts[0], &json!({})).await;
    }
    fixture.send("ada", "long").await;
    fixture.trigger("ben", "long").await;
    let cost = async || {
        let insights: serde_json::Value = fixture.operator.run("insights -o json").await.parse().unwrap();
        insights["journeys"][0]["sending_cost"].as_u64().filter(|_| insights["budgets"][0]["waiting"] == 1)
    };
    assert_eq!(eventually("the second text waits", cost).await, 3);
}
