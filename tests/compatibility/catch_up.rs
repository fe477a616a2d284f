//! The rows of a restore and its catch-up, of format 8, and those of archives, of format 9.

use baton_customer::{HistoryInput, HistoryRow};
use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_storage::records;
use baton_storage::records::archive::{self, ArchiveStatus, RestoreSource};
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::{RELEASED, full_customer};
use crate::{added, attempt_without_provider, stored, text};

#[test]
fn restore_and_its_catch_up_match_golden_bytes() {
    let at = |second| Timestamp::from_second(second).unwrap();
    let finish = Some(CatchUpFinish { at: at(4), drop_before: Some(at(2)) });
    let catch_up = Some(CatchUpPhase { backup_at: at(1), since: at(3), finish });
    let restoration = RestoreState { lineage: ClusterId(7), catch_up, releases: Vec::new() };
    let input =
        HistoryRow { input: HistoryInput::Overdue { send: RELEASED, drop: true }, ..attempt_without_provider() };
    let mut written = added(|decision| decision.history = vec![input.clone()]);
    written.extend([records::caught_up_write(at(5)), records::restoration_write(&restoration)].iter().map(text));
    assert_eq!(written, golden("catch-up-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let customer = full_customer().0;
    let read = stored(&directory, "catch-up-1.txt");
    assert_eq!(records::inputs(read.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap(), [input]);
    assert_eq!(records::restoration(read.as_ref()).unwrap(), Some(restoration));
    assert_eq!(records::caught_up_at(read.as_ref()).unwrap(), Some(at(5)));
}

#[test]
fn state_of_an_archive_matches_golden_bytes() {
    let at = Timestamp::from_second(1).unwrap();
    let status = ArchiveStatus {
        address: "s3://a".to_owned(),
        since: at,
        restorable_at: Some(at),
        problem: "full".to_owned(),
        children: vec![baton_model::ids::ShardId(4)],
    };
    let source = RestoreSource {
        archive: Some(("s3://b".to_owned(), 7)),
        unadopted_version: DefinitionsVersion(3),
        is_rehearsal: true,
        has_begun: true,
        ..RestoreSource::default()
    };
    let written: Vec<_> =
        [archive::status_write(&status), archive::round_write("{}"), archive::restore_source_write(&source)]
            .iter()
            .map(text)
            .collect();
    assert_eq!(written, golden("archive-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "archive-1.txt");
    assert_eq!(archive::status(read.as_ref()).unwrap(), Some(status));
    assert_eq!(archive::restore_source(read.as_ref()).unwrap(), source);
}

#[test]
fn a_restore_source_with_continued_journeys_or_replaced_archives_matches_golden_bytes() {
    let source = RestoreSource {
        has_begun: true,
        archive: Some(("s3://b".to_owned(), 7)),
        unadopted_version: DefinitionsVersion(3),
        is_rehearsal: false,
        restored_time: Some(Timestamp::from_second(1).unwrap()),
        continued_journeys: vec!["news".parse().unwrap()],
        ..RestoreSource::default()
    };
    let replacing = RestoreSource {
        replaced_archives: [("s3://a".to_owned(), 5), ("s3://b".to_owned(), 7)].into(),
        is_behind_archive: true,
        ..source.clone()
    };
    for (file, source) in [("restore-source-2.txt", source), ("restore-source-3.txt", replacing)] {
        let written = [text(&archive::restore_source_write(&source))];
        assert_eq!(golden(file, &written), written);
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(archive::restore_source(stored(&directory, file).as_ref()).unwrap(), source);
    }
}

#[test]
fn a_restore_record_with_releases_matches_golden_bytes() {
    let at = |second| Timestamp::from_second(second).unwrap();
    let releases = [1, 3].map(|second| CatchUpFinish { at: at(second + 1), drop_before: Some(at(second)) }).into();
    let restoration = RestoreState { lineage: ClusterId(7), catch_up: None, releases };
    let written = [text(&records::restoration_write(&restoration))];
    assert_eq!(golden("restoration-2.txt", &written), written);
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::restoration(stored(&directory, "restoration-2.txt").as_ref()).unwrap(), Some(restoration));
}
