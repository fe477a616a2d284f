//! Where a provider has too little room, and where a channel has had enough.

use std::time::Duration;

use serde_json::json;
use tests::stand_in::Told;

use super::account::{Account, body, told};
use super::stage::{Stage, fate};
use super::webhook::Webhook;
use crate::harness::{eventually, identify, track};

#[tokio::test(flavor = "multi_thread")]
async fn reports_find_a_customer_whose_id_is_longer_than_the_provider_repeats() {
    let accounts = [Account::of("postmark").await, Account::of("vonage").await];
    let [postmark, vonage] = &accounts;
    let stage = Stage::start(3, &accounts, "").await;
    let customer = "é".repeat(128);
    stage.meet(&customer, vonage, &json!({})).await;

    stage.send(&customer, "postmark").await;
    let metadata = body(&postmark.asked()[0])["Metadata"].clone();
    assert!(metadata.as_object().unwrap().values().all(|part| part.as_str().unwrap().len() <= 80), "{metadata}");
    Webhook::signed(postmark, "", &json!({"RecordType": "Delivery", "Metadata": metadata})).tell(&stage).await;
    assert!(stage.newest(&customer).await.deliver_time.is_some());

    stage.send(&customer, "vonage").await;
    assert_eq!(body(&vonage.asked()[0]).get("client-ref"), None);
    for (node, id, is_delivered) in [(1, &json!("somebody else's"), false), (2, &vonage.sample["id"], true)] {
        let reply =
            Webhook::signed(vonage, "", &json!({"messageId": id, "status": "delivered"})).ask(&stage, node).await;
        assert_eq!((reply.status, stage.newest(&customer).await.deliver_time.is_some()), (200, is_delivered));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_may_have_repeated_what_is_in_doubt() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let stage = Stage::start(1, &accounts, "timeout_seconds = 2").await;
    stage.meet("ada", twilio, &json!({})).await;
    let silence = Told { after: Duration::from_mins(5), ..Told::default() };
    twilio.script([silence.clone()]);
    assert_eq!((stage.send("ada", "twilio").await.state.as_str(), twilio.asked().len()), ("unknown", 1));
    stage.operator.applies("{kind: Channel, id: twilio, type: sms, providers: [twilio], at_most_once: false}").await;
    twilio.script([silence]);
    assert_eq!((fate(&stage.send("ada", "twilio").await).as_str(), twilio.asked().len()), ("accepted", 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_pauses_when_too_much_bounces() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    // Twenty of two hundred are not too many.
    resend.script(vec![told(&resend.sample["bad_address"]); 20]);
    let events = (0..200).map(|number| format!("c{number}")).flat_map(|customer| {
        [
            identify(&customer, "traits", &json!({"email": format!("{customer}@example.org")})),
            track(&customer, "go", "resend", &json!({})),
        ]
    });
    stage.ingest(events.collect()).await;
    let mut asked = Vec::new();
    let last = eventually("all are written to", async || {
        asked.extend(resend.asked());
        asked.get(199).cloned()
    });
    let last = last.await;
    let customer = body(&last)["to"][0].as_str().unwrap().replace("@example.org", "");
    stage.ended(&customer).await;
    stage.measures(r#"baton_channel_paused{channel="resend"} 0"#).await;

    Webhook::report(resend, "bounced", &last).unwrap().tell(&stage).await;
    stage.measures(r#"baton_channel_paused{channel="resend"} 1"#).await;
    assert!(stage.operator.does("cluster kill-switch").await.contains("21 of 200 messages bounced, more than 10 %"));
    assert!(stage.operator.does("cluster health").await.contains("warning: channel resend is paused by reputation"));
    stage.meet("late", resend, &json!({})).await;
    assert_eq!(stage.send("late", "resend").await.state, "deferred");
    stage.operator.does("cluster kill-switch --channel resend --off").await;
    eventually("it goes on", async || (stage.newest("late").await.state == "accepted").then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_part_of_an_sms_is_costed_and_taken_from_the_budget() {
    let accounts = [Account::of("twilio").await];
    let stage = Stage::start(1, &accounts, "").await;
    let documents = format!(
        "{{kind: Channel, id: twilio, type: sms, providers: [twilio], cost: 1, cost_per: part}}\n---\n\
         {{kind: Template, id: long, text: {}}}\n---\n\
         {{kind: Journey, id: long, category: service, entry: {{event: long}}, budget: {{amount: 5}}, \
         steps: [{{id: tell, message: {{channel: twilio, template: long}}}}]}}",
        "a".repeat(400)
    );
    stage.operator.applies(&documents).await;
    for customer in ["ada", "ben"] {
        stage.meet(customer, &accounts[0], &json!({})).await;
    }
    stage.send("ada", "long").await;
    stage.begin("ben", "long").await;
    let cost = async || {
        let insights: serde_json::Value = stage.operator.does("insights -o json").await.parse().unwrap();
        insights["journeys"][0]["sending_cost"].as_u64().filter(|_| insights["budgets"][0]["waiting"] == 1)
    };
    assert_eq!(eventually("the second text waits", cost).await, 3);
}
