//! Loads a customer from their rows: the state (a base row and a delta row, made of sections), the event index, and the
//! inputs that form their history.
//!
//! Loading a customer for a decision uses point reads, and reads only the inputs after the *checkpoint* up to which
//! events are indexed. Older events stay on disk until a decision needs them.

use std::ops::Range;

use baton_customer::{
    Customer, CustomerHead, DedupEntry, EventEntry, EventsOnDisk, HistoryRow, SectionSet, StateRows, StoredCustomer,
    StoredRuleState, StoredSections,
};
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, RecordError, Records, Row};

use super::history::InputSummary;
use super::key::{self, CustomerPart, RowKind};
use super::layout::{MalformedDataError, decode_row};
use super::state::EncodedState;
use super::{
    ReadRowError, dedup_ids, enrolments, event_index, failures, head, history, identity, ledger, legacy, marks,
    profile, rules, segments, state, timers,
};

/// Loads a customer with all events. Returns `None` if the customer does not exist.
pub fn load_customer(records: &dyn Records, id: &CustomerId) -> Result<Option<Customer>, ReadRowError> {
    let mut loader = CustomerLoader::default();
    if let Some(base) = records.get(&key::base(id))? {
        loader.add_state(id, &base, records.get(&key::delta(id))?.as_deref())?;
    }
    loader.add_range(records, id, KeyRange::prefix(key::customer_prefix(RowKind::Customer, id)))?;
    Ok(loader.customer_exists().then(|| loader.finish(id.clone())))
}

/// Loads a customer with the newest events, and only the index entries of older ones. Returns `None` if the customer
/// does not exist.
pub fn load_customer_lazily(records: &dyn Records, id: &CustomerId) -> Result<Option<Customer>, ReadRowError> {
    let Some(base) = records.get(&key::base(id))? else { return legacy::load_lazily(records, id) };
    let delta = records.get(&key::delta(id))?;
    let mut loader = CustomerLoader::default();
    let state = loader.add_state(id, &base, delta.as_deref())?;
    let CustomerHead { first_input, next_input, .. } = *loader.head();
    let Some(indexed) = event_index::read(records, id, &state, first_input)? else { return load_customer(records, id) };
    loader.on_disk = indexed;
    for number in state.header.checkpoint.max(first_input.0).. {
        let key = key::input(id, number);
        match records.get(&key)? {
            Some(value) => loader.add_row(CustomerPart::Input(number), &Row { key, value })?,
            None if number < next_input.0 => return load_customer(records, id),
            None => break,
        }
    }
    if state.header.has_dedup_ids {
        loader.add_range(records, id, KeyRange::between(key::dedup_id(id, 0), key::dedup_id(id, u64::MAX)))?;
    }
    Ok(Some(loader.finish(id.clone())))
}

/// Returns whether a customer exists. For a new id, Bloom filters avoid reading any SSTable.
pub fn has_customer(records: &dyn Records, id: &CustomerId) -> Result<bool, RecordError> {
    Ok(records.get(&key::base(id))?.is_some() || legacy::exists(records, id)?)
}

/// Loads the readable sections of a corrupt customer, so that the customer can be erased.
pub fn salvage_customer(records: &dyn Records, id: &CustomerId) -> Result<Customer, ReadRowError> {
    let base = records.get(&key::base(id))?.unwrap_or_default();
    let delta = records.get(&key::delta(id))?.unwrap_or_default();
    let states = [EncodedState::salvage(&base, &[]), EncodedState::salvage(&base, &delta)];
    let mut loader = CustomerLoader::default();
    for number in 0..state::RECENT_EVENTS {
        // The newest version that can be read wins.
        legacy::read_section(records, id, number, |section| Ok(loader.add_section(number, section).is_ok()))?;
        for section in states.iter().filter_map(|state| state.section(number).ok()?) {
            let _ = loader.add_section(number, &section);
        }
    }
    Ok(loader.finish(id.clone()))
}

/// Reads the events in the range `inputs`, in order, each with its encoded content.
pub fn load_events(
    records: &dyn Records,
    id: &CustomerId,
    inputs: Range<u64>,
) -> Result<Vec<EventEntry>, ReadRowError> {
    let range = KeyRange::between(key::input(id, inputs.start), key::input(id, inputs.end));
    let event = |row: Result<Row, RecordError>| {
        let row = row?;
        let input =
            history::summarise_input(&row.value).map_err(|cause| ReadRowError::row("input", &row.key, cause))?;
        Ok(input.event)
    };
    records.range(range).filter_map(|row| event(row).transpose()).collect()
}

/// Reads one input of a customer, or `None` if it was removed.
pub fn input(records: &dyn Records, id: &CustomerId, number: InputNumber) -> Result<Option<HistoryRow>, ReadRowError> {
    let key = key::input(id, number.0);
    records
        .get(&key)?
        .map(|value| decode_row(history::VERSION, &value).map_err(|cause| ReadRowError::row("input", &key, cause)))
        .transpose()
}

/// Reads up to `limit` inputs with a number below `before`, newest first.
pub fn inputs(
    records: &dyn Records,
    customer: &CustomerId,
    before: u64,
    limit: usize,
) -> Result<Vec<HistoryRow>, ReadRowError> {
    let range = KeyRange::between(key::input(customer, 0), key::input(customer, before));
    let rows = records.range(range).rev().take(limit);
    rows.map(|row| {
        let row = row?;
        decode_row(history::VERSION, &row.value).map_err(|cause| ReadRowError::row("input", &row.key, cause))
    })
    .collect()
}

