//! One event for all members of a list or a group.

use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::waiting::{eventually, now};

use super::fixture::{RecipientFixture, event, recipients, traits};

const DOCUMENTS: &str = "---
{kind: Journey, id: wait, category: service, entry: {event: Asked},
 steps: [{id: join, list: {add: waiting, key: context.sku}}]}
---
{kind: Journey, id: count, category: service, entry: {event: Counted}, steps: [{id: done, exit: completed}]}";

fn request(list: &str, name: &str, mark: &str) -> Value {
    let event = json!({"message_id": mark, "type": "EVENT_TYPE_TRACK", "name": name, "properties": {"mark": mark}});
    json!({"list": list, "event": event})
}

/// Starts a fan-out, and returns its final status.
async fn run(shop: &RecipientFixture, request: &Value) -> Value {
    let ended = async || Some(shop.call("FanOut/Start", request).await).filter(|status| status["state"] != "running");
    eventually("the fan-out ends", ended).await
}

fn group(customer: &str, id: &str, values: &Value) -> pb::Event {
    let properties_json = json!({"group_id": id}).to_string();
    pb::Event { r#type: pb::EventType::Group.into(), properties_json, ..traits(customer, values) }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_current_members_of_a_list_get_its_event() {
    let shop = RecipientFixture::start(DOCUMENTS).await;
    for (customer, sku) in [("ada", "tea"), ("left", "tea"), ("erased", "tea"), ("ben", "teapot")] {
        shop.join(customer).await;
        shop.ingest([event(customer, "Asked", &json!({"sku": sku}))]).await;
    }
    assert_eq!(shop.ingest([event("ben", "Asked", &json!({}))]).await, ["not_sent"], "the step has no key");
    shop.ingest([traits("left", &json!({"lists": []}))]).await;
    shop.operator.run("customer erase erased --reason asked").await;
    let status = run(&shop, &request("waiting:tea", "receipt-email", "back")).await;
    assert_eq!((&status["members"], &status["warnings"]), (&json!(1), &Value::Null));
    assert_eq!(recipients(&shop.received("ada", "back").await), ["ada@example.org"]);

    for (list, reason) in [("waiting:tea", "id_reused"), ("wating:tea", "no_members")] {
        assert_eq!(run(&shop, &request(list, "Other", "back")).await["warnings"][0]["warning"]["reason"], reason);
    }
    for (field, value) in [("traits", json!({"email": "all@example.org"})), ("context", json!({"locale": "ja"}))] {
        let mut personal = request("waiting:tea", "receipt-email", field);
        personal["event"][field] = value;
        assert_eq!(shop.operator.post("/baton.v1.FanOutService/Start", &personal.to_string()).await.status, 400);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_event_changes_only_the_traits_that_it_names() {
    let shop = RecipientFixture::start("").await;
    let earlier =
        |hours, event| pb::Event { timestamp: (now() - SignedDuration::from_hours(hours)).to_string(), ..event };
    let trial = json!({"plan": "trial", "ends": "soon", "seats": 1});
    shop.ingest([
        earlier(2, group("ada", "acme", &trial)),
        earlier(2, group("ben", "acme", &trial)),
        group("ben", "other", &json!({"seats": 9, "plan": null})),
        pb::Event { message_id: "unsigned:1".to_owned(), historical: true, ..group("ada", "other", &trial) },
        pb::Event { message_id: "unsigned:1".to_owned(), historical: true, ..group("stranger", "acme", &trial) },
    ])
    .await;
    let upgrade = json!({"message_id": "upgrade", "type": "EVENT_TYPE_GROUP", "traits": {"plan": "pro", "ends": null}});
    assert_eq!(run(&shop, &json!({"group_id": "acme", "event": upgrade})).await["members"], 1);
    shop.ingest([earlier(1, group("ada", "acme", &json!({"plan": "trial", "ends": "later", "seats": 5})))]).await;
    for (customer, expected) in
        [("ada", json!({"id": "acme", "plan": "pro", "seats": 5})), ("ben", json!({"id": "other", "seats": 9}))]
    {
        assert_eq!(shop.call("Customer/Get", &json!({"customer_id": customer})).await["traits"]["group"], expected);
    }
    let whole = |seats| traits("ada", &json!({"group": {"id": "acme", "plan": "trial", "seats": seats}}));
    shop.ingest([earlier(1, whole(7)), earlier(3, group("ada", "acme", &json!({"owner": "al"})))]).await;
    let expected = json!({"id": "acme", "plan": "pro", "seats": 7});
    assert_eq!(shop.call("Customer/Get", &json!({"customer_id": "ada"})).await["traits"]["group"], expected);
    shop.ingest([earlier(1, traits("ada", &json!({"group": null})))]).await;
    assert!(shop.call("Customer/ListMembers", &json!({"group_id": "acme"})).await["members"].is_null());
    let without_id = pb::Event { properties_json: String::new(), ..group("ben", "", &trial) };
    assert_eq!(shop.ingest([without_id]).await, ["near_special_event"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fan_out_survives_a_crash_merges_and_a_split_and_can_be_cancelled() {
    const MEMBERS: u32 = 1_500;
    let mut shop = RecipientFixture::start(DOCUMENTS).await;
    shop.ingest(
        (0..MEMBERS).map(|number| traits(&format!("c{number}"), &json!({"lists": ["all"]}))).collect::<Vec<_>>(),
    )
    .await;
    // A large event makes the pages small, so that the crash comes between two of them.
    let mut first = request("all", "Counted", "first");
    first["event"]["properties"]["text"] = "x".repeat(30_000).into();
    let running = async |count: usize| {
        let listed = shop.call("FanOut/List", &json!({})).await["fan_outs"].take();
        listed.get(count - 1).map(|status| status["id"].clone())
    };
    // `Start` waits for the result, so it is abandoned once its fan-out is stored.
    let mut id = Value::Null;
    for (count, request) in [(1, &first), (2, &request("all", "Counted", "second"))] {
        id = tokio::select! {
            mut status = shop.call("FanOut/Start", request) => status["id"].take(),
            id = eventually("it is stored", async || running(count).await) => id,
        };
    }
    assert_eq!(shop.call("FanOut/Cancel", &json!({"id": id})).await["state"], "cancelled");
    shop.crash().await;
    // A member near the end gets an id near the beginning.
    for number in 0..9 {
        shop.ingest([traits(&format!("a{number}"), &json!({"lists": ["other"]}))]).await;
        let merge = json!({"from_customer_id": format!("c99{number}"), "customer_id": format!("a{number}"),
            "by": "sam", "reason": "twice"});
        shop.call("Customer/Merge", &merge).await;
    }
    shop.operator.run("cluster split --to-count 4 --wait").await;
    assert_eq!(run(&shop, &first).await["state"], "done");
    assert_eq!(shop.call("Journey/Stats", &json!({"journey": "count"})).await["rows"][0]["entered"], MEMBERS);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_keeps_the_lists_of_both_ids_and_the_later_date() {
    let reminder = "---
{kind: Journey, id: remind, category: service, entry: {event: Asked}, reentry: {on_duplicate_key: restart},
 steps: [{id: wait, wait_for: {event: Due}}, {id: send, message: {channel: email, template: note}}]}
";
    let shop = RecipientFixture::start(&[reminder, DOCUMENTS].concat()).await;
    for customer in ["ada", "later"] {
        shop.join(customer).await;
        shop.ingest([event(customer, "Asked", &json!({"sku": customer, "mark": customer}))]).await;
    }
    shop.operator.run("customer merge later ada --reason twice").await;
    shop.until_merged("later", "ada").await;
    let merged = shop.call("Customer/Get", &json!({"customer_id": "ada"})).await;
    assert_eq!(merged["traits"]["lists"], json!(["waiting:ada", "waiting:later"]));
    shop.ingest([event("ada", "Due", &json!({}))]).await;
    assert_eq!(shop.received("ada", "later").await.len(), 1);
}
