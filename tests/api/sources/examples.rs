//! The sources of `sources/`, each with the payloads of its sender.

use serde_json::{Value, json};

use super::{now, signature};
use crate::harness::IngressFixture;

pub(super) const EXAMPLES_DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../sources");

/// The day of the oldest payload, which today would be too old.
const OLDEST: &str = "2009-02-14T00:00:00Z";

/// Each payload, in the order in which they are posted, with the customer, the name and the properties of its event. An
/// identify has no name.
fn payloads() -> Value {
    let ticket = json!({"ticket_id": "5158"});
    json!([
        ["shopify/customers-create", "shopify-706405506930370084", null, null],
        ["shopify/checkouts-create", "shopify-603851970716743426", "Checkout Started",
            {"checkout_id": "123123123", "total": 421.88, "currency": "USD",
             "url": "https://checkout.local/548380009/checkouts/123123123/recover?key=example-secret-token"}],
        // The sample has another customer id with the same address.
        ["shopify/orders-fulfilled", "shopify-603851970716743426", "Order Shipped",
            {"order_id": "820982911946154508", "total": 404.95, "currency": "USD", "skus": ["SKU2006-001"]}],
        ["stripe/plan-created"],
        ["stripe/checkout-session-completed", "70", "Checkout Completed",
            {
                "checkout_id": "cs_test_a1YS1URlnyQCN5fUUduORoQ7Pw41PJqDWkIVQCpJPqkfIhd6tVY8XB1OLY",
                "payment_status": "unpaid",
            }],
        ["stripe/invoice-payment-failed", "70", "Payment Failed",
            {"invoice_id": "in_1Pgc6tB7WZ01zgkWu9fdqL6I", "amount": 1000, "currency": "usd", "attempts": 0}],
        ["stripe/customer-subscription-deleted", "70", "Subscription Ended",
            {"subscription_id": "sub_1Pgc6rB7WZ01zgkWNy0Cn5nw"}],
        ["zendesk/ticket-created", "zendesk-8447388090494", "Ticket Opened", {"ticket_id": "5158", "severity": "LOW"}],
        ["zendesk/ticket-status-changed", "zendesk-8447388090494", "Ticket Resolved", ticket],
        ["zendesk/trigger", "70", "Ticket Resolved", ticket],
        ["intercom/ping"],
        ["intercom/conversation-user-created", "bill", "Ticket Opened", {"ticket_id": "123456789"}],
        ["intercom/conversation-admin-closed", "70", "Ticket Resolved", {"ticket_id": "531"}],
        ["pipedrive/change-person", "pipedrive-8", null, null],
        ["pipedrive/change-deal", "pipedrive-8", "Deal Changed",
            {"deal_id": 8, "status": "open", "stage_id": 2, "amount": 100, "currency": "EUR"}],
    ])
}