/// Assembles a customer from their rows.
#[derive(Default)]
pub(super) struct CustomerLoader {
    sections: StoredSections,
    /// The entries of the event index.
    pub(super) on_disk: EventsOnDisk,
    events: Vec<EventEntry>,
    dedup_ids: Vec<DedupEntry>,
    rules: StoredRuleState,
    state_rows: StateRows,
    skipped: SectionSet,
}

impl CustomerLoader {
    /// Creates a loader that may leave the `skipped` sections empty.
    pub(super) fn skipping(skipped: SectionSet) -> Self {
        Self { skipped, ..Self::default() }
    }

    /// Returns whether the added rows form a customer, and are not just the remains of an unfinished erasure.
    pub(super) fn customer_exists(&self) -> bool {
        self.state_rows != StateRows::None
    }

    pub(super) fn head(&self) -> &CustomerHead {
        &self.sections.head
    }

    /// Adds the base and delta rows. Call this before adding any other row.
    pub(super) fn add_state<'a>(
        &mut self,
        id: &CustomerId,
        base: &'a [u8],
        delta: Option<&'a [u8]>,
    ) -> Result<EncodedState<'a>, ReadRowError> {
        self.state_rows = StateRows::Base { base: base.into(), delta: delta.map(Box::from) };
        let state = EncodedState::parse(base, delta).and_then(|state| {
            for number in 0..state::RECENT_EVENTS {
                if !self.skips(number)
                    && let Some(section) = state.section(number)?
                {
                    self.add_section(number, &section)?;
                }
            }
            Ok(state)
        });
        state.map_err(|cause| ReadRowError::row("customer", &key::base(id), cause))
    }

    /// Only the sections that grow with each message are worth skipping.
    fn skips(&self, section: u8) -> bool {
        match section {
            enrolments::SECTION => self.skipped.contains(SectionSet::ENROLMENTS),
            ledger::SECTION => self.skipped.contains(SectionSet::LEDGER),
            _ => false,
        }
    }

    fn add_range(&mut self, records: &dyn Records, id: &CustomerId, range: KeyRange) -> Result<(), ReadRowError> {
        let prefix_len = key::customer_prefix(RowKind::Customer, id).len();
        for row in records.range(range) {
            let row = row?;
            self.add_row(key::customer_part(&row.key, prefix_len)?, &row)?;
        }
        Ok(())
    }

    pub(super) fn add_row(&mut self, part: CustomerPart, row: &Row) -> Result<(), ReadRowError> {
        self.add_part(part, &row.value).map_err(|cause| ReadRowError::row("customer", &row.key, cause))
    }

    /// Adds an input, a message id or a legacy section, and ignores other parts.
    pub(super) fn add_part(&mut self, part: CustomerPart, value: &[u8]) -> Result<(), MalformedDataError> {
        if !self.customer_exists()
            && matches!(part, CustomerPart::Section(_) | CustomerPart::Input(legacy::FIRST_INPUT))
        {
            self.state_rows = StateRows::Legacy;
        }
        match part {
            CustomerPart::Section(section) => self.add_section(section, value)?,
            CustomerPart::Input(_) => self.add_input(history::summarise_input(value)?),
            CustomerPart::DedupId(_) => self.dedup_ids.push(decode_row(dedup_ids::VERSION, value)?),
            CustomerPart::IndexPage(_) | CustomerPart::EventPage(_) | CustomerPart::Base | CustomerPart::Delta => {}
        }
        Ok(())
    }

    pub(super) fn add_input(&mut self, input: InputSummary) {
        let InputSummary { number, at, version, event } = input;
        self.events.extend(event);
        if number >= self.sections.head.next_input {
            self.sections.head = head::after_input(self.sections.head, number, at, version);
        }
    }

    fn add_section(&mut self, section: u8, value: &[u8]) -> Result<(), MalformedDataError> {
        let sections = &mut self.sections;
        match section {
            head::SECTION => sections.head = decode_row(head::VERSION, value)?,
            profile::SECTION => sections.profile = profile::read(value)?,
            segments::SECTION => sections.segments = segments::read(value)?,
            enrolments::SECTION => sections.enrolments = enrolments::read(value)?,
            ledger::SECTION => sections.ledger = ledger::read(value)?,
            marks::SECTION => sections.marks = decode_row(marks::VERSION, value)?,
            timers::SECTION => sections.timers = decode_row(timers::VERSION, value)?,
            failures::SECTION => sections.failures = decode_row(failures::VERSION, value)?,
            identity::SECTION => sections.identity = decode_row(identity::VERSION, value)?,
            rules::SECTION => self.rules = rules::read(value)?,
            rules::POSITION_SECTION => rules::read_position(value, &mut self.rules)?,
            tag => return Err(MalformedDataError::UnknownTag { kind: "section", tag }),
        }
        Ok(())
    }

    pub(super) fn finish(self, id: CustomerId) -> Customer {
        let Self { sections, mut on_disk, events, dedup_ids: dedup_entries, rules, state_rows, .. } = self;
        on_disk.remove_before(sections.head.first_input);
        let mut customer = Customer::restore(id, StoredCustomer { sections, on_disk, events, dedup_entries, rules });
        customer.state_rows = state_rows;
        customer
    }
}
