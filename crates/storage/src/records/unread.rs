//! Reads a customer's history incrementally, from the position that a reader has reached.
//!
//! Inputs (events, timers and outcomes) and decision records are numbered without gaps and never change. Two numbers
//! therefore identify exactly what was read, and what retention removed unread. Timestamps could not, because stored
//! events are decided later but keep their arrival time.

use std::ops::Range;

use baton_customer::{CustomerHead, HistoryRow, RetentionMarks};
use baton_model::decision::DecisionRecord;
use baton_model::erasure::ErasureId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};

use super::key::{self};
use super::layout::{Layout, decode_row};
use super::scan::CustomerIds;
use super::state::read_section;
use super::{ReadRowError, decision, erasures, has_customer, head, history, marks};

/// How far a history has been read. The default is its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HistoryPosition {
    /// The number of the last input.
    pub input: u64,
    /// The time of that input. A customer who returns after an erasure reuses the numbers, but with later times.
    pub input_time_ms: i64,
    /// The number of the last decision record.
    pub record: u64,
}

/// An item that the reader has not seen yet.
pub enum UnreadEntry<'a> {
    /// The customer whose history was read up to this position has been erased.
    Erased(HistoryPosition),
    /// Retention removed rows before they were read.
    Gap {
        /// The number of inputs.
        inputs: u64,
        /// The number of decision records.
        records: u64,
    },
    /// An input.
    Input(&'a HistoryRow),
    /// A decision record.
    Record(&'a DecisionRecord),
}

/// Returns the customer ids after `after` that have rows.
pub fn customers_after<'a>(
    records: &'a dyn Records,
    after: Option<&CustomerId>,
) -> impl Iterator<Item = Result<CustomerId, ReadRowError>> + use<'a> {
    CustomerIds::new(records, after)
}

/// Passes the entries after `position` to `visit`, inputs first, and returns the new position. `visit` also gets the
/// entry's stored size in bytes, and returns whether it accepts another input or record. `erasure` is the id under
/// which an erasure of the customer would be recorded.
pub fn read(
    records: &dyn Records,
    id: &CustomerId,
    erasure: ErasureId,
    mut position: HistoryPosition,
    mut visit: impl FnMut(UnreadEntry<'_>, usize) -> bool,
) -> Result<HistoryPosition, ReadRowError> {
    let exists = has_customer(records, id)?;
    // The stored head section, which has the numbers of the oldest retained rows, is recent enough: every decision that
    // removes rows or adds records writes it.
    let head: CustomerHead =
        read_section(records, id, head::SECTION, |section| decode_row(head::VERSION, section))?.unwrap_or_default();
    let erased_ms = || erasures::tombstone(records, erasure).map(|it| it.map_or(0, |it| it.erased_at.as_millisecond()));
    let is_same_history = || -> Result<_, ReadRowError> {
        Ok(match get::<HistoryRow>(records, &key::input(id, position.input), history::VERSION)? {
            Some(last) => last.at.as_millisecond() == position.input_time_ms,
            None => position.input < head.first_input.0 && erased_ms()? <= position.input_time_ms,
        })
    };
    if position.input > 0 && !(exists && is_same_history()?) {
        visit(UnreadEntry::Erased(std::mem::take(&mut position)), 0);
    }
    if !exists {
        return Ok(position);
    }
    let removed_unread = |last_read: u64, first_kept: u64| last_read.saturating_add(1).min(first_kept)..first_kept;
    let inputs = removed_unread(position.input, head.first_input.0);
    let decisions = removed_unread(position.record, head.first_record);
    if !inputs.is_empty() {
        // If no input is left, an earlier erasure must not be reported with every read.
        position.input_time_ms = position.input_time_ms.max(erased_ms()?);
    }
    position.input += length(&inputs);
    position.record += length(&decisions);
    let missed_inputs = count_without_cleanups(records, id, &inputs)?;
    let missed_records = length(&decisions);
    if missed_inputs > 0 || missed_records > 0 {
        visit(UnreadEntry::Gap { inputs: missed_inputs, records: missed_records }, 0);
    }
    for row in records.range(KeyRange::between(key::input(id, position.input + 1), key::input(id, u64::MAX))) {
        let row = row?;
        let input: HistoryRow = parse(&row.key, &row.value, history::VERSION)?;
        position.input = input.number.0;
        position.input_time_ms = input.at.as_millisecond();
        if !visit(UnreadEntry::Input(&input), row.value.len()) {
            return Ok(position);
        }
    }
    if position.record.saturating_add(1) >= head.next_record {
        return Ok(position);
    }
    for row in records.range(KeyRange::between(key::decision(id, position.record + 1), key::decision(id, u64::MAX))) {
        let row = row?;
        let decoded = decision::read(&row)?;
        let last_read = position.record;
        for record in decoded.iter().filter(|record| record.number > last_read) {
            position.record = record.number;
            if !visit(UnreadEntry::Record(record), row.value.len() / decoded.len()) {
                return Ok(position);
            }
        }
    }
    Ok(position)
}

/// Counts the removed `inputs`, except for the retention timers of an idle customer, which can be removed as soon as
/// they are written. In the customer's marks (input numbers recorded over time), those lie between a repeated mark and
/// the next one.
fn count_without_cleanups(records: &dyn Records, id: &CustomerId, inputs: &Range<u64>) -> Result<u64, ReadRowError> {
    if inputs.is_empty() {
        return Ok(0);
    }
    let RetentionMarks { marks } =
        read_section(records, id, marks::SECTION, |section| decode_row(marks::VERSION, section))?.unwrap_or_default();
    let cleanups = (1..marks.len()).filter(|at| marks[at - 1] == marks[*at]).map(|at| {
        let end = marks.get(at + 1).map_or(u64::MAX, |next| next.input.0);
        length(&(marks[at].input.0.max(inputs.start)..end.min(inputs.end)))
    });
    Ok(length(inputs).saturating_sub(cleanups.sum()))
}

fn length(numbers: &Range<u64>) -> u64 {
    numbers.end.saturating_sub(numbers.start)
}

fn get<T: Layout>(records: &dyn Records, key: &[u8], version: u8) -> Result<Option<T>, ReadRowError> {
    records.get(key)?.map(|value| parse(key, &value, version)).transpose()
}

fn parse<T: Layout>(key: &[u8], value: &[u8], version: u8) -> Result<T, ReadRowError> {
    decode_row(version, value).map_err(|cause| ReadRowError::row("customer", key, cause))
}
