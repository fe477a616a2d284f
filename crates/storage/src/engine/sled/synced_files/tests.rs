//! Tests which files of a sled directory are synced, using a fake sync function. `db` is sled's log, and `blobs` has an
//! immutable file for each large value.

use super::*;

/// Runs one sync and returns the relative paths that it touched, sorted. The directory itself is `""`.
fn synced_paths(files: &mut SyncedFiles) -> Vec<String> {
    let mut names = Vec::new();
    let directory = files.directory.clone();
    files
        .sync_with(|path| {
            names.push(path.strip_prefix(&directory).unwrap().display().to_string());
            Ok(())
        })
        .unwrap();
    names.sort();
    names
}

#[test]
fn the_log_is_synced_each_time_and_a_large_value_once() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join(BLOB_DIRECTORY)).unwrap();
    let touch = |name: &str| fs::write(directory.path().join(name), b"x").unwrap();
    touch("db");
    touch("blobs/1");
    let mut files = SyncedFiles::new(directory.path());
    assert_eq!(synced_paths(&mut files), ["", "blobs", "blobs/1", "db"]);
    assert_eq!(synced_paths(&mut files), ["", "db"]);
    touch("blobs/2");
    assert_eq!(synced_paths(&mut files), ["", "blobs", "blobs/2", "db"]);
    fs::remove_file(directory.path().join("blobs/1")).unwrap();
    assert_eq!(synced_paths(&mut files), ["", "db"]);
    assert_eq!(files.blobs.len(), 1, "deleted values are forgotten");
}

#[test]
fn a_failed_sync_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("db"), b"x").unwrap();
    let mut files = SyncedFiles::new(directory.path());
    let error = files.sync_with(|_| Err(io::Error::from(io::ErrorKind::StorageFull))).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
}
