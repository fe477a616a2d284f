//! A backup is restored into fewer and into more shards, and the cluster answers and continues as the old one would.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::{Value, json};

use super::{back_up, refusal, run};
use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, identify, ingest, track};

const CUSTOMERS: usize = 80;

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: tip, subject: Tip, text: A tip}
---
{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}
---
kind: Journey
id: tips
category: transactional
entry: {event: Signed Up}
steps:
  - {id: first, message: {channel: app, template: tip}}
  - {id: a-day, delay: {for: 1d}}
  - {id: second, message: {channel: app, template: tip}}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_goes_into_any_number_of_shards() {
    let old = node(3).await;
    apply(&old, DOCUMENTS).await;
    // One batch each, so that statistics are both in pages and in the journal.
    for number in 0..CUSTOMERS {
        accepted(old.connection(), vec![with_plan(number, "pro")]).await;
        accepted(old.connection(), vec![signed_up(number)]).await;
    }
    advance(&old, "2024-01-01T10:00:00Z").await;
    let backups = old.sink().with_file_name("backups");
    back_up(&old, &backups, &[]).await;
    let all = backups.to_str().unwrap();
    let before = summary(&old).await;
    carry_on(&old).await;
    let after = summary(&old).await;
    assert_ne!(before, after);

    for shard_count in [1, 2, 7] {
        let new = node(shard_count).await;
        advance(&new, "2024-01-01T10:00:01Z").await;
        // This one stops after the shards, so every piece is restored twice.
        refusal(&new, &["restore", all, "--except-key", "typo"]).await;
        assert_eq!(new.restore(all).await["decides"], true);
        assert_eq!(summary(&new).await, before, "{shard_count} shards");
        let repeated = ingest(new.connection(), (0..CUSTOMERS).map(signed_up).collect()).await.unwrap();
        assert!(repeated.iter().all(|answer| matches!(answer, EventResult::Duplicate(_))), "{repeated:?}");
        let find = async || new.command(&["customer", "find", "c7@example.com"]).await.status.success().then_some(());
        eventually("addresses are indexed", find).await;

        carry_on(&new).await;
        assert_eq!(summary(&new).await, after, "{shard_count} shards");
        assert_eq!(
            std::fs::read_to_string(new.sink()).unwrap().lines().count(),
            CUSTOMERS,
            "the second message of each customer"
        );
    }
}

async fn node(shard_count: u32) -> NodeProcess {
    let directory = NodeProcess::directory();
    let config = format!(
        "node = {{grpc = '127.0.0.1:0', peer = '127.0.0.1:0', http = '127.0.0.1:0'}}\ntelemetry.json = true\nstorage.dir = 'data'\n\
         cluster.shard_count = {shard_count}\nclock.test_start = '2024-01-01T09:00:00Z'\n{FILE_SINK}"
    );
    std::fs::write(directory.path().join("node.toml"), config).unwrap();
    NodeProcess::open(directory).await
}

fn with_plan(number: usize, plan: &str) -> pb::Event {
    identify(&format!("c{number}"), plan, &json!({"plan": plan, "email": format!("c{number}@example.com")}))
}

fn signed_up(number: usize) -> pb::Event {
    track(&format!("c{number}"), "signed-up", "Signed Up", &json!({}))
}

async fn advance(node: &NodeProcess, to: &str) {
    assert_eq!(run(node, &["cluster", "advance-clock", to]).await.0, 0);
}

/// Half of the customers leave the segment, and all timers fire.
async fn carry_on(node: &NodeProcess) {
    accepted(node.connection(), (0..CUSTOMERS / 2).map(|number| with_plan(number, "free")).collect()).await;
    advance(node, "2024-01-02T10:00:00Z").await;
}

/// Everything that is summed over shards.
async fn summary(node: &NodeProcess) -> Value {
    let stats = async || {
        Some(run(node, &["journey", "stats", "--by", "step,day"]).await.1).filter(|stats| stats["is_partial"] == false)
    };
    let mut stats = eventually("all customers are counted", stats).await;
    without_examples(&mut stats);
    let (code, check) = run(node, &["cluster", "check"]).await;
    assert_eq!((code, &check["customers"]), (0, &json!(CUSTOMERS)), "{check}");
    let tallies = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap().into_inner();
    json!([stats["rows"], stats["customers"], run(node, &["segment", "list"]).await.1, format!("{tallies:?}")])
}

/// Each shard names its own example customers.
fn without_examples(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("customer_ids");
            fields.values_mut().for_each(without_examples);
        }
        Value::Array(items) => items.iter_mut().for_each(without_examples),
        _ => {}
    }
}
