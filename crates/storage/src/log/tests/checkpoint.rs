//! Tests how the Raft log frees disk space. A checkpoint removes or reuses (as *spares*) the segment files that no
//! group needs, and keeps the metadata of idle groups. The log runs on an in-memory disk with 2 KiB segments.

use bytes::Bytes;

use super::super::disk::LogDisk;
use super::super::disk_guard::{DiskGuard, DiskGuardConfig, DiskSpace};
use super::super::power_loss::PowerLossDisk;
use super::super::{CheckpointOutcome, MetadataRow, PurgePoint};
use super::{append, open, read_strings, segment_names};

/// Returns the point for purging up to entry `through`. Its `mark` identifies that entry to Raft, and is opaque to the
/// log.
fn purged(through: u64) -> PurgePoint {
    PurgePoint { through, mark: Bytes::from(format!("mark {through}")) }
}

#[tokio::test]
async fn a_group_pins_segments_until_it_is_purged() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    log.put_row(3, MetadataRow::Vote, Bytes::from_static(b"idle")).await.unwrap();
    append(&log, 1, 0, &["pins"]).await;
    let text = "x".repeat(500);
    for index in 0..20 {
        append(&log, 2, index, &[&text]).await;
    }
    log.purge(2, purged(19)).await.unwrap();
    append(&log, 2, 20, &[&text]).await;
    assert_eq!(log.checkpoint().await.unwrap(), CheckpointOutcome { segments_removed: 0 });

    log.purge(1, purged(0)).await.unwrap();
    let checkpointed = log.checkpoint().await.unwrap();
    assert!(checkpointed.segments_removed >= 3, "{checkpointed:?}");
    drop(log);

    let log = open(&disk);
    assert_eq!(log.row(3, MetadataRow::Vote), Some(Bytes::from_static(b"idle")), "the vote must outlive its segment");
    assert_eq!(log.span(1).purged, Some(purged(0)));
    assert_eq!(read_strings(&log, 2).await, [(20, text)]);
}

#[tokio::test]
async fn removed_segment_files_are_reused() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    let text = "x".repeat(700);
    for index in 0..60 {
        append(&log, 1, index, &[&text]).await;
        if index % 6 == 5 {
            log.purge(1, purged(index - 1)).await.unwrap();
            log.checkpoint().await.unwrap();
        }
    }
    let names = disk.names().unwrap();
    assert!(names.len() <= 6, "too many files remain: {names:?}");
    assert!(names.iter().any(|name| name.starts_with("spare-")), "{names:?}");
    drop(log);
    let log = open(&disk);
    assert_eq!(read_strings(&log, 1).await, [(59, text)]);
    assert!(segment_names(&disk).len() <= 2);
}

#[tokio::test]
async fn after_a_new_file_neither_a_spare_nor_a_reused_segment_keeps_purged_entries() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    let text = "erased".repeat(100);
    let has_text = || disk.names().unwrap().iter().any(|name| disk.content(name).windows(6).any(|it| it == b"erased"));
    for index in 0..20 {
        append(&log, 1, index, &[&text]).await;
    }
    log.purge(1, purged(12)).await.unwrap();
    log.checkpoint().await.unwrap();

    // Starts a segment in a newly created file, because a reused spare could still contain old bytes.
    let first = log.start_new_file().await.unwrap();
    append(&log, 1, 20, &["kept"]).await;
    assert!(log.oldest_segment() < first && has_text());
    log.purge(1, purged(19)).await.unwrap();
    log.checkpoint().await.unwrap();
    assert!(log.oldest_segment() == first && !has_text());
    assert_eq!(read_strings(&open(&disk.after_power_loss(1)), 1).await, [(20, "kept".to_owned())]);
}

