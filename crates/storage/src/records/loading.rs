//! Reads a customer from their rows.
//!
//! A customer who becomes active is read with point reads: the state, the event index, and the inputs since the checkpoint. Older events
//! stay on disk until a decision asks for them.

use std::ops::Range;

use baton_customer::{
    Customer, CustomerHead, DedupEntry, EventEntry, EventsOnDisk, HistoryRow, StateRows, StoredCustomer, StoredRules,
    StoredSections,
};
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, RecordError, Records, Row};

use super::history::LookedOver;
use super::key::{self, CustomerPart, Kind};
use super::layout::{MalformedDataError, read_row};
use super::state::State;
use super::{
    ReadError, enrolments, event_index, failures, head, history, identity, ledger, legacy, marks, profile, rules, seen,
    segments, state, timers,
};

/// Reads a customer with all events. `None` if there are no rows.
pub fn load_customer(records: &dyn Records, id: &CustomerId) -> Result<Option<Customer>, ReadError> {
    let mut reading = Reading::default();
    if let Some(base) = records.get(&key::base(id))? {
        reading.take_state(id, &base, records.get(&key::delta(id))?.as_deref())?;
    }
    reading.take_range(records, id, KeyRange::prefix(key::customer_prefix(Kind::Customer, id)))?;
    Ok(reading.is_found().then(|| reading.finish(id.clone())))
}

/// Reads a customer for deciding: of all but the newest events only what each decision must know. `None` if there are no rows.
pub fn load_customer_at_rest(records: &dyn Records, id: &CustomerId) -> Result<Option<Customer>, ReadError> {
    let Some(base) = records.get(&key::base(id))? else { return legacy::load_at_rest(records, id) };
    let delta = records.get(&key::delta(id))?;
    let mut reading = Reading::default();
    let state = reading.take_state(id, &base, delta.as_deref())?;
    let CustomerHead { first_input, next_input, .. } = *reading.head();
    let Some(indexed) = event_index::read(records, id, &state, first_input)? else { return load_customer(records, id) };
    reading.on_disk = indexed;
    for number in state.header.checkpoint.max(first_input.0).. {
        let key = key::input(id, number);
        match records.get(&key)? {
            Some(value) => reading.take_row(CustomerPart::Input(number), &Row { key, value })?,
            None if number < next_input.0 => return load_customer(records, id),
            None => break,
        }
    }
    if state.header.has_seen {
        reading.take_range(records, id, KeyRange::between(key::seen(id, 0), key::seen(id, u64::MAX)))?;
    }
    Ok(Some(reading.finish(id.clone())))
}

/// Whether a customer exists. For a new id, Bloom filters answer this without reading a table.
pub fn has_customer(records: &dyn Records, id: &CustomerId) -> Result<bool, RecordError> {
    Ok(records.get(&key::base(id))?.is_some() || legacy::exists(records, id)?)
}

/// The sections of a corrupt customer that can still be read, so that they can be erased.
pub fn salvage(records: &dyn Records, id: &CustomerId) -> Result<Customer, ReadError> {
    let base = records.get(&key::base(id))?.unwrap_or_default();
    let delta = records.get(&key::delta(id))?.unwrap_or_default();
    let states = [State::salvage(&base, &[]), State::salvage(&base, &delta)];
    let mut reading = Reading::default();
    for number in 0..state::RECENT_EVENTS {
        // The newest version that can be read wins.
        legacy::read_section(records, id, number, |section| Ok(reading.take_section(number, section).is_ok()))?;
        for section in states.iter().filter_map(|state| state.section(number).ok()?) {
            let _ = reading.take_section(number, &section);
        }
    }
    Ok(reading.finish(id.clone()))
}

/// Reads the events among the inputs of those numbers, in order, each with its row.
pub fn load_events(records: &dyn Records, id: &CustomerId, inputs: Range<u64>) -> Result<Vec<EventEntry>, ReadError> {
    let range = KeyRange::between(key::input(id, inputs.start), key::input(id, inputs.end));
    let event = |row: Result<Row, RecordError>| {
        let row = row?;
        let input = history::look_over(&row.value).map_err(|cause| ReadError::row("input", &row.key, cause))?;
        Ok(input.event)
    };
    records.range(range).filter_map(|row| event(row).transpose()).collect()
}

/// One input of a customer, unless it was removed.
pub fn input(records: &dyn Records, id: &CustomerId, number: InputNumber) -> Result<Option<HistoryRow>, ReadError> {
    let key = key::input(id, number.0);
    records
        .get(&key)?
        .map(|value| read_row(history::VERSION, &value).map_err(|cause| ReadError::row("input", &key, cause)))
        .transpose()
}

