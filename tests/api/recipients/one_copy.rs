//! A broadcast reaches a shared address once, in the situations that the model-based test lacks.

use std::collections::BTreeMap;

use baton_local_cluster::LocalClusterConfig;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::waiting::{eventually, now};

use super::fixture::{RecipientFixture, consent, event, traits};

const HOUSEHOLDS: usize = 12;

/// The text of each message is its step, its customer, and what it needs.
const TEMPLATES: &str = "---
{kind: Template, id: first, subject: News, vars: {code: {pool: spring}}, text: 'first {{ customer.id }} {{ vars.code }}'}
---
{kind: Template, id: second, subject: News, text: 'second {{ customer.id }} .'}
---
{kind: Template, id: greeting, subject: News, text: 'greeting {{ customer.id }} {{ customer.name }}'}
---
{kind: Template, id: memo, subject: News, text: memo}
---
{kind: Template, id: gift, subject: News, vars: {code: {pool: spring}},
  text: 'gift {{ customer.id }} {{ customer.name }} {{ vars.code }}'}
";

const TWO_STEPS: &str = "{id: first, message: {channel: email, template: first}}, {id: wait, wait_for: {event: Go}},
    {id: second, message: {channel: email, template: second}}";

fn broadcast(id: &str, steps: &str) -> String {
    format!(
        "{{kind: Journey, id: {id}, category: marketing, topic: offers, purpose: ads, entry: {{schedule: {{at: now}}}},
          steps: [{steps}]}}"
    )
}

impl RecipientFixture {
    async fn join_with(&self, id: &str, stated: Value) {
        self.ingest([traits(id, &stated), consent(id, "granted")]).await;
    }

    /// Waits until so many messages of a journey have been refused as further copies, and the others have ended too.
    async fn until_refused(&self, journey: &str, further_copies: usize) -> Vec<Value> {
        let has_ended = async || {
            let mut listed = self.call("Message/List", &json!({"journey": journey})).await;
            let messages = std::mem::take(listed["messages"].as_array_mut()?);
            let refused = messages.iter().filter(|message| message["reason"] == "shared_address").count();
            let is_final = |message: &Value| ["accepted", "failed", "unknown"].iter().any(|it| message["state"] == *it);
            (refused == further_copies && messages.iter().all(is_final)).then_some(messages)
        };
        eventually("the further copies are refused", has_ended).await
    }

    async fn with_templates() -> Self {
        let shop = Self::start("").await;
        shop.call("Code/Upload", &json!({"pool": "spring", "codes": ["A", "B", "C", "D"]})).await;
        shop.operator.apply(TEMPLATES).await;
        shop
    }

    async fn until_read(&self, step: &str, count: usize) -> BTreeMap<String, String> {
        eventually(step, async || Some(self.readers(step)).filter(|readers| readers.len() == count)).await
    }

