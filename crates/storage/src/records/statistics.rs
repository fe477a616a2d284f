//! The journey statistics of a shard.
//!
//! Each batch appends its increments to a *journal*, as one entry. Periodically a *fold* adds the oldest entries to
//! *pages* (the sums for an hour, a day or all time) and deletes them, in one batch. A reader adds up the pages and the
//! journal of one snapshot.
//!
//! *Gauges* count current states, such as waiting enrolments. The single row of kind 0x3d records whether they include
//! the customers who existed before counting began.

mod keys;
mod layouts;
mod merging;
mod reading;
mod recount;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use baton_ports::record_store::{Records, Row};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{CounterMap, StatsCalendar, StatsDepth, StatsJournalEntry, StatsPageKey, TimeGrain, pages};
use baton_stats::{ExperimentEvidence, StatsScope, delivery};
use bytes::Bytes;

use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{Layout, decode_row, encode_row, layout_enum};
use super::{ReadRowError, has_customer};
pub(super) use merging::merge_statistics;
pub use reading::{StatsReader, SubjectFilter};
pub use recount::{GaugeRecount, gauge_correction, recount};

/// The layout version that this release writes.
const VERSION: u8 = 1;

/// The approximate limit on the journal bytes that one fold reads, and likewise on the page bytes.
const FOLD_BYTES: usize = 256 * 1024;

/// The most pages that are removed at once.
const PAGE_DELETIONS_MAX: usize = 1_024;

/// Which customers a shard's gauges include. Once this row exists, every decision is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GaugeCoverage {
    /// Only the changes since counting began.
    Partial,
    /// All customers.
    Complete,
}

layout_enum!(GaugeCoverage { 1 => Partial, 2 => Complete });

/// Reads the gauge coverage, or `None` if the shard does not count yet.
pub fn gauge_coverage(records: &dyn Records) -> Result<Option<GaugeCoverage>, ReadRowError> {
    read_singleton(records, RowKind::GaugeCoverage, "counting")
}

/// Returns the write that stores the gauge coverage. `None` deletes it, so that all customers are recounted.
pub fn gauge_coverage_write(coverage: Option<GaugeCoverage>) -> RowWrite {
    let key: Bytes = key::prefix(RowKind::GaugeCoverage).into();
    coverage.map_or_else(|| RowWrite { key: key.clone(), value: None }, |coverage| write(key.clone(), &coverage))
}

/// The range of the journal. Entries are numbered from 1, in the order of their batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JournalBounds {
    /// The last folded entry. Readers start after it, and so do not have to skip deleted rows.
    pub folded: u64,
    /// The last written entry.
    pub written: u64,
}

/// Reads the range of the journal.
pub fn journal_bounds(records: &dyn Records) -> Result<JournalBounds, ReadRowError> {
    let folded = last_folded(records)?;
    let last = records.range(keys::journal_after(folded)).next_back().transpose()?;
    Ok(JournalBounds { folded, written: last.map_or(Ok(folded), |last| keys::read_entry(&last.key))? })
}

/// Returns the write that stores a journal entry.
pub fn journal_write(number: u64, entry: &StatsJournalEntry) -> RowWrite {
    RowWrite { key: keys::entry(number), value: Some(encode_row(VERSION, &entry.0)) }
}

/// The writes that move journal entries into pages. They are valid only if no other fold is applied first.
#[derive(Debug)]
pub struct JournalFold {
    /// The writes, which must be applied as one batch.
    pub writes: Vec<RowWrite>,
    /// The last entry that the fold deletes.
    pub folded: u64,
}

/// Computes a fold of the oldest entries. Increments that do not fit in the batch are written back under the number of
/// the last entry read.
pub fn fold_journal(records: &dyn Records, calendar: &StatsCalendar) -> Result<JournalFold, ReadRowError> {
    let before = last_folded(records)?;
    let (mut entries, last) = sum_journal(records, before, FOLD_BYTES)?;
    let mut changed = BTreeMap::<StatsPageKey, CounterMap>::new();
    let mut bytes = 0;
    while bytes < FOLD_BYTES
        && let Some(part) = entries.0.pop_first()
    {
        let part = StatsJournalEntry([part].into());
        for (page, increment) in
            [StatsDepth::Journey, StatsDepth::Steps].into_iter().flat_map(|depth| pages(&part, depth, calendar))
        {
            if !changed.contains_key(&page) {
                let key = keys::page(&page);
                let stored = records.get(&key)?;
                bytes += key.len() + stored.as_ref().map_or(0, Bytes::len);
                changed.insert(page.clone(), stored.map(|stored| read(&key, &stored)).transpose()?.unwrap_or_default());
            }
            page.add(changed.entry(page.clone()).or_default(), &increment);
        }
    }
    for (_, counts) in changed.iter_mut().filter(|(page, _)| matches!(page.subject.scope, StatsScope::Delivery(_))) {
        delivery::compact(counts, calendar.now);
    }
    let rest = entries.without_zeros().map(|rest| journal_write(last, &rest));
    let folded = last - u64::from(rest.is_some());
    let removed = (before + 1..=folded).map(|number| RowWrite { key: keys::entry(number), value: None });
    let pages = changed.iter().map(|(page, counts)| RowWrite {
        key: keys::page(page),
        value: (!counts.is_empty()).then(|| encode_row(VERSION, counts)),
    });
    let writes = removed
        .chain(pages)
        .chain(rest)
        .chain([RowWrite { key: keys::folded(), value: Some(encode_row(VERSION, &folded)) }])
        .collect();
    Ok(JournalFold { writes, folded })
}

