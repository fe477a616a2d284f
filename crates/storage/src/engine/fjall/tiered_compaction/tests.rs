//! Tests tiered compaction on a real fjall store: it never changes a row, bounds the number of sorted runs, does not
//! block writers, and waits for disk space.

use std::collections::BTreeMap;

use ::fjall::KeyspaceCreateOptions;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::engine::fjall::FjallStore;

/// A keyspace that flushes every write to its own SSTable. `candidate` is the handle for compacting it.
struct TestKeyspace {
    keyspace: Arc<dyn Keyspace>,
    candidate: Candidate,
}

impl TestKeyspace {
    fn open(store: &FjallStore) -> Self {
        let keyspace = RecordStore::open(store, &KeyspaceName::new("rows").unwrap()).unwrap();
        let tree = store.database.keyspace("rows", KeyspaceCreateOptions::default).unwrap();
        Self { keyspace, candidate: Candidate { database: store.database.clone(), tree } }
    }

    /// Opens a keyspace with enough SSTables for a compaction, plus one because fjall may move the first to another
    /// level.
    fn with_compaction_due(store: &FjallStore) -> Self {
        let rows = Self::open(store);
        (0..=YOUNG_TIERS[0].fan_in).for_each(|table| rows.write(&[row(0, Some(table)), row(255, Some(table))]));
        rows
    }

    fn write(&self, rows: &[RowWrite]) {
        self.keyspace.write(rows).unwrap();
        self.candidate.tree.rotate_memtable_and_wait().unwrap();
    }

    fn compact(&self) {
        while self.candidate.step(&YOUNG_TIERS, u64::MAX).unwrap() || self.candidate.step(&OLD_TIERS, u64::MAX).unwrap()
        {
        }
    }

    fn all(&self) -> BTreeMap<Bytes, Bytes> {
        self.keyspace.range(KeyRange::all()).map(|row| row.map(|row| (row.key, row.value)).unwrap()).collect()
    }

    fn runs_per_level(&self) -> Vec<usize> {
        self.candidate.tree.tree.current_version().iter_levels().map(|level| level.run_count()).collect()
    }
}

/// Runs the loop of the thread that compacts level 0, for a single candidate.
fn compact_young(candidate: Candidate, reclaimer: &Reclaimer) {
    let (due, young) = sync_channel(1);
    assert!(due.send(candidate).is_ok());
    drop(due);
    compact_each(young, &TierSet::new(&YOUNG_TIERS), None, &AtomicBool::new(false), reclaimer);
}

fn row(key: u8, value: Option<usize>) -> RowWrite {
    RowWrite { key: vec![key].into(), value: value.map(|value| value.to_string().into()) }
}

#[test]
fn number_of_sorted_runs_stays_bounded() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = TestKeyspace::open(&store);
    for table in 0..300 {
        rows.write(&[row(0, Some(table)), row(1, Some(table)), row(255, Some(table))]);
        rows.compact();
        let runs = rows.runs_per_level();
        // Tiers use the even levels, and merge their runs once they have `fan_in`. Odd levels are only temporary.
        let is_below_fan_in =
            YOUNG_TIERS.iter().chain(&OLD_TIERS).all(|tier| runs[usize::from(tier.level)] < tier.fan_in);
        assert!(is_below_fan_in && (runs[1], runs[3], runs[5]) == (0, 0, 0), "{runs:?} after {table} SSTables");
    }
    assert!(rows.runs_per_level()[6] > 0, "all tiers are in use");
    assert!(rows.all().values().all(|value| value == "299"));
}

#[test]
fn point_reads_find_rows_in_every_tier() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = TestKeyspace::open(&store);
    // Use many keys, because Bloom filters are split into partitions of a few thousand keys.
    let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let present = (0..40_000).step_by(2);
    let missing = (1..40_000).step_by(2);
    for table in 0..40 {
        let written = present.clone().skip(table).step_by(40);
        let written = written.map(|number| RowWrite { key: key(number), value: Some(key(number)) });
        rows.write(&written.collect::<Vec<_>>());
        rows.compact();
    }
    assert!(rows.runs_per_level()[4] + rows.runs_per_level()[6] > 0, "compacted more than once");
    assert!(present.into_iter().all(|number| rows.keyspace.get(&key(number)).unwrap() == Some(key(number))));
    assert!(missing.into_iter().all(|number| rows.keyspace.get(&key(number)).unwrap().is_none()));
}

