//! Figures as they are: the pages, and what the journal adds to them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use baton_ports::record_store::{KeyRange, Records};
use baton_stats::{Calendar, Counts, Depth, JournalEntry, Page, Period, Query, Scope, Subject, Table, pages};

use super::{folded, journal, keys, read};
use crate::records::ReadError;

/// Whose totals.
#[derive(Debug, Clone, Copy)]
pub enum Whose<'w> {
    /// Those of every subject.
    All,
    /// Those of all versions of one scope.
    Of(&'w Scope),
}

/// The figures of one shard at one instant.
pub struct Figures<'r> {
    records: &'r dyn Records,
    journal: JournalEntry,
}

impl<'r> Figures<'r> {
    /// Reads the journal.
    pub fn of(records: &'r dyn Records) -> Result<Self, ReadError> {
        Ok(Self { records, journal: journal(records, folded(records)?, usize::MAX)?.0 })
    }

    /// The totals, by subject.
    pub fn totals(&self, depth: Depth, whose: Whose<'_>) -> Result<BTreeMap<Subject, Counts>, ReadError> {
        let mut totals = BTreeMap::new();
        self.each_page(keys::totals(depth, whose), |page, counts| drop(totals.insert(page.subject, counts)))?;
        for ((subject, _), more) in &self.journal.0 {
            let is_wanted = match whose {
                Whose::All => true,
                Whose::Of(scope) => subject.scope == *scope,
            };
            if is_wanted {
                Page { depth, period: Period::Total, subject: subject.clone() }
                    .add(totals.entry(subject.clone()).or_default(), more);
            }
        }
        Ok(totals)
    }

    /// The pages of some days of one scope, in full depth.
    pub fn days(
        &self,
        scope: &Scope,
        days: &Range<Period>,
        calendar: &Calendar,
    ) -> Result<BTreeMap<Page, Counts>, ReadError> {
        let mut found = BTreeMap::new();
        if !days.is_empty() {
            self.each_page(keys::within(Depth::Steps, scope, days), |page, counts| drop(found.insert(page, counts)))?;
        }
        for ((subject, at), more) in self.journal.0.iter().filter(|((subject, _), _)| subject.scope == *scope) {
            if let Some(period) = at.map(|at| Period::Day(calendar.day(at))).filter(|day| days.contains(day)) {
                let page = Page { depth: Depth::Steps, period, subject: subject.clone() };
                page.add(found.entry(page.clone()).or_default(), more);
            }
        }
        Ok(found)
    }

    /// What a query asks for.
    pub fn table(&self, query: &Query, calendar: &Calendar) -> Result<Table, ReadError> {
        let depth = query.depth();
        let periods = query.periods(calendar);
        let mut table = Table::default();
        let mut journeys = BTreeSet::new();
        let only = query.journey.clone().map(Scope::Journey);
        for (subject, counts) in self.totals(depth, only.as_ref().map_or(Whose::All, Whose::Of))? {
            journeys.extend(subject.scope.journey().cloned().map(Scope::Journey));
            table.add(query, periods.as_ref(), &Page { depth, period: Period::Total, subject }, &counts);
        }
        let Some(periods) = periods.filter(|periods| !periods.is_empty()) else { return Ok(table) };
        for journey in &journeys {
            self.each_page(keys::within(depth, journey, &periods), |page, counts| {
                table.add(query, Some(&periods), &page, &counts);
            })?;
        }
        for (page, counts) in
            pages(&self.journal, depth, calendar).iter().filter(|(page, _)| page.period != Period::Total)
        {
            table.add(query, Some(&periods), page, counts);
        }
        Ok(table)
    }

    fn each_page(&self, range: KeyRange, mut each: impl FnMut(Page, Counts)) -> Result<(), ReadError> {
        for row in self.records.range(range) {
            let row = row?;
            each(keys::read_page(&row.key)?, read(&row.key, &row.value)?);
        }
        Ok(())
    }
}
