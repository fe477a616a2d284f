//! Tests what a node's readiness reports while it is stopping or low on disk space.

use baton_placement::fitness::Exclusion;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::disk::DirectoryDisk;
use baton_storage::log::disk_guard::DiskGuardConfig;

use super::*;

/// Creates the readiness of a node that requires `watermark_bytes` of free disk space.
fn node(directory: &std::path::Path, watermark_bytes: u64) -> Arc<NodeReadiness> {
    std::fs::create_dir_all(directory).unwrap();
    let log = RaftLog::open(RaftLogConfig::default(), Arc::new(DirectoryDisk::open(directory).unwrap())).unwrap();
    let guard = DiskGuardConfig { watermark_bytes, reserve_bytes: 4096, ..DiskGuardConfig::new(directory.to_owned()) };
    NodeReadiness::new(log, DiskGuard::new(guard).unwrap(), Arc::default(), &JobRunner::default()).unwrap()
}

#[tokio::test]
async fn a_stopping_or_full_node_declines_leadership() {
    let directory = tempfile::tempdir().unwrap();
    let node_with_room = node(&directory.path().join("one"), 0);
    assert_eq!(node_with_room.exclusions(), []);
    node_with_room.stopping();
    assert_eq!(node_with_room.exclusions(), [Exclusion::Stopping]);
    assert_eq!(node(&directory.path().join("other"), 1 << 60).exclusions(), [Exclusion::DiskFull]);
}

#[tokio::test]
async fn a_low_disk_reports_how_much_to_free() {
    assert!(
        low_disk_message(120 << 20, (456 << 20) - 1).starts_with("the disk has 120 MiB free: free up 456 MiB more")
    );
    let directory = tempfile::tempdir().unwrap();
    let obstacles = node(directory.path(), 1 << 60).blockers();
    let detail = &obstacles.iter().find(|found| found.reason == "disk_full").unwrap().detail;
    let missing = detail.split_once(": free up ").and_then(|(_, more)| more.split_once(" MiB more")).unwrap().0;
    assert!(missing.parse::<u64>().unwrap() > 1 << 30, "{detail}");
}
