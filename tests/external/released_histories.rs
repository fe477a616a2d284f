//! A history that the release in `BATON_RELEASED` decided replays to the same decisions.

use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::track;
use tests::waiting::{eventually, now};

use crate::Skipped;
use crate::released_binary::released_binary;

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: inbox}
---
{kind: Template, id: note, text: Note}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Saved},
 steps: [{id: send, message: {channel: app, template: note}}]}
---
{kind: Journey, id: booking, category: service, entry: {event: Saved, key: event.properties.id},
 reentry: {on_duplicate_key: restart}, exit: [{event: Cancelled, match: key}], steps: [{id: wait, delay: {for: 9d}}]}
---
{kind: Journey, id: digest, category: service, entry: {event: Saved, key: event.properties.id},
 exit: [{event: Cancelled, match: key}], steps: [{id: gather, digest: {window: {fixed: 9d}}}]}";

pub(crate) async fn they_replay() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let binary = directory.path().join("running");
    std::os::unix::fs::symlink(released_binary()?, &binary).unwrap();
    let mut cluster = LocalCluster::start(LocalClusterConfig { shard_count: 1, ..LocalClusterConfig::new(&binary, 1) })
        .await
        .unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(DOCUMENTS).await;
    let mut decided = send_out_of_order(&caller, "before").await;

    let node = cluster.node_mut(1);
    node.stop().await.unwrap();
    std::fs::remove_file(&binary).unwrap();
    std::os::unix::fs::symlink(tests::binary::baton(), &binary).unwrap();
    node.start().unwrap();
    node.wait_until_ready(Duration::from_mins(1)).await.unwrap();

    let mut replayed = send_out_of_order(&caller, "after").await;
    for record in replayed.iter_mut().chain(&mut decided) {
        // A replay names the time zone database of the build that runs it.
        record["tzdb_version"].take();
    }
    assert_eq!(replayed[..decided.len()], decided);
    Ok(format!("{} decisions are unchanged", decided.len()))
}

/// Returns the replay of the whole history, once these events have had their effects.
async fn send_out_of_order(caller: &TestCaller, round: &str) -> Vec<Value> {
    let events = [
        ("Saved", 1, 2),
        ("Saved", 1, 3),
        ("Saved", 2, 4),
        ("Cancelled", 1, 5),
        ("Cancelled", 3, 1),
        ("Saved", 3, 6),
        ("Saved", 4, 30),
    ];
    let events = events.map(|(name, booking, hours)| pb::Event {
        timestamp: (now() - SignedDuration::from_hours(hours)).to_string(),
        ..track("ada", &format!("{round}-{hours}"), name, &json!({"id": format!("{round}-{booking}")}))
    });
    caller.client().ingest(events.into()).await;
    let customer = async || caller.post("/baton.v1.CustomerService/Get", r#"{"customer_id": "ada"}"#).await.json();
    eventually("the receipts are sent", async || customer().await["pending_messages"].is_null().then_some(())).await;
    let request = json!({"customer_id": "ada", "as_decided": true, "page_size": 1_000}).to_string();
    caller.post("/baton.v1.JourneyService/Simulate", &request).await.json()["decisions"].as_array().unwrap().clone()
}