#[tokio::test]
async fn a_segment_that_is_being_read_keeps_its_bytes() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    let text = "y".repeat(700);
    for index in 0..9 {
        append(&log, 1, index, &[&text]).await;
    }
    let reader = log.clone();
    let read = tokio::spawn(async move { reader.entries(1, 0..9, usize::MAX).await });
    log.purge(1, purged(8)).await.unwrap();
    log.checkpoint().await.unwrap();
    for index in 9..30 {
        append(&log, 1, index, &[&text]).await;
    }
    // The read races with the purge, but every entry that it returns must be intact.
    for entry in read.await.unwrap().unwrap() {
        assert_eq!(entry.bytes, text);
    }
}

#[tokio::test]
async fn a_dropped_group_leaves_nothing() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    append(&log, 1, 0, &["old"]).await;
    log.put_row(1, MetadataRow::Vote, Bytes::from_static(b"old")).await.unwrap();
    let mut durable = log.durable(1);
    log.drop_group(1).await.unwrap();
    assert!(durable.wait_for_index(5).await.is_err());
    append(&log, 1, 40, &["new"]).await;
    drop(log);
    let log = open(&disk);
    assert_eq!(read_strings(&log, 1).await, [(40, "new".to_owned())]);
    assert_eq!(log.row(1, MetadataRow::Vote), None);
}

#[test]
fn reserve_file_is_deleted_when_space_is_low_and_recreated_later() {
    const RESERVE_BYTES: u64 = 1 << 20;
    let directory = tempfile::tempdir().unwrap();
    let reserve = directory.path().join("reserve");
    let config =
        DiskGuardConfig { directory: directory.path().to_owned(), watermark_bytes: 100, reserve_bytes: RESERVE_BYTES };
    let guard = DiskGuard::new(config).unwrap();
    // Simulate the free space, because other processes change that of the real disk.
    let check = |disk_bytes: u64| {
        guard.check_with(|| Ok(disk_bytes - reserve.metadata().map_or(0, |reserve| reserve.len()))).unwrap()
    };
    let sufficient = RESERVE_BYTES + 100;
    assert_eq!(check(sufficient), DiskSpace::Enough { free_bytes: 100 });
    assert_eq!(reserve.metadata().unwrap().len(), RESERVE_BYTES);
    assert_eq!(check(sufficient - 1), DiskSpace::Low { free_bytes: sufficient - 1, missing_bytes: 1 });
    assert!(!reserve.exists());
    assert_eq!(
        check(sufficient - 1),
        DiskSpace::Low { free_bytes: sufficient - 1, missing_bytes: 1 },
        "deleting the reserve must not end the low state"
    );
    assert_eq!(check(sufficient), DiskSpace::Enough { free_bytes: 100 });
    assert!(reserve.exists());
    assert!(matches!(guard.check().unwrap(), DiskSpace::Enough { free_bytes: 101.. }), "the real disk must have space");
}

#[tokio::test]
async fn a_start_reads_a_checkpointed_segment_only_if_its_index_is_damaged() {
    let disk = PowerLossDisk::default();
    let log = open(&disk);
    let text = "x".repeat(500);
    for index in 0..20 {
        append(&log, 1, index, &[&text]).await;
        append(&log, 2, index, &["replaced"]).await;
    }
    log.checkpoint().await.unwrap();
    log.truncate(2, 0).await.unwrap();
    append(&log, 2, 0, &["new"]).await;
    for index in 20..30 {
        append(&log, 1, index, &[&text]).await;
    }
    log.checkpoint().await.unwrap();
    drop(log);

    // Corrupt the segment's header, so that opening the log fails if it reads the segment.
    disk.open(&crate::log::segment::name(2)).unwrap().write_at(b"damaged", 0).unwrap();
    let log = open(&disk);
    assert_eq!(read_strings(&log, 1).await, (0..30).map(|index| (index, text.clone())).collect::<Vec<_>>());
    assert_eq!(read_strings(&log, 2).await, [(0, "new".to_owned())]);
    drop(log);

    disk.open(&crate::log::index::name(2)).unwrap().write_at(b"damaged", 20).unwrap();
    assert!(crate::log::RaftLog::open(super::SMALL_CONFIG, std::sync::Arc::new(disk)).is_err());
}
