//! What a node says of itself when it cannot lead.

use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::disk::DirectoryDisk;
use baton_storage::log::disk_guard::DiskGuardConfig;

use super::*;

/// A node on a disk that wants to have so much left.
fn node(folder: &std::path::Path, watermark_bytes: u64) -> Arc<NodeReadiness> {
    std::fs::create_dir_all(folder).unwrap();
    let log = RaftLog::open(RaftLogConfig::default(), Arc::new(DirectoryDisk::open(folder).unwrap())).unwrap();
    let guard = DiskGuardConfig { watermark_bytes, reserve_bytes: 4096, ..DiskGuardConfig::new(folder.to_owned()) };
    NodeReadiness::new(log, DiskGuard::new(guard).unwrap(), &JobRunner::default()).unwrap()
}

#[tokio::test]
async fn a_node_that_stops_or_has_no_room_takes_no_leadership() {
    let folder = tempfile::tempdir().unwrap();
    let node_with_room = node(&folder.path().join("one"), 0);
    assert!(!node_with_room.declines_leadership());
    node_with_room.stopping();
    assert!(node_with_room.declines_leadership());
    assert!(node(&folder.path().join("other"), 1 << 60).declines_leadership());
}

#[tokio::test]
async fn a_disk_that_is_low_says_how_much_is_to_be_freed() {
    assert!(low_disk(120 << 20, (456 << 20) - 1).starts_with("the disk has 120 MiB free: free up 456 MiB more"));
    let folder = tempfile::tempdir().unwrap();
    let obstacles = node(folder.path(), 1 << 60).blockers();
    let told = &obstacles.iter().find(|found| found.reason == "disk_full").unwrap().detail;
    let missing = told.split_once(": free up ").and_then(|(_, more)| more.split_once(" MiB more")).unwrap().0;
    assert!(missing.parse::<u64>().unwrap() > 1 << 30, "{told}");
}
