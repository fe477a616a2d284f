//! Figures as they are: the pages, and what the journal adds to them.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::text_id::JourneyId;
use baton_ports::record_store::{KeyRange, Records};
use baton_stats::{Calendar, Counts, Depth, JournalEntry, Page, Period, Query, Subject, Table, pages};

use super::{folded, journal, keys, read};
use crate::records::ReadError;

/// Whose totals.
#[derive(Debug, Clone, Copy)]
pub enum Whose<'w> {
    /// Those of every subject.
    All,
    /// Those that are of no journey.
    Customers,
    /// Those of a journey.
    Journey(&'w JourneyId),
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
                Whose::Customers => subject.journey.is_none(),
                Whose::Journey(journey) => subject.journey.as_ref() == Some(journey),
            };
            if is_wanted {
                Page { depth, period: Period::Total, subject: subject.clone() }
                    .add(totals.entry(subject.clone()).or_default(), more);
            }
        }
        Ok(totals)
    }

    /// What a query asks for.
    pub fn table(&self, query: &Query, calendar: &Calendar) -> Result<Table, ReadError> {
        let (depth, periods, mut table, mut journeys) =
            (query.depth(), query.periods(calendar), Table::default(), BTreeSet::new());
        for (subject, counts) in self.totals(depth, query.journey.as_ref().map_or(Whose::All, Whose::Journey))? {
            journeys.extend(subject.journey.clone());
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
