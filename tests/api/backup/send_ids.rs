//! Send ids survive restores, and so does what each message said.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use super::catch_up::{advance, backups, deliveries, node, texts};
use super::{back_up, run};
use crate::harness::{NodeProcess, accepted, apply, eventually, track};

const DOCUMENTS: &str = r#"
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: due, subject: Due, text: "Due: {{ context.total }}"}
---
kind: Journey
id: order
category: transactional
entry: {event: Ordered}
steps:
  - {id: confirm, message: {channel: app, template: due}}
  - {id: wait, wait_for: {branches: [{event: Shipped, capture: {total: event.properties.total}, then: bill}], timeout: 5d}}
  - {id: bill, message: {channel: app, template: due}}
"#;

const START: &str = "2026-01-01T09:00:00Z";

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_message_has_the_same_id_after_each_restore() {
    let mut old = node(1, START).await;
    order(&old).await;
    for (customer, hour) in [("ben", 12), ("cleo", 13)] {
        back_up(&old, &backups(&old), &[]).await;
        let time = |minute: &str| format!("2026-01-01T{hour}:{minute}:00Z");
        advance(&old, &time("00")).await;
        let new = node(1, &time("30")).await;
        assert_eq!(run(&new, &["restore", backups(&old).to_str().unwrap()]).await.0, 0);
        let event = pb::Event { timestamp: time("00"), ..track(customer, "o", "Ordered", &json!({"total": 1})) };
        for node in [&old, &new] {
            accepted(node.connection(), vec![event.clone()]).await;
        }
        let release = ["cluster", "release", "--failed-at", &time("10"), "--continue", "order", "--yes"];
        assert_eq!(run(&new, &release).await.0, 0);
        let mut ids = Vec::new();
        for node in [&old, &new] {
            let last = async || deliveries(node).pop().filter(|sent| sent["customer_id"] == customer);
            ids.push(eventually("it is sent", last).await["send_id"].clone());
        }
        assert_eq!(ids[0], ids[1], "{customer}");
        shows_and_resends(&new).await;
        advance(&new, &time("30")).await;
        old = new;
    }
}

async fn order(node: &NodeProcess) {
    apply(node, DOCUMENTS).await;
    for (name, total, then) in [("Ordered", 100, "2026-01-01T10:00:00Z"), ("Shipped", 60, "2026-01-01T11:00:00Z")] {
        accepted(node.connection(), vec![track("ada", name, name, &json!({"total": total}))]).await;
        advance(node, then).await;
    }
}

/// The bill has the total that the wait captured, not that of the entry.
async fn shows_and_resends(node: &NodeProcess) {
    assert!(texts(node, "ada").await.ends_with(&["Due: 60".to_owned(), "Due: 100".to_owned()]));
    let listed = run(node, &["message", "list", "--customer", "ada"]).await.1;
    let bill = listed["messages"].as_array().unwrap().iter().rev().nth(1).unwrap()["id"].as_str().unwrap();
    assert_eq!(run(node, &["message", "resend", "ada", bill, "--reason", "lost"]).await.0, 0);
    let is_hers = |sent: &Value| sent["customer_id"] == "ada";
    let new_delivery = eventually("it is sent again", async || deliveries(node).into_iter().find(is_hers)).await;
    assert_eq!(new_delivery["message"]["body"], "Due: 60");
}
