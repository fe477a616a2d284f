//! Shared helpers for the tests of the Raft log. The tests run on an in-memory disk that can lose power, corrupt data
//! or fail.

mod checkpoint;
mod damage;
mod failure;
mod format;
mod model;
mod order;
mod power_loss;

use std::sync::Arc;

use bytes::Bytes;

use super::config::RaftLogConfig;
use super::power_loss::PowerLossDisk;
use super::{RaftLog, WriteCallback};

/// Small segments and no cache: a few entries fill a segment, and every read comes from the disk.
const SMALL_CONFIG: RaftLogConfig = RaftLogConfig { segment_bytes: 2048, cached_bytes_per_group: 0 };

fn open(disk: &PowerLossDisk) -> RaftLog {
    RaftLog::open(SMALL_CONFIG, Arc::new(disk.clone())).unwrap()
}

/// Appends entries from index `first` on, and waits until they are durable.
async fn append(log: &RaftLog, group: u32, first: u64, payloads: &[&str]) {
    let (reply, response) = tokio::sync::oneshot::channel();
    let entries = payloads.iter().map(|text| Bytes::copy_from_slice(text.as_bytes())).collect();
    let done: WriteCallback = Box::new(move |result| reply.send(result).unwrap());
    log.append(group, first, entries, done).await.unwrap();
    response.await.unwrap().unwrap();
}

/// Returns the index and content of every entry of a group.
async fn read_strings(log: &RaftLog, group: u32) -> Vec<(u64, String)> {
    let read = log.entries(group, 0..u64::MAX, usize::MAX).await.unwrap();
    read.into_iter().map(|entry| (entry.index, String::from_utf8(entry.bytes.to_vec()).unwrap())).collect()
}

/// Returns the names of the segment files, oldest first.
fn segment_names(disk: &PowerLossDisk) -> Vec<String> {
    use super::disk::LogDisk as _;

    let names = disk.names().unwrap();
    names.into_iter().filter(|name| super::segment::number(name).is_some()).collect()
}
