//! The bytes of an erased customer leave every file of an idle node by the deadline, and the erasure gets a receipt.

use std::path::PathBuf;

use serde_json::json;
use tests::forensics::{compressed_blocks_with, file_kinds_with, files_with};
use tests::waiting::eventually;

use super::{CustomerFixture, FRIDAY, MONDAY, THURSDAY, TUESDAY, did, subscription, with_default_email};
use crate::harness::{identify, track};

/// Finn's id, address, a trait and a property. They have no repeated part, so compression cannot hide them.
const FINN: &str = "Kq7Zx2Vw9Jm4Rb";
const MARKERS: [&str; 4] = [FINN, "fy3hn8tc5ld1gp", "Wb6Sd0Qe4Uk9Xa", "Mj2Ov7Ir5Ez8Cn"];

/// Seven days after Monday.
const DEADLINE: &str = "2026-03-09T09:00:00Z";

impl CustomerFixture {
    fn data(&self) -> PathBuf {
        self.file("data").into()
    }

    /// Finn has sent and pending messages, timers, an approval request, a segment and an entry in the suppression list.
    /// He is also the example in the statistics.
    async fn with_markers() -> Self {
        let fixture = Self::start().await;
        let [_, address, name, property] = MARKERS;
        fixture.ingest([with_default_email("gwen"), did("gwen", "Joined"), did("gwen", "Browsed")]).await;
        let traits = json!({"email": format!("{address}@example.org"), "plan": "pro", "name": name});
        let events = ["Joined", "Asked", "Browsed", "Published", "Complained"];
        let events = events.map(|name| track(FINN, name, name, &json!({"note": property})));
        fixture.ingest([identify(FINN, "known", &traits)].into_iter().chain(events)).await;
        fixture.run(&format!("suppression import {}", fixture.csv(&format!("{address}@example.org")))).await;
        fixture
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
    let mut fixture = CustomerFixture::with_markers().await;
    // A first scrub moves Finn into compressed tables and snapshots, and a later event into the log and the journal.
    fixture.run("cluster scrub --wait").await;
    fixture.ingest([track(FINN, "later", "Noted", &json!({"all": MARKERS}))]).await;
    // A row that is deleted before the next flush never reaches the journal.
    fixture.node.stop().await;
    fixture.node.start_again().await;
    fixture.operator().until_settled().await;
    fixture.erase(FINN).await;
    fixture.node.stop().await;
    for marker in MARKERS {
        assert!(
            file_kinds_with(&fixture.data(), marker).iter().eq(["journal", "log", "snapshot", "table"]),
            "{marker}"
        );
        assert!(compressed_blocks_with(&fixture.data(), marker) > 0, "{marker}");
    }

    fixture.node.start_again().await;
    fixture.operator().until_settled().await;
    fixture.advance(THURSDAY).await;
    let shown = fixture.run(&format!("erasure show {FINN}")).await;
    assert!(shown.contains("not yet, due by 2026-03-09T09:00:"), "{shown}");
    fixture.advance(FRIDAY).await;
    assert_eq!(fixture.receipt().await, FRIDAY);
    fixture.assert_no_marker();

    // Neither a repeated erasure, a rejected event nor a late opt-out brings anything back.
    fixture.erase(FINN).await;
    fixture.assert_rejects(FINN).await;
    fixture.node.connection().client().ingest(vec![subscription(FINN, "news", "unsubscribed")]).await;
    fixture.node.kill().await;
    fixture.assert_no_marker();
    fixture.node.start_again().await;
    fixture.operator().until_settled().await;
    fixture.advance(DEADLINE).await;
    assert!(fixture.sent().contains(&"gwen: Reminder".to_owned()));
    assert!(fixture.run("customer find gwen@example.org").await.contains("gwen"));
    fixture.run("cluster check").await;
    assert_eq!(fixture.receipt().await, FRIDAY);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_that_is_killed_again_and_again_finishes_and_changes_no_statistic() {
    let mut fixture = CustomerFixture::with_markers().await;
    fixture.erase(FINN).await;
    let statistics = fixture.run("journey stats").await;
    fixture.run("cluster scrub").await;
    for millis in [0, 300, 600, 900, 1_200] {
        tokio::time::sleep(std::time::Duration::from_millis(millis)).await;
        fixture.node.kill().await;
        fixture.node.start_again().await;
        fixture.operator().until_settled().await;
    }
    assert!(fixture.run("cluster scrub --status --wait").await.contains("finished on all nodes"));
    fixture.receipt().await;
    fixture.assert_no_marker();
    assert_eq!(fixture.run("journey stats").await, statistics);
    fixture.run("cluster check").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_keeps_the_receipts_and_scrubs_the_erasures_that_it_repeats() {
    let fixture = CustomerFixture::with_markers().await;
    fixture.erase("gwen").await;
    fixture.run("cluster scrub --wait").await;
    let receipt = fixture.json("erasure show gwen").await["removal_time"].clone();
    let backups = fixture.file("backups");
    fixture.run("cluster settings --erase-days 2").await;
    fixture.run(&format!("backup {backups}")).await;
    fixture.erase(FINN).await;
    fixture.erase("unknown").await;
    fixture.run(&format!("erasure export {}", fixture.file("erasures.jsonl"))).await;

    let new = CustomerFixture::empty(3, TUESDAY).await;
    new.node.restore(&format!("{backups} --erasures {}", fixture.file("erasures.jsonl"))).await;
    assert!(!files_with(&new.data(), &MARKERS).is_empty());
    assert_eq!((receipt.is_string(), &new.json("erasure show gwen").await["removal_time"]), (true, &receipt));
    new.advance("2026-03-03T10:00:00Z").await;
    new.receipt().await;
    new.assert_no_marker();
    eventually("all receipts", async || (!new.run("erasure list").await.contains("not yet")).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_scrub_is_named_and_makes_the_cluster_unhealthy_after_the_deadline() {
    let node = crate::harness::NodeProcess::with_test_clock(1, MONDAY, "storage.customers = 'sled'").await;
    let fixture = CustomerFixture { node, now: std::cell::Cell::new(MONDAY.parse().unwrap()) };
    fixture.operator().until_settled().await;
    fixture.ingest([with_default_email(FINN)]).await;
    fixture.erase(FINN).await;
    assert!(fixture.refusal("cluster settings --erase-days 0").await.contains("expected 1 to 90"));
    fixture.advance("2026-03-10T09:00:01Z").await;
    let status = async || Some(fixture.run("cluster scrub --status").await).filter(|it| it.contains("node 1: sled"));
    assert!(eventually("the obstacle", status).await.contains("the earliest deadline was 2026-03-09T09:00:01Z"));
    assert!(fixture.refusal("cluster health").await.contains("should have been removed from disk"));
    let (_, metrics) = fixture.operator().get(fixture.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_erasure_overdue_seconds 86400"), "{metrics}");
    assert!(fixture.json(&format!("erasure show {FINN}")).await["removal_time"].is_null());
    assert!(fixture.refusal("cluster scrub --status --wait=1s").await.contains("has been running"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_token_that_the_history_no_longer_has_does_not_keep_the_id_on_disk() {
    let fixture = CustomerFixture::start().await;
    let device = r#"device={"token":"old-phone","type":"ios"}"#;
    fixture.run(&format!("event send {FINN} Opened -c {device}")).await;
    fixture.ingest([track(FINN, "gone", "Device Removed", &json!({"token": "old-phone"}))]).await;
    // The limit of 10,000 events removes both.
    for batch in 0..11 {
        fixture.ingest((0..1_000).map(|number| track(FINN, &format!("{batch}-{number}"), "Noted", &json!({})))).await;
    }
    fixture.erase(FINN).await;
    fixture.run("cluster scrub --wait").await;
    fixture.assert_no_marker();
}
