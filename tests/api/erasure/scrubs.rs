//! The bytes of an erased customer leave every file of an idle node by the deadline, and the erasure gets a receipt.

use std::path::PathBuf;

use serde_json::json;
use tests::forensics::{compressed_blocks_with, files_with, places_with};
use tests::waiting::eventually;

use super::{FRIDAY, MONDAY, Stage, THURSDAY, TUESDAY, did, known, subscription};
use crate::harness::{identify, track};

/// Finn's id, address, a trait and a property. They have no repeated part, so compression cannot hide them.
const FINN: &str = "Kq7Zx2Vw9Jm4Rb";
const MARKERS: [&str; 4] = [FINN, "fy3hn8tc5ld1gp", "Wb6Sd0Qe4Uk9Xa", "Mj2Ov7Ir5Ez8Cn"];

/// Seven days after Monday.
const DEADLINE: &str = "2026-03-09T09:00:00Z";

impl Stage {
    fn data(&self) -> PathBuf {
        self.file("data").into()
    }

    /// Finn has sent and pending messages, timers, an approval request, a segment and an entry in the suppression list. He is also the
    /// example in the statistics.
    async fn with_markers() -> Self {
        let stage = Self::start().await;
        let [_, address, name, property] = MARKERS;
        stage.ingest([known("gwen"), did("gwen", "Joined"), did("gwen", "Browsed")]).await;
        let traits = json!({"email": format!("{address}@example.org"), "plan": "pro", "name": name});
        let events = ["Joined", "Asked", "Browsed", "Published", "Complained"];
        let events = events.map(|name| track(FINN, name, name, &json!({"note": property})));
        stage.ingest([identify(FINN, "known", &traits)].into_iter().chain(events)).await;
        stage.does(&format!("suppression import {}", stage.csv(&format!("{address}@example.org")))).await;
        stage
    }

    /// Unlike `baton suppression add`, an import does not put the address into the audit log.
    fn csv(&self, address: &str) -> String {
        std::fs::write(self.file("list.csv"), format!("email\n{address}\n")).unwrap();
        self.file("list.csv")
    }

    async fn receipt(&self) -> String {
        let show = format!("erasure show {FINN}");
        eventually("a receipt", async || self.json(&show).await["removal_time"].as_str().map(str::to_owned)).await
    }

