//! Tests that a corrupt Raft log refuses to open and names the file and offset, while a torn tail (a last batch that a
//! crash interrupted) is tolerated. The tests flip bits on an in-memory disk. Each batch is stored as one frame.

use std::sync::Arc;

use super::super::disk::LogDisk;
use super::super::error::OpenLogError;
use super::super::frame::{FRAME_HEADER_LEN, payload_at};
use super::super::power_loss::PowerLossDisk;
use super::super::replay::replay;
use super::super::segment::{self, FILE_HEADER_LEN};
use super::super::{MetadataRow, RaftLog};
use super::{SMALL_CONFIG, append, open, read_strings, segment_names};

/// Returns the disk of a killed process, fully synced. Group 7 has 14 entries across several segments, followed by a
/// vote.
async fn populated_disk() -> PowerLossDisk {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    let text = "x".repeat(300);
    for index in 0..14 {
        append(&log, 7, index, &[&text]).await;
    }
    log.put_row(7, MetadataRow::Vote, "vote".into()).await.unwrap();
    let killed = disk.after_kill();
    killed.sync_all();
    killed
}

/// Returns the start and end offset of each frame of a segment, in order.
fn frame_bounds(disk: &PowerLossDisk, name: &str) -> Vec<(usize, usize)> {
    let bytes = disk.content(name);
    let number = segment::number(name).unwrap();
    let mut frames = Vec::new();
    let mut offset = FILE_HEADER_LEN;
    while let Some(payload) = payload_at(&bytes, number, offset) {
        frames.push((offset, offset + FRAME_HEADER_LEN + payload.len()));
        offset += FRAME_HEADER_LEN + payload.len();
    }
    frames
}

fn open_error(disk: &PowerLossDisk) -> OpenLogError {
    RaftLog::open(SMALL_CONFIG, Arc::new(disk.clone())).err().expect("a damaged log was opened")
}

/// Asserts that the replay reports damage in the file `name` at offset `at`.
fn assert_damaged(disk: &PowerLossDisk, name: &str, at: usize, context: &str) {
    match replay(disk).err() {
        Some(OpenLogError::Damaged { file, offset, .. }) => {
            assert_eq!((file.as_str(), offset), (name, at as u64), "{context}");
        }
        other => panic!("{context}: {other:?}"),
    }
}

#[tokio::test]
async fn a_flipped_bit_in_any_batch_before_the_last_is_refused() {
    let disk = populated_disk().await;
    let names = segment_names(&disk);
    assert!(names.len() > 2, "{names:?}");
    for (index, name) in names.iter().enumerate() {
        let mut frames = frame_bounds(&disk, name);
        if index + 1 == names.len() {
            assert!(frames.len() > 2, "the last segment needs a batch between its table and its last batch");
            frames.pop();
        }
        for (start, end) in frames {
            for flipped in start..end {
                disk.flip_bit(name, flipped);
                assert_damaged(&disk, name, start, &format!("bit flipped at {name}:{flipped}"));
                disk.flip_bit(name, flipped);
            }
        }
    }
    assert!(replay(&disk).is_ok());
}

#[tokio::test]
async fn a_damaged_last_batch_is_a_torn_tail_and_is_written_over() {
    let disk = populated_disk().await;
    let name = segment_names(&disk).pop().unwrap();
    let (start, end) = *frame_bounds(&disk, &name).last().unwrap();
    for flipped in start..end {
        let disk = disk.after_kill();
        // This is an independent copy, so the original disk stays intact.
        disk.sync_all();
        disk.flip_bit(&name, flipped);
        let log = open(&disk);
        assert_eq!(log.row(7, MetadataRow::Vote), None, "the torn batch held the vote");
        assert_eq!(log.span(7).end, 14);
        append(&log, 7, 14, &["next"]).await;
        drop(log);
        assert_eq!(read_strings(&open(&disk), 7).await.pop(), Some((14, "next".to_owned())));
    }
}

#[tokio::test]
async fn damaged_last_batch_before_a_checkpoint_is_refused() {
    let disk = populated_disk().await;
    let log = open(&disk);
    log.checkpoint().await.unwrap();
    let disk = disk.after_kill();
    let name = segment_names(&disk).pop().unwrap();
    let (start, end) = *frame_bounds(&disk, &name).last().unwrap();
    for flipped in start..end {
        disk.flip_bit(&name, flipped);
        assert_damaged(&disk, &name, start, &format!("bit flipped at {flipped}"));
        disk.flip_bit(&name, flipped);
    }
    disk.truncate_file(&name, end - 1);
    assert_damaged(&disk, &name, start, "cut off");
}

#[tokio::test]
async fn damaged_last_batch_of_a_closed_log_is_refused() {
    let disk = populated_disk().await;
    drop(open(&disk));
    let name = segment_names(&disk).pop().unwrap();
    let (start, end) = *frame_bounds(&disk, &name).last().unwrap();
    disk.flip_bit(&name, end - 1);
    assert_damaged(&disk, &name, start, "closed");
}

#[tokio::test]
async fn a_missing_segment_is_refused() {
    for (missing, expected) in [(0, "entry 0 of group 7"), (1, "entry 0 of group 7")] {
        let disk = populated_disk().await;
        let name = segment_names(&disk).remove(missing);
        disk.remove(&name).unwrap();
        let error = open_error(&disk);
        assert!(matches!(error, OpenLogError::Incomplete { .. }), "{error}");
        assert!(error.to_string().contains(expected), "{error}");
    }
    let disk = populated_disk().await;
    open(&disk).checkpoint().await.unwrap();
    let last = segment_names(&disk).pop().unwrap();
    disk.remove(&last).unwrap();
    let error = open_error(&disk);
    assert!(error.to_string().contains(&last), "{error}");
}

#[tokio::test]
async fn damaged_sync_marker_is_refused() {
    let disk = populated_disk().await;
    open(&disk).checkpoint().await.unwrap();
    disk.flip_bit("synced", 5);
    assert!(matches!(open_error(&disk), OpenLogError::Disk { .. }));
}

#[tokio::test]
async fn a_segment_of_another_format_is_refused() {
    for (offset, expected) in [(0, "does not start with a log segment header"), (8, "format version")] {
        let disk = populated_disk().await;
        disk.flip_bit(&segment_names(&disk)[0], offset);
        let error = open_error(&disk).to_string();
        assert!(error.contains(expected) && error.contains("offset 0"), "{error}");
    }
}

#[tokio::test]
async fn damage_error_explains_the_remedy() {
    let disk = populated_disk().await;
    let name = &segment_names(&disk)[0];
    disk.flip_bit(name, 40);
    let text = open_error(&disk).to_string();
    assert_eq!(
        text,
        "the Raft log is damaged: memory/0000000000000001.log at offset 16: its first batch, the table of groups, is \
         malformed. This node must not start with this log: stop it, move its data directory aside, and rebuild it \
         from its peers as a new node"
    );
}

#[tokio::test]
async fn an_entry_that_is_damaged_while_the_node_runs_is_not_read() {
    let disk = populated_disk().await;
    let log = open(&disk);
    disk.flip_bit(&segment_names(&disk)[0], 200);
    let read = log.entries(7, 0..3, usize::MAX).await;
    assert!(read.unwrap_err().to_string().contains("entry 0 of group 7 is damaged"));
    assert_eq!(log.entries(7, 1..3, usize::MAX).await.unwrap().len(), 2);
}