/// The inputs of a customer, newest first: at most `limit` older than number `before`.
pub fn inputs(
    records: &dyn Records,
    customer: &CustomerId,
    before: u64,
    limit: usize,
) -> Result<Vec<HistoryRow>, ReadError> {
    let range = KeyRange::between(key::input(customer, 0), key::input(customer, before));
    let rows = records.range(range).rev().take(limit);
    rows.map(|row| {
        let row = row?;
        read_row(history::VERSION, &row.value).map_err(|cause| ReadError::row("input", &row.key, cause))
    })
    .collect()
}

/// A customer being read.
#[derive(Default)]
pub(super) struct Reading {
    sections: StoredSections,
    /// The events that the index has.
    pub(super) on_disk: EventsOnDisk,
    events: Vec<EventEntry>,
    seen: Vec<DedupEntry>,
    rules: StoredRules,
    state_rows: StateRows,
}

impl Reading {
    /// Whether the rows are a customer's, and not what an erasure has yet to remove.
    pub(super) fn is_found(&self) -> bool {
        self.state_rows != StateRows::None
    }

    pub(super) fn head(&self) -> &CustomerHead {
        &self.sections.head
    }

    /// Takes the base and the delta, which must come first.
    pub(super) fn take_state<'a>(
        &mut self,
        id: &CustomerId,
        base: &'a [u8],
        delta: Option<&'a [u8]>,
    ) -> Result<State<'a>, ReadError> {
        self.state_rows = StateRows::Base { base: base.into(), delta: delta.map(Box::from) };
        let state = State::parse(base, delta).and_then(|state| {
            for number in 0..state::RECENT_EVENTS {
                if let Some(section) = state.section(number)? {
                    self.take_section(number, &section)?;
                }
            }
            Ok(state)
        });
        state.map_err(|cause| ReadError::row("customer", &key::base(id), cause))
    }

    fn take_range(&mut self, records: &dyn Records, id: &CustomerId, range: KeyRange) -> Result<(), ReadError> {
        let prefix_len = key::customer_prefix(Kind::Customer, id).len();
        for row in records.range(range) {
            let row = row?;
            self.take_row(key::customer_part(&row.key, prefix_len)?, &row)?;
        }
        Ok(())
    }

    pub(super) fn take_row(&mut self, part: CustomerPart, row: &Row) -> Result<(), ReadError> {
        self.take(part, &row.value).map_err(|cause| ReadError::row("customer", &row.key, cause))
    }

    /// Takes an input, a message id or a legacy section, and ignores other parts.
    pub(super) fn take(&mut self, part: CustomerPart, value: &[u8]) -> Result<(), MalformedDataError> {
        if !self.is_found() && matches!(part, CustomerPart::Section(_) | CustomerPart::Input(legacy::FIRST_INPUT)) {
            self.state_rows = StateRows::Legacy;
        }
        match part {
            CustomerPart::Section(section) => self.take_section(section, value)?,
            CustomerPart::Input(_) => self.take_input(history::look_over(value)?),
            CustomerPart::Seen(_) => self.seen.push(read_row(seen::VERSION, value)?),
            CustomerPart::IndexPage(_) | CustomerPart::EventPage(_) | CustomerPart::Base | CustomerPart::Delta => {}
        }
        Ok(())
    }

    pub(super) fn take_input(&mut self, input: LookedOver) {
        let LookedOver { number, at, version, event } = input;
        self.events.extend(event);
        if number >= self.sections.head.next_input {
            self.sections.head = head::after(self.sections.head, number, at, version);
        }
    }

    fn take_section(&mut self, section: u8, value: &[u8]) -> Result<(), MalformedDataError> {
        let sections = &mut self.sections;
        match section {
            head::SECTION => sections.head = read_row(head::VERSION, value)?,
            profile::SECTION => sections.profile = profile::read(value)?,
            segments::SECTION => sections.segments = segments::read(value)?,
            enrolments::SECTION => sections.enrolments = enrolments::read(value)?,
            ledger::SECTION => sections.ledger = ledger::read(value)?,
            marks::SECTION => sections.marks = read_row(marks::VERSION, value)?,
            timers::SECTION => sections.timers = read_row(timers::VERSION, value)?,
            failures::SECTION => sections.failures = read_row(failures::VERSION, value)?,
            identity::SECTION => sections.identity = read_row(identity::VERSION, value)?,
            rules::SECTION => self.rules = rules::read(value)?,
            rules::POSITION_SECTION => rules::read_position(value, &mut self.rules)?,
            tag => return Err(MalformedDataError::UnknownTag { kind: "section", tag }),
        }
        Ok(())
    }

    pub(super) fn finish(self, id: CustomerId) -> Customer {
        let Self { sections, mut on_disk, events, seen, rules, state_rows } = self;
        on_disk.remove_before(sections.head.first_input);
        let mut customer =
            Customer::restore(id, StoredCustomer { sections, on_disk, events, dedup_entries: seen, rules });
        customer.state_rows = state_rows;
        customer
    }
}
