//! Tests disks that are rolled back to a copy, or cloned from a running node. Peers that have seen a newer state detect
//! this at start-up. If none of them is running, it is reported later, so replicas never diverge silently.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{LocalCluster, LocalNode, LocalNodeError, get};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use bytes::Bytes;
use serde_json::json;
use tests::binary::baton;
use tests::events::identify;

use crate::fixture::{ClusterFixture, FREE_MIN, READY_MAX, SERVING_MAX, SHARDS, shard_of};
use crate::stalls::pause;

/// A first key byte that no record kind uses.
const UNKNOWN_KIND: u8 = 0x7e;

/// Among so many customers each shard has one.
const CUSTOMERS_MAX: usize = 1_000;

/// The time within which peers learn that a node has started.
const START_NOTICED_WITHIN: Duration = Duration::from_secs(4);

#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_or_cloned_disk_is_refused_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("old disk", roll_back_disk).await;
    fixture.phase("copied disk", clone_running_disk).await;
    fixture.finish().await;
}

/// The node refuses to start, and the others continue. If an operator forces the start, it recovers the missing data
/// from them.
pub(crate) async fn roll_back_disk(fixture: &mut ClusterFixture) {
    let (number, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let node = fixture.cluster.node_mut(number);
    node.kill().await.unwrap();
    let data = node.home().join("data");
    let old = copy_data(node, "old");
    node.start().unwrap();
    node.wait_until_ready(READY_MAX).await.unwrap();
    tokio::time::sleep(START_NOTICED_WITHIN).await;

    node.kill().await.unwrap();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&old, &data).unwrap();
    node.start().unwrap();
    let refused = node.wait_until_ready(READY_MAX).await;
    let Err(LocalNodeError::Exited { status, tail, .. }) = refused else { panic!("{refused:?}") };
    assert_eq!(status.code(), Some(1));
    assert!(tail.contains("is out of date") && tail.contains("`A node starts from an old disk`"), "{tail}");
    fixture.assert_all_shards_writable(SERVING_MAX).await;

    let file = fixture.cluster.directory().join(format!("node-{number}.toml"));
    let settings = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, settings.replace(FREE_MIN, &format!("{FREE_MIN}\naccept_old_disk = true"))).unwrap();
    let node = fixture.cluster.node_mut(number);
    node.start().unwrap();
    node.wait_until_ready(READY_MAX).await.unwrap();
    std::fs::write(&file, settings).unwrap();
    node.restart().await.unwrap();
}

/// The clone, on other ports, must refuse to start while the original keeps running.
pub(crate) async fn clone_running_disk(fixture: &mut ClusterFixture) {
    let (number, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let settings = fixture.cluster.directory().join(format!("node-{number}.toml"));
    // Pause the node for a consistent copy. Files copied while they change would be refused as corrupt instead.
    pause(fixture, number).await;
    let node = fixture.cluster.node_mut(number);
    let process = node.process_id();
    let copy = copy_data(node, "copy");
    node.resume().unwrap();
    let ended = tokio::task::spawn_blocking(move || serve(&settings, &copy)).await.unwrap();
    let stderr = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("copy is out of date"), "{stderr}");
    assert_eq!(fixture.cluster.node_mut(number).process_id(), process, "the node itself runs on");
    std::fs::remove_dir_all(fixture.cluster.node(number).home().join("copy")).unwrap();
}

fn serve(settings: &Path, data: &Path) -> Output {
    let mut command = Command::new(baton());
    command.arg("serve").arg("--config").arg(settings).env("BATON__STORAGE__DIR", data);
    for port in ["GRPC", "PEER", "HTTP"] {
        command.env(format!("BATON__NODE__{port}"), "127.0.0.1:0");
    }
    command.output().unwrap()
}

