//! A customer in the warm standby: the rows from which they become active, read once, and from then on taken as they are applied.
//!
//! They stay bytes until the customer becomes active: most rows are replaced before that. Of events only what each decision must know is
//! kept.

use std::collections::BTreeMap;

use baton_customer::{Customer, CustomerHead, EventEntry, EventsOnDisk, SectionSet, StateRows};
use baton_model::format::DataFormat;
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::customer::each_section;
use super::history::{self, LookedOver};
use super::key::CustomerPart;
use super::layout::{MalformedDataError, row};
use super::loading::{Reading, load_customer_at_rest};
use super::{
    ReadError, seen, {key, rules},
};

/// What a row takes beside its value.
const ROW_BYTES: usize = size_of::<(CustomerPart, Box<[u8]>)>() + 8;

/// The rows of one customer.
#[derive(Debug, Clone, Default)]
pub struct CustomerRows {
    /// The state and message ids.
    rows: BTreeMap<CustomerPart, Box<[u8]>>,
    /// The events that are kept.
    events: EventsOnDisk,

    /// The newest input, without its event.
    newest: Option<Box<LookedOver>>,
    bytes: usize,
}

impl CustomerRows {
    /// Reads them; none if nothing is known of the customer.
    ///
    /// # Errors
    ///
    /// If they cannot be read.
    pub fn read(records: &dyn Records, id: &CustomerId) -> Result<Self, ReadError> {
        Ok(load_customer_at_rest(records, id)?.as_ref().map(Self::of).unwrap_or_default())
    }

    /// Those of a customer of whom all that was decided is in the record store: what [`CustomerRows::read`] would find there.
    pub fn of(customer: &Customer) -> Self {
        let mut rows = Self::default();
        let sections = match &customer.state_rows {
            StateRows::None => return rows,
            StateRows::Legacy => SectionSet::ALL,
            // Later deltas refer to these exact bytes. The state of rules in memory is newer, and can save a read of the history.
            StateRows::Base { base, delta } => {
                rows.put_row(CustomerPart::Base, base);
                if let Some(delta) = delta {
                    rows.put_row(CustomerPart::Delta, delta);
                }
                let CustomerHead { next_input, at, version, .. } = *customer.sections().head;
                rows.newest =
                    Some(Box::new(LookedOver { number: InputNumber(next_input.0 - 1), at, version, event: None }));
                SectionSet::RULES
            }
        };
        each_section(customer, sections, DataFormat::NEWEST, |section, value| {
            rows.put_row(CustomerPart::Section(section), &value);
        });
        for kept in customer.dedup_entries() {
            rows.put_row(CustomerPart::Seen(kept.number.0), &row(seen::VERSION, kept));
        }
        rows.events.extend(customer.event_entries(0..u64::MAX));
        rows
    }

    /// Takes a row as it is from now on; without a value it is gone.
    ///
    /// # Errors
    ///
    /// If the value is malformed. Then these rows are not to be used any more.
    pub fn write(&mut self, part: CustomerPart, value: Option<&[u8]>) -> Result<(), MalformedDataError> {
        match (part, value) {
            (CustomerPart::Input(_), Some(value)) => self.take_input(history::look_over(value)?),
            (CustomerPart::Input(number), None) => {
                // The oldest are removed first.
                self.events.remove_before(InputNumber(number + 1));
                self.newest.take_if(|newest| newest.number.0 == number);
            }
            // A page only repeats inputs that were taken before.
            (CustomerPart::IndexPage(_) | CustomerPart::EventPage(_), _) => {}
            (CustomerPart::Base | CustomerPart::Delta, Some(value)) => {
                self.forget_row(CustomerPart::Section(rules::SECTION));
                self.put_row(part, value);
            }
            (part, Some(value)) => self.put_row(part, value),
            (part, None) => self.forget_row(part),
        }
        Ok(())
    }

    /// Takes an input, unless it comes again.
    fn take_input(&mut self, mut input: LookedOver) {
        if self.newest.as_ref().is_some_and(|newest| newest.number >= input.number) {
            return;
        }
        if let Some(event) = input.event.take() {
            self.take_event(&event);
        }
        match &mut self.newest {
            Some(newest) => **newest = input,
            None => self.newest = Some(Box::new(input)),
        }
    }

    /// Takes an event, unless it is there.
    fn take_event(&mut self, event: &EventEntry) {
        if self.events.is_empty() || self.events.newest() < event.number {
            self.events.push(event);
        }
    }

    fn put_row(&mut self, part: CustomerPart, value: &[u8]) {
        self.forget_row(part);
        self.bytes += value.len() + ROW_BYTES;
        self.rows.insert(part, value.into());
    }

    fn forget_row(&mut self, part: CustomerPart) {
        if let Some(row) = self.rows.remove(&part) {
            self.bytes -= row.len() + ROW_BYTES;
        }
    }

    /// What they take in memory, roughly.
    pub fn bytes(&self) -> usize {
        size_of::<(Self, LookedOver)>() + self.bytes + self.events.memory()
    }

    /// The customer of whom they tell, with all events only on disk.
    ///
    /// # Errors
    ///
    /// If a row is malformed.
    pub fn into_customer(self, id: CustomerId) -> Result<Customer, ReadError> {
        let mut reading = Reading::default();
        if let Some(base) = self.rows.get(&CustomerPart::Base) {
            reading.take_state(&id, base, self.rows.get(&CustomerPart::Delta).map(AsRef::as_ref))?;
        }
        for (part, value) in &self.rows {
            reading.take(*part, value).map_err(|cause| ReadError::row("customer", &key::base(&id), cause))?;
        }
        reading.on_disk = self.events;
        if let Some(newest) = self.newest {
            reading.take_input(*newest);
        }
        Ok(reading.finish(id))
    }
}
