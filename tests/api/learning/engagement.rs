//! Tests that the best hours and channels for the whole population are learned from customers' interactions.

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::experiments::{consents, event_for_each};
use crate::statistics::{StatsFixture, columns};

const DOCUMENTS: &str = "
{kind: Channel, id: horn, type: inbox}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Journey, id: both, category: service, entry: {event: Joined}, steps: [{id: tell, message: {channels: [horn, bell], strategy: all, template: note}}]}
---
kind: Journey
id: offer
category: marketing
topic: news
purpose: news
entry: {event: Looked}
steps: [{id: tell, message: {channels: [horn, bell], strategy: affinity, template: note, send_time: {optimise: {within: 1d}}}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn new_customer_gets_the_population_hour_and_channel_after_a_fit_is_approved() {
    let shop = StatsFixture::open(3, DOCUMENTS).await;
    shop.ingest(event_for_each(0..210, "Joined", &json!({})).into_iter().chain(consents(300..302))).await;
    assert_eq!(shop.json("model fit engagement").await["result"], "too_little_data");
    let client = shop.caller.client();
    let messages = shop.json("message list --channel bell --limit 0").await;
    // From 19:00 to 21:00 in the cluster's time zone.
    for (hour, messages) in (13..).zip(messages["messages"].as_array().unwrap().chunks(70)) {
        shop.advance_to(&format!("2024-01-02T{hour}:40:00Z")).await;
        let open = async |message: &serde_json::Value| {
            let [customer_id, message_id] =
                ["customer_id", "id"].map(|field| message[field].as_str().unwrap().to_owned());
            let report = pb::ReportOutcomeRequest {
                customer_id,
                message_id,
                outcome: pb::MessageOutcome::Opened.into(),
                ..Default::default()
            };
            client.tell(report, async |node, report| node.messages().report_outcome(report).await).await.unwrap()
        };
        futures::future::join_all(messages.iter().map(open)).await;
    }
    shop.advance_to("2024-01-05T00:00:00Z").await;
    let proposed = shop.json("model fit engagement").await;
    assert_eq!(proposed["result"], "proposed");
    shop.ingest(event_for_each(300..301, "Looked", &json!({}))).await;
    shop.caller.run(&format!("proposal approve {}", proposed["proposal"])).await;
    shop.ingest(event_for_each(301..302, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-06T00:00:00Z").await;
    for (customer, expected) in [("c300", ["horn", "2024-01-05T00:00:00Z"]), ("c301", ["bell", "2024-01-05T14:30:00Z"])]
    {
        let sent = shop.json(&format!("message list --customer {customer}")).await["messages"][0].take();
        assert_eq!(
            [sent["channel"].as_str().unwrap(), &sent["state_time"].as_str().unwrap()[..16]],
            [expected[0], &expected[1][..16]]
        );
    }
    let explained = shop.caller.run("customer explain c301 --journey offer -v").await;
    assert!(explained.contains("engagement fit 1: horn 0.0%, bell 100.0%"), "{explained}");
    let fit = shop.json("model show engagement").await["fits"][0].take();
    assert_eq!((&fit["observations"], columns(&fit["quality"], &["cases"])), (&json!(210), json!([[210]])));
}
