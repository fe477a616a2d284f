//! Tests that readers see buffered writes and deletions merged with the flushed rows of an in-memory keyspace.

use baton_ports::record_store::{KeyspaceName, RecordStore};

use super::*;
use crate::group::tests::memory_store::PowerLossStore;

fn change(key: &'static str, value: Option<&'static str>) -> RowWrite {
    RowWrite { key: key.into(), value: value.map(Into::into) }
}

#[test]
fn buffered_and_flushed_rows_are_merged_in_key_order() {
    let keyspace = PowerLossStore::default().open(&KeyspaceName::new("rows").unwrap()).unwrap();
    keyspace.write(&[change("b", Some("old")), change("c", Some("old")), change("e", Some("old"))]).unwrap();
    let mut buffer = WriteBuffer::new(AppliedState::default());
    let empty = buffer.overlay(keyspace.snapshot().unwrap());
    buffer.push(vec![change("a", Some("1")), change("b", None), change("c", Some("2")), change("d", None)], 0);
    let rows = buffer.overlay(keyspace.snapshot().unwrap());
    buffer.push(vec![change("f", Some("later"))], 0);

    let in_order: Vec<_> = buffer.rows().into_iter().map(|row| row.key).collect();
    assert_eq!(in_order, ["a", "b", "c", "d", "f"], "writes since the last overlay come last");

    let text = |row: Result<Row, _>| row.map(|row| format!("{}={}", row.key.escape_ascii(), row.value.escape_ascii()));
    let read = |rows: &dyn Records, range: KeyRange| {
        let ascending: Vec<_> = rows.range(range.clone()).map(|row| text(row).unwrap()).collect();
        // Reading any number of rows from the front, and the rest from the back, gives the same rows.
        for first in 0..=ascending.len() {
            let mut rows = rows.range(range.clone()).map(|row| text(row).unwrap());
            let mut both: Vec<_> = rows.by_ref().take(first).collect();
            let last: Vec<_> = rows.rev().collect();
            both.extend(last.into_iter().rev());
            assert_eq!(both, ascending, "{first} from the beginning");
        }
        ascending.join(" ")
    };
    assert_eq!(read(&*empty, KeyRange::all()), "b=old c=old e=old");
    assert_eq!(read(&*rows, KeyRange::all()), "a=1 c=2 e=old");
    assert_eq!(read(&*rows, KeyRange::between("b", "e")), "c=2");
    assert_eq!(read(&*rows, KeyRange::between("e", "b")), "");
    assert_eq!(read(&*rows, KeyRange::prefix("e")), "e=old");
    let get = |key: &str| rows.get(key.as_bytes()).unwrap();
    assert_eq!([get("b"), get("c"), get("e"), get("f")], [None, Some("2".into()), Some("old".into()), None]);
}