    /// The customer whose message of a step each address has got.
    fn readers(&self, step: &str) -> BTreeMap<String, String> {
        let mut readers = BTreeMap::new();
        for message in self.received_so_far(step) {
            let customer = message.text.split(' ').nth(1).unwrap().to_owned();
            assert_eq!(readers.insert(message.to.to_lowercase(), customer), None, "{message:?}");
        }
        readers
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_customer_gets_the_code_and_the_later_steps_on_three_nodes_through_a_crash() {
    let config = LocalClusterConfig::new(tests::binary::baton(), 3);
    let mut shop = RecipientFixture::with_config(config, "", "").await;
    shop.operator.until_settled().await;
    let codes: Vec<_> = (0..HOUSEHOLDS).map(|number| format!("CODE-{number}")).collect();
    shop.call("Code/Upload", &json!({"pool": "spring", "codes": codes})).await;
    let members = |home: usize| ["ada", "ben", "cleo"].map(|name| format!("{name}-{home}"));
    for home in 0..HOUSEHOLDS {
        for (id, domain) in members(home).iter().zip(["example.org", "Example.org", "EXAMPLE.ORG"]) {
            shop.join_with(id, json!({"email": format!("home-{home}@{domain}")})).await;
        }
    }
    shop.operator.apply(&[TEMPLATES, &broadcast("sale", TWO_STEPS)].join("---\n")).await;
    shop.until_read("first", HOUSEHOLDS).await;
    shop.until_refused("sale", 2 * HOUSEHOLDS).await;

    shop.crash().await;
    shop.ingest((0..HOUSEHOLDS).flat_map(members).map(|id| event(&id, "Go", &json!({}))).collect::<Vec<_>>()).await;
    assert_eq!(shop.until_read("second", HOUSEHOLDS).await, shop.readers("first"));
    shop.until_refused("sale", 4 * HOUSEHOLDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_gets_one_copy_however_it_is_spelt() {
    let shop = RecipientFixture::with_templates().await;
    for (id, stated) in [
        ("ada", json!({"phone": "+49 151 12345678", "email": "ada@bücher.example"})),
        ("ben", json!({"phone": "0151 12345678", "country": "DE", "email": "ada@xn--bcher-kva.example"})),
        // These addresses have the same fingerprints, but are different.
        ("cleo", json!({"phone": "+49 171 12345678", "email": "ada@müller.example"})),
        ("dan", json!({"phone": "+5491123456789"})),
        ("eve", json!({"phone": "+541123456789"})),
    ] {
        shop.join_with(id, stated).await;
    }
    shop.operator.apply(&broadcast("by-sms", "{id: send, message: {channel: sms, template: second}}")).await;
    shop.until_refused("by-sms", 2).await;
    shop.until_read("second", 3).await;

    // The next broadcast knows of an address that has become shared since.
    for id in ["dan", "eve"] {
        shop.join_with(id, json!({"email": "home@example.org"})).await;
    }
    shop.operator.apply(&broadcast("by-email", "{id: send, message: {channel: email, template: first}}")).await;
    shop.until_refused("by-email", 2).await;
    shop.until_read("first", 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_cannot_be_rendered_leaves_the_broadcast_to_another_customer() {
    let shop = RecipientFixture::with_templates().await;
    for id in ["ada", "ben", "cleo", "dan"] {
        shop.join_with(id, json!({"email": "home@example.org"})).await;
    }
    shop.join_with("eve", json!({"email": "home@example.org", "name": "Eve"})).await;
    for template in ["greeting", "gift"] {
        let step = format!("{{id: send, message: {{channel: email, template: {template}}}}}");
        shop.operator.apply(&broadcast(template, &step)).await;
        assert_eq!(shop.until_read(template, 1).await["home@example.org"], "eve");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_joins_later_takes_no_step_from_the_first_and_the_check_knows_of_claims() {
    let shop = RecipientFixture::with_templates().await;
    let join = async |id| shop.join_with(id, json!({"email": "home@example.org"})).await;
    let publish = async |name: &str| {
        let sale = broadcast("sale", TWO_STEPS).replace("id: sale,", &format!("id: sale, name: {name},"));
        shop.operator.apply(&sale).await;
    };
    join("cleo").await;
    publish("Sale").await;
    shop.until_read("first", 1).await;
    // The address was not shared when Cleo got her copy, so the next customer gets one too.
    join("ben").await;
    publish("Spring sale").await;
    eventually("the second copy", async || (shop.received_so_far("first").len() == 2).then_some(())).await;
    shop.ingest([event("cleo", "Go", &json!({}))]).await;
    assert_eq!(shop.until_read("second", 1).await["home@example.org"], "cleo");

    join("ada").await;
    let later = broadcast("sale", TWO_STEPS).replace("at: now", "at: '2099-01-01T09:00:00Z'");
    let request = json!({"journey": "sale", "step": "first", "files": [{"name": "sale.yaml", "text": later}]});
    let audience = shop.call("Journey/GetAudience", &request).await;
    assert_eq!(audience["not_sent"][0]["name"], "shared_address", "{audience}");
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_message_to_someone_else_nor_one_that_a_restore_leaves_unknown_replaces_the_claim() {
    let directory = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_templates().await;
    for id in ["ada", "ben"] {
        shop.join_with(id, json!({"email": "home@example.org", "name": id})).await;
    }
    let steps = "{id: boss, message: {channel: email, template: memo, to: \"'boss@example.org'\"}},
        {id: own, message: {channel: email, template: greeting}}";
    shop.operator
        .apply(&broadcast("notice", steps).replace("marketing, topic: offers, purpose: ads", "service, topic: offers"))
        .await;
    shop.until_refused("notice", 1).await;

    shop.operator.apply(&broadcast("sale", &format!("{{id: ready, wait_for: {{event: Ready}}}}, {TWO_STEPS}"))).await;
    for id in ["ada", "ben"] {
        let has_entered = async || shop.customer(id).await?.enrolments.into_iter().find(|it| it.journey == "sale");
        eventually("the broadcast begins", has_entered).await;
    }
    shop.operator.run(&format!("backup {}", directory.path().display())).await;
    let timestamp = now().to_string();
    shop.replace(2).await;
    shop.operator.run(&format!("restore {}", directory.path().display())).await;
    let lost = |id| pb::Event { timestamp: timestamp.clone(), ..event(id, "Ready", &json!({})) };
    shop.ingest(["ada", "ben"].map(lost)).await;
    shop.operator.release().await;
    let first = shop.until_refused("sale", 0).await;
    assert!(first.iter().all(|message| message["state"] == "unknown"), "{first:?}");
    shop.ingest(["ada", "ben"].map(|id| event(id, "Go", &json!({})))).await;
    shop.until_read("second", 1).await;
    shop.until_refused("sale", 1).await;
}
