//! Adds the statistics of another shard to this shard's. Gauges (counts of current states) are left out, because each
//! shard recounts them from its own customers.

use baton_ports::record_store::{Records, Row};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{CounterMap, StatsJournalEntry};

use super::{VERSION, journal_bounds, journal_write, keys, read};
use crate::records::ReadRowError;
use crate::records::layout::encode_row;

/// Returns the writes that add another shard's `rows`. Pages of sums are added up, and journal entries (increments that
/// no page includes yet) are appended.
pub(in crate::records) fn merge_statistics(records: &dyn Records, rows: &[Row]) -> Result<Vec<RowWrite>, ReadRowError> {
    let without_gauges = |counts: &mut CounterMap| counts.retain(|statistic, _| !statistic.measure.is_gauge());
    let mut written = journal_bounds(records)?.written;
    let mut writes = Vec::new();
    for Row { key, value } in rows.iter().filter(|row| row.key != keys::folded()) {
        if keys::is_entry(key) {
            let mut entry = StatsJournalEntry(read(key, value)?);
            entry.0.values_mut().for_each(without_gauges);
            if let Some(entry) = entry.without_zeros() {
                written += 1;
                writes.push(journal_write(written, &entry));
            }
        } else {
            let mut increment = read(key, value)?;
            without_gauges(&mut increment);
            let mut sum: CounterMap =
                records.get(key)?.map(|stored| read(key, &stored)).transpose()?.unwrap_or_default();
            keys::read_page(key)?.add(&mut sum, &increment);
            writes.push(RowWrite { key: key.clone(), value: (!sum.is_empty()).then(|| encode_row(VERSION, &sum)) });
        }
    }
    Ok(writes)
}
