//! Adds the statistics of another shard to this one's. Gauges are left out, because each shard recounts them from its own customers.

use baton_ports::record_store::{Records, Row};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{Counts, JournalEntry};

use super::{VERSION, journal_place, journal_write, keys, read};
use crate::records::ReadError;
use crate::records::layout::row;

/// The writes that add those rows of another shard: pages are summed, and journal entries are appended.
pub(in crate::records) fn merge_figures(records: &dyn Records, rows: &[Row]) -> Result<Vec<RowWrite>, ReadError> {
    let without_gauges = |counts: &mut Counts| counts.retain(|figure, _| !figure.measure.is_gauge());
    let mut written = journal_place(records)?.written;
    let mut writes = Vec::new();
    for Row { key, value } in rows.iter().filter(|row| row.key != keys::folded()) {
        if keys::is_entry(key) {
            let mut entry = JournalEntry(read(key, value)?);
            entry.0.values_mut().for_each(without_gauges);
            if let Some(entry) = entry.settled() {
                written += 1;
                writes.push(journal_write(written, &entry));
            }
        } else {
            let mut more = read(key, value)?;
            without_gauges(&mut more);
            let mut sum: Counts = records.get(key)?.map(|known| read(key, &known)).transpose()?.unwrap_or_default();
            keys::read_page(key)?.add(&mut sum, &more);
            writes.push(RowWrite { key: key.clone(), value: (!sum.is_empty()).then(|| row(VERSION, &sum)) });
        }
    }
    Ok(writes)
}