#[tokio::test(flavor = "multi_thread")]
async fn each_payload_becomes_its_event() {
    let secrets =
        ["shopify", "stripe", "zendesk", "intercom"].map(|name| format!("sources.secrets.{name}.secret = 's'"));
    let shop = IngressFixture::start(1, &format!("{}\nclock.test_start = '{OLDEST}'", secrets.join("\n"))).await;
    shop.operator.run(&format!("apply -f {EXAMPLES_DIRECTORY}")).await;
    shop.operator.run("event send 70 --trait email=example@example.com").await;
    shop.operator.run("event send bill --trait email=bill@bill.bill").await;
    for expected in payloads().as_array().unwrap() {
        let name = expected[0].as_str().unwrap();
        let (sender, topic) = name.split_once('/').unwrap();
        let body = std::fs::read(format!("{}/api/sources/payloads/{name}.json", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let mut headers = match sender {
            "pipedrive" => vec![format!("authorization: Bearer {}", shop.key)],
            _ => signature(sender, "s", &body, now()),
        };
        headers.extend((sender == "shopify").then(|| format!("X-Shopify-Topic: {}", topic.replace('-', "/"))));
        let receipt = shop.deliver(sender, &headers, &body).await.json();
        let Some(customer) = expected[1].as_str() else {
            assert_eq!(receipt["unmatched"], 1, "{name}: {receipt}");
            continue;
        };
        assert_eq!(receipt["events"], 1, "{name}: {receipt}");
        let event = shop.events(customer).await.pop().unwrap_or_default();
        assert_eq!(json!([name, customer, event["name"], event["properties"]]), *expected);
    }
    assert!(shop.operator.run("customer find bob@biller.com").await.contains("shopify-706405506930370084"));
}

#[tokio::test(flavor = "multi_thread")]
async fn variants_of_the_payloads_make_the_right_event_or_none() {
    let secrets =
        ["shopify", "stripe", "zendesk", "intercom"].map(|name| format!("sources.secrets.{name}.secret = 's'"));
    let shop = IngressFixture::start(1, &format!("{}\nclock.test_start = '{OLDEST}'", secrets.join("\n"))).await;
    shop.operator.run(&format!("apply -f {EXAMPLES_DIRECTORY}")).await;
    shop.operator.run("event send agent --trait email=admin219@email.com").await;
    shop.operator.run("event send jon --trait email=jon@example.com").await;
    let changed = "zendesk/ticket-status-changed";
    let requester = "zendesk-8447388090494";
    for (name, field, value, expected) in [
        (changed, "/event", json!({"previous": "SOLVED", "current": "CLOSED"}), None),
        (changed, "/event", json!({"previous": "SOLVED", "current": "OPEN"}), Some((requester, "Ticket Reopened"))),
        ("zendesk/trigger", "", json!({"ticket_id": "1", "status": "Closed", "user_id": "jon"}), None),
        ("intercom/conversation-admin-closed", "/data/item/contacts", Value::Null, None),
        ("shopify/orders-fulfilled", "/customer", Value::Null, Some(("jon", "Order Shipped"))),
    ] {
        let (sender, topic) = name.split_once('/').unwrap();
        let body = std::fs::read(format!("{}/api/sources/payloads/{name}.json", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let mut body: Value = serde_json::from_slice(&body).unwrap();
        *body.pointer_mut(field).unwrap() = value;
        let body = body.to_string().into_bytes();
        let mut headers = signature(sender, "s", &body, now());
        headers.push(format!("X-Shopify-Topic: {}", topic.replace('-', "/")));
        let receipt = shop.deliver(sender, &headers, &body).await.json();
        assert_eq!(receipt["events"], u8::from(expected.is_some()), "{name}: {receipt}");
        if let Some((customer, event)) = expected {
            assert!(shop.events(customer).await.iter().any(|known| known["name"] == event), "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shopify_reaches_guests_and_follows_their_consent() {
    let shop =
        IngressFixture::start(1, "sources.secrets.shopify.secret = 's'\nclock.test_start = '2026-03-02T09:00:00Z'")
            .await;
    shop.operator.run(&format!("apply -f {EXAMPLES_DIRECTORY}/shopify.yaml")).await;
    let at = |minute: u8| format!("2026-03-02T08:{minute:02}:00Z");
    let hook = async |topic: &str, minute: u8, mut body: Value| {
        body["created_at"] = at(0).into();
        body["updated_at"] = at(minute).into();
        let body = body.to_string().into_bytes();
        let headers = [signature("shopify", "s", &body, now()), vec![format!("X-Shopify-Topic: {topic}")]].concat();
        assert_eq!(shop.deliver("shopify", &headers, &body).await.json()["set_aside"], 0, "{topic} at {minute}");
    };
    let has = async |customer: &str, args: &[&str]| {
        let known = shop.operator.run(&format!("customer get {customer}")).await;
        assert!(args.iter().all(|word| known.contains(word)), "{args:?}: {known}");
    };
    let guest = "shopify-guest-t1";
    let email = "gus@example.org";
    let checkout = |email: Value| json!({"token": "t1", "email": email, "customer": null, "completed_at": null});
    hook("checkouts/create", 0, checkout(Value::Null)).await;
    hook("checkouts/update", 1, checkout("gus@exampel.org".into())).await;
    let mut ticked = checkout(email.into());
    ticked["buyer_accepts_marketing"] = true.into();
    hook("checkouts/update", 2, ticked).await;
    has(guest, &[email]).await;
    assert!(
        !shop.event_fields(guest, "name").await.to_string().contains("Consent Changed"),
        "the box can still be unticked"
    );
    let consent = |state: &str, minute| json!({"state": state, "consent_updated_at": at(minute)});
    let changed = |state, minute| {
        json!({
            "customer_id": 9,
            "email_address": email,
            "email_marketing_consent": consent(state, minute),
        })
    };
    hook("customers_email_marketing_consent/update", 2, changed("subscribed", 2)).await;
    hook("customers_email_marketing_consent/update", 3, changed("not_subscribed", 3)).await;
    has(guest, &["granted"]).await;
    hook("customers_email_marketing_consent/update", 4, changed("unsubscribed", 4)).await;
    hook("orders/create", 5, json!({"id": 1, "email": email, "customer": {"id": 9}, "buyer_accepts_marketing": true}))
        .await;
    let timeless = json!({"state": "subscribed", "consent_updated_at": null});
    hook("customers/update", 5, json!({"id": 9, "email": email, "email_marketing_consent": timeless})).await;
    has(guest, &[email, "denied"]).await;
    let names = shop.event_fields(guest, "name").await.to_string();
    assert_eq!((names.matches("Checkout Started").count(), names.matches("Order Completed").count()), (1, 1));

    let buyer = json!({"id": 72, "email": "new@example.org"});
    hook("checkouts/update", 6, json!({"token": "t2", "customer": buyer, "completed_at": at(6)})).await;
    hook("customers_marketing_consent/update", 7, json!({"id": 72, "sms_marketing_consent": consent("subscribed", 7)}))
        .await;
    has("shopify-72", &["new@example.org", "sms_marketing", "granted"]).await;
    assert!(!shop.event_fields("shopify-72", "name").await.to_string().contains("Checkout Started"));

    // One buyer becomes two customers with the same phone number.
    let twin = "shopify-guest-t3";
    let email = "cy@example.org";
    let phone = "+4915112345678";
    let sms = |state, minute| json!({"id": 3, "phone": phone, "sms_marketing_consent": consent(state, minute)});
    hook("checkouts/create", 8, json!({"token": "t3", "email": email})).await;
    hook("customers_marketing_consent/update", 9, sms("subscribed", 9)).await;
    hook("customers/update", 10, json!({"id": 3, "email": email, "phone": phone})).await;
    hook("customers_marketing_consent/update", 11, sms("unsubscribed", 11)).await;
    has("shopify-3", &["denied"]).await;
    hook("customers_marketing_consent/update", 12, sms("subscribed", 12)).await;
    has("shopify-3", &["granted"]).await;
    has(twin, &["denied"]).await;

    // And with the same email address.
    shop.operator.run(&format!("event send shopify-3 --trait email={email}")).await;
    hook("orders/create", 13, json!({"id": 2, "email": email, "customer": {"id": 3, "email": email}})).await;
    assert!(shop.event_fields("shopify-3", "name").await.to_string().contains("Order Completed"));
}
