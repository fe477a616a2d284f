//! Tests backups of one node to a directory: each is self-contained, the next reads only what has changed, and damaged
//! files are reported.

mod archive;
mod broadcast;
mod buckets;
mod catch_up;
mod choice;
mod encryption;
mod fencing;
mod gate;
mod keys;
mod lost_time;
mod send_ids;
mod shard_count;
mod union;

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::harness::{NodeProcess, accepted, apply, get, track};

const SHARDS: u64 = 4;

const DOCUMENTS: &str = "
kind: Journey
id: visits
category: transactional
entry: {event: Visited}
steps:
  - {id: stay, delay: {for: 30d}}
";

#[tokio::test(flavor = "multi_thread")]
async fn the_next_backup_reads_only_what_has_changed() {
    let (node, backups) = node().await;
    assert_eq!(restorable_age(&node).await, "0.0");
    let first = back_up(&node, &backups, &[]).await;
    assert_eq!((first["unchanged"].as_u64(), mode(&backups), mode(&backup_path(&first))), (Some(0), 0o700, 0o700));
    // Longer than the interval at which the counts of event names are stored.
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    let age: f64 = restorable_age(&node).await.parse().unwrap();
    assert!((5.0..600.0).contains(&age), "{age}");
    let second = back_up(&node, &backups, &[]).await;
    assert_eq!(second["unchanged"], SHARDS);
    visit(&node, "ada", 2).await;
    let third = back_up(&node, &backups, &[]).await;
    assert_eq!(third["unchanged"], SHARDS - 1);
    assert_eq!(back_up(&node, &backups, &["--full"]).await["unchanged"], 0);

    let output = node.command(&["backup", backup_path(&first).to_str().unwrap()]).await;
    assert!(String::from_utf8(output.stderr).unwrap().contains(" is itself a backup"));

    // Unchanged files are hard links, so they survive the deletion of the older backup.
    let same = third["backup"]["parts"].as_array().unwrap().iter().find(|part| same_part(part, &first)).unwrap();
    let file = |backup: &Value| fs::metadata(backup_path(backup).join(same["file"].as_str().unwrap())).unwrap();
    assert_eq!(file(&third).ino(), file(&first).ino());
    fs::remove_dir_all(backup_path(&first)).unwrap();
    let (code, _) = run(&node, &["backup", "verify", backup_path(&third).to_str().unwrap()]).await;
    assert_eq!(code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_backup_is_ignored() {
    let (node, backups) = node().await;
    let whole = back_up(&node, &backups, &[]).await;
    let cut_off = back_up(&node, &backups, &["--full"]).await;
    fs::remove_file(backup_path(&cut_off).join("manifest.json")).unwrap();
    let all = backups.to_str().unwrap();
    let (_, listed) = run(&node, &["backup", "list", all]).await;
    let states: Vec<_> = listed["backups"].as_array().unwrap().iter().map(|backup| &backup["whole"]).collect();
    assert_eq!(states, [false, true]);
    let (_, verified) = run(&node, &["backup", "verify", all]).await;
    assert_eq!(verified["place"], whole["place"], "the newest that is whole");
    assert_eq!(back_up(&node, &backups, &[]).await["unchanged"], SHARDS, "since the newest that is whole");
    let node = NodeProcess::start().await;
    let output = node.command(&["restore", cut_off["place"].as_str().unwrap()]).await;
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(4));
    assert!(stderr.contains(" is not a backup, or is incomplete"), "{stderr}");
    assert_eq!(node.restore(all).await["place"], run(&node, &["backup", "verify", all]).await.1["place"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_newest_backups_are_kept() {
    let (node, backups) = node().await;
    let other = backups.join("mine");
    fs::create_dir_all(&other).unwrap();
    let mut taken = Vec::new();
    for _ in 0..4 {
        taken.push(back_up(&node, &backups, &[]).await);
    }
    fs::remove_file(backup_path(&taken[0]).join("manifest.json")).unwrap();
    let last = back_up(&node, &backups, &["--keep", "2"]).await;
    let there: Vec<bool> = taken.iter().chain([&last]).map(|backup| backup_path(backup).exists()).collect();
    assert_eq!(there, [false, false, false, true, true]);
    assert_eq!(last["deleted"].as_array().unwrap().len(), 3);
    assert!(other.exists(), "what is no backup is left alone");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_damaged_file_is_named() {
    let (node, backups) = node().await;
    let backup = back_up(&node, &backups, &[]).await;
    let all = backups.to_str().unwrap();
    let (code, verified) = run(&node, &["backup", "verify", all]).await;
    assert_eq!((code, &verified["damaged"]), (0, &json!([])));
    let file = |name: &str| backup_path(&backup).join(name);
    let mut bytes = fs::read(file("documents.rows")).unwrap();
    bytes[9] ^= 1;
    fs::write(file("documents.rows"), &bytes).unwrap();
    fs::remove_file(file("shard-00002.rows")).unwrap();
    let (code, verified) = run(&node, &["backup", "verify", all]).await;
    let damaged = [
        format!("{} is damaged: it is missing", file("shard-00002.rows").display()),
        format!("{} is damaged: its content differs from what was written", file("documents.rows").display()),
    ];
    assert_eq!((code, &verified["damaged"]), (7, &json!(damaged)));
    let node = NodeProcess::start().await;
    let output = node.command(&["restore", all]).await;
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(damaged.iter().any(|damage| stderr.contains(damage)), "{stderr}");
    assert_eq!(output.status.code(), Some(3));
}

/// Starts a node with some customers, and returns a directory for its backups.
async fn node() -> (NodeProcess, PathBuf) {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    for customer in ["ada", "ben", "cleo", "dan", "eve", "finn", "gus", "hal"] {
        visit(&node, customer, 1).await;
    }
    let backups = node.sink().with_file_name("backups");
    (node, backups)
}

async fn visit(node: &NodeProcess, customer: &str, number: u32) {
    accepted(node.connection(), vec![track(customer, &format!("visit-{number}"), "Visited", &json!({}))]).await;
}

async fn back_up(node: &NodeProcess, to: &Path, flags: &[&str]) -> Value {
    let (code, taken) = run(node, &[&["backup", to.to_str().unwrap()], flags].concat()).await;
    assert_eq!(code, 0, "{taken}");
    taken
}

/// Runs a CLI command, and returns its exit code and JSON output.
async fn run(node: &NodeProcess, args: &[&str]) -> (i32, Value) {
    let output = node.command(args).await;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    let answer = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{args:?}: {stderr}"));
    (output.status.code().unwrap(), answer)
}

/// The error of a command that must fail.
async fn refusal(node: &NodeProcess, args: &[&str]) -> String {
    let output = node.command(args).await;
    assert!(!output.status.success(), "{args:?} succeeded");
    String::from_utf8(output.stderr).unwrap()
}

async fn restorable_age(node: &NodeProcess) -> String {
    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    metrics.lines().find_map(|line| line.strip_prefix("baton_restorable_age_seconds ")).unwrap().to_owned()
}

fn backup_path(backup: &Value) -> PathBuf {
    backup["place"].as_str().unwrap().into()
}

fn same_part(part: &Value, other: &Value) -> bool {
    !part["shard"].is_null() && other["backup"]["parts"].as_array().unwrap().contains(part)
}

fn mode(directory: &Path) -> u32 {
    fs::metadata(directory).unwrap().permissions().mode() & 0o777
}
