//! The conformance suite that every record store engine must pass.
//!
//! Each case gets a [`Fixture`] with an empty store, which it can reopen cleanly or crash. A crash is simulated by
//! copying the directory while the store is running, and opening the copy.

#![expect(clippy::needless_pass_by_value, reason = "all cases share one signature, and some consume the fixture")]

use std::fs;
use std::path::Path;

use baton_ports::record_store::{KEY_BYTES_MAX, KeyRange, Keyspace, KeyspaceName, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use tempfile::TempDir;

use super::*;

const CACHE_BYTES: u64 = 8 << 20;

/// A test case: its name and its body.
type Case = (&'static str, fn(Fixture));

/// Pairs each function with its name.
macro_rules! cases {
    ($($case:ident,)*) => { &[$((stringify!($case), $case),)*] };
}

const CASES: &[Case] = cases![
    rows_are_written_replaced_and_deleted,
    the_last_write_wins,
    ranges_are_ordered,
    ranges_respect_their_bounds,
    long_ranges_yield_each_row_once_from_either_end,
    keyspaces_are_isolated,
    handles_share_one_keyspace,
    snapshots_ignore_later_writes,
    snapshots_are_independent,
    ranges_ignore_later_writes,
    long_snapshot_range_under_writes,
    batches_are_atomic_for_readers,
    dropped_keyspaces_stay_deleted,
    recreated_keyspaces_are_empty,
    a_keyspace_that_follows_a_dropped_one_survives,
    rows_survive_a_reopen,
    rows_survive_a_crash,
    a_crash_keeps_a_prefix,
    large_values_survive_a_crash,
    empty_batches_and_values_are_accepted,
    empty_and_oversized_keys_are_rejected,
];

#[test]
fn fjall_conforms() {
    run(StorageEngine::Fjall);
}

#[test]
fn sled_conforms() {
    run(StorageEngine::Sled);
}

fn run(engine: StorageEngine) {
    for (name, case) in CASES {
        // Identifies the case in the output of a failed test.
        eprintln!("{engine:?}: {name}");
        let directory = tempfile::tempdir().unwrap();
        let records = engine.open(directory.path(), CACHE_BYTES).unwrap();
        case(Fixture { engine, directory, records });
    }
}

/// An open record store in a temporary directory.
struct Fixture {
    engine: StorageEngine,
    directory: TempDir,
    records: Arc<dyn RecordStore>,
}

impl Fixture {
    fn keyspace(&self, name: &str) -> Arc<dyn Keyspace> {
        self.records.open(&KeyspaceName::new(name).unwrap()).unwrap()
    }

    fn names(&self) -> Vec<String> {
        self.records.names().unwrap().iter().map(ToString::to_string).collect()
    }

    fn reopen(self) -> Self {
        let Self { engine, directory, records } = self;
        drop(records);
        let records = engine.open(directory.path(), CACHE_BYTES).unwrap();
        Self { engine, directory, records }
    }

    /// Simulates a kill: copies the files while the store is still running, and opens the copy.
    fn crash(self) -> Self {
        let directory = tempfile::tempdir().unwrap();
        copy_directory(self.directory.path(), directory.path());
        let records = self.engine.open(directory.path(), CACHE_BYTES).unwrap();
        Self { engine: self.engine, directory, records }
    }
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), &target).unwrap();
        }
    }
}

fn put(key: &str, value: &str) -> RowWrite {
    RowWrite { key: Bytes::copy_from_slice(key.as_bytes()), value: Some(Bytes::copy_from_slice(value.as_bytes())) }
}

fn delete(key: &str) -> RowWrite {
    RowWrite { key: Bytes::copy_from_slice(key.as_bytes()), value: None }
}

fn zero_padded(number: usize) -> String {
    format!("{number:05}")
}

fn format_row(row: &Row) -> String {
    format!("{}={}", String::from_utf8_lossy(&row.key), String::from_utf8_lossy(&row.value))
}

/// Formats rows as `key=value`, separated by spaces.
fn format_rows(rows: impl Iterator<Item = Result<Row, RecordError>>) -> String {
    let rows: Vec<String> = rows.map(|row| format_row(&row.unwrap())).collect();
    rows.join(" ")
}

fn all_rows(records: &dyn Records) -> String {
    format_rows(records.range(KeyRange::all()))
}

fn rows_are_written_replaced_and_deleted(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    assert_eq!(keyspace.get(b"a").unwrap(), None);
    keyspace.write(&[put("a", "1")]).unwrap();
    assert_eq!(keyspace.get(b"a").unwrap().as_deref(), Some(&b"1"[..]));
    keyspace.write(&[put("a", "2")]).unwrap();
    assert_eq!(all_rows(&*keyspace), "a=2");
    keyspace.write(&[delete("a"), delete("never was")]).unwrap();
    assert_eq!(keyspace.get(b"a").unwrap(), None);
    assert_eq!(all_rows(&*keyspace), "");
}

