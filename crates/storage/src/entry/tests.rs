//! Tests the encoding of Raft log entries: golden bytes, round trips and invalid input. An `Activate` entry starts a
//! leader's epoch (its period of leadership), and a `Batch` writes rows.

use super::*;

fn row(key: &'static [u8], value: Option<&'static [u8]>) -> RowWrite {
    RowWrite { key: Bytes::from_static(key), value: value.map(Bytes::from_static) }
}

fn at(ms: i64) -> Timestamp {
    Timestamp::from_millisecond(ms).unwrap()
}

fn activate() -> GroupEntry {
    GroupEntry::Activate(Activate { node: NodeId(300), at: at(1_700_000_000_123), above: Epoch(0) })
}

fn activate_above() -> GroupEntry {
    GroupEntry::Activate(Activate { node: NodeId(1), at: at(0), above: Epoch(300) })
}

fn batch() -> GroupEntry {
    GroupEntry::Batch(RowBatch {
        epoch: Epoch(7),
        seq: Seq(1),
        definitions_version: DefinitionsVersion(2),
        at: at(-1),
        writes: vec![row(b"k1", Some(b"v")), row(b"k2", None), row(b"", Some(b""))],
    })
}

/// Existing disks contain these bytes. Never edit them: add a new format version instead.
#[test]
fn golden_bytes_of_version_1() {
    #[track_caller]
    fn check(entry: &GroupEntry, golden: &[u8]) {
        assert_eq!(encode(entry).as_ref(), golden);
        assert_eq!(&decode(&Bytes::copy_from_slice(golden)).unwrap(), entry);
    }
    check(&activate(), &[1, 0, 0xac, 0x02, 0xf6, 0xa1, 0xab, 0xfe, 0xf9, 0x62]);
    check(&activate_above(), &[1, 2, 1, 0, 0xac, 0x02]);
    check(&batch(), &[1, 1, 7, 1, 2, 1, 3, 2, b'k', b'1', 1, 1, b'v', 2, b'k', b'2', 0, 0, 1, 0]);
}

#[test]
fn decoded_rows_share_the_memory_of_the_entry() {
    let bytes = encode(&batch());
    let GroupEntry::Batch(decoded) = decode(&bytes).unwrap() else { panic!("expected a batch") };
    let memory = bytes.as_ptr_range();
    assert!(memory.contains(&decoded.writes[0].key.as_ptr()));
}

#[test]
fn invalid_entries_are_rejected() {
    #[track_caller]
    fn check(bytes: &[u8], expected: &str) {
        let error = decode(&Bytes::copy_from_slice(bytes)).unwrap_err();
        assert_eq!(error.to_string(), expected);
    }
    check(&[], "a log entry is empty");
    check(&[2, 0], "a log entry has format 2, but this build reads format 1: run a newer version of Baton");
    check(&[1], "a log entry cannot be read");
    check(&[1, 9], "a log entry cannot be read");
    check(&[1, 0, 1, 0, 5, 5], "a log entry is followed by 2 extra bytes");
    let mut far = vec![1, 0, 1];
    far.extend([0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]);
    check(&far, "the timestamp of a log entry is out of range: 9223372036854775807 ms");
}

#[test]
fn truncated_entries_are_rejected() {
    let bytes = encode(&batch());
    for length in 0..bytes.len() {
        assert!(decode(&bytes.slice(..length)).is_err(), "cut at {length}");
    }
}
