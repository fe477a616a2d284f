//! A policy never loses the segments that it depends on.

use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::{CampaignFixture, journey, message, note};

fn policy(rule: &str) -> String {
    format!("{{kind: Policy, id: calm, applies_to: all, checks: [{{suppress_while: {{when: {rule}, action: drop}}}}]}}")
}

async fn users(shop: &CampaignFixture, name: &str) -> Vec<String> {
    let request = pb::ListDefinitionsRequest { uses: name.to_owned(), ..Default::default() };
    let listed = shop.node.connection().definitions().list(request).await.unwrap().into_inner();
    listed.definitions.into_iter().map(|user| user.id).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn deletion_and_used_by_agree() {
    let shop = CampaignFixture::start().await;
    shop.apply(
        "{kind: Segment, id: minors, rule: customer.traits.age < 18}\n---\n{kind: Template, id: footer, text: Bye}",
    )
    .await;
    for (kind, id, user, is_used) in [
        ("Segment", "minors", policy("{segment: minors}"), true),
        ("Segment", "minors", policy("\"'minors' in customer.segments\""), true),
        ("Segment", "minors", policy("\"customer.segments.exists(id, id in ['minors'])\""), true),
        ("Segment", "minors", policy("\"['minors'].exists(id, id in customer.segments)\""), true),
        ("Segment", "minors", policy("\"customer.traits.group == 'minors' && size(customer.segments) > 0\""), false),
        ("Purpose", "ads", policy("\"customer.consents.ads == 'denied'\""), true),
        ("Template", "footer", note("{% render 'footer' %}"), true),
        ("Template", "footer", note("We render 'footer'"), false),
    ] {
        shop.apply(&user).await;
        assert_eq!(users(&shop, &format!("{kind}/{id}")).await.len(), usize::from(is_used), "{user}");
        let deleted = shop.caller.try_run(&format!("delete {kind} {id} --dry-run")).await;
        assert_eq!(deleted.is_err_and(|error| error.contains("STILL_REFERENCED")), is_used, "{user}");
    }
}

const POINTS: &str = "{kind: Score, id: anger, signals: [{when: {did: {event: Complained}}, points: 90}]}";
const UNFITTED: &str =
    "{kind: Score, id: anger, predicts: {event: Left, within: 30d}, signals: [{history: Complained}]}";

async fn shop_with(score: &str) -> CampaignFixture {
    let shop = CampaignFixture::start().await;
    for id in ["ada", "bob", "cy"] {
        shop.join(id, json!({})).await;
    }
    shop.caller.run("event send ada Complained").await;
    let segment = "{kind: Segment, id: angry, rule: {any: [{score: {id: anger, at_least: 50}}, {did: {event: Sued}}]}}";
    shop.apply(&[score, segment, &policy("\"'angry' in customer.segments\"")].join("\n---\n")).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_uses_the_previous_membership_until_a_score_is_fitted() {
    let mut shop = shop_with(POINTS).await;
    shop.sent_by("02T09:01").await;
    assert!(message(&shop.apply(UNFITTED).await, "unfitted_score").contains("keeps its previous members"));
    shop.crash().await;
    shop.caller.run("event send cy Sued").await;
    shop.apply(&journey("sale", "entry: {schedule: {at: now}}")).await;
    assert_eq!(shop.sent_by("02T10:00").await, ["bob Old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_previous_membership_it_defers() {
    let shop = shop_with(UNFITTED).await;
    let receipt =
        journey("receipt", "entry: {event: Paid}").replace("marketing, topic: news, purpose: ads", "transactional");
    shop.apply(&format!("{receipt}\n---\n{}", journey("sale", "entry: {schedule: {at: now}}"))).await;
    shop.caller.run("event send ada Paid").await;
    assert_eq!(shop.sent_by("02T10:00").await, ["ada Old"]);
    let health = shop.caller.try_run("cluster health").await.unwrap_or_else(|output| output);
    assert!(health.contains("policy `calm` defers its messages"), "{health}");
    // No score can make Bob a member.
    shop.apply("{kind: Segment, id: angry, rule: {all: [{score: {id: anger, at_least: 50}}, customer.id != 'bob']}}")
        .await;
    assert_eq!(shop.sent_by("02T10:30").await, ["ada Old", "bob Old"]);
    shop.apply(POINTS).await;
    assert_eq!(shop.sent_by("02T11:00").await, ["ada Old", "bob Old", "cy Old"]);
}
