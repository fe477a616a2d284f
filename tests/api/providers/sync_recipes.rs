//! The requests that syncs make to `HubSpot` and to webhooks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::fake_http::{FakeHttpServer, RecordedRequest};
use tests::page;

use super::account::{body, parse_response};
use super::fixture::ProviderFixture;
use super::syncs::{consent, documents, fans, set, status};
use crate::harness::eventually;

/// Responds like `HubSpot`'s contacts API: one invalid contact fails its whole batch.
fn hubspot(contacts: &mut BTreeMap<String, Value>, received: &RecordedRequest) -> Value {
    let error = |status, message| json!({"status": status, "body": {"status": "error", "message": message}});
    let done =
        |body| json!({"status": 200, "headers": {"content-type": "application/json;charset=utf-8"}, "body": body});
    if received.headers["authorization"] != "Bearer pat-secret" {
        return error(401, "Authentication credentials not found.");
    }
    let sent = body(received);
    if let Some(id) = received.line.strip_prefix("PATCH /crm/objects/2026-09/contacts/") {
        if id.starts_with("typo") {
            return error(400, "INVALID_EMAIL");
        }
        let contact = id
            .strip_suffix("?idProperty=email")
            .and_then(|id| contacts.get_mut(&primary_address(&id.replace("%40", "@"))));
        let Some(Value::Object(contact)) = contact else { return error(404, "resource not found") };
        contact.extend(sent["properties"].as_object().unwrap().clone());
        return done(json!({"id": "512"}));
    }
    let inputs = sent["inputs"].as_array().unwrap();
    assert!(received.line == "POST /crm/objects/2026-09/contacts/batch/upsert" && inputs.len() <= 100);
    if inputs.iter().any(|input| input["idProperty"] != "email" || input["id"] == "typo@example.con") {
        return error(400, "Property values were not valid: INVALID_EMAIL typo@example.con");
    }
    if inputs.iter().any(|input| input["properties"]["teas"] == "coffee") {
        return error(400, "Property values were not valid: INVALID_OPTION");
    }
    contacts.extend(
        inputs.iter().map(|input| (primary_address(input["id"].as_str().unwrap()), input["properties"].clone())),
    );
    done(json!({"status": "COMPLETE", "results": inputs}))
}

