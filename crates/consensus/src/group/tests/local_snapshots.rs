//! Tests that a single node recovers lost records (its applied rows) from local snapshot files and the Raft log. A
//! restart with an empty in-memory store simulates the loss.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use tempfile::TempDir;

use super::memory_store::PowerLossStore;
use super::node::{LeaderWriter, SingleNode, log_config, rows, start_with_snapshots};
use crate::group::error::CreateGroupError;
use crate::snapshot::local::{LocalSnapshots, SNAPSHOTS_KEPT};
use crate::state_machine::generations::GroupId;

/// Starts a node that writes a local snapshot at every checkpoint that follows a change.
fn start(log: &PowerLossDisk, records: PowerLossStore, snapshots: &Path) -> SingleNode {
    let log = RaftLog::open(log_config(), Arc::new(log.clone())).unwrap();
    start_with_snapshots(log, Arc::new(records), Some(LocalSnapshots::new(snapshots, 1)))
}

/// Runs a node through four checkpoints and one more write. Returns its log and its snapshot directory.
async fn log_and_snapshots() -> (PowerLossDisk, TempDir) {
    let log = PowerLossDisk::default();
    let snapshots = tempfile::tempdir().unwrap();
    let node = start(&log, PowerLossStore::default(), snapshots.path());
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let long = "v".repeat(400);
    for number in 0..4 {
        writer.put(&format!("key-{number}"), &long).await;
        writer.put("pad", &"p".repeat(3000)).await;
        writer.put("pad", "").await;
        node.groups.checkpoint().await.unwrap();
    }
    writer.put("last", "1").await;
    let listed = LocalSnapshots::new(snapshots.path(), 1).list(GroupId(1)).unwrap();
    assert_eq!(listed.len(), SNAPSHOTS_KEPT);
    assert_eq!(
        writer.group.status().purged,
        Some(listed[1].last_log_id.index),
        "the log after the older snapshot is kept"
    );
    node.shutdown().await;
    (log.after_kill(), snapshots)
}

/// Starts a node without records, and returns the keys that it recovers.
async fn restored_keys(log: &PowerLossDisk, snapshots: &Path) -> Result<Vec<String>, CreateGroupError> {
    let node = start(log, PowerLossStore::default(), snapshots);
    let group = node.try_start_group(1).await;
    let found = match group {
        Ok(group) => {
            let found = rows(&LeaderWriter::new(group).await.group).await;
            Ok(found.split(' ').filter_map(|row| row.split_once('=')).map(|(key, _)| key.to_owned()).collect())
        }
        Err(refused) => Err(refused),
    };
    node.shutdown().await;
    found
}

/// Flips a bit in a snapshot file. Index 0 is the newest snapshot.
fn corrupt_snapshot(snapshots: &Path, index: usize) {
    let mut files: Vec<_> = fs::read_dir(snapshots.join("group-1")).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    files.reverse();
    let mut bytes = fs::read(&files[index]).unwrap();
    bytes[40] ^= 1;
    fs::write(&files[index], bytes).unwrap();
}

#[tokio::test]
async fn lost_records_are_restored_from_a_local_snapshot_and_the_log() {
    let everything = ["key-0", "key-1", "key-2", "key-3", "last", "pad"];
    let (log, snapshots) = log_and_snapshots().await;
    assert_eq!(restored_keys(&log.after_kill(), snapshots.path()).await.unwrap(), everything);
    corrupt_snapshot(snapshots.path(), 0);
    assert_eq!(
        restored_keys(&log.after_kill(), snapshots.path()).await.unwrap(),
        everything,
        "the older snapshot is used"
    );
}

#[tokio::test]
async fn without_a_good_snapshot_the_group_refuses_to_start() {
    let (log, snapshots) = log_and_snapshots().await;
    corrupt_snapshot(snapshots.path(), 0);
    corrupt_snapshot(snapshots.path(), 1);
    let refused = restored_keys(&log, snapshots.path()).await.unwrap_err();
    assert!(matches!(refused, CreateGroupError::RecordsBehindLog { applied: None, .. }), "{refused}");
}

#[tokio::test]
async fn a_small_group_does_not_pin_the_log() {
    let snapshots = tempfile::tempdir().unwrap();
    let local = LocalSnapshots::new(snapshots.path(), 20_000);
    let log = RaftLog::open(log_config(), Arc::new(PowerLossDisk::default())).unwrap();
    let node = start_with_snapshots(log.clone(), Arc::new(PowerLossStore::default()), Some(local.clone()));
    let mut busy = LeaderWriter::new(node.start_group(1).await).await;
    let mut small = LeaderWriter::new(node.start_group(2).await).await;
    for round in 0..100 {
        if round < 20 {
            small.put("key", "value").await;
        }
        busy.put("key", &"v".repeat(3_000)).await;
        node.groups.checkpoint().await.unwrap();
        assert!(log.bytes_since(1, 0).max(log.bytes_since(2, 0)) < 50_000, "round {round}");
    }
    assert_eq!(local.list(GroupId(2)).unwrap().len(), SNAPSHOTS_KEPT);
    node.shutdown().await;
}
