//! An opt-out applies however its names are spelt.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::fixture::{RecipientFixture, event, subscription};

#[tokio::test(flavor = "multi_thread")]
async fn case_and_punctuation_do_not_matter_in_a_permission_event() {
    let shop = RecipientFixture::start("").await;
    for (id, name, properties) in [
        ("ada", "subscription_changed", json!({"topic": "offers", "status": "unsubscribed"})),
        ("ben", "Subscription Changed", json!({"topic": "Offers", "status": "unsubscribed"})),
        ("cleo", "SubscriptionChanged", json!({"topic": "OFFERS/Email", "status": "Unsubscribed"})),
        ("dan", "consent.changed", json!({"purpose": "Ads", "status": "denied"})),
    ] {
        shop.join(id).await;
        assert_eq!(shop.ingest([event(id, name, &properties)]).await, [""; 0], "{id}");
        assert!(shop.trigger(id, "offer-email").await.is_empty(), "{id}");
    }
    shop.ingest([event("ada", "subscription-changed", &json!({"topic": "Offers", "status": "subscribed"}))]).await;
    assert_eq!(shop.trigger("ada", "offer-email").await.len(), 1);

    let of_a_plan = event("ada", "subscription_changed", &json!({"plan": "pro", "status": "active"}));
    assert_eq!(shop.ingest([of_a_plan]).await, ["near_special_event"]);
    let without_topic = event("ada", "subscription_changed", &json!({"status": "unsubscribed"}));
    assert!(matches!(shop.client.ingest(vec![without_topic]).await[..], [Answer::Rejected { .. }]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_of_an_unknown_topic_applies_once_that_is_published() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    assert_eq!(shop.ingest([subscription("ada", "Weekly News", "unsubscribed")]).await, ["not_published"]);
    shop.join("ben").await;
    shop.join("cleo").await;
    let withdrawal = event("cleo", "Consent Changed", &json!({"purpose": "Partner Ads", "status": "denied"}));
    let grant = event("cleo", "Consent Changed", &json!({"purpose": "partner-ads", "status": "granted"}));
    shop.ingest([subscription("ben", "Weekly News/Email", "unsubscribed"), grant, withdrawal]).await;
    let weekly = "
{kind: Purpose, id: partner-ads, legal_basis: consent}
---
{kind: Journey, id: partner, category: marketing, topic: offers, purpose: partner-ads, entry: {event: partner},
  steps: [{id: send, message: {channel: email, template: offer}}]}
---
{kind: Topic, id: weekly-news, default: subscribed}
---
{kind: Journey, id: weekly, category: marketing, topic: weekly-news, purpose: ads, entry: {event: weekly},
  steps: [{id: send, message: {channel: email, template: offer}}]}";
    shop.operator.apply(weekly).await;
    for (customer, journey) in [("ada", "weekly"), ("ben", "weekly"), ("cleo", "partner")] {
        assert!(shop.trigger(customer, journey).await.is_empty(), "{customer}");
    }
    shop.ingest([event("cleo", "Consent Changed", &json!({"purpose": "partner-ads", "status": "granted"}))]).await;
    assert_eq!(shop.trigger("cleo", "partner").await.len(), 1);
    shop.ingest([subscription("ada", "weekly-news", "subscribed")]).await;
    assert_eq!(shop.trigger("ada", "weekly").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reused_id_is_rejected_for_an_opt_out_but_not_for_a_retry_after_a_merge() {
    let shop = RecipientFixture::start("").await;
    let with_id = |id: &str, event| pb::Event { message_id: id.to_owned(), ..event };
    shop.ingest([with_id("choice", subscription("ada", "offers", "subscribed"))]).await;
    shop.ingest([with_id("no", subscription("ada", "offers", "unsubscribed"))]).await;
    for (id, topic) in [("choice", "offers"), ("no", "*")] {
        let opt_out = with_id(id, subscription("ada", topic, "unsubscribed"));
        assert!(matches!(shop.client.ingest(vec![opt_out]).await[..], [Answer::Rejected { .. }]), "{id}");
    }

    let events = [("ada", "Ordered"), ("ben", "Viewed")].map(|(id, name)| with_id("1", event(id, name, &json!({}))));
    shop.ingest(events.clone()).await;
    shop.operator.run("customer merge ben ada --reason same").await;
    shop.until_merged("ben", "ada").await;
    let answers = shop.client.ingest(events.into()).await;
    assert!(!answers.iter().any(|answer| matches!(answer, Answer::Rejected { .. })), "{answers:?}");
}
