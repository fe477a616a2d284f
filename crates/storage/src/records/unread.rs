//! The part of a customer's history that a reader does not have yet.
//!
//! Inputs and decision records are numbered without gaps and never change, so two numbers say exactly what was read and
//! what retention removed too early. Times could not: stored events are decided later, as of their arrival.

use std::ops::Range;

use baton_customer::{CustomerHead, HistoryRow, RetentionMarks};
use baton_model::decision::DecisionRecord;
use baton_model::erasure::ErasureId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};

use super::key::{self};
use super::layout::{Layout, read_row};
use super::scan::CustomerIds;
use super::state::read_section;
use super::{ReadError, decision, erasures, has_customer, head, history, marks};

/// How much of a history was read. The default is nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Position {
    /// The number of the last input.
    pub input: u64,
    /// Its time. A customer who returns after an erasure has the same numbers again, but later times.
    pub input_time_ms: i64,
    /// The number of the last decision record.
    pub record: u64,
}

/// Something that is new to the reader.
pub enum Entry<'a> {
    /// The customer whose history was read up to this position has been erased.
    Erased(Position),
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

/// The ids after that one that have rows.
pub fn customers_after<'a>(
    records: &'a dyn Records,
    after: Option<&CustomerId>,
) -> impl Iterator<Item = Result<CustomerId, ReadError>> + use<'a> {
    CustomerIds::new(records, after)
}

/// Passes what follows `position` to `take`, inputs first, and returns the new position. `take` also gets the stored
/// bytes of the entry, and returns whether it has room for another input or record.
pub fn read(
    records: &dyn Records,
    (id, erasure): (&CustomerId, ErasureId),
    mut position: Position,
    mut take: impl FnMut(Entry<'_>, usize) -> bool,
) -> Result<Position, ReadError> {
    let exists = has_customer(records, id)?;
    // Every decision that removes rows or adds records writes the head.
    let head: CustomerHead =
        read_section(records, id, head::SECTION, |section| read_row(head::VERSION, section))?.unwrap_or_default();
    let erased_ms = || erasures::tombstone(records, erasure).map(|it| it.map_or(0, |it| it.erased_at.as_millisecond()));
    let is_same = || -> Result<_, ReadError> {
        Ok(match get::<HistoryRow>(records, &key::input(id, position.input), history::VERSION)? {
            Some(last) => last.at.as_millisecond() == position.input_time_ms,
            None => position.input < head.first_input.0 && erased_ms()? <= position.input_time_ms,
        })
    };
    if position.input > 0 && !(exists && is_same()?) {
        take(Entry::Erased(std::mem::take(&mut position)), 0);
    }
    if !exists {
        return Ok(position);
    }
    let unread = |last_read: u64, first_kept: u64| last_read.saturating_add(1).min(first_kept)..first_kept;
    let inputs = unread(position.input, head.first_input.0);
    let decisions = unread(position.record, head.first_record);
    if !inputs.is_empty() {
        // If no input is left, an earlier erasure must not be reported with every read.
        position.input_time_ms = position.input_time_ms.max(erased_ms()?);
    }
    position.input += length(&inputs);
    position.record += length(&decisions);
    let gap = (count_without_cleanups(records, id, &inputs)?, length(&decisions));
    if gap != (0, 0) {
        take(Entry::Gap { inputs: gap.0, records: gap.1 }, 0);
    }
    for row in records.range(KeyRange::between(key::input(id, position.input + 1), key::input(id, u64::MAX))) {
        let row = row?;
        let input: HistoryRow = parse(&row.key, &row.value, history::VERSION)?;
        (position.input, position.input_time_ms) = (input.number.0, input.at.as_millisecond());
        if !take(Entry::Input(&input), row.value.len()) {
            return Ok(position);
        }
    }
    if position.record.saturating_add(1) >= head.next_record {
        return Ok(position);
    }
    for row in records.range(KeyRange::between(key::decision(id, position.record + 1), key::decision(id, u64::MAX))) {
        let row = row?;
        let found = decision::read(&row)?;
        let last_read = position.record;
        for record in found.iter().filter(|record| record.number > last_read) {
            position.record = record.number;
            if !take(Entry::Record(record), row.value.len() / found.len()) {
                return Ok(position);
            }
        }
    }
    Ok(position)
}

/// Counts removed inputs, except the retention timers of an idle customer. Those can be removed as soon as they are
/// written, and lie between two equal marks and the next mark.
fn count_without_cleanups(records: &dyn Records, id: &CustomerId, inputs: &Range<u64>) -> Result<u64, ReadError> {
    if inputs.is_empty() {
        return Ok(0);
    }
    let RetentionMarks { marks } =
        read_section(records, id, marks::SECTION, |section| read_row(marks::VERSION, section))?.unwrap_or_default();
    let cleanups = (1..marks.len()).filter(|at| marks[at - 1] == marks[*at]).map(|at| {
        let end = marks.get(at + 1).map_or(u64::MAX, |next| next.input.0);
        length(&(marks[at].input.0.max(inputs.start)..end.min(inputs.end)))
    });
    Ok(length(inputs).saturating_sub(cleanups.sum()))
}

fn length(numbers: &Range<u64>) -> u64 {
    numbers.end.saturating_sub(numbers.start)
}

fn get<T: Layout>(records: &dyn Records, key: &[u8], version: u8) -> Result<Option<T>, ReadError> {
    records.get(key)?.map(|value| parse(key, &value, version)).transpose()
}

fn parse<T: Layout>(key: &[u8], value: &[u8], version: u8) -> Result<T, ReadError> {
    read_row(version, value).map_err(|cause| ReadError::row("customer", key, cause))
}