/// While one node is down, a second acknowledges writes and is then rolled back. It restarts while the third is down.
#[tokio::test(flavor = "multi_thread")]
async fn writes_lost_by_a_rollback_are_reported_and_replicas_are_compared() {
    let mut fixture = ClusterFixture::start().await;
    let cluster = &mut fixture.cluster;
    let knowing = 1;
    let old = 2;
    let behind = 3;
    cluster.node_mut(behind).kill().await.unwrap();
    cluster.node_mut(old).kill().await.unwrap();
    let copy = copy_data(cluster.node(old), "old");
    cluster.node_mut(old).start().unwrap();
    write(cluster, &[knowing, old], "lost").await;
    tokio::time::sleep(START_NOTICED_WITHIN).await;

    for number in [knowing, old] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    let data = cluster.node(old).home().join("data");
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&copy, &data).unwrap();
    for number in [old, behind] {
        cluster.node_mut(number).start().unwrap();
    }
    write(cluster, &[old, behind], "kept").await;

    let refused = cluster.node_mut(knowing);
    refused.start().unwrap();
    let refused = refused.wait_until_ready(READY_MAX).await;
    let Err(LocalNodeError::Exited { tail, .. }) = refused else { panic!("{refused:?}") };
    assert!(tail.contains("contains data that the cluster has lost") && tail.contains("Keep this directory"), "{tail}");
    let metrics = get(cluster.node(old).http(), "/metrics").await.unwrap().body;
    assert!(metrics.contains("baton_disks_put_back_total 1"), "{metrics}");
    let log = std::fs::read_to_string(cluster.node(old).log()).unwrap();
    assert!(log.contains("this node resumed from an older disk"), "{log}");

    let check = check(cluster, &[old, behind]).await;
    let compared = (check.equal_replicas, check.uncompared_replicas);
    assert_eq!((compared, check.violations.len()), ((SHARDS.into(), SHARDS.into()), 0), "those that went on agree");
    cluster.node_mut(behind).stop().await.unwrap();
    add_divergent_row(cluster.node(behind));
    cluster.node_mut(behind).start().unwrap();
    write(cluster, &[old, behind], "after").await;
    let check = self::check(cluster, &[old, behind]).await;
    assert_eq!(check.violations.len(), SHARDS as usize, "{check:?}");
    assert!(check.violations.iter().all(|found| found.what.contains("differs from the leader's")), "{check:?}");
}

async fn check(cluster: &LocalCluster, nodes: &[usize]) -> admin::CheckResponse {
    let endpoints: Vec<String> = nodes.iter().map(|number| cluster.node(*number).endpoint()).collect();
    let client = Client::connect(ClientConfig::to(endpoints)).unwrap();
    client
        .ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await)
        .await
        .unwrap()
}

/// Gives every replica of a node that was stopped a row that no other one has.
fn add_divergent_row(node: &LocalNode) {
    let store = StorageEngine::Fjall.open(&node.home().join("data/customers"), 1 << 20).unwrap();
    for name in store.names().unwrap().iter().filter(|name| name.as_str().contains(".generation-")) {
        let row = RowWrite { key: Bytes::from_static(&[UNKNOWN_KIND]), value: Some(Bytes::from_static(b"stray")) };
        store.open(name).unwrap().write(&[row]).unwrap();
    }
    store.persist().unwrap();
}

/// Every shard acknowledges an event of a customer of its own.
async fn write(cluster: &LocalCluster, nodes: &[usize], name: &str) {
    let endpoints: Vec<String> = nodes.iter().map(|number| cluster.node(*number).endpoint()).collect();
    let config = ClientConfig { give_up_after: READY_MAX, ..ClientConfig::to(endpoints) };
    let customers = (0..CUSTOMERS_MAX).map(|number| format!("{name}-{number}"));
    let customer = |shard| customers.clone().find(|name| shard_of(name) == shard).unwrap();
    let events: Vec<pb::Event> =
        (0..SHARDS).map(|shard| identify(&customer(shard), name, &json!({"name": name}))).collect();
    let answers = Client::connect(config).unwrap().ingest(events).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{name}: {answers:?}");
}

/// A copy of what a node has on its disk, beside it.
fn copy_data(node: &LocalNode, name: &str) -> PathBuf {
    let copy = node.home().join(name);
    // A running node may delete files during the copy.
    Command::new("cp").arg("-a").arg(node.home().join("data")).arg(&copy).status().unwrap();
    assert!(copy.join("incarnations.json").exists());
    copy
}
