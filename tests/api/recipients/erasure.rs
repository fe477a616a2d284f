//! What an erasure leaves readable, and which opt-outs arrive after it.

use std::path::PathBuf;
use std::time::Duration;

use baton_ports::record_store::{KeyRange, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::fjall::FjallStore;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::forensics::files_with;

use super::fixture::{RecipientFixture, consent, event, subscription, traits, with_traits};
use super::subscribers::FORM;

const COPIES: &str = "---
{kind: Template, id: invoice, subject: Invoice, text: '{{ context.mark }} due', cc: '{{ context.copies }}'}
---
{kind: Journey, id: invoice, category: transactional, entry: {event: Invoiced}, steps: [{id: send, message: {channel: email, template: invoice}}]}
---
{kind: Source, id: desk, webhook: {}, events: [{when: 'body.type == 1', customer: body.user, event: Noted}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn after_the_receipt_no_call_and_no_file_has_an_address() {
    let shop = RecipientFixture::start(COPIES).await;
    shop.ingest([
        traits("ada", &json!({"email": "zq-former@example.org", "phone": "(415) 555-0177"})),
        consent("ada", "granted"),
    ])
    .await;
    let offer = shop.trigger("ada", "offer-email").await.remove(0);
    shop.ingest([traits("ada", &json!({"email": "zq-current@example.org"}))]).await;
    shop.operator
        .run("template send-test offer --customer ada --to zq-current@example.org --channel email --allow-missing")
        .await;
    for address in ["zq-former@example.org", "zq-copy@example.org", "+14155550177"] {
        shop.operator.run(&format!("suppression add {address} --reason {address}")).await;
    }
    shop.ingest([event(
        "ada",
        "Invoiced",
        &json!({"mark": "invoice", "copies": "a@example.org, zq-copy@example.org; b@example.org"}),
    )])
    .await;
    let invoice = shop.received("ada", "invoice").await.remove(0);
    assert_eq!(invoice.cc, json!(["a@example.org", "b@example.org"]));
    assert!(!shop.operator.run(&format!("message show ada {}", invoice.id)).await.contains("zq-copy"));
    let desk = TestCaller::new(shop.cluster.node(1).socket()).with_key("create desk --role ingest").await;
    let url = format!("http://{}/in/desk", tests::curl::public_address(shop.cluster.node(1).log()));
    assert_eq!(desk.curl(&url, &["--json", r#"{"type": 2, "email": "zq-current@example.org"}"#]).await.status, 200);
    let files = || files_with(&shop.cluster.node(1).home().join("data"), &["zq-former", "zq-current", "zq-copy"]);
    assert!(!files().is_empty());
    let views = ["suppression list", "cluster audit", "source show desk"];
    for view in views {
        assert!(shop.operator.run(&format!("{view} -o json")).await.contains("zq-"), "{view}");
    }

    shop.operator.run("customer erase ada --reason asked").await;
    shop.operator.run("cluster scrub --wait").await;
    shop.follow(&offer, Some("wish=all")).await;
    let bounce = json!({
        "customer_id": "ada",
        "message_id": invoice.id,
        "outcome": "MESSAGE_OUTCOME_BOUNCED",
        "recipients": ["zq-current@example.org"],
    });
    shop.call("Message/ReportOutcome", &bounce).await;
    for view in views {
        let shown = shop.operator.run(&format!("{view} -o json")).await;
        assert!(!shown.contains("zq-") && !shown.contains("5550177"), "{view}: {shown}");
    }
    assert_eq!(files(), Vec::<PathBuf>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_is_listed_after_its_customer_was_erased_or_merged() {
    let shop = RecipientFixture::start("").await;
    shop.join("primary").await;
    for (customer, command) in [("erased", "erase erased"), ("merged", "merge merged primary")] {
        shop.join(customer).await;
        let offer = shop.trigger(customer, "offer-email").await.remove(0);
        shop.operator.run(&format!("customer {command} --reason asked")).await;
        shop.operator.run(&format!("message report {customer} {} complained", offer.id)).await;
        let new_id = format!("{customer}-again");
        shop.ingest([traits(&new_id, &json!({"email": offer.to})), consent(&new_id, "granted")]).await;
        assert!(shop.trigger(&new_id, "offer-email").await.is_empty(), "{customer}");
    }
    shop.operator.run("customer allow erased").await;
    shop.ingest([traits("erased", &json!({"email": "new@example.org"})), consent("erased", "granted")]).await;
    assert!(shop.trigger("erased", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_is_not_erased_as_an_id_and_is_concealed_with_its_last_holder() {
    let shop = RecipientFixture::start("").await;
    shop.ingest(["ada", "twin"].map(|customer| traits(customer, &json!({"email": "shared@example.org"})))).await;
    shop.operator.run("suppression add shared@example.org --reason asked").await;
    let refusal = shop.operator.try_run("customer erase shared@example.org --reason asked").await.unwrap_err();
    assert!(refusal.contains("is the address of ada, twin"), "{refusal}");

    shop.ingest(["old@example.org", "new@example.org"].map(|email| traits("moved", &json!({"email": email})))).await;
    let refusal = shop.operator.try_run("customer erase old@example.org --reason asked").await.unwrap_err();
    assert!(refusal.contains("is the address of moved"), "{refusal}");

    for (address, holders) in [("shared@example.org", "ada, twin"), ("old@example.org", "moved")] {
        let request = json!({"customer_id": address, "by": "sam", "reason": "asked"}).to_string();
        assert!(shop.operator.post("/baton.v1.CustomerService/Erase", &request).await.body.contains(holders));
    }

    for (customer, is_readable) in [("twin", true), ("ada", false)] {
        shop.operator.run(&format!("customer erase {customer} --reason asked")).await;
        assert_eq!(shop.operator.run("suppression list").await.contains("shared@"), is_readable, "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_key_ends_with_an_erasure() {
    let inbox = "---
{kind: Channel, id: app, type: inbox}
---
{kind: Journey, id: news, category: transactional, entry: {event: News}, steps: [{id: send, message: {channel: app, template: note}}]}";
    let shop = RecipientFixture::start(inbox).await;
    let issue = async || shop.call("Inbox/CreateKey", &json!({"customer_id": "ada"})).await["inbox_key"].clone();
    let old = issue().await;
    shop.operator.run("customer erase ada --reason asked").await;
    shop.operator.run("customer allow ada").await;
    shop.trigger("ada", "News").await;
    for (key, messages) in [(old, 0), (issue().await, 1)] {
        let inbox = shop.call("Inbox/List", &json!({"inbox_key": key})).await;
        assert_eq!(inbox["messages"].as_array().map_or(0, Vec::len), messages);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_with_corrupt_rows_can_be_erased() {
    let mut shop = RecipientFixture::start("").await;
    shop.join("zq-ada").await;
    // After this checkpoint, the log does not write the rows again.
    shop.operator.run("cluster scrub --wait").await;
    let node = shop.cluster.node_mut(1);
    let data = node.home().join("data");
    node.stop().await.unwrap();
    let store = FjallStore::open(&data.join("customers"), 1 << 20).unwrap();
    for name in store.names().unwrap() {
        let rows = RecordStore::open(&store, &name).unwrap();
        let keys = rows.range(KeyRange::all()).map(|row| row.unwrap().key);
        let sections = keys.filter(|key| key[..key.len() - 1].ends_with(b"zq-ada\0"));
        rows.write(&sections.map(|key| RowWrite { key, value: Some("junk".into()) }).collect::<Vec<_>>()).unwrap();
    }
    store.persist().unwrap();
    drop(store);
    node.start().unwrap();
    node.wait_until_ready(Duration::from_mins(1)).await.unwrap();
    assert!(shop.operator.try_run("customer get zq-ada").await.is_err());

    shop.operator.run("customer erase zq-ada --reason asked").await;
    shop.operator.run("cluster scrub --wait").await;
    assert_eq!(files_with(&data, &["zq-ada"]), Vec::<PathBuf>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_keeps_the_opt_out_of_a_removed_address_and_the_opt_in_of_a_household() {
    let shop = RecipientFixture::start("").await;
    for customer in ["ada", "ben"] {
        shop.join(customer).await;
        shop.ingest([consent(customer, "denied")]).await;
    }
    shop.ingest([traits("ada", &json!({"email": null})), consent("ada-again", "granted")]).await;
    shop.ingest([
        traits("twin", &json!({"email": "ben@example.org", "email_verified": true})),
        consent("twin", "granted"),
    ])
    .await;
    for customer in ["ada", "ben"] {
        shop.erase(customer).await;
    }
    shop.ingest([traits("ada-again", &json!({"email": "ada@example.org"}))]).await;
    assert!(shop.trigger("ada-again", "offer-email").await.is_empty());
    assert_eq!(shop.trigger("twin", "offer-email").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_opt_out_of_an_erased_person_applies_without_their_address() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    shop.erase("ada").await;
    let contacts =
        ["ada", "ben"].map(|name| json!({"email": format!("{name}@example.org"), "opt_outs": ["unsubscribe"]}));
    shop.call("Contact/Import", &json!({"contacts": contacts, "name": "list.csv", "by": "sam"})).await;
    let list = shop.operator.run("suppression list").await;
    assert!(list.contains("ben@example.org") && !list.contains("ada@"), "{list}");
    shop.ingest([traits("crm-ada", &json!({"email": "ada@example.org"})), consent("crm-ada", "granted")]).await;
    assert!(shop.trigger("crm-ada", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_whose_id_is_the_erased_address_is_named_and_gets_no_imported_row() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    shop.ingest([subscription("ada@example.org", "offers", "unsubscribed")]).await;
    assert_eq!(shop.erase("ada").await.remaining_customers, ["ada@example.org"]);
    let result = shop.import_subscriber("ada@example.org", "").await;
    assert!(result["problem"].as_str().is_some_and(|problem| problem.contains("was erased")), "{result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_with_new_ids_takes_an_erased_person_only_after_they_have_returned() {
    let shop = RecipientFixture::start(FORM).await;
    shop.ingest([traits("crm-ben", &json!({"plan": "pro"}))]).await;
    for name in ["ada", "ben"] {
        shop.join(name).await;
        shop.erase(name).await;
        let result = shop.import_subscriber(&format!("{name}@example.org"), &format!("crm-{name}")).await;
        assert!(result["problem"].as_str().is_some_and(|problem| problem.contains("was erased")), "{result}");
    }
    assert_eq!(shop.customer("crm-ada").await, None);
    shop.sign_up("ada@example.org").await;
    shop.ingest([traits("crm-ben", &json!({"email": "ben@example.org"}))]).await;
    for name in ["ada", "ben"] {
        let contact = json!({"email": format!("{name}@example.org"), "customer_id": format!("crm-{name}"),
            "subscribed": true, "traits_json": json!({"email_verified": true}).to_string()});
        let request = json!({"contacts": [contact], "topics": ["offers"], "name": "list.csv", "by": "sam"});
        let result = shop.call("Contact/Import", &request).await["results"][0].take();
        assert_eq!(result["change"], "CONTACT_CHANGE_UPDATED", "{result}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_reaches_the_address_of_an_erased_message_even_if_its_id_was_merged() {
    let shop = RecipientFixture::start("").await;
    for id in ["ada", "ada-app"] {
        shop.join(id).await;
    }
    let offer = shop.trigger("ada-app", "offer-email").await.remove(0);
    shop.operator.run("customer merge ada-app ada --reason twice").await;
    shop.until_merged("ada-app", "ada").await;
    shop.ingest([traits("ada", &json!({"email": "moved@example.org"}))]).await;
    shop.erase("ada").await;
    shop.operator.run(&format!("message report ada-app {} bounced", offer.id)).await;

    shop.join("dan").await;
    let to_dan = shop.trigger("dan", "offer-email").await.remove(0);
    shop.erase("dan").await;
    shop.operator.run(&format!("message report dan {} bounced", to_dan.id)).await;

    // A bounce says nothing about the person's other addresses.
    for (id, email, receipts) in
        [("ben", offer.to.as_str(), 0), ("cleo", "moved@example.org", 1), ("eve", &to_dan.to, 0)]
    {
        shop.ingest([traits(id, &json!({"email": email}))]).await;
        assert_eq!(shop.trigger(id, "receipt-email").await.len(), receipts, "{email}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_order_does_not_let_an_import_subscribe_an_erased_person() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    shop.erase("ada").await;
    let timestamp = "2020-01-01T00:00:00Z".to_owned();
    shop.ingest([pb::Event { historical: true, timestamp, ..consent("shop-7", "granted") }]).await;
    for historical in [true, false] {
        let order = with_traits(event("shop-7", "Order Completed", &json!({})), &json!({"email": "ada@example.org"}));
        shop.ingest([pb::Event { historical, ..order }]).await;
        let result = shop.import_subscriber("ada@example.org", "shop-7").await;
        assert_eq!(result.to_string().contains("this address was erased"), historical, "{result}");
    }
    assert_eq!(shop.trigger("shop-7", "offer-email").await.len(), 1);
}