fn the_last_write_wins(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace.write(&[put("a", "1"), put("b", "1"), delete("a"), put("b", "2"), delete("c"), put("c", "3")]).unwrap();
    assert_eq!(all_rows(&*keyspace), "b=2 c=3");
    drop(keyspace);
    fixture.records.persist().unwrap();
    let reopened = fixture.reopen();
    assert_eq!(all_rows(&*reopened.keyspace("k")), "b=2 c=3");
}

fn ranges_are_ordered(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace
        .write(&[put("b", "2"), put("\0", "0"), put("a\0", "1"), put("a", "x"), put("z", "9"), put("aa", "y")])
        .unwrap();
    assert_eq!(all_rows(&*keyspace), "\0=0 a=x a\0=1 aa=y b=2 z=9");
    let descending = format_rows(keyspace.range(KeyRange::all()).rev());
    assert_eq!(descending, "z=9 b=2 aa=y a\0=1 a=x \0=0");
}

fn ranges_respect_their_bounds(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace.write(&["a", "b", "ba", "bb", "c"].map(|key| put(key, ""))).unwrap();
    let view = keyspace.snapshot().unwrap();
    let check = |range: KeyRange, expected: &str| {
        for records in [&*keyspace as &dyn Records, &*view] {
            assert_eq!(format_rows(records.range(range.clone())), expected, "{range:?}");
            let mut descending: Vec<&str> = expected.split_terminator(' ').collect();
            descending.reverse();
            assert_eq!(format_rows(records.range(range.clone()).rev()), descending.join(" "), "{range:?} descending");
        }
    };
    check(KeyRange::all(), "a= b= ba= bb= c=");
    check(KeyRange::prefix("b"), "b= ba= bb=");
    check(KeyRange::prefix("b").after("b"), "ba= bb=");
    check(KeyRange::prefix("b").before("bb"), "b= ba=");
    check(KeyRange::between("b", "c"), "b= ba= bb=");
    check(KeyRange::between("aa", "ba"), "b=");
    check(KeyRange::between("c", "a"), "");
    check(KeyRange::between("b", "b"), "");
    check(KeyRange::all().after("c"), "");
    check(KeyRange::all().before("a"), "");
    check(KeyRange::prefix("x"), "");
}

fn long_ranges_yield_each_row_once_from_either_end(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    let rows: Vec<RowWrite> = (0..1000).map(|number| put(&zero_padded(number), "v")).collect();
    keyspace.write(&rows).unwrap();
    keyspace
        .write(&rows.iter().step_by(3).map(|row| RowWrite { value: None, ..row.clone() }).collect::<Vec<_>>())
        .unwrap();
    let expected: Vec<Bytes> =
        rows.into_iter().enumerate().filter(|(number, _)| number % 3 > 0).map(|(_, row)| row.key).collect();
    let snapshot = keyspace.snapshot().unwrap();
    keyspace
        .write(&[put(&zero_padded(0), "later"), delete(&zero_padded(1)), put(&zero_padded(1000), "later")])
        .unwrap();
    for from_first in [0, 1, 7, 333, expected.len()] {
        let mut rows = snapshot.range(KeyRange::all()).map(|row| row.unwrap().key);
        let mut read: Vec<Bytes> = rows.by_ref().take(from_first).collect();
        // Take one row from each end, then the rest from the back.
        let mut last: Vec<Bytes> = rows.next_back().into_iter().collect();
        read.extend(rows.next());
        last.extend(rows.by_ref().rev());
        assert_eq!((rows.next(), rows.next_back()), (None, None));
        read.extend(last.into_iter().rev());
        assert_eq!(read, expected, "{from_first} from the beginning");
    }
}

fn keyspaces_are_isolated(fixture: Fixture) {
    let one = fixture.keyspace("one");
    let two = fixture.keyspace("two");
    one.write(&[put("a", "1")]).unwrap();
    two.write(&[put("a", "2"), put("b", "2")]).unwrap();
    one.write(&[delete("b")]).unwrap();
    assert_eq!((all_rows(&*one), all_rows(&*two)), ("a=1".to_owned(), "a=2 b=2".to_owned()));
    assert_eq!(fixture.names(), ["one", "two"]);
}

fn handles_share_one_keyspace(fixture: Fixture) {
    let first = fixture.keyspace("k");
    let snapshot = first.snapshot().unwrap();
    let second = fixture.keyspace("k");
    second.write(&[put("a", "1")]).unwrap();
    assert_eq!(all_rows(&*first), "a=1");
    assert_eq!(all_rows(&*snapshot), "", "a snapshot must ignore writes through other handles");
    assert_eq!(fixture.names(), ["k"]);
}

