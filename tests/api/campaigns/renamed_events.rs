//! An alias keeps history and running enrolments working when an event is renamed.

use serde_json::json;
use tests::events::track;

use super::{CampaignFixture, message};
use crate::harness::accepted;

const ALIAS: &str = "{kind: EventAliases, id: default, aliases: {Placed: {was: Completed}}}";

/// A cart reminder that an order ends, and thanks for a second order.
fn documents(order: &str) -> String {
    format!(
        "{{kind: Journey, id: cart, category: service, entry: {{event: Cart}}, exit: [{{event: {order}}}], steps: [
           {{id: wait, delay: {{for: 4h}}}}, {{id: send, message: {{channel: email, template: {{subject: S, text: Cart}}}}}}]}}
---
{{kind: Journey, id: again, category: service, entry: {{event: {order}}}, audience: {{did: {{event: {order}, times: {{at_least: 2}}}}}},
  steps: [{{id: send, message: {{channel: email, template: {{subject: S, text: Again}}}}}}]}}"
    )
}

async fn shop() -> CampaignFixture {
    let shop = CampaignFixture::start().await;
    shop.apply(&documents("Completed")).await;
    for id in ["ada", "bob", "cy"] {
        shop.join(id, json!({})).await;
    }
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn history_and_pinned_enrolments_see_the_new_name() {
    let mut shop = shop().await;
    for event in ["ada Cart", "bob Cart", "cy Completed"] {
        shop.caller.run(&format!("event send {event}")).await;
    }
    let warnings = shop.apply(&format!("{}\n---\n{ALIAS}", documents("Placed"))).await;
    assert_eq!(message(&warnings, "event_renamed"), "");
    shop.crash().await;
    for event in ["ada Placed", "cy Placed"] {
        shop.caller.run(&format!("event send {event}")).await;
    }
    assert_eq!(shop.sent_by("02T15:00").await, ["bob Cart", "cy Again"]);
    assert!(shop.refusal(&ALIAS.replace("Completed", "Consent Changed")).await.contains("cannot be renamed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_offers_the_alias_which_still_helps_when_it_comes_later() {
    let shop = shop().await;
    shop.caller.run("event send ada Cart").await;
    let warnings = shop.apply(&documents("Placed")).await;
    assert!(message(&warnings, "event_renamed").contains(ALIAS), "{warnings:?}");
    shop.caller.run("event send bob Cart").await;
    accepted(shop.node.connection(), vec![track("cy", "order-1", "Placed", &json!({}))]).await;

    let warnings = shop.apply(ALIAS).await;
    assert!(message(&warnings, "event_renamed").contains("already arrived as `Placed`"), "{warnings:?}");
    for id in ["ada", "bob"] {
        shop.caller.run(&format!("event send {id} Placed")).await;
    }
    let retried = shop.caller.run("event send cy Placed --message-id order-1").await;
    assert!(retried.contains("duplicate"), "{retried}");
    assert_eq!(shop.sent_by("02T15:00").await, [""; 0]);
}
