//! Tests that a sled tree stops tracking dropped snapshots. The guard from `block_writers` exposes the tracked ones.

use super::*;

#[test]
fn dropped_snapshots_are_pruned() {
    let directory = tempfile::tempdir().unwrap();
    let database = sled::Config::new().path(directory.path()).open().unwrap();
    let versioned = Arc::new(VersionedTree::new(database.open_tree("k").unwrap()));
    let held = versioned.snapshot();
    for _ in 0..100 {
        drop(versioned.snapshot());
    }
    assert!(versioned.block_writers().len() <= 2, "only the open and the latest snapshot may be tracked");
    let row = RowWrite { key: Bytes::from_static(b"a"), value: Some(Bytes::from_static(b"1")) };
    versioned.write(&[row]).unwrap();
    assert_eq!(versioned.block_writers().len(), 1);
    assert_eq!(held.get(b"a").unwrap(), None);
}
