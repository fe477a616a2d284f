//! The shop's services: accounts, carts, orders, refunds and parcels.

use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use serde_json::{Value, json};
use tests::events::identify;
use tests::waiting::eventually;

use crate::company::{Company, text};

/// The customers who fill carts.
const SHOPPERS: [&str; 6] = ["ada", "ben", "cleo", "dev", "eva", "finn"];
/// The other customers, each of whom has a part in the story.
const OTHERS: [&str; 5] = ["angry", "bouncing", "erased", "leaving", "unlucky"];

pub(crate) const TEAS: [&str; 3] = ["sencha", "assam", "rooibos"];

pub(crate) fn customers() -> impl Iterator<Item = &'static str> {
    SHOPPERS.into_iter().chain(OTHERS)
}

/// Publishes the shop's documents and teas, and streams its existing accounts to Baton.
pub(crate) async fn open(company: &Company) {
    company.publish(include_str!("documents/shop.yaml")).await;
    let teas = TEAS.map(|tea| json!({"id": tea, "fields": {"name": tea}}));
    company.call("CatalogService/Upload", json!({"catalog": "teas", "items": teas})).await;

    let account = |(number, id): (usize, &str)| {
        let traits =
            json!({"email": format!("{id}@example.com"), "phone": format!("+49151123456{number:02}"), "chat_id": id});
        let context = json!({"device": {"token": format!("phone-of-{id}"), "type": "ios"}});
        pb::Event { context: context.as_object().map(to_struct), ..identify(id, "account", &traits) }
    };
    let events: Vec<_> = customers().enumerate().map(account).collect();
    let request = pb::IngestStreamRequest { first_sequence: 1, events: events.clone(), ..Default::default() };
    let mut service = EventServiceClient::new(company.channel.clone());
    let mut responses = service.ingest_stream(futures::stream::iter([request])).await.unwrap().into_inner();
    while let Some(response) = responses.message().await.unwrap() {
        for result in response.not_accepted {
            company.ingest(vec![events[usize::try_from(result.sequence).unwrap() - 1].clone()]).await;
        }
    }
}

/// Some shoppers abandon a cart on Monday. Some order on Tuesday, and a few of those get a refund on Wednesday.
/// Each order is also imported from the accounts, under another message id.
pub(crate) async fn trade(company: &mut Company, week: u32) {
    let earlier_reminders = company.providers.deliveries_of("cart-reminder").len();
    let browsing = choose_shoppers(company);
    company.ingest(browsing.iter().map(|shopper| company.event(shopper, "Cart Abandoned", &json!({}))).collect()).await;
    company.advance_hours(24).await;
    let reminders = company.providers.deliveries_of("cart-reminder").split_off(earlier_reminders);

    let mut orders = Vec::new();
    let mut imported = Vec::new();
    let mut refunds = Vec::new();
    for shopper in choose_shoppers(company) {
        let cents = 500 + u32::try_from(company.rng.below(9_000)).unwrap();
        let tea = company.rng.choose(&TEAS);
        let order = json!({"order_id": format!("{shopper}-{week}"), "total": f64::from(cents) / 100.0, "tea": tea});
        orders.push(company.event(shopper, "Order Completed", &order));
        imported.push(pb::Event { historical: true, ..company.event(shopper, "Order Completed", &order) });
        // The export has both events, but they count as revenue once.
        company.ledger.orders += 2;
        company.ledger.order_total += 2 * cents;
        if company.rng.once_in(4) {
            refunds.push(company.event(shopper, "Order Refunded", &order));
        } else if reminders.iter().any(|reminder| reminder.customer == shopper) {
            company.ledger.reminded_revenue += cents;
        }
    }
    // The shop's queue delivers each order twice.
    company.ingest(orders.clone()).await;
    company.ingest(orders).await;
    company.ingest(imported).await;
    company.advance_hours(24).await;
    company.ingest(refunds).await;
}

/// The carrier's webhook reports Ada's parcel, and she logs in to read about it.
pub(crate) async fn announce_a_parcel_on_every_channel(company: &mut Company) {
    let parcel = r#"{"customer": "ada", "parcel": "parcel-1"}"#;
    company.visit("/in/carrier", &["--oauth2-bearer", &company.shop_key, "--json", parcel]).await;
    let code =
        json!({"customer_id": "ada", "template": "login-code", "idempotency_key": "1", "properties": {"code": "4711"}});
    assert_eq!(company.call("MessageService/Send", code.clone()).await["duplicate"], false);
    let repeated = company.call("MessageService/Send", code).await;
    assert_eq!((&repeated["duplicate"], &repeated["warnings"]), (&json!(true), &Value::Null));
    company.advance_hours(1).await;
    let sent = company.call("MessageService/Get", json!({"customer_id": "ada", "message_id": repeated["message_id"]}));
    assert_eq!(sent.await["state"], "accepted");

    let key = inbox_key(company).await;
    let message = company.call("InboxService/List", json!({"inbox_key": key})).await["messages"][0].take();
    company.call("InboxService/Update", json!({"inbox_key": key, "seen": [message["id"]]})).await;
    company.providers.record_inbox_message("ada", &message);
    assert!(company.visit("/inbox/preferences", &["--oauth2-bearer", text(&key)]).await.contains("subscribed"));
}

/// Two shoppers wait for a tea. The warehouse announces it, and then tries too late to take that back.
pub(crate) async fn restock_a_tea(company: &mut Company) {
    for (shopper, name, tea) in
        [("ada", "Tea Wished", "sencha"), ("ben", "Tea Sold Out", "sencha"), ("eva", "Tea Wished", "assam")]
    {
        company.track(shopper, name, json!({"tea": tea})).await;
    }
    let event = json!({"message_id": "sencha-is-back", "type": "EVENT_TYPE_TRACK", "name": "Tea Restocked"});
    let started = company.call("FanOutService/Start", json!({"list": "waiting:sencha", "event": event})).await;
    let state = async |method: &str| company.call(method, json!({"id": started["id"]})).await["state"].take();
    eventually("all are told", async || (state("FanOutService/Get").await == "done").then_some(())).await;
    assert_eq!(state("FanOutService/Cancel").await, "done");
    company.advance_hours(1).await;
    assert_eq!(company.providers.deliveries_of("back-in-stock").len(), 2);
}

pub(crate) async fn inbox_key(company: &Company) -> Value {
    company.call("InboxService/CreateKey", json!({"customer_id": "ada", "preferences": true})).await["inbox_key"].take()
}

fn choose_shoppers(company: &mut Company) -> Vec<&'static str> {
    SHOPPERS.into_iter().filter(|_| company.rng.once_in(2)).collect()
}
