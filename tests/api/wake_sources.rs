//! Tests that a node detects by itself an enrolment whose timer row was lost from the disk.

use baton_ports::record_store::KeyRange;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use serde_json::{Value, json};

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, get, track};

/// A day of customer time is two seconds.
const CLOCK: &str = "
[clock]
time_scale = 43200
";

const DOCUMENTS: &str = "
kind: Journey
id: patient
category: transactional
entry: {event: Signed Up}
steps:
  - {id: wait, delay: {for: 300d}}
";

/// The first byte of timer rows (`storage/src/records/kinds.rs`).
const TIMERS: u8 = 0x20;

/// Deletes every timer row from the disk of a node that has stopped.
fn lose_timers(node: &NodeProcess) {
    let store = StorageEngine::Fjall.open(&node.sink().with_file_name("data/customers"), 8 << 20).unwrap();
    let mut lost = 0;
    for name in store.names().unwrap() {
        let rows = store.open(&name).unwrap();
        let timers = rows.range(KeyRange::prefix(vec![TIMERS]));
        let deletes: Vec<RowWrite> = timers.map(|row| RowWrite { key: row.unwrap().key, value: None }).collect();
        lost += deletes.len();
        rows.write(&deletes).unwrap();
    }
    store.persist().unwrap();
    assert!(lost > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_enrolment_that_nothing_wakes_is_found_within_a_day() {
    let mut node = NodeProcess::start_with(&format!("{FILE_SINK}{CLOCK}")).await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![track("ana", "m-1", "Signed Up", &json!({}))]).await;
    node.stop().await;
    lose_timers(&node);
    node.start_again().await;
    eventually("the daily walk counts it", async || {
        let metrics = get(node.http(), "/metrics").await.unwrap().body;
        let found = metrics.lines().find_map(|line| line.strip_prefix("baton_wake_source_violations_total "));
        (found.unwrap() != "0").then_some(())
    })
    .await;
    let check_output = node.command(&["cluster", "check"]).await;
    let report: Value = serde_json::from_slice(&check_output.stdout).unwrap();
    let violations = report["violations"].to_string();
    assert!(violations.contains("ana") && violations.contains("has no stored row"), "{report}");
}
