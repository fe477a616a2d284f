//! What the old cluster did after its backup does not harm the restored one: its spending counts, and the ids of its
//! messages are not used again.

use std::cell::Cell;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::erasure::{CustomerFixture, text};
use crate::harness::{NodeProcess, track};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook, cost: 1}
---
{kind: Template, id: note, text: '{{ context.at }}'}
---
kind: Journey
id: offer
category: service
entry: {event: Asked}
budget: {amount: 4, per: calendar month}
steps: [{id: tell, message: {channel: app, template: note}}]
---
kind: Journey
id: receipt
category: transactional
entry: {event: Paid}
steps: [{id: tell, message: {channel: app, template: note}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn a_budget_counts_what_the_old_cluster_may_have_spent() {
    let old = with_documents().await;
    old.ingest([at("09:00", "ada", "Asked")]).await;
    let new = restored(&old, "12:00").await;
    new.ingest(["ben", "cleo"].map(|customer| at("10:00", customer, "Asked"))).await;
    let release = format!("cluster release --failed-at {}", time("11:00"));
    assert!(new.run(&release).await.contains("offer: the release charges up to 2.00"));
    new.run(&format!("{release} --yes")).await;

    new.ingest(["dan", "eve", "finn"].map(|customer| at("12:00", customer, "Asked"))).await;
    assert_eq!(new.deliveries().len(), 1);
    let budget = &new.json("insights").await["budgets"][0];
    assert_eq!((budget["used"].as_f64(), &budget["waiting"]), (Some(4.0), &json!(2)), "{budget}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_event_from_before_a_failure_gets_the_id_that_it_had() {
    let mut old = with_documents().await;
    let mut all_ids = Vec::new();
    for [lost, failure, restore] in [["10:00", "11:00", "12:00"], ["13:00", "14:00", "15:00"]] {
        let new = restored(&old, restore).await;
        old.advance(&time(lost)).await;
        let repeated = [at(lost, "ben", "Paid"), track("cleo", lost, "Paid", &json!({"at": lost}))];
        old.ingest(repeated.iter().cloned().chain([at(lost, "ada", "Paid")])).await;
        all_ids.push(last_id(&old, "ada"));

        new.ingest(repeated).await;
        new.run(&format!("cluster release --failed-at {} --continue receipt --yes", time(failure))).await;
        new.ingest([at(restore, "ada", "Paid")]).await;
        for customer in ["ben", "cleo"] {
            assert_eq!(last_id(&new, customer), last_id(&old, customer), "{customer} at {lost}");
        }
        let id = last_id(&new, "ada");
        assert!(!all_ids.contains(&id), "{restore}");
        assert_eq!(new.json(&format!("message show ada {id}")).await["text"], restore);
        all_ids.push(id);
        old = new;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_whom_the_last_publish_did_not_affect_catches_up() {
    let old = with_documents().await;
    old.ingest(["ada", "ben"].map(|customer| at("09:00", customer, "Paid"))).await;
    old.operator().apply("{kind: Template, id: unused, text: Unused}").await;
    old.settle().await;
    let new = restored(&old, "12:00").await;
    new.ingest([at("10:00", "ada", "Paid")]).await;
    let released = new.json(&format!("cluster release --failed-at {} --yes", time("11:00"))).await;
    assert_eq!(released["messages"][0]["drop"], 1, "{released}");

    new.ingest([at("12:00", "ben", "Paid")]).await;
    assert_eq!(new.deliveries().iter().map(|sent| &sent["customer_id"]).collect::<Vec<_>>(), ["ben"]);
    assert_eq!(new.json(&format!("message show ben {}", last_id(&new, "ben"))).await["text"], "12:00");
}

async fn with_documents() -> CustomerFixture {
    let fixture = CustomerFixture::configured(1, &time("09:00"), "").await;
    fixture.operator().apply(DOCUMENTS).await;
    fixture
}

/// Backs a cluster up, and restores that into a new one, which waits for its release.
async fn restored(old: &CustomerFixture, clock: &str) -> CustomerFixture {
    let backups = old.file("backups");
    old.run(&format!("backup {backups}")).await;
    let node = NodeProcess::open_gated(NodeProcess::directory_with_test_clock(2, &time(clock), "")).await;
    let new = CustomerFixture { node, now: Cell::new(time(clock).parse().unwrap()) };
    new.run(&format!("restore {backups}")).await;
    new
}

fn last_id(fixture: &CustomerFixture, customer: &str) -> String {
    let is_theirs = |sent: &Value| sent["customer_id"] == customer;
    text(&fixture.deliveries().into_iter().rfind(is_theirs).unwrap()["send_id"]).to_owned()
}

fn at(clock: &str, customer: &str, name: &str) -> pb::Event {
    pb::Event { timestamp: time(clock), ..track(customer, clock, name, &json!({"at": clock})) }
}

fn time(clock: &str) -> String {
    format!("2026-01-01T{clock}:00Z")
}
