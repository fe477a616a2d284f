//! Tests power loss while a follower replaces the uncommitted tail of its log with a new leader's entries, and applies
//! them.
//!
//! The test calls the log store as openraft would, on simulated disks. After each power loss, the replica must restart
//! with valid rows.

use std::io;
use std::sync::Arc;

use baton_model::ids::Epoch;
use baton_shard_protocol::entry::GroupEntry;
use baton_storage::entry::encode;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::TypeConfigExt as _;
use openraft::vote::RaftLeaderId as _;
use openraft::{EntryPayload, alias};

use super::memory_store::PowerLossStore;
use super::node::{LeaderWriter, REPLICA, activation, batch, log_config, rows, start};
use crate::log_store::LogStore;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::StoredReplica;
use crate::type_config::{LogId, RaftLogEntry, RaftPayload, TypeConfig, Vote};

/// The term of the new leader.
const NEXT_TERM: u64 = 50;

/// The replica id of the new leader.
const NEXT_LEADER: u64 = 12;

/// The rows expected on restart, indexed by the number of completed steps of [`replace_tail`]. The replica restarts as
/// the sole voter, so it commits its whole log.
const ROWS_AFTER_STEP: [&str; 6] =
    ["a=1 b=2", "a=1 b=2 lost=1", "a=1 b=2 lost=1", "a=1 b=2", "a=1 b=2 won=1", "a=1 b=2 won=1"];

/// The disks after the old leader's committed writes, with the epoch (that leader's activation) and sequence number of
/// its last batch.
struct InitialState {
    log: PowerLossDisk,
    records: PowerLossStore,
    epoch: Epoch,
    seq: u64,
}

async fn initial_state() -> InitialState {
    let log = PowerLossDisk::default();
    let records = PowerLossStore::default();
    let node = start(&log, Arc::new(records.clone()));
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    writer.put("b", "2").await;
    let epoch = writer.epoch;
    let seq = writer.seq;
    node.shutdown().await;
    InitialState { log, records, epoch, seq }
}

/// Appends an entry of the old leader, votes for the new leader, truncates that entry and appends the new entries. Then
/// applies them, if `replica` is given. `done` counts the completed steps.
async fn replace_tail(
    log: RaftLog,
    replica: Option<&StoredReplica>,
    initial: &InitialState,
    done: &mut usize,
) -> io::Result<()> {
    let mut store = LogStore::new(log, 1);
    let last = store.get_log_state().await?.last_log_id.unwrap();
    let entry = |leader, index, entry: &GroupEntry| -> RaftLogEntry {
        RaftLogEntry { log_id: LogId::new(leader, index), payload: EntryPayload::Normal(RaftPayload(encode(entry))) }
    };
    let lost = batch(initial.epoch, initial.seq + 1, &[("lost", Some("1"))]);
    append(&mut store, vec![entry(*last.committed_leader_id(), last.index + 1, &lost)]).await?;
    *done = 1;
    store.save_vote(&Vote::new_committed(NEXT_TERM, NEXT_LEADER)).await?;
    *done = 2;
    store.truncate_after(Some(last)).await?;
    *done = 3;
    let leader = alias::LeaderIdOf::<TypeConfig>::new(NEXT_TERM, NEXT_LEADER).to_committed();
    let won = batch(Epoch(last.index + 1), 1, &[("won", Some("1"))]);
    let entries =
        vec![entry(leader, last.index + 1, &GroupEntry::Activate(activation())), entry(leader, last.index + 2, &won)];
    append(&mut store, entries.clone()).await?;
    *done = 4;
    if let Some(replica) = replica {
        replica.apply(&entries).unwrap();
        store.save_committed(Some(LogId::new(leader, last.index + 2))).await?;
        *done = 5;
    }
    Ok(())
}

/// Appends entries and waits until they are durable.
async fn append(store: &mut LogStore, entries: Vec<RaftLogEntry>) -> io::Result<()> {
    let (sender, receiver) = TypeConfig::oneshot();
    store.append(entries, IOFlushed::signal(sender)).await?;
    receiver.await.map_err(io::Error::other)?
}

#[tokio::test]
async fn replacing_the_log_tail_survives_power_loss_at_every_step() {
    let initial = initial_state().await;
    assert_eq!(cut_at_each_step(&initial, false).await, [0, 1, 2, 3, 4]);
    assert_eq!(cut_at_each_step(&initial, true).await, [0, 1, 2, 3, 5]);
}

/// Cuts the power one disk operation later in each run, until all steps complete. Returns the distinct numbers of
/// completed steps.
async fn cut_at_each_step(initial: &InitialState, applies: bool) -> Vec<usize> {
    let mut seen = Vec::new();
    for cut in 0.. {
        let log = initial.log.after_power_loss(0);
        let records = initial.records.after_power_loss(cut);
        let store = Arc::new(ReplicaStore::open(Arc::new(records.clone())).unwrap());
        let replica = StoredReplica::open(store, GroupId(1), REPLICA).unwrap();
        // The replica starts with all of the old leader's committed entries applied.
        catch_up(&log, &replica).await;
        log.cut_power_after(cut);
        let mut done = 0;
        if let Ok(opened) = RaftLog::open(log_config(), Arc::new(log.clone())) {
            let _ = replace_tail(opened, applies.then_some(&replica), initial, &mut done).await;
        }
        let node = start(&log.after_power_loss(cut), Arc::new(records.after_power_loss(cut)));
        let mut writer = LeaderWriter::new(node.start_group(1).await).await;
        let found = rows(&writer.group).await;
        // The interrupted step may or may not have reached the disk.
        let possible = &ROWS_AFTER_STEP[done..ROWS_AFTER_STEP.len().min(done + 2)];
        assert!(possible.contains(&found.as_str()), "power cut after {cut}, {done} steps done: {found}");
        writer.put("z", "after").await;
        assert_eq!(rows(&writer.group).await, format!("{found} z=after"));
        node.shutdown().await;
        seen.push(done);
        if done == 4 + usize::from(applies) {
            break;
        }
    }
    seen.dedup();
    seen
}

/// Applies the log entries that the replica has not applied yet.
async fn catch_up(log: &PowerLossDisk, replica: &StoredReplica) {
    use openraft::storage::RaftLogReader as _;

    let mut store = LogStore::new(RaftLog::open(log_config(), Arc::new(log.clone())).unwrap(), 1);
    let next = replica.applied_state().position.map_or(0, |applied| applied.index + 1);
    let entries = store.try_get_log_entries(next..).await.unwrap();
    replica.apply(&entries).unwrap();
}
