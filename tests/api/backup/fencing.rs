//! A cluster that was replaced, or that runs on old disks, learns that from its archive and sends nothing.

use std::fs;
use std::path::Path;
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::waiting::now;
use tokio::time::sleep;

use super::archive::{archiving, empty, files, operator, signal};
use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, result, track};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: receipt, text: Thanks}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Ordered}
steps: [{id: send, message: {channel: app, template: receipt}}]
---
kind: Journey
id: reminder
category: transactional
entry: {event: Booked}
steps: [{id: wait, delay: {for: 5s}}, {id: send, message: {channel: app, template: receipt}}]
";

/// Long enough for a message that is due to reach the file.
const SENDING: Duration = Duration::from_secs(1);

const READY_MAX: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
async fn only_a_forced_release_stops_a_running_cluster_which_then_stays_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let mut old = archiving(directory.path(), "").await;
    apply(&old, DOCUMENTS).await;
    let archive = operator(&old).until_archived().await;
    let marks = || files(archive.as_ref(), "successor-1.json").len();

    let rehearsal = NodeProcess::start().await;
    operator(&rehearsal).run(&format!("restore {archive} --rehearsal")).await;
    let release = format!("cluster release --failed-at {} --yes", now());
    assert!(operator(&rehearsal).try_run(&format!("{release} --force")).await.unwrap_err().contains("rehearsal"));
    // This restore stops after the shards. Its cluster has an archive, but must never mark the old one.
    let staging = tempfile::tempdir().unwrap();
    let interrupted = empty(staging.path(), "keep_days = 0").await;
    let refusal = operator(&interrupted).try_run(&format!("restore {archive} --except-key typo")).await.unwrap_err();
    assert!(refusal.contains("`typo`"), "{refusal}");
    let documents = staging.path().join("documents.yaml");
    fs::write(&documents, DOCUMENTS).unwrap();
    let refusal = operator(&interrupted).try_run(&format!("apply -f {}", documents.display())).await.unwrap_err();
    assert!(refusal.contains("a restore has begun"), "{refusal}");

    // The old cluster is idle by now, so its archive need not grow.
    let new = empty(directory.path(), "keep_days = 0").await;
    operator(&new).run(&format!("restore {archive}")).await;
    let refusal = operator(&new).try_run(&release).await.unwrap_err();
    assert!(refusal.contains(&archive) && refusal.contains("--force") && marks() == 0, "{refusal}");

    accepted(old.connection(), vec![track("ada", "booked", "Booked", &json!({}))]).await;
    let due = sleep(Duration::from_secs(5) + SENDING);
    old.kill().await;
    operator(&new).run(&format!("{release} --force")).await;
    due.await;
    for _ in 0..2 {
        old.start_again().await;
        let outcome = result(old.connection(), track("ben", "ordered", "Ordered", &json!({}))).await;
        assert!(format!("{outcome:?}").contains("cluster_replaced"), "{outcome:?}");
        assert!(operator(&old).try_run("cluster health").await.unwrap_err().contains("has replaced this cluster"));
        assert!(operator(&old).try_run(&format!("{release} --force")).await.is_err());
        sleep(SENDING).await;
        assert_eq!(sent(&old.sink()), 0);
        old.kill().await;
        // The cluster remembers it.
        let _ = fs::remove_dir_all(&archive);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_cluster_that_was_replaced_sends_nothing_when_it_thaws() {
    let directory = tempfile::tempdir().unwrap();
    let old = archiving(directory.path(), "").await;
    apply(&old, DOCUMENTS).await;
    let archive = operator(&old).until_archived().await;
    accepted(old.connection(), vec![track("ada", "booked", "Booked", &json!({}))]).await;
    signal(&old, "STOP");
    let overdue = sleep(Duration::from_secs(6));
    let new = NodeProcess::start().await;
    operator(&new).run(&format!("restore {archive}")).await;
    operator(&new).release().await;
    overdue.await;

    signal(&old, "CONT");
    let health = async || operator(&old).try_run("cluster health").await.err();
    eventually("it has found the mark", async || health().await.filter(|it| it.contains("has replaced"))).await;
    sleep(SENDING).await;
    assert_eq!(sent(&old.sink()), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_on_a_snapshot_of_its_disk_repeats_no_message() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = archiving(directory.path(), "").await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![track("ada", "booked", "Booked", &json!({}))]).await;
    node.kill().await;
    let snapshot = NodeProcess::directory();
    let mut copy = std::process::Command::new("cp");
    copy.arg("-a").args(["data", "node.toml"].map(|name| node.sink().with_file_name(name))).arg(snapshot.path());
    assert!(copy.status().unwrap().success());
    node.start_again().await;
    operator(&node).run("key create shop --role ingest").await;
    eventually("the reminder is sent", async || (sent(&node.sink()) == 1).then_some(())).await;
    let archive = operator(&node).until_archived().await;
    node.kill().await;
    let release = format!("cluster release --failed-at {} --yes", now());

    let node = NodeProcess::open(snapshot).await;
    let health = operator(&node).try_run("cluster health").await.unwrap_err();
    assert!(health.contains(&format!("baton restore {archive}")), "{health}");
    accepted(node.connection(), vec![track("ben", "ordered", "Ordered", &json!({}))]).await;
    assert!(operator(&node).try_run(&release).await.unwrap_err().contains("has grown"));
    assert_eq!(sent(&node.sink()), 0);

    // The newest archive lacks the key, but has not revoked it.
    let newest = operator(&node).until_archived().await;
    let restored = operator(&NodeProcess::start().await).run(&format!("restore {archive} --rehearsal")).await;
    assert!(restored.contains(&newest) && restored.contains("restored API keys: shop"), "{restored}");

    operator(&node).run(&format!("{release} --force")).await;
    eventually("the receipt is sent", async || (sent(&node.sink()) > 0).then_some(())).await;
    assert!(operator(&node).run("message list --state unknown").await.contains("reminder"));
    assert_eq!(sent(&node.sink()), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_archive_holds_messages_only_after_all_nodes_were_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().join("archive");
    let sink = directory.path().join("sends.jsonl");
    let mut config = LocalClusterConfig { shard_count: 1, ..LocalClusterConfig::new(baton(), 3) };
    let delivery = FILE_SINK.replace("sends.jsonl", sink.to_str().unwrap());
    let settings = format!("{delivery}\n[archive]\nlocation = '{}'\ninterval_seconds = 1", location.display());
    config.every_node.settings = settings.parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let caller = TestCaller::new(cluster.endpoints().join(","));
    caller.apply(DOCUMENTS).await;
    caller.until_archived().await;
    let order = async |id: &str| {
        let answers = caller.client().ingest(vec![track("ada", id, "Ordered", &json!({}))]).await;
        assert!(format!("{answers:?}").contains("Accepted"), "{answers:?}");
    };
    cluster.node_mut(1).kill().await.unwrap();
    fs::rename(&location, directory.path().join("unmounted")).unwrap();

    // After this, no node has read the archive itself.
    for number in 1..=3 {
        if number > 1 {
            cluster.node_mut(number).kill().await.unwrap();
        }
        cluster.node_mut(number).start().unwrap();
        cluster.wait_until_ready(READY_MAX).await.unwrap();
    }
    order("first").await;
    // A message whose outcome is not stored yet would be sent again after the restart.
    let is_stored = async || caller.try_run("message list --state accepted").await.ok().filter(|it| it.contains("ada"));
    eventually("the first receipt is sent", is_stored).await;

    cluster.stop().await.unwrap();
    cluster.nodes_mut().iter_mut().for_each(|node| node.start().unwrap());
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    order("second").await;
    let is_reported =
        async || caller.try_run("cluster health").await.err().filter(|it| it.contains("unreachable since"));
    eventually("health reports the wait", is_reported).await;
    caller.run("cluster release").await;
    sleep(SENDING).await;
    assert_eq!(sent(&sink), 1);
    caller.run("cluster release --yes").await;
    eventually("the second receipt is sent", async || (sent(&sink) == 2).then_some(())).await;
}

fn sent(sink: &Path) -> usize {
    fs::read_to_string(sink).map_or(0, |sends| sends.lines().count())
}
