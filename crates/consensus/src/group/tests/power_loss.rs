//! Tests that a single node keeps every acknowledged write through a simulated power loss at any point.
//!
//! The *records* are the applied rows. A *checkpoint* makes them durable and purges the Raft log.

use std::sync::Arc;

use baton_storage::engine::StorageEngine;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use openraft::storage::RaftLogStorage;

use super::memory_store::PowerLossStore;
use super::node::{LeaderWriter, REPLICA, SingleNode, TestDisks, log_config, rows, start};
use crate::log_store::LogStore;
use crate::snapshot::SnapshotData;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::StoredReplica;

/// The number of random scenarios.
const SEEDS: u64 = 50;
/// The number of crashes in each scenario.
const CRASHES: u64 = 3;

/// An arbitrary seed, for power losses that only serve to copy a disk.
const COPY_SEED: u64 = u64::MAX >> 32;

/// A node's log and records, both in memory and able to lose unsynced writes.
struct SimulatedDisks {
    log: PowerLossDisk,
    records: PowerLossStore,
}

impl SimulatedDisks {
    fn new() -> Self {
        Self { log: PowerLossDisk::default(), records: PowerLossStore::default() }
    }

    fn start(&self) -> SingleNode {
        start(&self.log, Arc::new(self.records.clone()))
    }

    fn after_power_loss(&self, seed: u64) -> Self {
        Self { log: self.log.after_power_loss(seed), records: self.records.after_power_loss(seed) }
    }
}

/// After each crash, the surviving batches are a prefix of the submitted ones, and include all acknowledged ones.
#[tokio::test]
async fn nothing_acknowledged_is_lost() {
    for seed in 0..SEEDS {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut disks = SimulatedDisks::new();
        let mut history: Vec<String> = Vec::new();
        for crash in 0..CRASHES {
            let context = format!("seed {seed}, crash {crash}");
            let node = disks.start();
            let mut writer = LeaderWriter::new(node.start_group(1).await).await;
            let acknowledged = write_random_rows(&node, &mut writer, &mut rng, &mut history, crash).await;
            disks = disks.after_power_loss(rng.u64(..1 << 20));
            let restarted = disks.start();
            let writer = LeaderWriter::new(restarted.start_group(1).await).await;
            let found = rows(&writer.group).await;
            let kept = found.split_terminator(' ').count();
            assert!(kept >= acknowledged, "{context}: {kept} rows of {acknowledged} acknowledged");
            assert_eq!(found, history[..kept].join(" "), "{context}");
            history.truncate(kept);
            restarted.shutdown().await;
            node.shutdown().await;
        }
    }
}

/// Writes rows, some without waiting, with random checkpoints in between. Returns how many rows of `history` are
/// acknowledged.
async fn write_random_rows(
    node: &SingleNode,
    writer: &mut LeaderWriter,
    rng: &mut fastrand::Rng,
    history: &mut Vec<String>,
    crash: u64,
) -> usize {
    let mut acknowledged = history.len();
    for number in 0..=rng.u64(..20) {
        let key = format!("{crash}-{number:03}");
        let entry = writer.next_batch(&key, "v");
        history.push(format!("{key}=v"));
        let submitted = writer.group.submit(&entry).unwrap();
        if rng.u64(..3) > 0 {
            submitted.await.unwrap();
            acknowledged = history.len();
        }
        if rng.u64(..6) == 0 {
            node.groups.checkpoint().await.unwrap();
        }
    }
    acknowledged
}

/// Returns the disks of a replica that has installed a snapshot, and whose log still ends before that snapshot.
async fn snapshot_installed_but_log_not_purged() -> SimulatedDisks {
    let leader = SimulatedDisks::new();
    let node = leader.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let behind = leader.after_power_loss(COPY_SEED);
    for number in 0..5 {
        writer.put(&format!("key-{number}"), "snapshot").await;
    }
    node.shutdown().await;
    let store = Arc::new(ReplicaStore::open(Arc::new(leader.records)).unwrap());
    let source = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
    let (meta, data) = source.snapshot().unwrap().unwrap();
    let chunks: Vec<_> = data.into_chunks().collect();
    let store = Arc::new(ReplicaStore::open(Arc::new(behind.records.clone())).unwrap());
    let replica = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
    replica.install(meta.last_log_id, SnapshotData::from_chunks(chunks.into_iter())).unwrap();
    let end = meta.last_log_id.unwrap().index;
    let log = RaftLog::open(log_config(), Arc::new(behind.log.clone())).unwrap();
    assert!(log.span(1).end <= end, "the log ends before the snapshot");
    behind
}