#[test]
fn a_compaction_waits_for_room_on_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = TestKeyspace::with_compaction_due(&store);
    assert!(rows.candidate.free_bytes() > 0);
    assert!(!rows.candidate.step(&YOUNG_TIERS, FREE_BYTES_MIN).unwrap());
    assert!(rows.candidate.step(&YOUNG_TIERS, u64::MAX).unwrap());
}

#[test]
fn a_writer_does_not_wait_until_the_files_of_compacted_sstables_are_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = TestKeyspace::with_compaction_due(&store);
    let tree = rows.candidate.tree.clone();
    let files: Vec<_> = tree.tree.current_version().iter_tables().map(|table| table.path.clone()).collect();
    let deleted = || files.iter().filter(|file| !file.exists()).count();

    let (reclaimer, thread) = Reclaimer::start().unwrap();
    // The snapshot makes fjall keep the replaced SSTables.
    let snapshot = store.database.snapshot();
    compact_young(rows.candidate, &reclaimer);
    // Wait until the reclaimer (the thread that drops unused tables) has checked this probe. It has then checked all
    // earlier items, and gets no more.
    let (checked_tx, checked_rx) = sync_channel(1);
    reclaimer.drop_later(Arc::new(0), move |_| checked_tx.send(()).is_ok());
    reclaimer.drop_later(Arc::new(1), |_| true);
    checked_rx.recv().unwrap();
    drop(snapshot);
    tree.tree.get_version_history_lock().maintenance(tree.path(), u64::MAX).unwrap();
    assert_eq!(deleted(), 0, "files must not be deleted under the lock that writers need");
    drop(reclaimer);
    thread.join().unwrap();
    assert!(deleted() >= YOUNG_TIERS[0].fan_in);
}

#[test]
fn dropped_keyspace_is_deleted_while_the_reclaimer_is_busy() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = TestKeyspace::with_compaction_due(&store);
    let TestKeyspace { keyspace, candidate } = rows;
    let files = candidate.tree.path().to_path_buf();
    let (reclaimer, _) = Reclaimer::start().unwrap();
    compact_young(candidate, &reclaimer);
    drop(keyspace);
    store.drop_keyspace(&KeyspaceName::new("rows").unwrap()).unwrap();
    let is_gone = (0..10_000).any(|_| {
        reclaimer.drop_later(Arc::new(1), |_| true);
        thread::sleep(Duration::from_millis(1));
        !files.exists()
    });
    assert!(is_gone);
}

#[test]
fn keyspaces_of_earlier_releases_are_not_tiered() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let earlier = store.database.keyspace("earlier", KeyspaceCreateOptions::default).unwrap();
    assert!(!is_tiered(&earlier));
    assert!(is_tiered(&TestKeyspace::open(&store).candidate.tree));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4))]

    /// Interleaves writes and deletions with single compaction steps, complete compactions and reopening the store,
    /// including between a compaction and the move of its result.
    #[test]
    fn compaction_changes_no_row(
        tables in prop::collection::vec((prop::collection::vec((0_u8..60, any::<bool>()), 1..20), 0_u8..30), 100..500),
    ) {
        let directory = tempfile::tempdir()?;
        let mut store = FjallStore::open(directory.path(), 1 << 20)?;
        let mut written = TestKeyspace::open(&store);
        let mut expected = BTreeMap::new();
        for (table, (rows, action)) in tables.into_iter().enumerate() {
            let rows: Vec<_> = rows.into_iter().map(|(key, put)| row(key, put.then_some(table))).collect();
            written.write(&rows);
            for RowWrite { key, value } in rows {
                match value {
                    Some(value) => expected.insert(key, value),
                    None => expected.remove(&key),
                };
            }
            match action {
                0 | 1 => drop(written.candidate.step(&YOUNG_TIERS, u64::MAX)?),
                2 | 3 => drop(written.candidate.step(&OLD_TIERS, u64::MAX)?),
                4 => written.compact(),
                5 => {
                    drop((written, store));
                    store = FjallStore::open(directory.path(), 1 << 20)?;
                    written = TestKeyspace::open(&store);
                }
                // If enough SSTables pile up this way, fjall's own compaction runs too.
                _ => {}
            }
            prop_assert_eq!(written.all(), expected.clone());
            for key in 0..60 {
                let RowWrite { key, .. } = row(key, None);
                prop_assert_eq!(written.keyspace.get(&key)?, expected.get(&key).cloned());
            }
        }
    }
}
