//! The figures of a shard's journeys.
//!
//! Each batch writes one entry of a journal. Now and then the oldest entries are folded into pages and removed, in one batch. A reader adds
//! the pages and the journal of one instant. Kind 0x3d alone says whether the gauges have the customers who were there before.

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
use baton_stats::Evidence;
use baton_stats::{Calendar, Counts, Depth, Grain, JournalEntry, Page, pages};
use bytes::Bytes;

use super::cluster::{one, write};
use super::key::{self, Kind};
use super::layout::{Layout, layout_enum, read_row, row};
use super::{ReadError, has_customer};
pub(super) use merging::merge_figures;
pub use reading::{Figures, Whose};
pub use recount::{Recount, lacking, recount};

/// The layout this version writes.
const VERSION: u8 = 1;

/// A fold reads about so much of the journal, and as much of pages.
const FOLD_BYTES: usize = 256 * 1024;

/// The most pages that are removed at once.
const AT_ONCE: usize = 1_024;

/// Whom the gauges of a shard have. From when there is such a row, every decision is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counting {
    /// What has changed since then.
    Begun,
    /// All customers.
    Everybody,
}

layout_enum!(Counting { 1 => Begun, 2 => Everybody });

/// Whom they have; `None` if the shard does not count.
pub fn counting(records: &dyn Records) -> Result<Option<Counting>, ReadError> {
    one(records, Kind::Counting, "counting")
}

/// Notes whom they have; with `None`, that everybody is to be counted anew.
pub fn counting_write(counting: Option<Counting>) -> RowWrite {
    let key: Bytes = key::prefix(Kind::Counting).into();
    counting.map_or_else(|| RowWrite { key: key.clone(), value: None }, |counting| write(key.clone(), &counting))
}

/// The ends of the journal. Entries are numbered from 1, in the order of their batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JournalPlace {
    /// The last one that is folded. Readers begin behind it, and so meet none of those that were removed.
    pub folded: u64,
    /// The last one that was written.
    pub written: u64,
}

/// The ends of the journal.
pub fn journal_place(records: &dyn Records) -> Result<JournalPlace, ReadError> {
    let folded = folded(records)?;
    let last = records.range(keys::journal_behind(folded)).next_back().transpose()?;
    Ok(JournalPlace { folded, written: last.map_or(Ok(folded), |last| keys::read_entry(&last.key))? })
}

/// An entry of the journal.
pub fn journal_write(number: u64, entry: &JournalEntry) -> RowWrite {
    RowWrite { key: keys::entry(number), value: Some(row(VERSION, &entry.0)) }
}

/// What moves entries into pages. It holds as long as no other fold is applied before it.
#[derive(Debug)]
pub struct Fold {
    /// For one batch.
    pub writes: Vec<RowWrite>,
    /// The last entry that it removes.
    pub folded: u64,
}

/// Folds the oldest entries. What the batch has no room for stays, in the place of the last of them.
pub fn fold(records: &dyn Records, calendar: &Calendar) -> Result<Fold, ReadError> {
    let before = folded(records)?;
    let (mut entries, last) = journal(records, before, FOLD_BYTES)?;
    let mut changed = BTreeMap::<Page, Counts>::new();
    let mut bytes = 0;
    while bytes < FOLD_BYTES
        && let Some(part) = entries.0.pop_first()
    {
        let part = JournalEntry([part].into());
        for (page, more) in [Depth::Journey, Depth::Steps].into_iter().flat_map(|depth| pages(&part, depth, calendar)) {
            if !changed.contains_key(&page) {
                let key = keys::page(&page);
                let known = records.get(&key)?;
                bytes += key.len() + known.as_ref().map_or(0, Bytes::len);
                changed.insert(page.clone(), known.map(|known| read(&key, &known)).transpose()?.unwrap_or_default());
            }
            page.add(changed.entry(page.clone()).or_default(), &more);
        }
    }
    let rest = entries.settled().map(|rest| journal_write(last, &rest));
    let folded = last - u64::from(rest.is_some());
    let removed = (before + 1..=folded).map(|number| RowWrite { key: keys::entry(number), value: None });
    let pages = changed.iter().map(|(page, counts)| RowWrite {
        key: keys::page(page),
        value: (!counts.is_empty()).then(|| row(VERSION, counts)),
    });
    let writes = removed
        .chain(pages)
        .chain(rest)
        .chain([RowWrite { key: keys::folded(), value: Some(row(VERSION, &folded)) }])
        .collect();
    Ok(Fold { writes, folded })
}

