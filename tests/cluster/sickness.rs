//! One node can open no more files: its shards go on elsewhere, it is the one that is named, and it does not fill its log with it.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::Value;
use tests::waiting::eventually;

use crate::arena::{Arena, CHECKPOINT, SERVING_MAX};
use crate::operators_day::say;

/// So often a warning or an error may come within the minute that the test takes at most.
const REPEATS_MAX: usize = 2;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_files_stops_no_shard() {
    let mut arena = Arena::start().await;
    arena.phase("no files", a_leader_runs_out_of_files).await;
    arena.finish().await;
}

async fn a_leader_runs_out_of_files(arena: &mut Arena) {
    arena.leadership_is_even().await;
    let (sick, shards) = arena.everybody_agrees().await.busiest();
    let process = arena.cluster.node_mut(sick).process_id().unwrap();
    let allowed = starve(process);
    let well = if sick == 1 { 2 } else { 1 };
    let address = arena.cluster.node(sick).grpc().to_string();
    let endpoint = arena.cluster.node(well).endpoint();
    let told = eventually("health names the node", async || {
        let status: Value = serde_json::from_str(&say("baton cluster status -o json", &endpoint).await).ok()?;
        let id = status["nodes"].as_array()?.iter().find(|node| node["address"] == address.as_str())?["id"].as_u64()?;
        // A shard has no leader while it changes hands, and health would report that.
        let is_other = |leader: u64| leader != 0 && leader != id;
        let moved = status["shards"].as_array()?.iter().all(|shard| shard["leader"].as_u64().is_some_and(is_other));
        let health = say("baton cluster health", &endpoint).await;
        let named = health.contains(&format!("node {id} is not ready: cannot open any more files"));
        (moved && named).then_some(health)
    });
    let told = told.await;
    // A provider that the node had to connect to meanwhile fails for the same reason.
    let is_expected = |line: &str| line.starts_with("unsecured: ") || line.contains("Too many open files");
    assert!(told.lines().all(is_expected), "nothing else is wrong: {told}");
    arena.every_shard_takes_writes(SERVING_MAX).await;
    tokio::time::sleep(2 * CHECKPOINT).await;
    assert!(arena.cluster.node_mut(sick).is_running(), "a checkpoint waits for files");

    let log = std::fs::read_to_string(arena.cluster.node(sick).log()).unwrap();
    let mut loud = BTreeMap::<String, usize>::new();
    for line in log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        if line["level"] == "ERROR" || line["level"] == "WARN" {
            *loud.entry(format!("{} {}", line["target"], line["message"])).or_default() += 1;
        }
    }
    assert!(loud.values().all(|times| *times <= REPEATS_MAX), "{loud:#?}");

    limit(process, allowed);
    eventually("it leads again", async || {
        let leaders = arena.everybody_agrees().await;
        (leaders.of(sick) == shards.len()).then_some(())
    })
    .await;
}

/// The process can open no more files. Returns how many it was allowed.
pub(crate) fn starve(process: u32) -> usize {
    let allowed = limit_of(process);
    // The limit is on the numbers of files. With that of the standard streams, a file that is closed makes room for no other.
    limit(process, 3);
    allowed
}

/// How many files the process may have open.
fn limit_of(process: u32) -> usize {
    let limits = std::fs::read_to_string(format!("/proc/{process}/limits")).unwrap();
    let files = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    files.split_whitespace().next().unwrap().parse().unwrap()
}

/// From now on it may have so many. What the system allows at most stays.
pub(crate) fn limit(process: u32, files: usize) {
    let files = format!("--nofile={files}:");
    let limited = Command::new("prlimit").args(["--pid", &process.to_string(), &files]).status();
    assert!(limited.unwrap().success(), "prlimit says no");
}
