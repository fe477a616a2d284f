//! Tests a node that runs out of file descriptors: other nodes take over its shards, the health report names it, and it
//! does not flood its log.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::Value;
use tests::waiting::eventually;

use crate::fixture::{CHECKPOINT_INTERVAL, ClusterFixture, SERVING_MAX};
use crate::operator_session::run_cli;

/// How often the same warning or error may be logged during the test, which lasts at most a minute.
const REPEATS_MAX: usize = 2;

#[tokio::test(flavor = "multi_thread")]
async fn node_out_of_file_descriptors_stops_no_shard_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("no files", a_leader_runs_out_of_files).await;
    fixture.finish().await;
}

async fn a_leader_runs_out_of_files(fixture: &mut ClusterFixture) {
    fixture.wait_for_even_leadership().await;
    let (unhealthy, shards) = fixture.wait_for_agreed_leaders().await.busiest();
    let process = fixture.cluster.node_mut(unhealthy).process_id().unwrap();
    let allowed = exhaust_files(process);
    let healthy = if unhealthy == 1 { 2 } else { 1 };
    let address = fixture.cluster.node(unhealthy).grpc().to_string();
    let endpoint = fixture.cluster.node(healthy).endpoint();
    let report = eventually("health names the node", async || {
        let status: Value = serde_json::from_str(&run_cli("baton cluster status -o json", &endpoint).await).ok()?;
        let id = status["nodes"].as_array()?.iter().find(|node| node["address"] == address.as_str())?["id"].as_u64()?;
        // A shard has no leader while it changes hands, and health would report that.
        let is_other = |leader: u64| leader != 0 && leader != id;
        let moved = status["shards"].as_array()?.iter().all(|shard| shard["leader"].as_u64().is_some_and(is_other));
        let health = run_cli("baton cluster health", &endpoint).await;
        let named = health.contains(&format!("node {id} is not ready: cannot open any more files"));
        (moved && named).then_some(health)
    });
    let report = report.await;
    // A provider that the node had to connect to meanwhile fails for the same reason.
    let is_expected = |line: &str| line.starts_with("unsecured: ") || line.contains("Too many open files");
    assert!(report.lines().all(is_expected), "nothing else is wrong: {report}");
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    tokio::time::sleep(2 * CHECKPOINT_INTERVAL).await;
    assert!(fixture.cluster.node_mut(unhealthy).is_running(), "a checkpoint waits for files");

    let log = std::fs::read_to_string(fixture.cluster.node(unhealthy).log()).unwrap();
    let mut loud = BTreeMap::<String, usize>::new();
    for line in log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        if line["level"] == "ERROR" || line["level"] == "WARN" {
            *loud.entry(format!("{} {}", line["target"], line["message"])).or_default() += 1;
        }
    }
    assert!(loud.values().all(|times| *times <= REPEATS_MAX), "{loud:#?}");

    set_file_limit(process, allowed);
    eventually("it leads again", async || {
        let leaders = fixture.wait_for_agreed_leaders().await;
        (leaders.count_for(unhealthy) == shards.len()).then_some(())
    })
    .await;
}

/// Stops the process from opening files, and returns its previous limit.
pub(crate) fn exhaust_files(process: u32) -> usize {
    let allowed = read_file_limit(process);
    // The limit applies to descriptor numbers. With 3, only the standard streams fit, so closing a file frees no usable
    // number.
    set_file_limit(process, 3);
    allowed
}

/// How many files the process may have open.
fn read_file_limit(process: u32) -> usize {
    let limits = std::fs::read_to_string(format!("/proc/{process}/limits")).unwrap();
    let files = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    files.split_whitespace().next().unwrap().parse().unwrap()
}

/// Sets the soft limit on open files, and leaves the hard limit unchanged.
pub(crate) fn set_file_limit(process: u32, files: usize) {
    let files = format!("--nofile={files}:");
    let limited = Command::new("prlimit").args(["--pid", &process.to_string(), &files]).status();
    assert!(limited.unwrap().success(), "prlimit says no");
}