/// Returns the next batch of deletions for pages that are past their retention. Apply them before a fold of the same
/// snapshot, which may write such a page again.
pub fn expired_page_deletions(records: &dyn Records, calendar: &StatsCalendar) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut scopes = BTreeSet::new();
    let mut deletions = Vec::new();
    for total in records.range(keys::totals(StatsDepth::Steps, SubjectFilter::All)) {
        let Row { key, value } = total?;
        let scope = keys::read_page(&key)?.subject.scope;
        if !matches!(scope, StatsScope::Delivery(_)) {
            scopes.insert(scope);
        } else if deletions.len() < PAGE_DELETIONS_MAX {
            let mut counts = read(&key, &value)?;
            delivery::compact(&mut counts, calendar.now);
            deletions.extend(counts.is_empty().then_some(RowWrite { key, value: None }));
        }
    }
    for scope in &scopes {
        for (depth, grain) in [StatsDepth::Journey, StatsDepth::Steps]
            .into_iter()
            .flat_map(|depth| [(depth, TimeGrain::Day), (depth, TimeGrain::Hour)])
        {
            for page in records
                .range(keys::before(depth, scope, calendar.oldest(grain)))
                .take(PAGE_DELETIONS_MAX - deletions.len())
            {
                deletions.push(RowWrite { key: page?.key, value: None });
            }
        }
    }
    Ok(deletions)
}

/// Returns the writes that remove the ids of erased customers from totals and journal entries (a counter keeps its last
/// customer as an example), and whether the writes are complete. Like a fold, they are valid only if no fold is applied
/// first.
pub fn remove_erased_examples(records: &dyn Records) -> Result<(Vec<RowWrite>, bool), ReadRowError> {
    let clear_erased = |counts: &mut CounterMap| -> Result<(), ReadRowError> {
        for amount in counts.values_mut() {
            if let Some(customer) = amount.last_customer.take() {
                amount.last_customer = has_customer(records, &customer)?.then_some(customer);
            }
        }
        Ok(())
    };
    let totals = [StatsDepth::Journey, StatsDepth::Steps].map(|depth| keys::totals(depth, SubjectFilter::All));
    let ranges = totals.into_iter().chain([keys::journal_after(last_folded(records)?)]);
    let mut writes = Vec::new();
    let mut bytes = 0;
    for found in ranges.flat_map(|range| records.range(range)) {
        if bytes >= FOLD_BYTES {
            return Ok((writes, false));
        }
        let Row { key, value } = found?;
        let rewritten = if keys::is_entry(&key) {
            let mut entry = StatsJournalEntry(read(&key, &value)?);
            entry.0.values_mut().try_for_each(clear_erased)?;
            encode_row(VERSION, &entry.0)
        } else {
            let mut counts = read(&key, &value)?;
            clear_erased(&mut counts)?;
            encode_row(VERSION, &counts)
        };
        if rewritten != value {
            bytes += rewritten.len();
            writes.push(RowWrite { key, value: Some(rewritten) });
        }
    }
    Ok((writes, true))
}

fn last_folded(records: &dyn Records) -> Result<u64, ReadRowError> {
    let key = keys::folded();
    records.get(&key)?.map_or(Ok(0), |value| read(&key, &value))
}

/// Sums the entries after `last`, until `bytes_max` bytes are read. Returns the sum and the number of the last entry
/// read.
fn sum_journal(
    records: &dyn Records,
    mut last: u64,
    bytes_max: usize,
) -> Result<(StatsJournalEntry, u64), ReadRowError> {
    let mut sum = StatsJournalEntry::default();
    let mut bytes = 0;
    let mut rows = records.range(keys::journal_after(last));
    while bytes < bytes_max
        && let Some(row) = rows.next().transpose()?
    {
        sum.merge(StatsJournalEntry(read(&row.key, &row.value)?));
        last = keys::read_entry(&row.key)?;
        bytes += row.value.len();
    }
    Ok((sum, last))
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadRowError> {
    decode_row(VERSION, value).map_err(|cause| ReadRowError::row("statistics", key, cause))
}

/// Encodes the counts of an experiment for transfer to another node.
pub fn encode_evidence(evidence: &ExperimentEvidence) -> Bytes {
    encode_row(1, evidence)
}

/// Decodes the output of [`encode_evidence`]. Returns `None` if it is malformed.
pub fn decode_evidence(bytes: &[u8]) -> Option<ExperimentEvidence> {
    decode_row(1, bytes).ok()
}
