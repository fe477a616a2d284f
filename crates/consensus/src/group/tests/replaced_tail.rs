//! A replica follows a leader whose last entries are never committed, drops them for those of the next leader, and applies
//! these. Wherever the power goes on the way, it starts again and holds what it may.

use std::io;
use std::sync::Arc;

use baton_model::ids::Epoch;
use baton_shard_protocol::entry::Entry;
use baton_storage::entry::encode;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::TypeConfigExt as _;
use openraft::vote::RaftLeaderId as _;
use openraft::{EntryPayload, alias};

use super::memory_store::MemoryStore;
use super::node::{Led, REPLICA, activate, batch, log_config, rows, start};
use crate::log_store::LogStore;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::Replica;
use crate::type_config::{LogEntry, LogId, Payload, TypeConfig, Vote};

/// The term of the next leader, and its replica.
const NEXT: (u64, u64) = (50, 12);

/// What the rows may be after each step of [`follow`], which begins with the first.
const ROWS: [&str; 6] = ["a=1 b=2", "a=1 b=2 lost=1", "a=1 b=2 lost=1", "a=1 b=2", "a=1 b=2 won=1", "a=1 b=2 won=1"];

/// Where the followed leader came to, and both disks.
struct Followed {
    log: PowerLossDisk,
    records: MemoryStore,
    epoch: Epoch,
    seq: u64,
}

async fn followed() -> Followed {
    let log = PowerLossDisk::default();
    let records = MemoryStore::default();
    let node = start(&log, Arc::new(records.clone()));
    let mut led = Led::of(node.group(1).await).await;
    led.put("a", "1").await;
    led.put("b", "2").await;
    let epoch = led.epoch;
    let seq = led.seq;
    node.shutdown().await;
    Followed { log, records, epoch, seq }
}

/// Does as its leaders say, with the last step only if it has a replica to apply to; `done` counts the steps that are durable.
async fn follow(log: RaftLog, replica: Option<&Replica>, from: &Followed, done: &mut usize) -> io::Result<()> {
    let mut store = LogStore::new(log, 1);
    let last = store.get_log_state().await?.last_log_id.unwrap();
    let entry = |leader, index, entry: &Entry| -> LogEntry {
        LogEntry { log_id: LogId::new(leader, index), payload: EntryPayload::Normal(Payload(encode(entry))) }
    };
    let lost = batch(from.epoch, from.seq + 1, &[("lost", Some("1"))]);
    append(&mut store, vec![entry(*last.committed_leader_id(), last.index + 1, &lost)]).await?;
    *done = 1;
    store.save_vote(&Vote::new_committed(NEXT.0, NEXT.1)).await?;
    *done = 2;
    store.truncate_after(Some(last)).await?;
    *done = 3;
    let leader = alias::LeaderIdOf::<TypeConfig>::new(NEXT.0, NEXT.1).to_committed();
    let won = batch(Epoch(last.index + 1), 1, &[("won", Some("1"))]);
    let entries =
        vec![entry(leader, last.index + 1, &Entry::Activate(activate())), entry(leader, last.index + 2, &won)];
    append(&mut store, entries.clone()).await?;
    *done = 4;
    if let Some(replica) = replica {
        replica.apply(&entries).unwrap();
        store.save_committed(Some(LogId::new(leader, last.index + 2))).await?;
        *done = 5;
    }
    Ok(())
}

/// Appends and waits until it is durable.
async fn append(store: &mut LogStore, entries: Vec<LogEntry>) -> io::Result<()> {
    let (answer, answered) = TypeConfig::oneshot();
    store.append(entries, IOFlushed::signal(answer)).await?;
    answered.await.map_err(io::Error::other)?
}

#[tokio::test]
async fn a_replica_whose_tail_was_replaced_and_applied_starts_wherever_the_power_went() {
    let from = followed().await;
    assert_eq!(cut_at_each_step(&from, false).await, [0, 1, 2, 3, 4]);
    assert_eq!(cut_at_each_step(&from, true).await, [0, 1, 2, 3, 5]);
}

/// Cuts the power ever later until everything is done; returns how many steps were done each time.
async fn cut_at_each_step(from: &Followed, applies: bool) -> Vec<usize> {
    let mut seen = Vec::new();
    for cut in 0.. {
        let log = from.log.after_power_loss(0);
        let records = from.records.after_power_loss(cut);
        let store = Arc::new(ReplicaStore::open(Arc::new(records.clone())).unwrap());
        let replica = Replica::open(store, GroupId(1), REPLICA).unwrap();
        // It had applied all that its first leader had committed.
        catch_up(&log, &replica).await;
        log.cut_power_after(cut);
        let mut done = 0;
        if let Ok(opened) = RaftLog::open(log_config(), Arc::new(log.clone())) {
            let _ = follow(opened, applies.then_some(&replica), from, &mut done).await;
        }
        let node = start(&log.after_power_loss(cut), Arc::new(records.after_power_loss(cut)));
        let mut led = Led::of(node.group(1).await).await;
        let found = rows(&led.group).await;
        let possible = &ROWS[done..ROWS.len().min(done + 2)];
        assert!(possible.contains(&found.as_str()), "power cut after {cut}, {done} steps done: {found}");
        led.put("z", "after").await;
        assert_eq!(rows(&led.group).await, format!("{found} z=after"));
        node.shutdown().await;
        seen.push(done);
        if done == 4 + usize::from(applies) {
            break;
        }
    }
    seen.dedup();
    seen
}

/// Applies what is in the log and not in the records.
async fn catch_up(log: &PowerLossDisk, replica: &Replica) {
    use openraft::storage::RaftLogReader as _;

    let mut store = LogStore::new(RaftLog::open(log_config(), Arc::new(log.clone())).unwrap(), 1);
    let next = replica.applied_state().position.map_or(0, |applied| applied.index + 1);
    let entries = store.try_get_log_entries(next..).await.unwrap();
    replica.apply(&entries).unwrap();
}
