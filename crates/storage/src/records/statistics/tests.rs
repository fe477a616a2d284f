//! Tests the storage of statistics. Folding the journal of increments into pages of sums must not change any query
//! result, and old pages must expire.

use std::num::NonZeroU32;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_stats::{
    CounterDelta, CounterKey, CounterKind, CounterValue, StatsGrouping, StatsPeriod, StatsQuery, StatsScope,
    StatsSubject, StatsTable,
};
use jiff::{SignedDuration, Timestamp};

use super::*;
use crate::engine::fjall::FjallStore;

/// The rows of one shard, in a temporary fjall store.
struct Fixture {
    rows: Arc<dyn Keyspace>,
    _directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let rows = FjallStore::open(directory.path(), 1 << 20).unwrap().open(&KeyspaceName::new("a").unwrap()).unwrap();
        Self { rows, _directory: directory }
    }

    /// Writes one journal entry in which `count` customers enter `version` of a journey, reach a step and wait there.
    fn record_entries(&self, at: Timestamp, version: u64, count: i64) {
        let subject =
            StatsSubject { scope: StatsScope::Journey("cart".parse().unwrap()), version: DefinitionsVersion(version) };
        let mut entry = StatsJournalEntry::default();
        for (at, step, measure) in [
            (Some(at), None, CounterKind::Entered),
            (Some(at), Some("a"), CounterKind::Arrived),
            (None, Some("a"), CounterKind::Waiting),
        ] {
            let key = CounterKey { step: step.map(|step| step.parse().unwrap()), ..CounterKey::new(measure) };
            entry.add(CounterDelta { subject: subject.clone(), at, key, amount: CounterValue::from_count(count) });
        }
        self.rows.write(&[journal_write(journal_bounds(&*self.rows).unwrap().written + 1, &entry)]).unwrap();
    }

    fn fold_and_expire(&self, calendar: &StatsCalendar) {
        self.rows.write(&fold_journal(&*self.rows, calendar).unwrap().writes).unwrap();
        self.rows.write(&expired_page_deletions(&*self.rows, calendar).unwrap()).unwrap();
    }

    fn table(&self, query: &StatsQuery, calendar: &StatsCalendar) -> StatsTable {
        StatsReader::new(&*self.rows).unwrap().table(query, calendar).unwrap()
    }

    /// Runs `query`, and returns the start of each period (empty for a total) with its count of `measure`.
    fn cells(&self, query: &StatsQuery, calendar: &StatsCalendar, measure: &CounterKind) -> Vec<(String, i64)> {
        let start = |period: StatsPeriod| calendar.start(period).map_or_default(|start| start.to_string());
        self.table(query, calendar)
            .0
            .iter()
            .filter_map(|(group, sums)| Some((start(group.period), sums.get(measure)?.count)))
            .collect()
    }
}

fn berlin_calendar(now: &str) -> StatsCalendar {
    StatsCalendar::new(baton_model::time::zone("Europe/Berlin").unwrap(), now.parse().unwrap())
}

/// Returns a query over the last `days` days (0 for no limit), grouped by `time`.
fn query_by(time: Option<TimeGrain>, days: u32) -> StatsQuery {
    StatsQuery {
        days: NonZeroU32::new(days),
        by: StatsGrouping { time, ..StatsGrouping::default() },
        ..StatsQuery::default()
    }
}

#[test]
fn folding_does_not_change_query_results() {
    let calendar = berlin_calendar("2024-03-31T12:00:00Z");
    let folded = Fixture::new();
    let unfolded = Fixture::new();
    for batch in 0..200 {
        // Use times that are out of order, like those of reports about old messages.
        let at = calendar.now - SignedDuration::from_mins(batch * 7_919 % 30_000);
        for shard in [&folded, &unfolded] {
            shard.record_entries(at, 1 + batch.unsigned_abs() % 2, batch % 5 + 1);
        }
        if batch % 37 == 0 {
            folded.fold_and_expire(&calendar);
        }
    }
    assert_eq!(journal_bounds(&*folded.rows).unwrap(), JournalBounds { folded: 186, written: 200 });
    assert_eq!(folded.cells(&StatsQuery::default(), &calendar, &CounterKind::Entered), [(String::new(), 600)]);
    for (time, days, step) in [None, Some(TimeGrain::Day), Some(TimeGrain::Hour)]
        .into_iter()
        .flat_map(|time| [(time, 0, true), (time, 3, false)])
    {
        let query = StatsQuery {
            by: StatsGrouping { step, version: step, time, variant: false, ..StatsGrouping::default() },
            ..query_by(time, days)
        };
        assert_eq!(folded.table(&query, &calendar), unfolded.table(&query, &calendar), "{query:?}");
    }
}

#[test]
fn hours_are_kept_for_two_weeks_days_for_two_years_and_totals_forever() {
    let shard = Fixture::new();
    let first = berlin_calendar("2024-03-01T23:30:00Z");
    shard.record_entries(first.now, 1, 3);
    let cell = |start: &str| vec![(start.to_owned(), 3)];
    for (now, hours, days, rows) in [
        ("2024-03-01T23:30:00Z", cell("2024-03-01T23:00:00Z"), cell("2024-03-01T23:00:00Z"), 7),
        ("2024-03-16T22:59:00Z", cell("2024-03-01T23:00:00Z"), cell("2024-03-01T23:00:00Z"), 7),
        ("2024-03-16T23:00:00Z", vec![], cell("2024-03-01T23:00:00Z"), 5),
        ("2026-03-04T00:00:00Z", vec![], vec![], 3),
    ] {
        let calendar = berlin_calendar(now);
        shard.fold_and_expire(&calendar);
        let entered = |time| shard.cells(&query_by(time, 0), &calendar, &CounterKind::Entered);
        assert_eq!(
            [entered(Some(TimeGrain::Hour)), entered(Some(TimeGrain::Day)), entered(None)],
            [hours, days, cell("")],
            "{now}"
        );
        assert_eq!(shard.rows.range(KeyRange::all()).count(), rows, "{now}");
    }
}

#[test]
fn date_range_limits_counters_but_not_gauges() {
    let shard = Fixture::new();
    let calendar = berlin_calendar("2024-03-10T12:00:00Z");
    shard.record_entries("2024-03-08T22:59:00Z".parse().unwrap(), 1, 1);
    shard.record_entries("2024-03-08T23:00:00Z".parse().unwrap(), 1, 2);
    let count = |query: &StatsQuery, measure| shard.cells(query, &calendar, &measure)[0].1;
    assert_eq!(
        [count(&query_by(None, 2), CounterKind::Entered), count(&query_by(None, 2), CounterKind::Waiting)],
        [2, 3]
    );
    assert_eq!(
        count(
            &StatsQuery { last_day: Some(jiff::civil::date(2024, 3, 8)), ..StatsQuery::default() },
            CounterKind::Entered
        ),
        1
    );
    assert_eq!(count(&query_by(None, u32::MAX), CounterKind::Entered), 3);
}

#[test]
fn large_journal_takes_several_folds() {
    let shard = Fixture::new();
    let calendar = berlin_calendar("2024-03-10T12:00:00Z");
    for version in 1..=2_000 {
        shard.record_entries(calendar.now, version, 1);
    }
    let mut folds = 0;
    while journal_bounds(&*shard.rows).unwrap().folded < 2_000 {
        shard.fold_and_expire(&calendar);
        assert_eq!(shard.cells(&query_by(None, 1), &calendar, &CounterKind::Entered)[0].1, 2_000);
        folds += 1;
    }
    assert!(folds > 1);
}