    fn assert_no_marker(&self) {
        assert_eq!(files_with(&self.data(), &MARKERS), Vec::<PathBuf>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_file_of_an_idle_node_has_an_erased_customer_after_the_deadline() {
    let mut stage = Stage::with_markers().await;
    // A first scrub moves Finn into compressed tables and snapshots, and a later event into the log and the journal.
    stage.does("cluster scrub --wait").await;
    stage.ingest([track(FINN, "later", "Noted", &json!({"all": MARKERS}))]).await;
    // A row that is deleted before the next flush never reaches the journal.
    stage.node.stop().await;
    stage.node.start_again().await;
    stage.operator().until_settled().await;
    stage.erase(FINN).await;
    stage.node.stop().await;
    for marker in MARKERS {
        assert!(places_with(&stage.data(), marker).iter().eq(["journal", "log", "snapshot", "table"]), "{marker}");
        assert!(compressed_blocks_with(&stage.data(), marker) > 0, "{marker}");
    }

    stage.node.start_again().await;
    stage.operator().until_settled().await;
    stage.advance(THURSDAY).await;
    let shown = stage.does(&format!("erasure show {FINN}")).await;
    assert!(shown.contains("not yet, due by 2026-03-09T09:00:"), "{shown}");
    stage.advance(FRIDAY).await;
    assert_eq!(stage.receipt().await, FRIDAY);
    stage.assert_no_marker();

    // Neither a repeated erasure, a rejected event nor a late opt-out brings anything back.
    stage.erase(FINN).await;
    stage.assert_rejects(FINN).await;
    stage.node.connection().client().ingest(vec![subscription(FINN, "news", "unsubscribed")]).await;
    stage.node.kill().await;
    stage.assert_no_marker();
    stage.node.start_again().await;
    stage.operator().until_settled().await;
    stage.advance(DEADLINE).await;
    assert!(stage.sent().contains(&"gwen: Reminder".to_owned()));
    assert!(stage.does("customer find gwen@example.org").await.contains("gwen"));
    stage.does("cluster check").await;
    assert_eq!(stage.receipt().await, FRIDAY);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_that_is_killed_again_and_again_finishes_and_changes_no_statistic() {
    let mut stage = Stage::with_markers().await;
    stage.erase(FINN).await;
    let statistics = stage.does("journey stats").await;
    stage.does("cluster scrub").await;
    for millis in [0, 300, 600, 900, 1_200] {
        tokio::time::sleep(std::time::Duration::from_millis(millis)).await;
        stage.node.kill().await;
        stage.node.start_again().await;
        stage.operator().until_settled().await;
    }
    assert!(stage.does("cluster scrub --status --wait").await.contains("finished on all nodes"));
    stage.receipt().await;
    stage.assert_no_marker();
    assert_eq!(stage.does("journey stats").await, statistics);
    stage.does("cluster check").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_keeps_the_receipts_and_scrubs_the_erasures_that_it_repeats() {
    let stage = Stage::with_markers().await;
    stage.erase("gwen").await;
    stage.does("cluster scrub --wait").await;
    let receipt = stage.json("erasure show gwen").await["removal_time"].clone();
    let backups = stage.file("backups");
    stage.does(&format!("backup {backups}")).await;
    stage.erase(FINN).await;
    stage.erase("unknown").await;
    stage.does(&format!("erasure export {}", stage.file("erasures.jsonl"))).await;

    let new = Stage::empty(3, TUESDAY).await;
    new.does("cluster settings --erase-days 2").await;
    new.does(&format!("restore {backups} --erasures {}", stage.file("erasures.jsonl"))).await;
    assert!(!files_with(&new.data(), &MARKERS).is_empty());
    assert_eq!((receipt.is_string(), &new.json("erasure show gwen").await["removal_time"]), (true, &receipt));
    new.advance("2026-03-03T10:00:00Z").await;
    new.receipt().await;
    new.assert_no_marker();
    eventually("all receipts", async || (!new.does("erasure list").await.contains("not yet")).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_scrub_is_named_and_makes_the_cluster_unhealthy_after_the_deadline() {
    let node = crate::harness::Node::with_test_clock(1, MONDAY, "storage.customers = 'sled'").await;
    let stage = Stage { node, now: std::cell::Cell::new(MONDAY.parse().unwrap()) };
    stage.operator().until_settled().await;
    stage.ingest([known(FINN)]).await;
    stage.erase(FINN).await;
    assert!(stage.refusal("cluster settings --erase-days 0").await.contains("expected 1 to 90"));
    stage.advance("2026-03-10T09:00:01Z").await;
    let status = async || Some(stage.does("cluster scrub --status").await).filter(|it| it.contains("node 1: sled"));
    assert!(eventually("the obstacle", status).await.contains("the earliest deadline was 2026-03-09T09:00:01Z"));
    assert!(stage.refusal("cluster health").await.contains("should have been removed from disk"));
    let (_, metrics) = stage.operator().get(stage.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_erasure_overdue_seconds 86400"), "{metrics}");
    assert!(stage.json(&format!("erasure show {FINN}")).await["removal_time"].is_null());
    assert!(stage.refusal("cluster scrub --status --wait=1s").await.contains("has been running"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_token_that_the_history_no_longer_has_does_not_keep_the_id_on_disk() {
    let stage = Stage::start().await;
    let device = r#"device={"token":"old-phone","type":"ios"}"#;
    stage.does(&format!("event send {FINN} Opened -c {device}")).await;
    stage.ingest([track(FINN, "gone", "Device Removed", &json!({"token": "old-phone"}))]).await;
    // The limit of 10,000 events removes both.
    for batch in 0..11 {
        stage.ingest((0..1_000).map(|number| track(FINN, &format!("{batch}-{number}"), "Noted", &json!({})))).await;
    }
    stage.erase(FINN).await;
    stage.does("cluster scrub --wait").await;
    stage.assert_no_marker();
}
