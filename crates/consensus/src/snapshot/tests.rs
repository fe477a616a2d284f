//! Tests how snapshots are split into chunks, encoded and verified, using rows in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::ReplicaId;
use baton_ports::record_store::Row;
use bytes::Bytes;

use super::outgoing::{OutgoingSnapshots, SnapshotSendProgress};
use super::*;
use baton_storage::chunk::HEADER_BYTES;

fn row(number: usize, value_bytes: usize) -> Row {
    Row { key: format!("key-{number:04}").into(), value: vec![b'v'; value_bytes].into() }
}

fn chunks_of(rows: Vec<Row>) -> Vec<RowChunk> {
    let records: BTreeMap<Bytes, Bytes> = rows.into_iter().map(|row| (row.key, row.value)).collect();
    SnapshotData::from_view(&records).into_chunks().map(Result::unwrap).collect()
}

fn read(chunks: Vec<RowChunk>) -> Result<Vec<Row>, SnapshotError> {
    let mut rows = Vec::new();
    for chunk in SnapshotData::from_chunks(chunks.into_iter().map(Ok)).chunks() {
        rows.extend(chunk?.into_iter().map(|row| Row { key: row.key, value: row.value.unwrap() }));
    }
    Ok(rows)
}

#[test]
fn rows_round_trip_through_chunks() {
    #[track_caller]
    fn check(rows: &[Row], chunks: usize) {
        let cut = chunks_of(rows.to_vec());
        assert_eq!(cut.len(), chunks);
        assert_eq!(read(cut).unwrap(), rows);
    }
    let rows = |count, value_bytes| -> Vec<Row> { (0..count).map(|number| row(number, value_bytes)).collect() };
    check(&[], 1);
    check(&[row(0, 0)], 1);
    check(&rows(10, 10), 1);
    check(&rows(5, CHUNK_BYTES / 2), 5);
    check(&rows(300, 10_000), 3);
    check(&[row(0, 1), row(1, CHUNK_BYTES * 3), row(2, 1)], 3);
}

#[test]
fn a_retried_transfer_keeps_its_progress() {
    let outgoing = OutgoingSnapshots::default();
    let member = ReplicaId(2);
    let record_progress =
        |(_, data): (SnapshotMeta, SnapshotData), bytes| data.pin.unwrap().record_progress(member, bytes);
    record_progress(outgoing.begin(SnapshotMeta::default(), Arc::new(BTreeMap::<Bytes, Bytes>::new()), 1_000), 600);
    record_progress(outgoing.resumable().unwrap(), 10);
    assert_eq!(outgoing.progress()[&member], SnapshotSendProgress { received: 600, total: 1_000 });
}

#[test]
fn an_incomplete_snapshot_is_refused() {
    #[track_caller]
    fn check(change: impl FnOnce(&mut Vec<RowChunk>), expected: &str) {
        let mut chunks = chunks_of((0..5).map(|number| row(number, CHUNK_BYTES / 2)).collect());
        change(&mut chunks);
        assert_eq!(read(chunks).unwrap_err().to_string(), expected);
    }
    check(|chunks| drop(chunks.pop()), "a snapshot ends before chunk 4");
    check(Vec::clear, "a snapshot ends before chunk 0");
    check(|chunks| drop(chunks.remove(2)), "received chunk 3 of a snapshot, but expected chunk 2");
    check(|chunks| chunks.swap(0, 1), "received chunk 1 of a snapshot, but expected chunk 0");
}

#[test]
fn every_flipped_byte_of_a_chunk_is_detected() {
    let chunk = chunks_of(vec![row(7, 3)]).remove(0);
    let [header, body] = chunk.encode();
    let whole = [header, body].concat();
    let decode = |bytes: &[u8]| {
        let header: &[u8; HEADER_BYTES] = bytes[..HEADER_BYTES].try_into().unwrap();
        RowChunk::decode(header, Bytes::copy_from_slice(&bytes[HEADER_BYTES..]))
    };
    assert_eq!(decode(&whole).unwrap(), chunk);
    for at in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x10;
        assert!(decode(&damaged).is_err(), "byte {at}");
    }
}

/// Existing files contain these bytes. Never edit them: a new encoding needs a new format version.
#[test]
fn golden_bytes_of_versions_1_and_2() {
    let row = Row { key: Bytes::from_static(b"k"), value: Bytes::from_static(b"val") };
    let rows = [0, 0, 0, 1, 0, 0, 0, 3, b'k', b'v', b'a', b'l'];
    // Version 2 compresses with LZ4: the uncompressed length, then one run of 12 literals.
    let compressed = [&[12, 0, 0, 0, 12 << 4], &rows[..]].concat();
    for (version, body) in [(1, rows.to_vec()), (2, compressed)] {
        let mut bytes = vec![version, 1, 0, 0, 0, 3, 0, 0, 0, u8::try_from(body.len()).unwrap()];
        let checksum = crc32fast::hash(&[&bytes[..], &body].concat());
        bytes.extend(checksum.to_be_bytes());
        bytes.extend(&body);
        let chunk = RowChunk::from_bytes(bytes.clone().into()).unwrap();
        assert_eq!((chunk.number, chunk.last), (3, true));
        assert_eq!(chunk.rows().unwrap(), [RowWrite { key: row.key.clone(), value: Some(row.value.clone()) }]);
        let written = RowChunk::from_rows(3, true, std::slice::from_ref(&row));
        let written = if version == 2 { written.compressed() } else { written };
        assert_eq!(written.encode().concat(), bytes);
    }
}