#[tokio::test(flavor = "multi_thread")]
async fn hubspot_gets_every_contact_that_it_does_not_refuse() {
    let contacts = Arc::new(Mutex::new(BTreeMap::new()));
    let throttled = Mutex::new(Some(json!({"status": 429, "headers": {"retry-after": "1"}})));
    let shared = Arc::clone(&contacts);
    let server = FakeHttpServer::start(move |received| {
        parse_response(
            &throttled.lock().unwrap().take().unwrap_or_else(|| hubspot(&mut shared.lock().unwrap(), &received)),
        )
    })
    .await;
    let provider = format!(
        "providers.crm = {{type = 'http', recipe = 'hubspot', token = 'pat-secret', endpoint = '{}'}}",
        server.origin()
    );
    let fixture = ProviderFixture::start(1, &[], &provider).await;
    fixture.ingest(fans(&(0..230).map(|number| format!("c{number}")).collect::<Vec<_>>().join(" "))).await;
    fixture.ingest(vec![set("c7", &json!({"email": "typo@example.con"}))]).await;
    fixture
        .operator
        .apply(&documents("to: crm, list: is_fan, fields: {email: customer.traits.email, cups: customer.traits.cups}"))
        .await;
    let synced =
        status(&fixture, json!({"state": "synced", "size": 229, "refused": 1, "error": "INVALID_EMAIL"})).await;
    assert!(!synced.to_string().contains("typo@"), "{synced}");

    contacts.lock().unwrap().remove("c3@example.org");
    fixture.ingest(vec![set("c1", &json!({"cups": 2}))]).await;
    fixture.ingest(["c2", "c3", "c7"].map(|it| consent(it, "denied")).to_vec()).await;
    status(&fixture, json!({"state": "synced", "size": 227, "refused": 0})).await;
    let contact = |name| contacts.lock().unwrap().get(&format!("{name}@example.org")).cloned();
    assert_eq!(contact("c1"), Some(json!({"email": "c1@example.org", "cups": "2", "is_fan": "true"})));
    assert_eq!([contact("c2"), contact("c3")], [Some(json!({"email": "c2@example.org", "is_fan": "false"})), None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_get_the_body_that_the_guide_shows() {
    let guide = page::read("docs/guides/syncs.md");
    let blocks = page::blocks(page::section(&guide, "Your own service"));
    let added: Value = blocks.iter().find(|(language, _)| *language == "json").unwrap().1.parse().unwrap();
    let removed = json!({"list": "fans", "action": "remove", "members": [{"key": "ada", "fields": {}}]});
    let requests = Arc::new(Mutex::new(Vec::new()));
    let shared = Arc::clone(&requests);
    let server = FakeHttpServer::start(move |received| {
        shared.lock().unwrap().push(body(&received));
        parse_response(&json!({"status": 200}))
    })
    .await;
    let url = server.origin();
    let providers = format!(
        "providers.plain = {{type = 'http', recipe = 'list-webhook', url = '{url}', token = 'secret'}}\n\
         providers.signed = {{type = 'webhook', url = '{url}', secret = 'whsec_{}'}}",
        "c2Vj".repeat(8)
    );
    let fixture = ProviderFixture::start(1, &[], &providers).await;
    fixture.ingest(vec![set("ada", &json!({"fan": true, "plan": "pro"}))]).await;
    let gets = async |body: Value| {
        eventually(&body.to_string(), async || requests.lock().unwrap().contains(&body).then_some(())).await;
    };
    let sync = documents("to: plain, key: id, fields: {id: customer.id, plan: customer.traits.plan}")
        .replace("purpose: ads", "ignore_consent: true");
    fixture.operator.apply(&sync).await;
    gets(added.clone()).await;
    fixture.operator.apply(&sync.replace("to: plain", "to: signed")).await;
    gets(removed).await;
    let signed = json!({"type": "list.change", "data": added});
    eventually("the former list is gone", async || {
        super::syncs::lists(&fixture).await.filter(|lists| lists.len() == 1)
    })
    .await;
    eventually("the addition is last", async || (requests.lock().unwrap().last() == Some(&signed)).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_member_does_not_block_other_removals() {
    let list = Arc::new(Mutex::new(BTreeSet::new()));
    let shared = Arc::clone(&list);
    let server = FakeHttpServer::start(move |received| {
        let sent = body(&received);
        let mut list = shared.lock().unwrap();
        let keys: Vec<_> =
            sent["members"].as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap().to_owned()).collect();
        let fault = [("a", 500), ("c", 404), ("e", 422)].into_iter().find(|(key, _)| keys.iter().any(|it| it == key));
        match fault {
            _ if sent["action"] == "add" => list.extend(keys),
            Some((_, status)) => return parse_response(&json!({"status": status})),
            None => list.retain(|key| !keys.contains(key)),
        }
        parse_response(&json!({"status": 200}))
    })
    .await;
    let provider = format!(
        "providers.own = {{type = 'http', recipe = 'list-webhook', url = '{}', token = 'secret'}}",
        server.origin()
    );
    let fixture = ProviderFixture::start(1, &[], &provider).await;
    fixture.operator.apply(&documents("to: own, fields: {id: customer.id}")).await;
    fixture.operator.run("suppression add barred@example.org").await;
    fixture.ingest(fans("a b c d e f barred")).await;
    status(&fixture, json!({"size": 6})).await;
    fixture.ingest(["a", "b", "c", "d", "e", "f"].map(|it| consent(it, "denied")).to_vec()).await;
    status(&fixture, json!({"state": "failing", "size": 0, "pending": 2, "refused": 1})).await;
    fixture.ingest(fans("g")).await;
    eventually("the others follow", async || list.lock().unwrap().iter().eq(["a", "c", "e", "g"]).then_some(())).await;
}

/// A contact also has its address at `work.example`.
fn primary_address(address: &str) -> String {
    address.replace("work.example", "example.org")
}

#[tokio::test(flavor = "multi_thread")]
async fn hubspot_keeps_its_quota_and_a_contact_with_two_addresses() {
    let contacts = Arc::new(Mutex::new(BTreeMap::new()));
    let shared = Arc::clone(&contacts);
    let server =
        FakeHttpServer::start(move |received| parse_response(&hubspot(&mut shared.lock().unwrap(), &received))).await;
    let provider = format!(
        "providers.crm = {{type = 'http', recipe = 'hubspot', token = 'pat-secret', endpoint = '{}'}}",
        server.origin()
    );
    let fixture = ProviderFixture::start(1, &[], &provider).await;
    fixture.ingest(fans(&(0..50).map(|number| format!("c{number}")).collect::<Vec<_>>().join(" "))).await;
    let sync =
        |teas| documents(&format!("to: crm, list: is_fan, fields: {{email: customer.traits.email, teas: {teas}}}"));
    fixture.operator.apply(&sync("\"'coffee'\"")).await;
    status(&fixture, json!({"state": "failing", "error": "backing off", "refused": 10})).await;
    let refused = fixture.operator.run("sync refused fans --limit 3").await;
    assert!(refused.matches("INVALID_OPTION").count() == 3 && refused.contains("@example.org"), "{refused}");
    let all = fixture.operator.run("sync refused fans --limit 0").await;
    assert!(all.matches("INVALID_OPTION").count() >= 10, "{all}");

    fixture
        .ingest(vec![set("c1", &json!({"teas": ["green", "black"]})), set("c3", &json!({"email": "c2@work.example"}))])
        .await;
    fixture.operator.apply(&sync("customer.traits.teas")).await;
    status(&fixture, json!({"state": "synced", "size": 50, "refused": 0})).await;
    let property =
        |name: &str, property: &str| contacts.lock().unwrap()[&format!("{name}@example.org")][property].clone();
    assert_eq!([property("c1", "teas"), property("c2", "teas")], [json!("green;black"), Value::Null]);
    fixture.ingest(vec![set("c1", &json!({"teas": null}))]).await;
    eventually("the property is cleared", async || (property("c1", "teas") == "").then_some(())).await;

    fixture.ingest(vec![set("c2", &json!({"email": "c2@example.org"}))]).await;
    fixture.operator.run("customer merge c3 c2 --reason same").await;
    status(&fixture, json!({"state": "synced", "size": 49})).await;
    eventually("the contact is still a member", async || (property("c2", "is_fan") == "true").then_some(())).await;
}
