//! Golden bytes of format version 1 of the Raft log's files. Never change them: a new format needs a new version.

use bytes::Bytes;

use super::super::power_loss::PowerLossDisk;
use super::super::{MetadataRow, PurgePoint};
use super::{append, open, read_strings, segment_names};

/// A first segment with every kind of record except the one for a group's range of entries. `SYNC_MARKER` is the file
/// in which its checkpoint recorded the durable position.
const SEGMENT: &str = include_str!("format/segment_1.hex");
const SYNC_MARKER: &str = include_str!("format/sync_marker_1.hex");

/// A second segment. Its opening table summarises the earlier state of each group, including its range of entries.
const LATER_SEGMENT: &str = include_str!("format/later_segment_1.hex");

async fn write_golden_log() -> PowerLossDisk {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    append(&log, 1, 4, &["four", "five"]).await;
    log.truncate(1, 5).await.unwrap();
    append(&log, 1, 5, &["FIVE"]).await;
    log.put_row(1, MetadataRow::Vote, Bytes::from_static(b"vote")).await.unwrap();
    log.purge(1, PurgePoint { through: 4, mark: Bytes::from_static(b"mark") }).await.unwrap();
    append(&log, 2, 0, &["other"]).await;
    log.drop_group(2).await.unwrap();
    log.checkpoint().await.unwrap();
    disk
}

#[tokio::test]
async fn format_1_is_written() {
    let disk = write_golden_log().await;
    let segment = disk.content("0000000000000001.log");
    let used = segment.len() - segment.iter().rev().take_while(|byte| **byte == 0).count();
    assert_eq!(to_hex(&segment[..used]), SEGMENT.trim_end());
    assert_eq!(to_hex(&disk.content("synced")), SYNC_MARKER.trim_end());
}

#[tokio::test]
async fn format_1_is_read() {
    use super::super::disk::LogDisk as _;

    let disk = PowerLossDisk::default();
    disk.create("0000000000000001.log").unwrap().write_at(&from_hex(SEGMENT), 0).unwrap();
    disk.create("synced").unwrap().write_at(&from_hex(SYNC_MARKER), 0).unwrap();
    let log = open(&disk);
    assert_eq!(segment_names(&disk), ["0000000000000001.log"]);
    assert_eq!(log.groups(), [1]);
    assert_eq!(read_strings(&log, 1).await, [(5, "FIVE".to_owned())]);
    assert_eq!(log.row(1, MetadataRow::Vote), Some(Bytes::from_static(b"vote")));
    assert_eq!(log.span(1).purged, Some(PurgePoint { through: 4, mark: Bytes::from_static(b"mark") }));
}

/// Writes a log whose first segment a checkpoint has removed.
async fn write_log_without_first_segment() -> PowerLossDisk {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    append(&log, 1, 1, &["one", "two"]).await;
    log.put_row(1, MetadataRow::Vote, Bytes::from_static(b"vote")).await.unwrap();
    log.purge(1, PurgePoint { through: 2, mark: Bytes::from_static(b"mark") }).await.unwrap();
    append(&log, 2, 7, &[&"x".repeat(2048)]).await;
    log.drop_group(2).await.unwrap();
    append(&log, 1, 3, &["three"]).await;
    log.checkpoint().await.unwrap();
    disk
}

#[tokio::test]
async fn the_table_of_a_later_segment_is_written_and_read() {
    use super::super::disk::LogDisk as _;

    let written = write_log_without_first_segment().await;
    assert_eq!(segment_names(&written), ["0000000000000002.log"]);
    let segment = written.content("0000000000000002.log");
    let used = segment.len() - segment.iter().rev().take_while(|byte| **byte == 0).count();
    assert_eq!(to_hex(&segment[..used]), LATER_SEGMENT.trim_end());

    let disk = PowerLossDisk::default();
    disk.create("0000000000000002.log").unwrap().write_at(&from_hex(LATER_SEGMENT), 0).unwrap();
    disk.create("synced").unwrap().write_at(&written.content("synced"), 0).unwrap();
    let log = open(&disk);
    assert_eq!(log.groups(), [1]);
    assert_eq!(read_strings(&log, 1).await, [(3, "three".to_owned())]);
    assert_eq!(log.row(1, MetadataRow::Vote), Some(Bytes::from_static(b"vote")));
    assert_eq!(log.span(1).purged, Some(PurgePoint { through: 2, mark: Bytes::from_static(b"mark") }));
}

/// Formats bytes like the golden files, with 32 on each line.
fn to_hex(bytes: &[u8]) -> String {
    bytes.chunks(32).map(hex::encode).collect::<Vec<_>>().join("\n")
}

fn from_hex(lines: &str) -> Vec<u8> {
    hex::decode(lines.split_whitespace().collect::<String>()).unwrap()
}
