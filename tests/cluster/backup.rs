//! A backup is taken under load and restored into another cluster: every row comes back as it was, and what waited
//! continues.

mod disaster;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_providers::sink::HttpSink;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::enrolments::{documents, verify};
use tests::events::track;

use crate::checker::settled;
use crate::fixture::{CHANNEL, ClusterFixture, SHARDS, add_channel, lock_cluster_tests, settings, sink};
use crate::operator_session::run_cli;
use tests::binary::baton;

/// Customers who are in the middle of something when the backup is taken, and the events of each.
const CUSTOMERS: usize = 24;
const EVENTS: usize = 5;

#[tokio::test(flavor = "multi_thread")]
async fn restored_cluster_has_the_same_data_and_continues_under_load() {
    let directory = tempfile::tempdir().unwrap();
    let first = directory.path().join("first");
    back_up(&first).await;
    let backup = only_backup(&first);

    let _turn = lock_cluster_tests().await;
    let kept = sink().await;
    let (mut cluster, client) = new_cluster(3, &kept).await;
    let endpoint = cluster.endpoints()[0].clone();

    // Without its documents no shard decides, so that each can be compared as it was restored.
    restore_parts(&client, &backup, false).await;
    let second = directory.path().join("second");
    run_cli(&format!("baton backup {}", second.display()), &endpoint).await;
    let copy = only_backup(&second);
    assert_eq!(shard_checksums(&copy), shard_checksums(&backup));
    let mut newer = manifest(&copy);
    newer["rows_format"] = json!(99);
    std::fs::write(copy.join("manifest.json"), newer.to_string()).unwrap();
    let output = run_cli(&format!("baton restore {}", copy.display()), &endpoint).await;
    assert!(output.starts_with("error: the backup needs data format 99, but the cluster uses"), "{output}");

    let restore = format!("baton restore {}", backup.display());
    let output = run_cli(&restore, &endpoint).await;
    assert!(output.contains(&format!("restored {SHARDS} shards and the documents (")), "{output}");
    assert!(output.contains("; all shards have a leader\n"), "{output}");
    TestCaller::new(endpoint.clone()).release_at_the_copy().await;
    for customer in (0..CUSTOMERS).map(customer) {
        verify(&customer, &settled(&client, &customer).await, EVENTS);
    }
    let repeated = client.ingest(events()).await;
    assert!(repeated.iter().all(|answer| matches!(answer, Answer::Duplicate)), "{repeated:?}");
    let output = run_cli("baton cluster check", &endpoint).await;
    assert!(output.ends_with("no problems found\n"), "{output}");
    let output = run_cli(&restore, &endpoint).await;
    assert!(output.starts_with("error: the cluster already has documents (version "), "{output}");
    // Repeat the call, as a client would after a lost response.
    restore_parts(&client, &backup, true).await;
    cluster.stop().await.unwrap();
}

/// Two of three nodes will never come back: what the third one has is restored elsewhere.
#[tokio::test(flavor = "multi_thread")]
async fn survivor_of_a_lost_quorum_is_restored_into_a_new_cluster_under_load() {
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("survivors");
    let kept = sink().await;
    let mut fixture = ClusterFixture::start_with(|config| add_channel(config, "kept", &kept)).await;
    fixture.publish("kept.yaml", documents("kept", "webhook", "Kept")).await;
    fixture.client.ingest(events()).await;
    for customer in (0..CUSTOMERS).map(customer) {
        settled(&fixture.client, &customer).await;
    }
    // The controller survives, because it keeps leading without a majority.
    let get = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    let status = fixture.client.ask(admin::GetClusterRequest {}, get).await.unwrap();
    let controller = status.nodes.iter().find(|node| node.id == status.controller).unwrap();
    let endpoint = format!("http://{}", controller.address);
    run_cli(&format!("baton cluster kill-switch --channel {CHANNEL} --reason price"), &endpoint).await;
    // Followers learn the commit index from the next heartbeats.
    tokio::time::sleep(Duration::from_millis(4 * ElectionTimeouts::RELAXED.heartbeat_ms)).await;
    for node in fixture.cluster.nodes_mut().iter_mut().filter(|node| node.endpoint() != endpoint) {
        node.kill().await.unwrap();
    }
    let back_up = |id: &str| format!("baton backup {} --survivors-of {id}", backup.display());
    let output = run_cli(&back_up("another"), &endpoint).await;
    let reason = "error: --survivors-of does not match the id of this cluster; no backup was taken";
    assert!(output.starts_with(reason), "{output}");
    let output = run_cli(&back_up(fixture.cluster.cluster_id().unwrap()), &endpoint).await;
    assert!(output.starts_with(&format!("backed up {SHARDS} shards and the documents (")), "{output}");
    // The warning omits shards whose leader survived and had just been in contact with its followers.
    assert!(output.contains(" may lack the most recently acknowledged writes"), "{output}");
    drop(fixture);

    let _turn = lock_cluster_tests().await;
    let (mut cluster, client) = new_cluster(1, &kept).await;
    let endpoint = cluster.endpoints()[0].clone();
    let output = run_cli(&format!("baton restore {}", backup.display()), &endpoint).await;
    assert!(output.contains(&format!("restored {SHARDS} shards and the documents (")), "{output}");
    assert!(output.contains("; all shards have a leader\n"), "{output}");
    TestCaller::new(endpoint.clone()).release().await;
    let output = run_cli("baton cluster kill-switch", &endpoint).await;
    assert!(output.contains(&format!("channel {CHANNEL}")), "what was held is held: {output}");
    let repeated = client.ingest(events()).await;
    assert!(repeated.iter().all(|answer| matches!(answer, Answer::Duplicate)), "{repeated:?}");
    cluster.stop().await.unwrap();
}

