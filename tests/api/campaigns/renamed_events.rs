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
    // Cy orders before the alias exists.
    for id in ["ada", "cy"] {
        shop.caller.run(&format!("event send {id} Cart")).await;
    }
    let warnings = shop.apply(&documents("Placed")).await;
    assert!(message(&warnings, "event_renamed").contains(ALIAS), "{warnings:?}");
    shop.caller.run("event send bob Cart").await;
    accepted(shop.node.connection(), vec![track("cy", "order-1", "Placed", &json!({}))]).await;

    shop.apply(ALIAS).await;
    for id in ["ada", "bob"] {
        shop.caller.run(&format!("event send {id} Placed")).await;
    }
    let retried = shop.caller.run("event send cy Placed --message-id order-1").await;
    assert!(retried.contains("duplicate"), "{retried}");
    assert_eq!(shop.sent_by("02T15:00").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rules_of_every_version_count_both_names_after_a_late_alias() {
    let mut shop = CampaignFixture::start().await;
    let discount = |order: &str| {
        format!(
            "{{kind: Journey, id: discount, category: service, entry: {{event: Cart}}, steps: [
               {{id: wait, delay: {{for: 4h}}}},
               {{id: check, branch: {{cases: [{{when: {{did: {{event: {order}}}}}, then: done}}], else: send}}}},
               {{id: send, message: {{channel: email, template: {{subject: S, text: Discount}}}}}},
               {{id: done, exit: completed}}]}}"
        )
    };
    // Each customer enters under one version. They order before the alias, after it, or never.
    let send = async |shop: &CampaignFixture, id: &str, event: &str| {
        accepted(shop.node.connection(), vec![track(id, event, event, &json!({}))]).await;
    };
    let versions = [("old", discount("Completed")), ("new", discount("Placed")), ("alias", ALIAS.to_owned())];
    for (version, documents) in &versions {
        if *version == "alias" {
            for version in ["old", "new", "alias"] {
                send(&shop, &format!("{version}-before"), "Placed").await;
            }
        }
        shop.apply(documents).await;
        for id in ["before", "after", "never"].map(|when| format!("{version}-{when}")) {
            shop.join(&id, json!({})).await;
            send(&shop, &id, "Cart").await;
        }
    }
    shop.crash().await;
    for (version, _) in &versions {
        send(&shop, &format!("{version}-after"), "Placed").await;
    }
    assert_eq!(shop.sent_by("02T15:00").await, ["alias-never Discount", "new-never Discount", "old-never Discount"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_alias_applies_an_event_only_where_it_was_missed() {
    let shop = shop().await;
    let others =
        "{kind: Journey, id: winback, category: service, entry: {event: Completed}, exit: [{event: Completed}],
      steps: [{id: wait, delay: {for: 4h}}, {id: send, message: {channel: email, template: {subject: S, text: Back}}}]}
---
{kind: Journey, id: promo, category: service, entry: {event: Visit}, goal: {event: Completed, within: 7d},
  steps: [{id: done, exit: completed}]}";
    shop.apply(others).await;
    shop.apply(&documents("Placed")).await;
    for event in ["ada Cart", "ada Completed", "bob Visit", "bob Placed"] {
        shop.caller.run(&format!("event send {event}")).await;
    }
    shop.apply(ALIAS).await;
    assert_eq!(shop.sent_by("02T15:00").await, ["ada Back"]);
    let timeline = shop.caller.run("customer timeline bob").await;
    assert_eq!(timeline.matches("reached the goal of promo").count(), 1, "{timeline}");
}
