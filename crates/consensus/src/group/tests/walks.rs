//! Readings of many rows, beside whoever reads a few.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use baton_ports::record_store::{KeyRange, RecordError, Records};
use baton_shard_protocol::entry::Applied;
use baton_storage::engine::Engine;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::memory_store::MemoryStore;
use super::network::Net;
use super::node::{Disks, Led, listed, log_config, rows, start_keeping};
use super::three_nodes::{WAIT, led_by_first, three};
use crate::config::Config;
use crate::group::Group;
use crate::group::error::ReadError;
use crate::snapshot::local::LocalSnapshots;
use crate::state_machine::generations::GroupId;

const SOON: Duration = Duration::from_secs(10);

/// Reads all rows again and again, until that fails or `enough`.
fn again_and_again(records: &dyn Records, enough: &AtomicBool) -> Result<(), RecordError> {
    while !enough.load(Ordering::Relaxed) {
        records.range(KeyRange::all()).try_for_each(|row| row.map(drop))?;
    }
    Ok(())
}

/// Has a walk in flight that reads a row and continues when told to.
async fn standing_still(group: &Group) -> oneshot::Sender<()> {
    let (reads, mut reading) = mpsc::channel(1);
    let (go_on, told) = oneshot::channel::<()>();
    let group = group.clone();
    tokio::spawn(async move {
        let walk = move |records: &dyn Records| {
            records.get(b"a")?;
            reads.blocking_send(()).unwrap();
            // Also when the test has failed.
            let _ = told.blocking_recv();
            Ok(())
        };
        group.walk(walk).await.unwrap();
    });
    timeout(SOON, reading.recv()).await.expect("the walk has its turn").unwrap();
    go_on
}

#[tokio::test]
async fn however_many_walks_are_in_flight_others_read() {
    let disks = Disks::new(Engine::Fjall);
    let node = disks.start();
    let mut led = Led::of(node.group(1).await).await;
    led.put("a", "1").await;
    let enough = Arc::new(AtomicBool::new(false));
    let walks: Vec<_> = (0..=Config::default().read_threads)
        .map(|_| {
            let group = led.group.clone();
            let enough = enough.clone();
            tokio::spawn(async move { group.walk(move |records| again_and_again(records, &enough)).await })
        })
        .collect();
    assert_eq!(timeout(SOON, rows(&led.group)).await.expect("a reader is free"), "a=1");
    let short = led.group.walk(|records| Ok(records.get(b"a")?.is_some()));
    assert!(timeout(SOON, short).await.expect("a short walk does not wait for the end of long ones").unwrap());
    enough.store(true, Ordering::Relaxed);
    for walk in walks {
        walk.await.unwrap().unwrap();
    }
    node.shutdown().await;
}

#[tokio::test]
async fn a_walk_ends_when_nobody_waits_for_it_or_its_group_stops() {
    let disks = Disks::new(Engine::Fjall);
    let node = disks.start();
    let led = Led::of(node.group(1).await).await;
    let (ended, mut ends) = mpsc::channel(2);
    let endless = |ended: mpsc::Sender<String>| {
        led.group.walk(move |records| {
            let failed = again_and_again(records, &AtomicBool::new(false));
            ended.blocking_send(format!("{failed:?}")).unwrap();
            failed
        })
    };
    assert!(timeout(Duration::from_millis(50), endless(ended.clone())).await.is_err());
    let why = timeout(SOON, ends.recv()).await.expect("it reads no further").unwrap();
    assert!(why.contains("the caller has cancelled it"), "{why}");
    let (walked, ()) = tokio::join!(endless(ended), async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        timeout(SOON, node.shutdown()).await.expect("a stopping node does not wait for a walk");
    });
    assert!(matches!(walked, Err(ReadError::Stopped { .. })), "{walked:?}");
    assert!(ends.recv().await.is_some());
}

#[tokio::test]
async fn a_local_snapshot_is_a_walk() {
    let log = PowerLossDisk::default();
    let snapshots = tempfile::tempdir().unwrap();
    let log = RaftLog::open(log_config(), Arc::new(log)).unwrap();
    let local = LocalSnapshots::new(snapshots.path(), 1);
    let node = start_keeping(log, Arc::new(MemoryStore::default()), Some(local.clone()));
    let mut led = Led::of(node.group(1).await).await;
    led.put("a", "1").await;
    let go_on = standing_still(&led.group).await;
    let groups = node.groups.clone();
    let mut checkpoint = tokio::spawn(async move { groups.checkpoint().await });
    assert!(timeout(Duration::from_millis(200), &mut checkpoint).await.is_err(), "it waits for its turn");
    assert_eq!(rows(&led.group).await, "a=1");
    go_on.send(()).unwrap();
    checkpoint.await.unwrap().unwrap();
    assert_eq!(local.list(GroupId(1)).unwrap().len(), 1);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_seen_after_the_same_entry_on_every_replica_however_many_are_applied_at_once() {
    const HEARD_WITHIN: Duration = Duration::from_millis(500);
    let net = Net::default();
    let (_peers, groups) = three(&net).await;
    led_by_first(&groups).await;
    let mut led = Led::of(groups[0].clone()).await;
    led.put("k", "first").await;
    let index = groups[0].applied().borrow().unwrap() + 20;
    let see = |group: &Group| {
        let group = group.clone();
        async move { group.walk_after(index, WAIT, |records| Ok(listed(records))).await.unwrap() }
    };
    let write = async {
        tokio::time::sleep(HEARD_WITHIN).await;
        let submitted = (1..=60).map(|number| {
            let entry = led.next("k", &number.to_string());
            led.group.submit(&entry).unwrap()
        });
        let submitted: Vec<_> = submitted.collect();
        futures::future::join_all(submitted).await
    };
    let (seen, written) = tokio::join!(futures::future::join_all(groups.iter().map(see)), write);
    assert!(written.iter().all(|written| *written == Ok(Applied::Taken)), "{written:?}");
    assert_eq!(seen, vec![Some("k=20".to_owned()); 3]);
    assert_eq!(see(&groups[0]).await, None, "the rows have gone on");
}
