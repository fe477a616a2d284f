//! Tests scans on in-process nodes. A scan is a long read that takes turns with other scans on low-priority threads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use baton_ports::record_store::{KeyRange, RecordError, Records};
use baton_shard_protocol::entry::ApplyOutcome;
use baton_storage::engine::StorageEngine;
use baton_storage::log::RaftLog;
use baton_storage::log::power_loss::PowerLossDisk;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::memory_store::PowerLossStore;
use super::network::TestNetwork;
use super::node::{LeaderWriter, TestDisks, format_rows, log_config, rows, start_with_snapshots};
use super::three_nodes::{WAIT, make_first_leader, start_three_nodes};
use crate::config::{ConsensusConfig, parallel_scans};
use crate::group::GroupHandle;
use crate::group::error::GroupReadError;
use crate::snapshot::local::LocalSnapshots;
use crate::state_machine::generations::GroupId;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Reads all rows in a loop, until a read fails or `stop` is set.
fn scan_repeatedly(records: &dyn Records, stop: &AtomicBool) -> Result<(), RecordError> {
    while !stop.load(Ordering::Relaxed) {
        records.range(KeyRange::all()).try_for_each(|row| row.map(drop))?;
    }
    Ok(())
}

/// Starts a scan that reads one row and then blocks, keeping its turn. The returned sender resumes it.
async fn start_paused_scan(group: &GroupHandle) -> oneshot::Sender<()> {
    let (reads, mut reading) = mpsc::channel(1);
    let (resume, resumed) = oneshot::channel::<()>();
    let group = group.clone();
    tokio::spawn(async move {
        let scan = move |records: &dyn Records| {
            records.get(b"a")?;
            reads.blocking_send(()).unwrap();
            // Also resumes if a failed test drops the sender.
            let _ = resumed.blocking_recv();
            Ok(())
        };
        group.scan(scan).await.unwrap();
    });
    timeout(TIMEOUT, reading.recv()).await.expect("the scan gets a turn").unwrap();
    resume
}

#[tokio::test]
async fn long_scans_block_neither_reads_nor_short_scans() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    let stop = Arc::new(AtomicBool::new(false));
    let scans: Vec<_> = (0..=ConsensusConfig::default().read_threads)
        .map(|_| {
            let group = writer.group.clone();
            let stop = stop.clone();
            tokio::spawn(async move { group.scan(move |records| scan_repeatedly(records, &stop)).await })
        })
        .collect();
    assert_eq!(timeout(TIMEOUT, rows(&writer.group)).await.expect("a reader is free"), "a=1");
    let short = writer.group.scan(|records| Ok(records.get(b"a")?.is_some()));
    assert!(timeout(TIMEOUT, short).await.expect("a short scan does not wait for long ones").unwrap());
    stop.store(true, Ordering::Relaxed);
    for scan in scans {
        scan.await.unwrap().unwrap();
    }
    node.shutdown().await;
}

#[tokio::test]
async fn a_scan_ends_when_it_is_dropped_or_its_group_stops() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let writer = LeaderWriter::new(node.start_group(1).await).await;
    let (ended, mut ends) = mpsc::channel(2);
    let endless = |ended: mpsc::Sender<String>| {
        writer.group.scan(move |records| {
            let failed = scan_repeatedly(records, &AtomicBool::new(false));
            ended.blocking_send(format!("{failed:?}")).unwrap();
            failed
        })
    };
    assert!(timeout(Duration::from_millis(50), endless(ended.clone())).await.is_err());
    let why = timeout(TIMEOUT, ends.recv()).await.expect("the dropped scan ends").unwrap();
    assert!(why.contains("the caller has cancelled it"), "{why}");
    let (scanned, ()) = tokio::join!(endless(ended), async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        timeout(TIMEOUT, node.shutdown()).await.expect("shutdown cancels the scan");
    });
    assert!(matches!(scanned, Err(GroupReadError::Stopped { .. })), "{scanned:?}");
    assert!(ends.recv().await.is_some());
}

#[tokio::test]
async fn a_local_snapshot_takes_turns_with_other_scans() {
    let log = PowerLossDisk::default();
    let snapshots = tempfile::tempdir().unwrap();
    let log = RaftLog::open(log_config(), Arc::new(log)).unwrap();
    let local = LocalSnapshots::new(snapshots.path(), 1);
    let node = start_with_snapshots(log, Arc::new(PowerLossStore::default()), Some(local.clone()));
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    // Occupies every turn. Their number depends on the cores of the machine.
    let paused = futures::future::join_all((0..parallel_scans()).map(|_| start_paused_scan(&writer.group))).await;
    let groups = node.groups.clone();
    let mut checkpoint = tokio::spawn(async move { groups.checkpoint().await });
    assert!(timeout(Duration::from_millis(200), &mut checkpoint).await.is_err(), "the snapshot waits for a turn");
    assert_eq!(rows(&writer.group).await, "a=1");
    for resume in paused {
        resume.send(()).unwrap();
    }
    checkpoint.await.unwrap().unwrap();
    assert_eq!(local.list(GroupId(1)).unwrap().len(), 1);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_at_an_index_sees_the_same_rows_on_every_replica() {
    // Long enough for every replica to register its scan before the entry at `index` is written.
    const REGISTRATION_WAIT: Duration = Duration::from_millis(500);
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[0].clone()).await;
    writer.put("k", "first").await;
    let index = groups[0].applied().borrow().unwrap() + 20;
    let scan_at_index = |group: &GroupHandle| {
        let group = group.clone();
        async move { group.scan_at(index, WAIT, |records| Ok(format_rows(records))).await.unwrap() }
    };
    let write = async {
        tokio::time::sleep(REGISTRATION_WAIT).await;
        let submitted = (1..=60).map(|number| {
            let entry = writer.next_batch("k", &number.to_string());
            writer.group.submit(&entry).unwrap()
        });
        let submitted: Vec<_> = submitted.collect();
        futures::future::join_all(submitted).await
    };
    let (seen, written) = tokio::join!(futures::future::join_all(groups.iter().map(scan_at_index)), write);
    assert!(written.iter().all(|written| *written == Ok(ApplyOutcome::Accepted)), "{written:?}");
    assert_eq!(seen, vec![Some("k=20".to_owned()); 3]);
    assert_eq!(scan_at_index(&groups[0]).await, None, "the replica is past that index");
}
