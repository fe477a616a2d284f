//! Reads a shard's current statistics: the stored pages of sums, plus the journal of increments that they do not
//! include yet.
//!
//! A *subject* is one version of a *scope*, such as a journey. The *depth* selects counts per journey or per step.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use baton_ports::record_store::{KeyRange, Records};
use baton_stats::{
    CounterMap, StatsCalendar, StatsDepth, StatsJournalEntry, StatsPageKey, StatsPeriod, StatsQuery, StatsScope,
    StatsSubject, StatsTable, pages,
};

use super::{keys, last_folded, read, sum_journal};
use crate::records::ReadRowError;

/// Selects the subjects whose totals are read.
#[derive(Debug, Clone, Copy)]
pub enum SubjectFilter<'w> {
    /// Every subject.
    All,
    /// All versions of one scope.
    Only(&'w StatsScope),
    /// The recent outcomes of every journey.
    Deliveries,
}

/// Reads the statistics of one shard from a snapshot.
pub struct StatsReader<'r> {
    records: &'r dyn Records,
    journal: StatsJournalEntry,
}

impl<'r> StatsReader<'r> {
    /// Creates a reader, and loads the journal.
    pub fn new(records: &'r dyn Records) -> Result<Self, ReadRowError> {
        Ok(Self { records, journal: sum_journal(records, last_folded(records)?, usize::MAX)?.0 })
    }

    /// Returns the all-time totals, by subject.
    pub fn totals(
        &self,
        depth: StatsDepth,
        filter: SubjectFilter<'_>,
    ) -> Result<BTreeMap<StatsSubject, CounterMap>, ReadRowError> {
        let mut totals = BTreeMap::new();
        self.for_each_page(keys::totals(depth, filter), |page, counts| drop(totals.insert(page.subject, counts)))?;
        for ((subject, _), increment) in &self.journal.0 {
            let is_wanted = match filter {
                SubjectFilter::All => true,
                SubjectFilter::Deliveries => matches!(subject.scope, StatsScope::Delivery(_)),
                SubjectFilter::Only(scope) => subject.scope == *scope,
            };
            if is_wanted {
                StatsPageKey { depth, period: StatsPeriod::Total, subject: subject.clone() }
                    .add(totals.entry(subject.clone()).or_default(), increment);
            }
        }
        Ok(totals)
    }

    /// Returns the per-step daily pages of `scope` for the range `days`.
    pub fn days(
        &self,
        scope: &StatsScope,
        days: &Range<StatsPeriod>,
        calendar: &StatsCalendar,
    ) -> Result<BTreeMap<StatsPageKey, CounterMap>, ReadRowError> {
        let mut by_page = BTreeMap::new();
        if !days.is_empty() {
            self.for_each_page(keys::within(StatsDepth::Steps, scope, days), |page, counts| {
                by_page.insert(page, counts);
            })?;
        }
        for ((subject, at), increment) in self.journal.0.iter().filter(|((subject, _), _)| subject.scope == *scope) {
            if let Some(period) = at.map(|at| StatsPeriod::Day(calendar.day(at))).filter(|day| days.contains(day)) {
                let page = StatsPageKey { depth: StatsDepth::Steps, period, subject: subject.clone() };
                page.add(by_page.entry(page.clone()).or_default(), increment);
            }
        }
        Ok(by_page)
    }

    /// Computes the result of `query`.
    pub fn table(&self, query: &StatsQuery, calendar: &StatsCalendar) -> Result<StatsTable, ReadRowError> {
        let depth = query.depth();
        let periods = query.periods(calendar);
        let mut table = StatsTable::default();
        let mut journeys = BTreeSet::new();
        let only = query.journey.clone().map(StatsScope::Journey);
        for (subject, counts) in self.totals(depth, only.as_ref().map_or(SubjectFilter::All, SubjectFilter::Only))? {
            journeys.extend(subject.scope.journey().cloned().map(StatsScope::Journey));
            table.add(query, periods.as_ref(), &StatsPageKey { depth, period: StatsPeriod::Total, subject }, &counts);
        }
        let Some(periods) = periods.filter(|periods| !periods.is_empty()) else { return Ok(table) };
        for journey in &journeys {
            self.for_each_page(keys::within(depth, journey, &periods), |page, counts| {
                table.add(query, Some(&periods), &page, &counts);
            })?;
        }
        for (page, counts) in
            pages(&self.journal, depth, calendar).iter().filter(|(page, _)| page.period != StatsPeriod::Total)
        {
            table.add(query, Some(&periods), page, counts);
        }
        Ok(table)
    }

    fn for_each_page(
        &self,
        range: KeyRange,
        mut visit: impl FnMut(StatsPageKey, CounterMap),
    ) -> Result<(), ReadRowError> {
        for row in self.records.range(range) {
            let row = row?;
            visit(keys::read_page(&row.key)?, read(&row.key, &row.value)?);
        }
        Ok(())
    }
}
