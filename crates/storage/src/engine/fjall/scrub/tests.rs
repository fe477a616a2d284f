//! Tests on a real fjall store that a scrub removes the bytes of deleted rows from every file, and changes no other
//! row.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::*;

/// Markers to search the files for. They contain no repetition, so compression leaves them intact.
const KEY: &str = "Kq7Zx2Vw9Jm4Rb";
const VALUE: &str = "Fy3Hn8Tc5Ld1Gp";

fn row(key: &str, value: Option<&str>) -> RowWrite {
    RowWrite { key: key.to_owned().into(), value: value.map(|value| value.to_owned().into()) }
}

fn keyspace(store: &FjallStore, name: &str) -> Arc<dyn Keyspace> {
    RecordStore::open(store, &KeyspaceName::new(name).unwrap()).unwrap()
}

fn flush(store: &FjallStore, name: &str) -> Tree {
    let tree = store.database.keyspace(name, KeyspaceCreateOptions::default).unwrap();
    tree.rotate_memtable_and_wait().unwrap();
    tree
}

/// Returns the files under `path` that contain `KEY` or `VALUE`.
fn files_with_markers(path: &Path) -> Vec<PathBuf> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| files_with_markers(&entry.unwrap().path())).collect();
    }
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    (text.contains(KEY) || text.contains(VALUE)).then(|| path.to_owned()).into_iter().collect()
}

fn rows_of(keyspace: &dyn Keyspace) -> BTreeMap<Bytes, Bytes> {
    keyspace.range(KeyRange::all()).map(|row| row.map(|row| (row.key, row.value)).unwrap()).collect()
}

#[test]
fn scrub_removes_deleted_rows_from_journals_tiers_and_leveled_keyspaces() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    store.database.keyspace("leveled", KeyspaceCreateOptions::default).unwrap();
    let names = ["tiered", "leveled", "dropped"];
    for name in names {
        let rows = keyspace(&store, name);
        for last_level in [LAST_LEVEL - 1, 3, 1] {
            rows.write(&[row(KEY, Some("x")), row("kept", Some(VALUE))]).unwrap();
            let tree = flush(&store, name);
            for level in (0..=last_level).filter(|_| is_tiered(&tree)) {
                store.background.compactor.force(&store.database, &tree, level).unwrap();
            }
        }
        rows.write(&[row(KEY, None), row("kept", Some("new"))]).unwrap();
    }
    store.drop_keyspace(&KeyspaceName::new("dropped").unwrap()).unwrap();
    store.persist().unwrap();
    assert!(
        files_with_markers(directory.path()).len() > 3,
        "the markers must be in the journal and in several SSTables"
    );

    store.scrub(&|_| true).unwrap();
    assert_eq!(files_with_markers(directory.path()), Vec::<PathBuf>::new());
    drop(store);
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    assert_eq!(store.names().unwrap().len(), 2);
    for name in &names[..2] {
        assert_eq!(rows_of(&*keyspace(&store, name)), [("kept".into(), "new".into())].into());
    }
}

#[test]
fn a_scrub_waits_for_a_snapshot_that_can_see_a_deleted_row() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = keyspace(&store, "rows");
    rows.write(&[row(KEY, Some(VALUE))]).unwrap();
    let snapshot = Mutex::new(Some(rows.snapshot().unwrap()));
    rows.write(&[row(KEY, None)]).unwrap();

    let observer = move |waits_for| {
        if let Some(snapshot) = snapshot.lock().unwrap().take_if(|_| waits_for == Some(ScrubWait::Readers)) {
            assert_eq!(snapshot.get(KEY.as_bytes()).unwrap(), Some(VALUE.into()));
        }
        true
    };
    store.scrub(&observer).unwrap();
    assert_eq!(files_with_markers(directory.path()), Vec::<PathBuf>::new());
    assert!(matches!(store.scrub(&|_| false), Err(ScrubError::Cancelled)));
}

#[test]
fn writes_during_a_scrub_are_kept() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = keyspace(&store, "rows");
    let is_done = AtomicBool::new(false);
    let mut expected = BTreeMap::new();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for number in (0_usize..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                let write = row(&(number % 17).to_string(), (number % 3 > 0).then_some(&number.to_string()));
                expected.insert(write.key.clone(), write.value.clone());
                rows.write(&[write]).unwrap();
                store.background.compactor.notify_growth(&store.database, &flush(&store, "rows"));
            }
        });
        let scrubbed = (0..2).try_for_each(|_| store.scrub(&|_| true));
        is_done.store(true, Ordering::Relaxed);
        scrubbed.unwrap();
    });
    assert_eq!(rows_of(&*rows), expected.into_iter().filter_map(|(key, value)| Some((key, value?))).collect());
}
