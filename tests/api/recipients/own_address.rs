//! A transactional message keeps the address that came with it.

use serde_json::json;

use super::fixture::{RecipientFixture, event, recipients, traits, with_traits};

#[tokio::test(flavor = "multi_thread")]
async fn waiting_messages_keep_their_addresses_through_retries_a_merge_and_a_crash() {
    let later = "---
{kind: Journey, id: later, category: transactional, entry: {event: Ordered},
  steps: [{id: keep, update_profile: {set: {email: customer.traits.email}}},
    {id: wait, wait_for: {event: Shipped}}, {id: send, message: {channel: email, template: note}}]}";
    let mut shop = RecipientFixture::start(later).await;
    shop.respond_with(503);
    shop.ingest([with_traits(
        event("old", "Ordered", &json!({"mark": "order"})),
        &json!({"email": "order@example.org"}),
    )])
    .await;
    shop.code("old", "first", "a@example.org").await;
    shop.code("old", "same-key", "b@example.org").await;
    shop.code("new", "same-key", "c@example.org").await;
    shop.operator.run("customer merge old new --reason twice").await;
    shop.until_merged("old", "new").await;
    shop.crash().await;
    shop.respond_with(200);
    shop.ingest([event("new", "Shipped", &json!({}))]).await;

    assert_eq!(recipients(&shop.received("new", "first").await), ["a@example.org"]);
    assert_eq!(recipients(&shop.received_so_far("order")), ["order@example.org"]);
    let mut both = shop.received_so_far("same-key");
    both.sort_by(|one, other| one.to.cmp(&other.to));
    assert_eq!(recipients(&both), ["b@example.org", "c@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_and_reports_are_about_the_messages_own_address() {
    let shop = RecipientFixture::start("").await;
    shop.operator.run("suppression add banned@example.org --reason asked").await;
    shop.respond_with(503);
    let id = shop.code("ada", "good", "good@example.org").await;
    shop.code("ada", "banned", "banned@example.org").await;
    shop.join("ada").await;
    shop.respond_with(200);
    assert_eq!(recipients(&shop.received("ada", "good").await), ["good@example.org"]);
    assert!(shop.received_so_far("banned").is_empty());

    shop.operator.run(&format!("message report ada {id} bounced")).await;
    assert!(shop.operator.run("suppression list").await.contains("good@example.org"));
    assert_eq!(recipients(&shop.trigger("ada", "receipt-email").await), ["ada@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_changes_its_address_only_after_a_correction() {
    let shop = RecipientFixture::start("").await;
    shop.respond_with(400);
    let failed = shop.code("ada", "failed", "a@example.org").await;
    assert!(shop.received("ada", "failed").await.is_empty());
    shop.respond_with(200);
    let bounced = shop.code("ada", "bounced", "typo@example.org").await;
    shop.operator.run(&format!("message retry ada {failed}")).await;
    assert_eq!(recipients(&shop.received("ada", "failed").await), ["a@example.org"]);

    shop.operator.run(&format!("message report ada {bounced} bounced")).await;
    let dropped = shop.code("ada", "dropped", "typo@example.org").await;
    assert!(shop.received("ada", "dropped").await.is_empty());
    let correction =
        json!({"customer_id": "ada", "email": "ada@example.org", "by": "sam", "reason": "typo", "request_id": "1"});
    shop.call("Customer/UpdateContact", &correction).await;
    shop.operator.run(&format!("message retry ada {dropped}")).await;
    assert_eq!(recipients(&shop.received("ada", "dropped").await), ["ada@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_channel_leads_to_the_next_one_that_is_permitted() {
    let either = "---
{kind: Journey, id: either, category: transactional, entry: {event: Shipped},
  steps: [{id: send, message: {channels: [sms, email], strategy: first_reachable, template: note}}]}";
    let shop = RecipientFixture::start(either).await;
    for (customer, phone) in [("bounced", "+14155550101"), ("stopped", "+14155550102"), ("neither", "+14155550102")] {
        shop.join(customer).await;
        shop.ingest([traits(customer, &json!({"phone": phone}))]).await;
    }
    let first = shop.trigger("bounced", "Shipped").await.remove(0);
    shop.operator.run(&format!("message report bounced {} bounced", first.id)).await;
    shop.operator.run("message opt-out +14155550102 --stop").await;
    shop.operator.run("suppression add neither@example.org --reason asked").await;

    assert_eq!(recipients(&shop.trigger("bounced", "Shipped").await), ["bounced@example.org"]);
    assert_eq!(recipients(&shop.trigger("stopped", "Shipped").await), ["stopped@example.org"]);
    assert!(shop.trigger("neither", "Shipped").await.is_empty());
    let audience = shop.operator.run("journey audience either send").await;
    assert!(audience.contains("unsubscribed"), "{audience}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_list_decides_about_a_bounced_address_that_a_customer_returns_to() {
    let shop = RecipientFixture::start("").await;
    for (customer, is_reported_late, is_lifted) in
        [("ada", false, true), ("ben", true, true), ("cem", false, false), ("dan", true, false)]
    {
        shop.join(customer).await;
        let first = shop.trigger(customer, "receipt-email").await.remove(0);
        let report = format!("message report {customer} {} bounced", first.id);
        if !is_reported_late {
            shop.operator.run(&report).await;
        }
        shop.ingest([traits(customer, &json!({"email": format!("{customer}@elsewhere.example")}))]).await;
        if is_reported_late {
            shop.operator.run(&report).await;
        }
        if is_lifted {
            shop.operator.run(&format!("suppression lift {} --reason repaired", first.to)).await;
        }
        let order = event(customer, "receipt-email", &json!({"mark": customer}));
        shop.ingest([with_traits(order, &json!({"email": first.to}))]).await;
        assert_eq!(shop.received(customer, customer).await.len(), usize::from(is_lifted), "{customer}");
    }
}
