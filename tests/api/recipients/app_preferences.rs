//! Preferences as JSON, under an inbox key.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::curl::{CurlResponse, curl, public_address};
use tests::waiting::now;

use super::fixture::{RecipientFixture, consent, traits};

async fn key(shop: &RecipientFixture, preferences: bool) -> String {
    let created = shop.call("Inbox/CreateKey", &json!({"customer_id": "ada", "preferences": preferences})).await;
    created["inbox_key"].as_str().unwrap().to_owned()
}

async fn call(shop: &RecipientFixture, key: &str, change: Option<Value>) -> CurlResponse {
    let url = format!("http://{}/inbox/preferences", public_address(shop.cluster.node(1).log()));
    let body = change.map(|change| change.to_string());
    let mut words = vec![url.as_str(), "--oauth2-bearer", key];
    words.extend(body.iter().flat_map(|body| ["--json", body]));
    curl(&words, b"").await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_shows_and_changes_what_the_customer_receives() {
    let shop = RecipientFixture::start("---\n{kind: Topic, id: staff, default: unsubscribed, hidden: true}").await;
    shop.join("ada").await;
    assert_eq!(call(&shop, &key(&shop, false).await, None).await.status, 401);
    let key = key(&shop, true).await;
    let check = async |is_subscribed: bool| {
        let blocked_by = if is_subscribed { json!([]) } else { json!([{"reason": "unsubscribed", "purpose": null}]) };
        let offers = json!({"id": "offers", "name": "Offers", "description": "", "subscribed": is_subscribed,
            "blocked_by": blocked_by, "channels": []});
        assert_eq!(call(&shop, &key, None).await.json(), json!({"topics": [offers], "consents": {"ads": true}}));
        assert_eq!(shop.trigger("ada", "offer-email").await.len(), usize::from(is_subscribed));
    };
    check(true).await;

    // The address opts out under another id, which Ada's profile does not show.
    shop.ingest([traits("twin", &json!({"email": "ada@example.org"})), consent("twin", "granted")]).await;
    shop.follow(&shop.trigger("twin", "offer-email").await[0], Some("List-Unsubscribe=One-Click")).await;
    check(false).await;
    assert_eq!(call(&shop, &key, Some(json!({"topics": {"offers": true}}))).await.status, 200);
    check(false).await;
    shop.ingest([traits("ada", &json!({"email_verified": true}))]).await;
    for (change, status, is_subscribed) in [
        (json!({"topics": {"offers": true}}), 200, true),
        (json!({"topics": {"offers": false, "staff": true}}), 400, false),
        (json!({"topics": {"offers": true}}), 200, true),
        (json!({"unsubscribe_all": true}), 200, false),
    ] {
        assert_eq!(call(&shop, &key, Some(change)).await.status, status);
        check(is_subscribed).await;
    }
    shop.operator.run("customer erase ada --reason asked").await;
    assert_eq!(call(&shop, &key, None).await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_does_not_show_the_subscriptions_of_an_address_that_its_customer_has_typed() {
    let shop = RecipientFixture::start("---\n{kind: Topic, id: recovery, default: unsubscribed}").await;
    let contacts = [json!({"email": "ben@example.org", "subscribed": true})];
    let request = json!({"contacts": contacts, "topics": ["recovery"], "name": "list.csv", "by": "sam"});
    shop.call("Contact/Import", &request).await;
    shop.ingest([traits("ada", &json!({"email": "ben@example.org"}))]).await;
    let shown = call(&shop, &key(&shop, true).await, None).await.json();
    let recovery = shown["topics"].as_array().unwrap().iter().find(|topic| topic["id"] == "recovery").unwrap();
    assert_eq!(recovery["subscribed"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_says_what_blocks_a_topic_and_takes_the_missing_consent() {
    let shop = RecipientFixture::start("").await;
    shop.ingest([traits("ada", &json!({"email": "ada@example.org"}))]).await;
    let key = key(&shop, true).await;
    let check = async |change: Value, blocked_by: Value| {
        let shown = call(&shop, &key, Some(change)).await.json();
        assert_eq!([&shown["topics"][0]["subscribed"], &shown["topics"][0]["blocked_by"]], [&json!(true), &blocked_by]);
        assert_eq!(shop.trigger("ada", "offer-email").await.is_empty(), blocked_by != json!([]));
    };
    let no_consent = json!([{"reason": "consent", "purpose": "ads"}]);
    check(json!({"topics": {"offers": true}}), no_consent.clone()).await;
    let queued = pb::Event { timestamp: now().to_string(), ..consent("ada", "granted") };
    check(json!({"consents": {"ads": false}}), no_consent.clone()).await;
    shop.ingest([queued]).await;
    check(json!({}), no_consent.clone()).await;
    check(json!({"consents": {"ads": true}}), json!([])).await;
    assert_eq!(call(&shop, &key, Some(json!({"consents": {"ads": false, "adds": true}}))).await.status, 400);
    check(json!({}), no_consent).await;
    shop.operator.run("suppression add ada@example.org --cause complaint").await;
    check(json!({"consents": {"ads": true}}), json!([{"reason": "suppression_list", "purpose": null}])).await;
}
