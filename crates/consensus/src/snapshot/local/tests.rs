//! Tests writing, retention and corruption of local snapshot files, in temporary directories. The *interval* is the
//! amount of Raft log between two snapshots of a group.

use baton_ports::record_store::Row;
use baton_storage::chunk::{HEADER_BYTES, RowChunk};

use super::*;

/// The shortest interval, which is smaller than any snapshot.
const INTERVAL_BYTES_MIN: u64 = 10;
const GROUP: GroupId = GroupId(3);

/// Returns a snapshot of two chunks with one row each.
fn data(value: &'static str) -> SnapshotData {
    let row = |key: &'static str| Row { key: key.into(), value: value.into() };
    let chunks = [RowChunk::from_rows(0, false, &[row("a")]), RowChunk::from_rows(1, true, &[row("b")])];
    SnapshotData::from_chunks(chunks.into_iter().map(Ok))
}

fn count_rows(snapshot: &LocalSnapshot) -> Result<usize, SnapshotError> {
    let mut rows = 0;
    for chunk in snapshot.read()?.chunks() {
        rows += chunk?.len();
    }
    Ok(rows)
}

#[test]
fn the_two_newest_are_kept() {
    let directory = tempfile::tempdir().unwrap();
    let local = LocalSnapshots::new(directory.path().join("snapshots"), INTERVAL_BYTES_MIN);
    assert_eq!(local.list(GROUP).unwrap(), []);
    for index in [9, 10, 100] {
        local.write(GROUP, LogId::new_term_index(2, index), data("value")).unwrap();
    }
    let listed: Vec<LogId> = local.list(GROUP).unwrap().iter().map(|found| found.last_log_id).collect();
    assert_eq!(listed, [LogId::new_term_index(2, 100), LogId::new_term_index(2, 10)]);
    assert_eq!(count_rows(&local.list(GROUP).unwrap()[0]).unwrap(), 2);
    assert_eq!(local.list(GroupId(4)).unwrap(), [], "snapshots are kept per group");
}

#[test]
fn the_interval_is_the_size_of_all_newest_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let local = LocalSnapshots::new(directory.path(), INTERVAL_BYTES_MIN);
    let groups = [GROUP, GroupId(4)];
    assert_eq!(local.interval(&groups).unwrap(), INTERVAL_BYTES_MIN);
    for group in [GROUP, GROUP, GroupId(4)] {
        local.write(group, LogId::new_term_index(1, 1), data("value")).unwrap();
    }
    assert_eq!(local.interval(&groups).unwrap(), 2 * local.list(GROUP).unwrap()[0].bytes);
}

#[test]
fn corruption_is_detected() {
    #[track_caller]
    fn check(damage: impl FnOnce(&mut Vec<u8>)) {
        let directory = tempfile::tempdir().unwrap();
        let local = LocalSnapshots::new(directory.path(), INTERVAL_BYTES_MIN);
        local.write(GROUP, LogId::new_term_index(1, 1), data("value")).unwrap();
        let snapshot = local.list(GROUP).unwrap().remove(0);
        let mut bytes = fs::read(&snapshot.path).unwrap();
        damage(&mut bytes);
        fs::write(&snapshot.path, bytes).unwrap();
        assert!(count_rows(&snapshot).is_err());
    }
    check(|bytes| bytes[HEADER_BYTES] ^= 1);
    check(|bytes| *bytes.last_mut().unwrap() ^= 1);
    check(|bytes| bytes.truncate(bytes.len() - 1));
    check(|bytes| bytes.truncate(bytes.len() / 2));
    check(Vec::clear);
}

#[test]
fn partial_snapshots_are_ignored() {
    let directory = tempfile::tempdir().unwrap();
    let local = LocalSnapshots::new(directory.path(), INTERVAL_BYTES_MIN);
    local.write(GROUP, LogId::new_term_index(1, 1), data("value")).unwrap();
    let path = local.list(GROUP).unwrap()[0].path.clone();
    for other in ["00000000000000000002.1.partial", "2.snapshot", "x.1.snapshot", "2.1.snapshot.bak"] {
        fs::copy(&path, path.with_file_name(other)).unwrap();
    }
    assert_eq!(local.list(GROUP).unwrap().len(), 1);
    local.write(GROUP, LogId::new_term_index(1, 3), data("value")).unwrap();
    assert!(!path.with_file_name("00000000000000000002.1.partial").exists(), "the next write deletes partial files");
}
