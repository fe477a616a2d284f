//! Tests restarts, crashes and checkpoints (which persist the applied rows and purge the log) on a single node.
//!
//! `TestDisks` holds the log and the records across restarts. A `LeaderWriter` waits for leadership and then writes
//! rows.

use std::sync::Arc;
use std::time::Duration;

use baton_storage::engine::StorageEngine;
use baton_storage::log::RaftLog;
use baton_storage::log::config::{CHECKPOINT_BYTES, RaftLogConfig};
use baton_storage::log::disk::DirectoryDisk;

use super::node::{LeaderWriter, TestDisks, copy_directory, log_config, rows, start_with};
use crate::group::error::CreateGroupError;
use crate::group::error::GroupProposeError;
use crate::group::leadership::GroupLeadership;
use crate::state_machine::generations::GroupId;

#[tokio::test]
async fn a_clean_restart_keeps_everything() {
    for engine in StorageEngine::ALL {
        let disks = TestDisks::new(engine);
        let node = disks.start();
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        writer.put("a", "1").await;
        drop(writer);
        node.shutdown().await;
        let node = disks.start();
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        assert_eq!(rows(&writer.group).await, "a=1");
        writer.put("b", "2").await;
        assert_eq!(rows(&writer.group).await, "a=1 b=2");
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn log_growth_triggers_an_early_checkpoint() {
    const ROW_BYTES: usize = 1 << 20;
    let directory = tempfile::tempdir().unwrap();
    let disk = DirectoryDisk::open(directory.path()).unwrap();
    let log = RaftLog::open(RaftLogConfig::default(), Arc::new(disk)).unwrap();
    let node = start_with(log, StorageEngine::Fjall.open(&directory.path().join("records"), 8 << 20).unwrap());
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let row = "x".repeat(ROW_BYTES);
    writer.put("k", &row).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(writer.group.status().purged, None, "nothing is due yet");
    for _ in 0..CHECKPOINT_BYTES / ROW_BYTES as u64 {
        writer.put("k", &row).await;
    }
    let purged = async {
        while writer.group.status().purged.is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), purged).await.unwrap();
    node.shutdown().await;
}

#[tokio::test]
async fn a_checkpoint_purges_the_log_and_nothing_is_missing_after_a_crash() {
    for engine in StorageEngine::ALL {
        let disks = TestDisks::new(engine);
        let node = disks.start();
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        let idle = LeaderWriter::new(node.start_group(2).await).await;
        for number in 0..20 {
            writer.put("count", &number.to_string()).await;
        }
        node.groups.checkpoint().await.unwrap();
        let status = writer.group.status();
        assert_eq!(status.purged, status.applied, "every applied entry is purged");
        let status = idle.group.status();
        assert_eq!(status.purged, status.applied, "an idle group pins no log");
        writer.put("after", "1").await;
        // Simulates a crash: the record files stay as they are, and the log may lose unsynced writes.
        let crashed = disks.crash(7);
        drop((writer, idle));
        let node = crashed.start();
        let writer = LeaderWriter::new(node.start_group(1).await).await;
        assert_eq!(rows(&writer.group).await, "after=1 count=19");
        node.shutdown().await;
    }
}

#[tokio::test]
async fn a_log_that_fails_stops_the_group() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    disks.log.fail_syncs();
    let entry = writer.next_batch("b", "2");
    assert_eq!(
        writer.group.propose(&entry).await,
        Err(GroupProposeError::Unknown),
        "the entry may have reached the disk"
    );
    let mut leadership = writer.group.leadership();
    leadership.wait_for(|now| *now == GroupLeadership::Stopped).await.unwrap();
    let failed = node.groups.failed().borrow().clone();
    assert_eq!(failed.map(|failed| failed.group), Some(GroupId(1)));
    let entry = writer.next_batch("c", "3");
    assert!(matches!(writer.group.propose(&entry).await, Err(GroupProposeError::Stopped { .. })));
    assert_eq!(rows(&writer.group).await, "a=1", "stale reads still work");
    node.shutdown().await;
}

#[tokio::test]
async fn records_older_than_the_log_are_refused() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let old = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    node.groups.checkpoint().await.unwrap();
    copy_directory(disks.records.path(), old.records.path());
    writer.put("a", "1").await;
    node.groups.checkpoint().await.unwrap();
    drop(writer);
    node.shutdown().await;
    let node = TestDisks { log: disks.log.clone(), ..old }.start();
    let refused = node.try_start_group(1).await.err().unwrap();
    assert!(matches!(refused, CreateGroupError::RecordsBehindLog { .. }), "{refused}");
    assert!(refused.to_string().starts_with("the records of group 1 end at Some("), "{refused}");
    node.shutdown().await;
}

#[tokio::test]
async fn records_without_their_log_are_refused() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    drop(LeaderWriter::new(node.start_group(1).await).await);
    node.shutdown().await;
    let node = TestDisks { log: TestDisks::new(StorageEngine::Fjall).log, ..disks }.start();
    let refused = node.try_start_group(1).await.err().unwrap();
    assert!(matches!(refused, CreateGroupError::LogLost { .. }), "{refused}");
    node.shutdown().await;
}

#[tokio::test]
async fn an_interrupted_deletion_must_finish_before_the_group_starts() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    drop(writer);
    node.shutdown().await;
    // Simulates a crash in `retire`, after it has deleted the log but before it deletes the records.
    let log = RaftLog::open(log_config(), Arc::new(disks.log.clone())).unwrap();
    log.drop_group(1).await.unwrap();
    drop(log);
    let node = disks.start();
    assert_eq!(node.records.active_generations().unwrap().len(), 1, "the store still lists the replica");
    let refused = node.try_start_group(1).await.err().unwrap();
    assert!(matches!(refused, CreateGroupError::LogLost { .. }), "{refused}");
    node.groups.retire(GroupId(1), &node.records).await.unwrap();
    assert_eq!(node.records.active_generations().unwrap(), []);
    assert_eq!(rows(&node.start_group(1).await).await, "");
    node.shutdown().await;
}
