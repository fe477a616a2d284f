//! Tests that the Raft log stops after a failed write or sync: every caller gets an error, and the disk is not touched
//! again. An in-memory disk injects the failures.

use std::sync::{Arc, Mutex};

use bytes::Bytes;

use super::super::disk::{DirectoryDisk, LogDisk};
use super::super::error::AppendError;
use super::super::power_loss::PowerLossDisk;
use super::super::{MetadataRow, WriteCallback};
use super::{append, open};

#[tokio::test]
async fn a_failed_sync_stops_the_log() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    append(&log, 1, 0, &["durable"]).await;
    let mut durable = log.durable(1);
    let mut failed = log.failed();
    durable.wait_for_index(0).await.unwrap();

    disk.fail_syncs();
    let (reply, response) = tokio::sync::oneshot::channel();
    let done: WriteCallback = Box::new(move |result| reply.send(result).unwrap());
    log.append(1, 1, vec![Bytes::from_static(b"lost")], done).await.unwrap();

    assert!(response.await.unwrap().unwrap_err().to_string().contains("the disk does not sync"));
    assert!(failed.wait_for(Option::is_some).await.is_ok());
    assert!(durable.wait_for_index(1).await.is_err());
    let operations = disk.operations();
    let done: WriteCallback = Box::new(|_| panic!("a refused append must not run its callback"));
    assert!(matches!(log.append(1, 2, vec![Bytes::new()], done).await, Err(AppendError::Failed(_))));
    assert!(log.put_row(2, MetadataRow::Vote, Bytes::new()).await.is_err());
    assert!(log.truncate(1, 0).await.is_err());
    assert!(log.checkpoint().await.is_err());
    assert!(log.entries(1, 0..9, usize::MAX).await.is_err());
    assert!(log.durable(5).wait_for_index(0).await.is_err(), "a new group must see the failure too");
    assert_eq!(disk.operations(), operations);
}

#[tokio::test]
async fn queued_writes_fail_in_order_after_a_failure() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    disk.fail_syncs();
    let completions = Arc::new(Mutex::new(Vec::new()));
    let mut submitted = 0;
    for index in 0..100 {
        let completions = completions.clone();
        let done: WriteCallback = Box::new(move |result| completions.lock().unwrap().push((index, result.is_ok())));
        if log.append(3, index, vec![Bytes::from_static(b"entry")], done).await.is_err() {
            break;
        }
        submitted += 1;
    }
    drop(log);
    let expected: Vec<(u64, bool)> = (0..submitted).map(|index| (index, false)).collect();
    assert_eq!(*completions.lock().unwrap(), expected);
}

#[test]
fn log_directory_is_locked_exclusively() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("new/raft");
    let first = DirectoryDisk::open(&directory).unwrap();
    let second = DirectoryDisk::open(&directory).unwrap_err();
    assert!(second.to_string().contains("is in use by another process"), "{second}");
    assert_eq!(first.describe(), directory.display().to_string());
    drop(first);
    DirectoryDisk::open(&directory).unwrap();
}

#[tokio::test]
async fn a_callback_that_panics_stops_the_log() {
    let log = open(&PowerLossDisk::default());
    let mut durable = log.durable(1);
    log.append(1, 0, vec![Bytes::new()], Box::new(|_| panic!("in a callback"))).await.unwrap();
    assert!(log.failed().wait_for(Option::is_some).await.is_ok());
    assert!(durable.wait_for_index(1).await.is_err());
    assert!(log.put_row(1, MetadataRow::Vote, Bytes::new()).await.is_err());
}
