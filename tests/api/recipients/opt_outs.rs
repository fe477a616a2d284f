//! Which opt-ins reverse an opt-out, and what an opt-out survives, beyond the histories of `tests/model`.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, TIMEOUT, consent, event, recipients, subscription, traits};

#[tokio::test(flavor = "multi_thread")]
async fn an_import_reverses_an_opt_out_only_with_a_later_date_and_counts_its_conflicts() {
    let shop = RecipientFixture::start("").await;
    let rows = [
        ("undated", None),
        ("older", Some(2019)),
        ("tied", Some(2020)),
        ("newer", Some(2021)),
        ("listed", None),
        ("future", Some(2999)),
    ];
    let mut lines = Vec::new();
    for (customer, year) in rows {
        shop.join(customer).await;
        if customer != "listed" {
            shop.ingest([pb::Event {
                timestamp: "2020-01-01T00:00:00Z".to_owned(),
                ..subscription(customer, "offers", "unsubscribed")
            }])
            .await;
        }
        let timestamp = year.map(|year| format!("{year}-01-01T00:00:00Z"));
        let properties = json!({"topic": "offers", "status": "subscribed"});
        lines.push(
            json!({
                "customer_id": customer,
                "name": "Subscription Changed",
                "timestamp": timestamp,
                "properties": properties,
            })
            .to_string(),
        );
    }
    shop.operator.run("suppression add listed@example.org --cause unsubscribe --reason asked").await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("list.jsonl");
    std::fs::write(&file, lines.join("\n")).unwrap();

    let summary = shop.operator.run(&format!("event import {}", file.display())).await;
    assert!(summary.contains("5 conflicts with an opt-out"), "{summary}");
    for (customer, _) in rows {
        assert_eq!(shop.trigger(customer, "offer-email").await.len(), usize::from(customer == "newer"), "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_counts_from_the_reply_that_it_waited_for_and_can_undo_its_own_opt_out() {
    let journeys = "---
{kind: Journey, id: ask, category: service, entry: {event: Asked},
  steps: [{id: wait, wait_for: {event: Message Received}}, {id: add, subscription: {add: offers}}]}
---
{kind: Journey, id: snooze, category: service, entry: {event: Snoozed}, steps: [{id: leave, subscription: {remove: offers}},
  {id: wait, wait_for: {event: Month Ended}}, {id: add, subscription: {add: offers}}]}";
    let shop = RecipientFixture::start(journeys).await;
    let table: [(&str, &[&str], usize); 3] = [
        ("replies", &["Asked", "no", "Message Received"], 1),
        ("snoozes", &["Snoozed", "Month Ended"], 1),
        ("leaves", &["Snoozed", "no", "Month Ended"], 0),
    ];
    for (customer, acts, offers) in table {
        shop.join(customer).await;
        for &act in acts {
            shop.ingest([if act == "no" {
                subscription(customer, "offers", "unsubscribed")
            } else {
                event(customer, act, &json!({}))
            }])
            .await;
        }
        assert_eq!(shop.trigger(customer, "offer-email").await.len(), offers, "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_profile_accepts_an_opt_out() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    for (number, size) in [14, 14, 14].into_iter().chain((0..14).rev()).enumerate() {
        // Those that no longer fit are rejected.
        shop.client.ingest(vec![traits("ada", &json!({format!("t{number}"): "x".repeat(1 << size)}))]).await;
    }
    shop.ingest([subscription("ada", "*", "unsubscribed"), subscription("ada", "offers", "unsubscribed")]).await;
    assert!(shop.trigger("ada", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_unsubscribe_through_the_same_message_counts() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    let report = format!("message report ada {} unsubscribed", shop.trigger("ada", "offer-email").await[0].id);
    shop.operator.run(&report).await;
    shop.ingest([subscription("ada", "offers", "subscribed")]).await;
    shop.operator.run(&report).await;
    assert!(shop.trigger("ada", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offer_with_an_unknown_outcome_is_retried_only_with_the_primarys_consent() {
    let shop = RecipientFixture::start("").await;
    shop.respond_with(TIMEOUT);
    for customer in ["granted", "denied"] {
        let visitor = format!("anonymous:{customer}");
        let address = traits(&visitor, &json!({"email": format!("{customer}@example.org")}));
        shop.ingest([
            address,
            consent(&visitor, "granted"),
            event(&visitor, "offer-email", &json!({"mark": customer})),
        ])
        .await;
        shop.ingest([consent(customer, customer)]).await;
    }
    tokio::join!(shop.sign_in("granted", "granted"), shop.sign_in("denied", "denied"));
    shop.respond_with(200);
    assert_eq!(recipients(&shop.received("granted", "granted").await), ["granted@example.org"]);
    assert!(shop.received("denied", "denied").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lookup_finds_a_number_as_the_list_matches_it() {
    let shop = RecipientFixture::start("").await;
    shop.ingest(
        [("fritz", "DE"), ("franz", "AT")]
            .map(|(id, country)| traits(id, &json!({"phone": "0151 12345678", "country": country}))),
    )
    .await;
    let found = shop.operator.run("customer find +4915112345678").await;
    assert!(found.contains("fritz") && !found.contains("franz"), "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_publish_nor_an_undated_import_reverses_an_opt_out_through_a_step() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    shop.ingest([subscription("ada", "offers", "unsubscribed")]).await;
    let journeys = "{kind: Segment, id: all, rule: 'has(customer.traits.email)'}
---
{kind: Journey, id: members, category: service, entry: {segment: {enters: all}, existing: enter},
  steps: [{id: add, subscription: {add: offers}}, {id: wait, delay: {for: 1h}}]}
---
{kind: Journey, id: welcome, category: service, entry: {event: Joined},
  steps: [{id: add, subscription: {add: offers}}, {id: wait, delay: {for: 1h}}]}";
    shop.operator.apply(journeys).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("list.jsonl");
    std::fs::write(&file, r#"{"customer_id": "ada", "name": "Joined"}"#).unwrap();
    shop.operator.run(&format!("event import {}", file.display())).await;
    eventually("both entries", async || shop.customer("ada").await.filter(|ada| ada.enrolments.len() == 2)).await;
    assert!(shop.trigger("ada", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lift_ends_the_opt_out_of_its_own_address_alone_even_after_an_erasure() {
    let shop = RecipientFixture::start("").await;
    for customer in ["old", "new"] {
        shop.join(customer).await;
        shop.operator.run(&format!("suppression add {customer}@example.org --reason asked")).await;
    }
    for command in
        ["customer erase new --reason asked", "customer allow new", "suppression lift new@example.org --reason asked"]
    {
        shop.operator.run(command).await;
    }
    shop.join("new").await;
    assert_eq!(shop.trigger("new", "offer-email").await.len(), 1);
    shop.operator.run("customer merge old new --reason twice").await;
    assert!(shop.trigger("new", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preference_page_says_when_a_subscription_has_no_effect() {
    let shop = RecipientFixture::start("").await;
    for (customer, is_blocked) in [("unsubscribed", false), ("suppressed", true), ("withdrawn", true), ("erased", true)]
    {
        shop.join(customer).await;
        let offer = shop.trigger(customer, "offer-email").await.remove(0);
        shop.follow(&offer, Some("wish=this")).await;
        if customer == "suppressed" {
            shop.operator.run("suppression add suppressed@example.org --reason asked").await;
        } else if customer == "withdrawn" {
            shop.ingest([consent(customer, "denied")]).await;
        } else if customer == "erased" {
            shop.erase(customer).await;
        }
        let page = shop.follow(&offer, Some("wish=ticked&shown=offers&topic=offers")).await;
        assert_eq!(page.contains("We cannot send you marketing"), is_blocked, "{customer}: {page}");
        if customer != "erased" {
            assert_eq!(shop.trigger(customer, "offer-email").await.is_empty(), is_blocked, "{customer}");
        }
    }
}