/// Removes some of the days and hours that are no longer kept; nothing if there are none.
pub fn old_pages(records: &dyn Records, calendar: &Calendar) -> Result<Vec<RowWrite>, ReadError> {
    let mut scopes = BTreeSet::new();
    let mut old = Vec::new();
    for total in records.range(keys::totals(Depth::Steps, Whose::All)) {
        scopes.insert(keys::read_page(&total?.key)?.subject.scope);
    }
    for scope in &scopes {
        for (depth, grain) in
            [Depth::Journey, Depth::Steps].into_iter().flat_map(|depth| [(depth, Grain::Day), (depth, Grain::Hour)])
        {
            for page in records.range(keys::before(depth, scope, calendar.oldest(grain))).take(AT_ONCE - old.len()) {
                old.push(RowWrite { key: page?.key, value: None });
            }
        }
    }
    Ok(old)
}

/// Rewrites totals and journal entries without the example customers who no longer exist. Like a fold, this holds only if no fold is
/// applied before it. Also returns whether the writes are complete.
pub fn forget_examples(records: &dyn Records) -> Result<(Vec<RowWrite>, bool), ReadError> {
    let forget = |counts: &mut Counts| -> Result<(), ReadError> {
        for amount in counts.values_mut() {
            if let Some(customer) = amount.last.take() {
                amount.last = has_customer(records, &customer)?.then_some(customer);
            }
        }
        Ok(())
    };
    let totals = [Depth::Journey, Depth::Steps].map(|depth| keys::totals(depth, Whose::All));
    let ranges = totals.into_iter().chain([keys::journal_behind(folded(records)?)]);
    let mut writes = Vec::new();
    let mut bytes = 0;
    for found in ranges.flat_map(|range| records.range(range)) {
        if bytes >= FOLD_BYTES {
            return Ok((writes, false));
        }
        let Row { key, value } = found?;
        let rewritten = if keys::is_entry(&key) {
            let mut entry = JournalEntry(read(&key, &value)?);
            entry.0.values_mut().try_for_each(forget)?;
            row(VERSION, &entry.0)
        } else {
            let mut counts = read(&key, &value)?;
            forget(&mut counts)?;
            row(VERSION, &counts)
        };
        if rewritten != value {
            bytes += rewritten.len();
            writes.push(RowWrite { key, value: Some(rewritten) });
        }
    }
    Ok((writes, true))
}

fn folded(records: &dyn Records) -> Result<u64, ReadError> {
    let key = keys::folded();
    records.get(&key)?.map_or(Ok(0), |value| read(&key, &value))
}

/// The sum of the entries behind that one, until they have so many bytes, and the last of them.
fn journal(records: &dyn Records, mut last: u64, bytes_max: usize) -> Result<(JournalEntry, u64), ReadError> {
    let mut sum = JournalEntry::default();
    let mut bytes = 0;
    let mut rows = records.range(keys::journal_behind(last));
    while bytes < bytes_max
        && let Some(row) = rows.next().transpose()?
    {
        sum.merge(JournalEntry(read(&row.key, &row.value)?));
        last = keys::read_entry(&row.key)?;
        bytes = bytes + row.value.len();
    }
    Ok((sum, last))
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadError> {
    read_row(VERSION, value).map_err(|cause| ReadError::row("statistics", key, cause))
}

/// The form in which nodes exchange evidence.
pub fn encode_evidence(evidence: &Evidence) -> Bytes {
    row(1, evidence)
}

/// The inverse of [`encode_evidence`].
pub fn decode_evidence(bytes: &[u8]) -> Option<Evidence> {
    read_row(1, bytes).ok()
}