fn snapshots_ignore_later_writes(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace.write(&[put("a", "1"), put("b", "1"), put("c", "1")]).unwrap();
    let snapshot = keyspace.snapshot().unwrap();
    keyspace.write(&[put("a", "2"), delete("b"), put("d", "2")]).unwrap();
    keyspace.write(&[put("a", "3"), put("b", "3"), delete("d")]).unwrap();
    assert_eq!(all_rows(&*snapshot), "a=1 b=1 c=1");
    assert_eq!(format_rows(snapshot.range(KeyRange::all()).rev()), "c=1 b=1 a=1");
    assert_eq!(snapshot.get(b"a").unwrap().as_deref(), Some(&b"1"[..]));
    assert_eq!(snapshot.get(b"d").unwrap(), None);
    assert_eq!(all_rows(&*keyspace), "a=3 b=3 c=1");
}

fn snapshots_are_independent(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    let empty = keyspace.snapshot().unwrap();
    keyspace.write(&[put("a", "1")]).unwrap();
    let one = keyspace.snapshot().unwrap();
    keyspace.write(&[put("a", "2")]).unwrap();
    let two = keyspace.snapshot().unwrap();
    keyspace.write(&[delete("a")]).unwrap();
    assert_eq!([all_rows(&*empty), all_rows(&*one), all_rows(&*two), all_rows(&*keyspace)], ["", "a=1", "a=2", ""]);
    drop(one);
    keyspace.write(&[put("a", "4")]).unwrap();
    assert_eq!([all_rows(&*empty), all_rows(&*two), all_rows(&*keyspace)], ["", "a=2", "a=4"]);
}

fn ranges_ignore_later_writes(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace.write(&[put("a", "1"), put("b", "1")]).unwrap();
    let range = keyspace.range(KeyRange::all());
    keyspace.write(&[put("a", "2"), delete("b"), put("c", "2")]).unwrap();
    let seen: Vec<String> = range.map(|row| format_row(&row.unwrap())).collect();
    assert_eq!(seen, ["a=1", "b=1"]);
}

fn long_snapshot_range_under_writes(fixture: Fixture) {
    for name in ["up", "down"] {
        let keyspace = fixture.keyspace(name);
        let rows: Vec<RowWrite> = (0..1000).map(|number| put(&zero_padded(number * 2), "old")).collect();
        keyspace.write(&rows).unwrap();
        let snapshot = keyspace.snapshot().unwrap();
        let mut seen = Vec::new();
        let mut rows = snapshot.range(KeyRange::all());
        while let Some(row) = if name == "up" { rows.next() } else { rows.next_back() } {
            seen.push(row.unwrap());
            let next = (seen.len() * 7919) % 2000;
            keyspace.write(&[put(&zero_padded(next), "new"), delete(&zero_padded((next + 4) % 2000))]).unwrap();
        }
        assert_eq!(seen.len(), 1000);
        assert!(seen.iter().all(|row| row.value == "old"));
        if name == "down" {
            seen.reverse();
        }
        assert!(seen.is_sorted_by(|a, b| a.key < b.key), "{name}");
    }
}

fn batches_are_atomic_for_readers(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    let value = |number: usize| [put("a", &zero_padded(number)), put("z", &zero_padded(number))];
    keyspace.write(&value(0)).unwrap();
    std::thread::scope(|threads| {
        let writer = threads.spawn(|| (1..500).for_each(|number| keyspace.write(&value(number)).unwrap()));
        while !writer.is_finished() {
            let snapshot = keyspace.snapshot().unwrap();
            assert_eq!(snapshot.get(b"a").unwrap(), snapshot.get(b"z").unwrap());
            let rows: Vec<Row> = keyspace.range(KeyRange::all()).map(Result::unwrap).collect();
            assert_eq!(rows[0].value, rows[1].value);
        }
    });
}

fn dropped_keyspaces_stay_deleted(fixture: Fixture) {
    fixture.keyspace("kept").write(&[put("a", "1")]).unwrap();
    fixture.keyspace("dropped").write(&[put("a", "1")]).unwrap();
    fixture.records.persist().unwrap();
    fixture.records.drop_keyspace(&KeyspaceName::new("dropped").unwrap()).unwrap();
    fixture.records.drop_keyspace(&KeyspaceName::new("never").unwrap()).unwrap();
    assert_eq!(fixture.names(), ["kept"]);
    fixture.records.persist().unwrap();
    let crashed = fixture.crash();
    assert_eq!(crashed.names(), ["kept"]);
    let reopened = crashed.reopen();
    assert_eq!(reopened.names(), ["kept"]);
    assert_eq!(all_rows(&*reopened.keyspace("kept")), "a=1");
}