/// Starts an empty, independent cluster.
async fn new_cluster(nodes: usize, kept: &HttpSink) -> (LocalCluster, Client) {
    let mut config = LocalClusterConfig::new(baton(), nodes);
    config.shard_count = SHARDS;
    config.elections = Some(ElectionTimeouts::RELAXED);
    config.every_node.settings = settings(kept).parse().unwrap();
    add_channel(&mut config, "kept", kept);
    let cluster = LocalCluster::start(config).await.unwrap();
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    (cluster, client)
}

/// Takes a backup of three nodes under load, with events that were taken a moment ago.
async fn back_up(directory: &Path) {
    let kept = sink().await;
    let mut fixture = ClusterFixture::start_with(|config| add_channel(config, "kept", &kept)).await;
    fixture.publish("kept.yaml", documents("kept", "webhook", "Kept")).await;
    let taken = fixture.phase("a backup is taken", async |fixture| {
        let answers = fixture.client.ingest(events()).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");
        let output = run_cli(&format!("baton backup {}", directory.display()), &fixture.cluster.endpoints()[0]).await;
        assert!(output.starts_with(&format!("backed up {SHARDS} shards and the documents (")), "{output}");
    });
    let taken = taken.await;
    assert!(taken.failures.is_empty(), "calls failed: {:?}", taken.failures);
    fixture.finish().await;
}

/// Returns the directory of the one backup in `location`.
fn only_backup(location: &Path) -> PathBuf {
    std::fs::read_dir(location).unwrap().next().unwrap().unwrap().path()
}

/// Restores only the documents if `documents` is set, and everything else otherwise.
async fn restore_parts(client: &Client, backup: &Path, documents: bool) {
    let manifest = manifest(backup);
    for part in manifest["parts"].as_array().unwrap().iter().filter(|part| part["shard"].is_null() == documents) {
        let number = |name: &str| part[name].as_u64().unwrap();
        let as_of = admin::AsOf {
            epoch: number("epoch"),
            seq: number("seq"),
            definitions_version: number("definitions_version"),
            at: Some(instant::to_pb(part["at"].as_str().unwrap().parse().unwrap())),
        };
        let mut rest = &std::fs::read(backup.join(part["file"].as_str().unwrap())).unwrap()[..];
        while let Some((length, pieces)) = rest.split_first_chunk() {
            let (rows, others) = pieces.split_at(u32::from_be_bytes(*length) as usize);
            rest = others;
            let piece = admin::RestorePieceRequest {
                backup: manifest["id"].as_str().unwrap().to_owned(),
                shard: part["shard"].as_u64().map(|shard| u32::try_from(shard).unwrap()),
                as_of: Some(as_of),
                rows: rows.to_vec().into(),
                by: "a test".to_owned(),
                ..Default::default()
            };
            let restore = async |node: baton_client::Node, request| node.backups().restore_piece(request).await;
            client.ask(piece, restore).await.unwrap();
        }
    }
}

/// What the manifest says of the rows of each shard.
fn shard_checksums(backup: &Path) -> BTreeMap<u64, String> {
    let manifest = manifest(backup);
    let parts = manifest["parts"].as_array().unwrap().iter();
    let sums: BTreeMap<u64, String> =
        parts.filter_map(|part| Some((part["shard"].as_u64()?, part["sha256"].as_str()?.to_owned()))).collect();
    assert_eq!(sums.len(), SHARDS as usize);
    sums
}

fn manifest(backup: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(backup.join("manifest.json")).unwrap()).unwrap()
}

fn customer(number: usize) -> String {
    format!("kept-{number}")
}

fn events() -> Vec<pb::Event> {
    let event = |number: usize| {
        let note = format!("kept-event-{number}");
        track(&customer(number % CUSTOMERS), &note, "Kept", &json!({"note": note}))
    };
    (0..CUSTOMERS * EVENTS).map(event).collect()
}
