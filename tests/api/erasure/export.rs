//! An export has everything that is stored about a customer, and its events can be imported again.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use super::opt_outs::refused_after;
use super::{CustomerFixture, TUESDAY, columns, did, items, subscription, text, with_default_email};
use crate::harness::{apply, identify, track};

/// More than a page of an export has: 25 messages, and 100 timeline entries.
const ORDERS: usize = 30;
const VISITS: usize = 110;

const DOCUMENTS: &str = "
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: receipt, subject: Receipt, text: 'Order {{ context.order }}'}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Ordered, key: event.properties.order}
reentry: {policy: never, max_concurrent: 100}
steps: [{id: tell, message: {channel: app, template: receipt}}]
---
kind: Journey
id: tour
category: service
entry: {event: Looked}
goal: {event: Bought, where: event.properties.shelf == context.shelf, within: 7d}
steps:
  - id: tone
    split:
      experiment: tone
      control: plain
      variants: [{id: warm, weight: 0.5, then: tell}, {id: plain, weight: 0.5, then: tell}]
  - {id: tell, message: {channel: bell, template: hello}}
  - {id: rest, delay: {for: 30d}}
";

/// The values of one field of each item, sorted.
fn sorted<'v>(list: &'v Value, field: &str) -> Vec<&'v str> {
    let mut values: Vec<_> = items(list).iter().map(|item| text(&item[field])).collect();
    values.sort_unstable();
    values
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_every_section_and_every_page() {
    let fixture = CustomerFixture::start().await;
    apply(&fixture.node, DOCUMENTS).await;
    fixture.ingest([with_default_email("finn"), track("finn", "looked", "Looked", &json!({"shelf": "tea"}))]).await;
    let order = |number| track("finn", &format!("order-{number}"), "Ordered", &json!({"order": format!("o-{number}")}));
    let visit = |number| track("finn", &format!("visit-{number}"), "Visited", &json!({}));
    fixture.ingest((0..ORDERS).map(order).chain((0..VISITS).map(visit))).await;
    fixture.ingest([with_default_email("gwen"), did("gwen", "Joined")]).await;
    for customer in ["finn", "gwen"] {
        fixture.run(&format!("suppression add {customer}@example.org --cause unsubscribe")).await;
    }

    let file = fixture.file("finn.json");
    let written = fixture.json(&format!("customer export finn {file}")).await;
    assert_eq!(json!([written["events"], written["messages"]]), json!([2 + ORDERS + VISITS, 1 + ORDERS]));
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let contents = fs::read_to_string(&file).unwrap();
    assert!(!contents.contains("gwen"), "the export has another customer's data");
    let export: Value = contents.parse().unwrap();

    assert_eq!(export["truncated"], false);
    assert_eq!(export["customer"]["traits"], json!({"email": "finn@example.org"}));
    assert_eq!(columns(&export["customer"]["enrolments"], &["journey", "step"]), json!([["tour", "rest"]]));
    assert_eq!(columns(&export["enrolment_values"], &["values"]), json!([[{"shelf": "tea"}]]));
    assert_eq!(columns(&export["suppressions"], &["address", "cause"]), json!([["finn@example.org", "unsubscribe"]]));
    assert_eq!(items(&export["entry_counts"]).len(), 1 + ORDERS);
    assert_eq!(export["assignments"][0]["experiment"], "tone");
    assert_eq!(columns(&export["inbox"], &["title"]), json!([["Hello"]]));
    assert_eq!(export["timeline"], fixture.json("customer timeline finn --limit 0").await["entries"]);
    assert_eq!(fixture.json("customer timeline finn --limit 1").await["truncated"], true);
    let listed = fixture.json("message list --customer finn").await;
    assert_eq!(sorted(&export["messages"], "id"), sorted(&listed["messages"], "id"));
    let is_email = |stored: &&Value| stored["values"]["to"] == "finn@example.org";
    assert_eq!(items(&export["message_values"]).iter().filter(is_email).count(), ORDERS);

    fixture.erase("finn").await;
    for customer in ["finn", "unknown"] {
        let file = fixture.file("nothing.json");
        assert_eq!(fixture.lookup(&format!("customer export {customer} {file}")).await, None);
        assert!(!fs::exists(file).unwrap(), "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_the_entries_that_follow_the_person_and_no_later_ones() {
    let fixture = CustomerFixture::start().await;
    let steps = "at x; add x@ --cause complaint; return; at y; add y@; at z; add x@ --cause stop; add y@ --cause stop";
    refused_after(&fixture, "finn", steps).await;
    let file = fixture.file("finn.json");
    fixture.run(&format!("customer export finn {file}")).await;
    let export: Value = fs::read_to_string(&file).unwrap().parse().unwrap();
    assert_eq!(sorted(&export["suppressions"], "cause"), ["complaint", "manual"]);
}

/// Exports Finn's events, and returns the path and the contents of the file.
async fn export_events(fixture: &CustomerFixture, name: &str) -> (String, String) {
    let file = fixture.file(name);
    fixture.run(&format!("customer export finn {file} --events")).await;
    let contents = fs::read_to_string(&file).unwrap();
    (file, contents)
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_events_are_imported_again_without_starting_journeys() {
    let fixture = CustomerFixture::start().await;
    fixture
        .ingest([with_default_email("finn"), did("finn", "Joined"), subscription("finn", "offers", "unsubscribed")])
        .await;
    fixture.advance(TUESDAY).await;
    let browsed = track("finn", "browsed", "Browsed", &json!({"cart": {"items": ["tea"], "total": 9.5}}));
    fixture.ingest([browsed, identify("finn", "upgraded", &json!({"plan": "pro"}))]).await;
    let (file, events) = export_events(&fixture, "events.jsonl").await;
    let history = fixture.history("finn").await;
    assert_eq!((events.lines().count(), history.len()), (5, 5));

    fixture.erase("finn").await;
    let refusal = fixture.refusal(&format!("event import {file}")).await;
    assert!(refusal.contains("erased"), "{refusal}");
    fixture.run("customer allow finn").await;
    let other = CustomerFixture::start().await;
    other.advance(TUESDAY).await;

    for (target, sent) in [(&fixture, &["finn: Hello"][..]), (&other, &[])] {
        target.run(&format!("event import {file}")).await;
        assert_eq!(target.history("finn").await, history);
        assert_eq!(export_events(target, "again.jsonl").await.1, events);
        let finn = target.json("customer get finn").await;
        assert_eq!(finn["traits"], json!({"email": "finn@example.org", "plan": "pro"}));
        assert_eq!(columns(&finn["segments"], &["segment"]), json!([["pro"]]));
        assert_eq!(target.subscriptions("finn").await, json!([["offers", "unsubscribed"]]));
        assert_eq!(finn["enrolments"], Value::Null);
        target.settle().await;
        assert_eq!(target.sent(), sent);
    }
}