fn recreated_keyspaces_are_empty(fixture: Fixture) {
    fixture.keyspace("k").write(&[put("a", "1")]).unwrap();
    fixture.records.drop_keyspace(&KeyspaceName::new("k").unwrap()).unwrap();
    let recreated = fixture.keyspace("k");
    assert_eq!(all_rows(&*recreated), "");
    recreated.write(&[put("b", "2")]).unwrap();
    drop(recreated);
    fixture.records.persist().unwrap();
    assert_eq!(all_rows(&*fixture.reopen().keyspace("k")), "b=2");
}

/// The drops are the last changes before the reopening, and the new keyspaces are the first after it. There are enough
/// of them for fjall to compact its list of keyspaces.
fn a_keyspace_that_follows_a_dropped_one_survives(fixture: Fixture) {
    let names = ["a", "b", "c", "d", "e", "f"];
    let dropped = names.map(|name| format!("dropped-{name}"));
    for name in &dropped {
        drop(fixture.keyspace(name));
    }
    for name in &dropped {
        fixture.records.drop_keyspace(&KeyspaceName::new(name).unwrap()).unwrap();
    }
    let fixture = fixture.reopen();
    for name in names {
        fixture.keyspace(name).write(&[put("key", name)]).unwrap();
    }
    fixture.records.persist().unwrap();
    let fixture = fixture.reopen();
    assert_eq!(fixture.names(), names);
    for name in names {
        assert_eq!(all_rows(&*fixture.keyspace(name)), format!("key={name}"));
    }
}

fn rows_survive_a_reopen(fixture: Fixture) {
    fixture.keyspace("k").write(&[put("a", "1"), put("b", "2")]).unwrap();
    fixture.records.persist().unwrap();
    let fixture = fixture.reopen();
    fixture.keyspace("k").write(&[delete("a")]).unwrap();
    fixture.records.persist().unwrap();
    assert_eq!(all_rows(&*fixture.reopen().keyspace("k")), "b=2");
}

fn rows_survive_a_crash(fixture: Fixture) {
    let rows: Vec<RowWrite> = (0..500).map(|number| put(&zero_padded(number), "v")).collect();
    fixture.keyspace("one").write(&rows).unwrap();
    fixture.keyspace("two").write(&[put("a", "1")]).unwrap();
    fixture.records.persist().unwrap();
    let fixture = fixture.crash();
    assert_eq!(fixture.names(), ["one", "two"]);
    assert_eq!(fixture.keyspace("one").range(KeyRange::all()).count(), 500);
    assert_eq!(all_rows(&*fixture.keyspace("two")), "a=1");
}

fn a_crash_keeps_a_prefix(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    fixture.records.persist().unwrap();
    for number in 0..200 {
        keyspace.write(&[put(&format!("a{}", zero_padded(number)), "v"), put("count", &zero_padded(number))]).unwrap();
    }
    let keyspace = fixture.crash().keyspace("k");
    let kept = keyspace.range(KeyRange::prefix("a")).count();
    let counted = keyspace.get(b"count").unwrap();
    assert_eq!(counted.as_deref(), kept.checked_sub(1).map(zero_padded).as_ref().map(String::as_bytes));
}

fn large_values_survive_a_crash(fixture: Fixture) {
    let value = "x".repeat(3 << 20);
    fixture.keyspace("k").write(&[put("large", &value), put("small", "s")]).unwrap();
    fixture.records.persist().unwrap();
    let fixture = fixture.crash();
    assert_eq!(fixture.keyspace("k").get(b"large").unwrap().unwrap().len(), value.len());
    assert_eq!(fixture.keyspace("k").get(b"small").unwrap().as_deref(), Some(&b"s"[..]));
}

fn empty_batches_and_values_are_accepted(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    keyspace.write(&[]).unwrap();
    keyspace.write(&[put("a", "")]).unwrap();
    assert_eq!(keyspace.get(b"a").unwrap().as_deref(), Some(&b""[..]));
    fixture.records.persist().unwrap();
    assert_eq!(fixture.crash().keyspace("k").get(b"a").unwrap().as_deref(), Some(&b""[..]));
}

fn empty_and_oversized_keys_are_rejected(fixture: Fixture) {
    let keyspace = fixture.keyspace("k");
    for length in [1, 300, KEY_BYTES_MAX] {
        let key = "x".repeat(length);
        keyspace.write(&[put(&key, "v")]).unwrap();
        assert_eq!(keyspace.get(key.as_bytes()).unwrap().as_deref(), Some(&b"v"[..]));
        keyspace.write(&[delete(&key)]).unwrap();
    }
    for length in [0, KEY_BYTES_MAX + 1] {
        let refused = keyspace.write(&[put("good", "v"), put(&"x".repeat(length), "v")]).unwrap_err();
        assert!(matches!(refused, RecordError::KeyLength { length: found } if found == length), "{refused}");
    }
    assert_eq!(all_rows(&*keyspace), "", "a refused batch writes nothing");
}