#[tokio::test]
async fn recovery_with_a_log_behind_the_snapshot_survives_power_loss_at_every_step() {
    let expected = "key-0=snapshot key-1=snapshot key-2=snapshot key-3=snapshot key-4=snapshot";
    let installed = snapshot_installed_but_log_not_purged().await;
    let mut steps = 0;
    for step in 0.. {
        let disks = installed.after_power_loss(step);
        disks.log.cut_power_after(step);
        let started = try_start(&disks).await;
        let disks = disks.after_power_loss(step);
        let node = disks.start();
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        assert_eq!(rows(&writer.group).await, expected, "power cut at step {step}");
        writer.put("z", "after").await;
        assert_eq!(rows(&writer.group).await, format!("{expected} z=after"));
        node.shutdown().await;
        steps = step;
        if started {
            break;
        }
    }
    assert!(steps > 3, "the start takes several steps, {steps} were cut");
}

/// Starts a node whose log may lose power during start-up. Returns whether it became the active leader first.
async fn try_start(disks: &SimulatedDisks) -> bool {
    let Ok(log) = RaftLog::open(log_config(), Arc::new(disks.log.clone())) else { return false };
    let node = super::node::start_with(log, Arc::new(disks.records.clone()));
    let activated = match node.try_start_group(1).await {
        Ok(group) => tokio::time::timeout(std::time::Duration::from_millis(500), super::node::try_activate(&group))
            .await
            .unwrap_or(false),
        Err(_) => false,
    };
    node.shutdown().await;
    activated
}

/// Whichever step of the installation fails, the replica has either all old rows or all new rows.
#[tokio::test]
async fn snapshot_installation_is_atomic() {
    let source = SimulatedDisks::new();
    let node = source.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let behind = source.after_power_loss(COPY_SEED);
    writer.put("new", "1").await;
    node.shutdown().await;
    let store = Arc::new(ReplicaStore::open(Arc::new(source.records)).unwrap());
    let source = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
    let (meta, _) = source.snapshot().unwrap().unwrap();
    let mut completed = 0;
    for step in 0..40 {
        let records = behind.records.after_power_loss(COPY_SEED);
        let store = Arc::new(ReplicaStore::open(Arc::new(records.clone())).unwrap());
        let replica = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
        let before = replica.applied_state();
        records.fail_after(step);
        let installed = replica.install(meta.last_log_id, source.snapshot().unwrap().unwrap().1);
        let crashed = records.after_power_loss(step);
        let store = Arc::new(ReplicaStore::open(Arc::new(crashed)).unwrap());
        let replica = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
        let after = replica.applied_state();
        let has_new_row = replica.view().unwrap().get(b"new").unwrap().is_some();
        assert_eq!(has_new_row, after.position == meta.last_log_id, "step {step}: the rows do not match the position");
        if installed.is_ok() {
            completed += 1;
            assert_eq!(after.position, meta.last_log_id, "step {step}");
        } else {
            assert!(
                after == before || after.position == meta.last_log_id,
                "step {step}: neither the old nor the new rows"
            );
        }
    }
    assert!(completed > 0 && completed < 40, "some were interrupted, some not: {completed}");
}

/// Simulates a power loss for the real storage engines, with a copy of the record directory from the last checkpoint.
#[tokio::test]
async fn records_reverted_to_their_last_checkpoint_catch_up_from_the_log() {
    for engine in StorageEngine::ALL {
        let disks = TestDisks::new(engine);
        let node = disks.start();
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        writer.put("a", "1").await;
        node.groups.checkpoint().await.unwrap();
        let checkpointed = disks.crash(1);
        writer.put("b", "2").await;
        writer.put("a", "3").await;
        let crashed = TestDisks { log: disks.log.after_power_loss(3), ..checkpointed };
        let restarted = crashed.start();
        let new_writer = LeaderWriter::new(restarted.start_group(1).await).await;
        assert_eq!(rows(&new_writer.group).await, "a=3 b=2");
        let mut log = LogStore::new(RaftLog::open(log_config(), Arc::new(disks.log.after_kill())).unwrap(), 1);
        let purged = log.get_log_state().await.unwrap().last_purged_log_id;
        assert!(purged.is_some(), "the checkpoint purged the log");
        restarted.shutdown().await;
        node.shutdown().await;
    }
}
