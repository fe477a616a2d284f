//! Tests that everything the log store acknowledges to openraft survives a restart or power loss. `PowerLossDisk` is an
//! in-memory disk that can lose unsynced writes.

use std::sync::Arc;

use baton_storage::log::RaftLog;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::power_loss::PowerLossDisk;
use futures::TryStreamExt;
use openraft::entry::RaftEntry as _;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt as _;

use super::super::LogStore;
use super::{entry, log_id};
use crate::type_config::{RaftLogEntry, TypeConfig, Vote};

const SMALL_SEGMENTS: RaftLogConfig = RaftLogConfig { segment_bytes: 2048, cached_bytes_per_group: 0 };

fn open(disk: &PowerLossDisk) -> LogStore {
    LogStore::new(RaftLog::open(SMALL_SEGMENTS, Arc::new(disk.clone())).unwrap(), 3)
}

/// Appends entries and waits until they are durable.
async fn append(
    store: &mut LogStore,
    entries: impl IntoIterator<Item = RaftLogEntry> + Send,
) -> Result<(), std::io::Error> {
    let (sender, receiver) = TypeConfig::oneshot();
    let entries: Vec<RaftLogEntry> = entries.into_iter().collect();
    store.append(entries, IOFlushed::signal(sender)).await?;
    receiver.await.map_err(std::io::Error::other)?
}

/// Returns (index, term) for each entry in the log.
async fn terms(store: &mut LogStore) -> Vec<(u64, u64)> {
    let read = store.try_get_log_entries(..).await.unwrap();
    read.iter().map(|entry| (entry.index(), entry.log_id.committed_leader_id().term)).collect()
}

#[tokio::test]
async fn a_restarted_replica_finds_its_vote_its_log_and_its_purge_mark() {
    let disk = PowerLossDisk::default();
    let mut store = open(&disk);
    store.save_vote(&Vote::new(2, 7)).await.unwrap();
    append(&mut store, (0..10).map(|index| entry(1, index, "first"))).await.unwrap();
    store.save_committed(Some(log_id(1, 5))).await.unwrap();
    store.truncate_after(Some(log_id(1, 6))).await.unwrap();
    append(&mut store, (7..9).map(|index| entry(2, index, "second"))).await.unwrap();
    store.purge(log_id(1, 3)).await.unwrap();
    drop(store);

    let mut store = open(&disk.after_power_loss(1));
    assert_eq!(store.read_vote().await.unwrap(), Some(Vote::new(2, 7)));
    assert_eq!(store.read_committed().await.unwrap(), Some(log_id(1, 5)));
    let state = store.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(1, 3)), Some(log_id(2, 8))));
    assert_eq!(terms(&mut store).await, [(4, 1), (5, 1), (6, 1), (7, 2), (8, 2)]);
}

#[tokio::test]
async fn appends_continue_after_a_snapshot_replaces_the_log() {
    let disk = PowerLossDisk::default();
    let mut store = open(&disk);
    append(&mut store, (0..4).map(|index| entry(1, index, "old"))).await.unwrap();
    store.purge(log_id(5, 100)).await.unwrap();
    drop(store);
    let mut store = open(&disk);
    let state = store.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(5, 100)), Some(log_id(5, 100))));
    assert!(append(&mut store, [entry(5, 102, "a hole")]).await.is_err());
    append(&mut store, [entry(5, 101, "next")]).await.unwrap();
    assert_eq!(terms(&mut store).await, [(101, 5)]);
}

#[tokio::test]
async fn replacing_the_tail_survives_power_loss_at_every_step() {
    // Appends entries of term 1, votes in term 2, truncates the conflicting entries and appends new ones. `done` counts
    // the completed steps.
    async fn replace_tail(store: &mut LogStore, done: &mut usize) -> Result<(), std::io::Error> {
        append(store, (0..6).map(|index| entry(1, index, "first"))).await?;
        *done = 1;
        store.save_vote(&Vote::new(2, 9)).await?;
        *done = 2;
        store.truncate_after(Some(log_id(1, 2))).await?;
        *done = 3;
        append(store, (3..5).map(|index| entry(2, index, "second"))).await?;
        *done = 4;
        Ok(())
    }
    // By number of completed steps: (last index of term 1, last index, whether the vote is stored).
    let states = [
        (None, None, false),
        (Some(5), Some(5), false),
        (Some(5), Some(5), true),
        (Some(2), Some(2), true),
        (Some(2), Some(4), true),
    ];
    let mut complete = false;
    for cut in 0.. {
        let disk = PowerLossDisk::default();
        disk.cut_power_after(cut);
        let mut done = 0;
        if let Ok(log) = RaftLog::open(SMALL_SEGMENTS, Arc::new(disk.clone())) {
            complete = replace_tail(&mut LogStore::new(log, 3), &mut done).await.is_ok();
        }
        for seed in 0..8 {
            let mut store = open(&disk.after_power_loss(seed));
            let terms = terms(&mut store).await;
            let last_of_first = terms.iter().filter(|(_, term)| *term == 1).map(|(index, _)| *index).next_back();
            let last = terms.last().map(|(index, _)| *index);
            let found = (last_of_first, last, store.read_vote().await.unwrap().is_some());
            let possible = &states[done..states.len().min(done + 2)];
            assert!(possible.contains(&found), "power cut after {cut}, seed {seed}: {found:?}, possible {possible:?}");
        }
        if complete {
            break;
        }
    }
    assert!(complete);
}

#[tokio::test]
async fn a_long_log_is_streamed_in_batches() {
    let disk = PowerLossDisk::default();
    let log =
        RaftLog::open(RaftLogConfig { segment_bytes: 1 << 20, cached_bytes_per_group: 0 }, Arc::new(disk)).unwrap();
    let mut store = LogStore::new(log, 0);
    let large = "x".repeat(300_000);
    for index in 0..12 {
        append(&mut store, [entry(1, index, &large)]).await.unwrap();
    }
    let batch = store.limited_get_log_entries(2, 12).await.unwrap();
    assert_eq!(batch.iter().map(RaftLogEntry::index).collect::<Vec<_>>(), [2, 3, 4], "three entries fit into 1 MiB");
    let all: Vec<RaftLogEntry> = store.entries_stream(1..11).await.try_collect().await.unwrap();
    assert_eq!(all.iter().map(RaftLogEntry::index).collect::<Vec<_>>(), (1..11).collect::<Vec<_>>());
}
