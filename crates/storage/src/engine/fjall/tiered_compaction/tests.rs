//! Whatever is compacted, and whenever the store is closed, the rows stay the same; and readers, writers and the disk are spared.

use std::collections::BTreeMap;

use ::fjall::KeyspaceCreateOptions;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::engine::fjall::FjallStore;

/// A keyspace of which every write becomes an SSTable.
struct Rows {
    keyspace: Arc<dyn Keyspace>,
    candidate: Candidate,
}

impl Rows {
    fn open(store: &FjallStore) -> Self {
        let keyspace = RecordStore::open(store, &KeyspaceName::new("rows").unwrap()).unwrap();
        let tree = store.database.keyspace("rows", KeyspaceCreateOptions::default).unwrap();
        Self { keyspace, candidate: Candidate { database: store.database.clone(), tree } }
    }

    /// With enough SSTables for a compaction, and one more: fjall may move the first one away by itself.
    fn due(store: &FjallStore) -> Self {
        let rows = Self::open(store);
        (0..=YOUNG[0].fan_in).for_each(|table| rows.write(&[row(0, Some(table)), row(255, Some(table))]));
        rows
    }

    fn write(&self, rows: &[RowWrite]) {
        self.keyspace.write(rows).unwrap();
        self.candidate.tree.rotate_memtable_and_wait().unwrap();
    }

    fn compact(&self) {
        while self.candidate.step(&YOUNG, u64::MAX).unwrap() || self.candidate.step(&OLD, u64::MAX).unwrap() {}
    }

    fn all(&self) -> BTreeMap<Bytes, Bytes> {
        self.keyspace.range(KeyRange::all()).map(|row| row.map(|row| (row.key, row.value)).unwrap()).collect()
    }

    /// By level.
    fn runs(&self) -> Vec<usize> {
        self.candidate.tree.tree.current_version().iter_levels().map(|level| level.run_count()).collect()
    }
}

/// As the thread for the young tiers does.
fn compact_young(candidate: Candidate, reclaimer: &Reclaimer) {
    let (due, young) = sync_channel(1);
    assert!(due.send(candidate).is_ok());
    drop(due);
    compact_each(young, &Tiers::new(&YOUNG), None, &AtomicBool::new(false), reclaimer);
}

fn row(key: u8, value: Option<usize>) -> RowWrite {
    RowWrite { key: vec![key].into(), value: value.map(|value| value.to_string().into()) }
}

#[test]
fn a_reader_looks_into_few_sorted_runs_however_many_memtables_were_flushed() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let rows = Rows::open(&store);
    for table in 0..300 {
        rows.write(&[row(0, Some(table)), row(1, Some(table)), row(255, Some(table))]);
        rows.compact();
        let runs = rows.runs();
        let waiting = YOUNG.iter().chain(&OLD).all(|tier| runs[usize::from(tier.level)] < tier.fan_in);
        assert!(waiting && (runs[1], runs[3], runs[5]) == (0, 0, 0), "{runs:?} after {table} SSTables");
    }
    assert!(rows.runs()[6] > 0, "all tiers are in use");
    assert!(rows.all().values().all(|value| value == "299"));
}

#[test]
fn a_single_row_is_found_wherever_compactions_have_put_it() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let rows = Rows::open(&store);
    // A filter has parts of some thousands of keys.
    let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let there = (0..40_000).step_by(2);
    let missing = (1..40_000).step_by(2);
    for table in 0..40 {
        let written = there.clone().skip(table).step_by(40);
        let written = written.map(|number| RowWrite { key: key(number), value: Some(key(number)) });
        rows.write(&written.collect::<Vec<_>>());
        rows.compact();
    }
    assert!(rows.runs()[4] + rows.runs()[6] > 0, "compacted more than once");
    assert!(there.into_iter().all(|number| rows.keyspace.get(&key(number)).unwrap() == Some(key(number))));
    assert!(missing.into_iter().all(|number| rows.keyspace.get(&key(number)).unwrap().is_none()));
}

#[test]
fn a_compaction_waits_for_room_on_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let rows = Rows::due(&store);
    assert!(rows.candidate.free_bytes() > 0);
    assert!(!rows.candidate.step(&YOUNG, FREE_BYTES_MIN).unwrap());
    assert!(rows.candidate.step(&YOUNG, u64::MAX).unwrap());
}

#[test]
fn a_writer_does_not_wait_until_the_files_of_compacted_sstables_are_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let rows = Rows::due(&store);
    let tree = rows.candidate.tree.clone();
    let files: Vec<_> = tree.tree.current_version().iter_tables().map(|table| table.path.clone()).collect();
    let deleted = || files.iter().filter(|file| !file.exists()).count();

    let (reclaimer, thread) = Reclaimer::start().unwrap();
    // fjall keeps them for as long as somebody may read them.
    let snapshot = store.database.snapshot();
    compact_young(rows.candidate, &reclaimer);
    // Once it looks at this one, it has looked at all before, and nothing else comes.
    let (looks, has_looked) = sync_channel(1);
    reclaimer.drop_later(Arc::new(0), move |_| looks.send(()).is_ok());
    reclaimer.drop_later(Arc::new(1), |_| true);
    has_looked.recv().unwrap();
    drop(snapshot);
    tree.tree.get_version_history_lock().maintenance(tree.path(), u64::MAX).unwrap();
    assert_eq!(deleted(), 0, "under the lock that writers need");
    drop(reclaimer);
    thread.join().unwrap();
    assert!(deleted() >= YOUNG[0].fan_in);
}

#[test]
fn the_files_of_a_dropped_keyspace_go_however_much_others_write() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let rows = Rows::due(&store);
    let Rows { keyspace, candidate } = rows;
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
fn a_keyspace_of_an_earlier_baton_is_compacted_by_fjall() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
    let earlier = store.database.keyspace("earlier", KeyspaceCreateOptions::default).unwrap();
    assert!(!is_tiered(&earlier));
    assert!(is_tiered(&Rows::open(&store).candidate.tree));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4))]

    /// Rows are put, put again and deleted; meanwhile some steps are made, or all that are due, or the store is closed, also
    /// between a compaction and the move of its result.
    #[test]
    fn compaction_changes_no_row(
        tables in prop::collection::vec((prop::collection::vec((0_u8..60, any::<bool>()), 1..20), 0_u8..30), 100..500),
    ) {
        let folder = tempfile::tempdir()?;
        let mut store = FjallStore::open(folder.path(), 1 << 20)?;
        let mut written = Rows::open(&store);
        let mut expected = BTreeMap::new();
        for (table, (rows, then)) in tables.into_iter().enumerate() {
            let rows: Vec<_> = rows.into_iter().map(|(key, put)| row(key, put.then_some(table))).collect();
            written.write(&rows);
            for RowWrite { key, value } in rows {
                match value {
                    Some(value) => expected.insert(key, value),
                    None => expected.remove(&key),
                };
            }
            match then {
                0 | 1 => drop(written.candidate.step(&YOUNG, u64::MAX)?),
                2 | 3 => drop(written.candidate.step(&OLD, u64::MAX)?),
                4 => written.compact(),
                5 => {
                    drop((written, store));
                    store = FjallStore::open(folder.path(), 1 << 20)?;
                    written = Rows::open(&store);
                }
                // Should this come often, fjall compacts, too.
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
