//! The export of a merged customer has the decisions that were made for their aliases.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::curl::curl;

use super::{VISITOR, aliases, sign_in, start};
use crate::erasure::{CustomerFixture, did, with_default_email};
use crate::harness::track;

async fn export(fixture: &CustomerFixture, name: &str) -> Value {
    let file = fixture.file(name);
    fixture.run(&format!("customer export ada {file}")).await;
    std::fs::read_to_string(&file).unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_the_timeline_of_every_alias_until_it_expires() {
    let fixture = start().await;
    // A page has 100 entries and 25 aliases at most. Here the entries end the first page, and the aliases the second.
    let visits = (0..110).map(|number| track("anonymous:a", &format!("visit-{number}"), "Visited", &json!({})));
    fixture
        .ingest(visits.chain([
            with_default_email("ada"),
            with_default_email("old"),
            did("old", "Joined"),
            did(VISITOR, "Browsed"),
        ]))
        .await;
    fixture.ingest([sign_in("ada", "a")]).await;
    for (customer, prefix) in [("ada", "b"), ("old", "v")] {
        fixture.ingest((0..15).map(|number| sign_in(customer, &format!("{prefix}{number}")))).await;
    }
    fixture.run("customer merge old ada --reason test").await;
    fixture.settle().await;

    let ids = aliases(&fixture, "ada").await;
    let mut expected = Vec::new();
    assert_eq!(ids.len(), 32);
    for id in ids {
        let timeline = fixture.json(&format!("customer timeline {id} --before-merge --limit 0")).await;
        for mut entry in timeline["entries"].as_array().unwrap().iter().cloned() {
            entry["alias"] = json!(id);
            expected.push(entry);
        }
    }
    let whole = export(&fixture, "ada.json").await;
    assert_eq!(whole["alias_timeline"], json!(expected));
    for (alias, journey) in [(VISITOR, "cart"), ("old", "welcome")] {
        let has_entered = |entry: &Value| {
            let mut records = entry["records"].as_array().into_iter().flatten();
            entry["alias"] == alias && records.any(|one| one["verdict"] == "entered" && one["journey"] == journey)
        };
        assert!(expected.iter().any(has_entered), "{alias}");
    }
    assert_eq!(whole["timeline"], fixture.json("customer timeline old --limit 0").await["entries"]);
    let console = format!("http://{}/console", fixture.node.http());
    let page = curl(&[&format!("{console}/contact?id=old")], b"").await.body;
    let token = page.split_once("name=\"token\" value=\"").unwrap().1.split('"').next().unwrap();
    let form = format!("customer=old&reason=asked&token={token}");
    let download = curl(&[&format!("{console}/export"), "--data", &form], b"").await.json();
    assert_eq!((&download["alias_timeline"], &download["truncated"]), (&whole["alias_timeline"], &json!(false)));

    fixture.advance("2026-08-01T00:00:00Z").await;
    let later = export(&fixture, "later.json").await;
    assert!(!later["alias_timeline"].to_string().contains("Browsed"), "{later}");
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_can_be_listed_page_by_page_under_an_alias() {
    let fixture = start().await;
    fixture
        .ingest([with_default_email("ada"), did(VISITOR, "Looked"), did("ada", "Joined"), did("ada", "Added")])
        .await;
    fixture.ingest([sign_in("ada", "v7")]).await;
    fixture.advance("2026-03-03T09:00:00Z").await;

    let mut request = pb::ListMessagesRequest { customer_id: VISITOR.to_owned(), page_size: 1, ..Default::default() };
    let first = fixture.node.connection().messages().list(request.clone()).await.unwrap().into_inner();
    assert!(!first.next_page_token.is_empty(), "{first:?}");
    request.page_token = first.next_page_token;
    let second = fixture.node.connection().messages().list(request).await.unwrap().into_inner();
    assert_ne!(first.messages[0].id, second.messages[0].id);
}
