//! Tests `baton dev --nodes 3`, a temporary cluster that deletes its data on exit.

use std::process::Stdio;
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use serde_json::json;
use tests::events::identify;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use crate::fixture::lock_cluster_tests;
use tests::binary::baton;

/// How long it may take to start, and to end.
const WAIT_MAX: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
async fn dev_cluster_accepts_events_and_cleans_up() {
    let _turn = lock_cluster_tests().await;
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(baton());
    command.args(["dev", "--nodes", "3"]).env("TMPDIR", directory.path()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut dev = command.spawn().unwrap();
    let mut lines = BufReader::new(dev.stdout.take().unwrap()).lines();
    let first = timeout(WAIT_MAX, lines.next_line()).await.unwrap().unwrap().unwrap();
    let endpoints: Vec<&str> = first.strip_prefix("gRPC").unwrap().trim().split(',').collect();
    assert_eq!(endpoints.len(), 3, "{first}");
    let client = Client::connect(ClientConfig::to(endpoints)).unwrap();
    let answers = client.ingest(vec![identify("ada", "one", &json!({"name": "Ada"}))]).await;
    assert!(matches!(answers.as_slice(), [Answer::Accepted(_)]), "{answers:?}");

    let kill_status = Command::new("kill").arg(dev.id().unwrap().to_string()).status().await.unwrap();
    assert!(kill_status.success());
    let status = timeout(WAIT_MAX, dev.wait()).await.unwrap().unwrap();
    assert!(status.success(), "it ended with {status}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "the data directory is removed");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_for_three_nodes_is_refused() {
    for flag in ["--grpc", "--http"] {
        let output = Command::new(baton()).args(["dev", "--nodes", "3", flag, "127.0.0.1:0"]).output().await.unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && stderr.contains(flag), "{flag}: {stderr}");
    }
}
