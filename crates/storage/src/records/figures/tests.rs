//! Folding changes no answer, and what is too old leaves.

use std::num::NonZeroU32;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_stats::{Amount, By, Fact, Figure, Measure, Period, Query, Scope, Subject, Table};
use jiff::{SignedDuration, Timestamp};

use super::*;
use crate::engine::fjall::FjallStore;

struct Shard {
    rows: Arc<dyn Keyspace>,
    _folder: tempfile::TempDir,
}

impl Shard {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let rows = FjallStore::open(folder.path(), 1 << 20).unwrap().open(&KeyspaceName::new("a").unwrap()).unwrap();
        Self { rows, _folder: folder }
    }

    /// One batch: so many come to a step, under that version, and wait there.
    fn counts(&self, at: Timestamp, version: u64, count: i64) {
        let subject = Subject { scope: Scope::Journey("cart".parse().unwrap()), version: DefinitionsVersion(version) };
        let mut entry = JournalEntry::default();
        for (at, step, measure) in [
            (Some(at), None, Measure::Entered),
            (Some(at), Some("a"), Measure::Arrived),
            (None, Some("a"), Measure::Waiting),
        ] {
            let figure = Figure { step: step.map(|step| step.parse().unwrap()), ..Figure::of(measure) };
            entry.add(Fact { subject: subject.clone(), at, figure, amount: Amount::of(count) });
        }
        self.rows.write(&[journal_write(journal_place(&*self.rows).unwrap().written + 1, &entry)]).unwrap();
    }

    fn folds(&self, calendar: &Calendar) {
        self.rows.write(&fold(&*self.rows, calendar).unwrap().writes).unwrap();
        self.rows.write(&old_pages(&*self.rows, calendar).unwrap()).unwrap();
    }

    fn table(&self, query: &Query, calendar: &Calendar) -> Table {
        Figures::of(&*self.rows).unwrap().table(query, calendar).unwrap()
    }

    fn cells(&self, query: &Query, calendar: &Calendar, measure: &Measure) -> Vec<(String, i64)> {
        let start = |period: Period| calendar.start(period).map(|start| start.to_string()).unwrap_or_default();
        self.table(query, calendar)
            .0
            .iter()
            .filter_map(|(group, sums)| Some((start(group.period), sums.get(measure)?.count)))
            .collect()
    }
}

fn berlin(now: &str) -> Calendar {
    Calendar { zone: baton_model::time::zone("Europe/Berlin").unwrap(), now: now.parse().unwrap() }
}

fn by(time: Option<Grain>, days: u32) -> Query {
    Query { days: NonZeroU32::new(days), by: By { time, ..By::default() }, ..Query::default() }
}

#[test]
fn answers_are_the_same_whenever_the_journal_is_folded() {
    let calendar = berlin("2024-03-31T12:00:00Z");
    let folded = Shard::new();
    let unfolded = Shard::new();
    for batch in 0..200 {
        // Out of order, as reports about old messages come.
        let at = calendar.now - SignedDuration::from_mins(batch * 7_919 % 30_000);
        for shard in [&folded, &unfolded] {
            shard.counts(at, 1 + batch.unsigned_abs() % 2, batch % 5 + 1);
        }
        if batch % 37 == 0 {
            folded.folds(&calendar);
        }
    }
    assert_eq!(journal_place(&*folded.rows).unwrap(), JournalPlace { folded: 186, written: 200 });
    assert_eq!(folded.cells(&Query::default(), &calendar, &Measure::Entered), [(String::new(), 600)]);
    for (time, days, step) in
        [None, Some(Grain::Day), Some(Grain::Hour)].into_iter().flat_map(|time| [(time, 0, true), (time, 3, false)])
    {
        let query = Query { by: By { step, version: step, time, variant: false, ..By::default() }, ..by(time, days) };
        assert_eq!(folded.table(&query, &calendar), unfolded.table(&query, &calendar), "{query:?}");
    }
}

#[test]
fn hours_are_kept_for_two_weeks_days_for_two_years_and_totals_for_good() {
    let shard = Shard::new();
    let first = berlin("2024-03-01T23:30:00Z");
    shard.counts(first.now, 1, 3);
    let cell = |start: &str| vec![(start.to_owned(), 3)];
    for (now, hours, days, rows) in [
        ("2024-03-01T23:30:00Z", cell("2024-03-01T23:00:00Z"), cell("2024-03-01T23:00:00Z"), 7),
        ("2024-03-16T22:59:00Z", cell("2024-03-01T23:00:00Z"), cell("2024-03-01T23:00:00Z"), 7),
        ("2024-03-16T23:00:00Z", vec![], cell("2024-03-01T23:00:00Z"), 5),
        ("2026-03-04T00:00:00Z", vec![], vec![], 3),
    ] {
        let calendar = berlin(now);
        shard.folds(&calendar);
        let entered = |time| shard.cells(&by(time, 0), &calendar, &Measure::Entered);
        assert_eq!(
            [entered(Some(Grain::Hour)), entered(Some(Grain::Day)), entered(None)],
            [hours, days, cell("")],
            "{now}"
        );
        assert_eq!(shard.rows.range(KeyRange::all()).count(), rows, "{now}");
    }
}

#[test]
fn some_days_have_what_happened_on_them_and_who_waits_now() {
    let shard = Shard::new();
    let calendar = berlin("2024-03-10T12:00:00Z");
    shard.counts("2024-03-08T22:59:00Z".parse().unwrap(), 1, 1);
    shard.counts("2024-03-08T23:00:00Z".parse().unwrap(), 1, 2);
    let count = |query: &Query, measure| shard.cells(query, &calendar, &measure)[0].1;
    assert_eq!([count(&by(None, 2), Measure::Entered), count(&by(None, 2), Measure::Waiting)], [2, 3]);
    assert_eq!(
        count(&Query { last_day: Some(jiff::civil::date(2024, 3, 8)), ..Query::default() }, Measure::Entered),
        1
    );
    assert_eq!(count(&by(None, u32::MAX), Measure::Entered), 3);
}

#[test]
fn what_has_no_room_in_one_fold_waits_for_the_next() {
    let shard = Shard::new();
    let calendar = berlin("2024-03-10T12:00:00Z");
    for version in 1..=2_000 {
        shard.counts(calendar.now, version, 1);
    }
    let mut folds = 0;
    while journal_place(&*shard.rows).unwrap().folded < 2_000 {
        shard.folds(&calendar);
        assert_eq!(shard.cells(&by(None, 1), &calendar, &Measure::Entered)[0].1, 2_000);
        folds += 1;
    }
    assert!(folds > 1);
}
