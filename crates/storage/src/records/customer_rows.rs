//! A customer's rows in the warm standby, the cache with which a follower can take over a shard without reading the
//! disk. The rows are read once, and then updated as writes are applied.
//!
//! They stay encoded until the customer is needed, because most are replaced before that. For events, only the index
//! entries that every decision needs are kept.

use std::collections::BTreeMap;

use baton_customer::{Customer, CustomerHead, EventEntry, EventsOnDisk, SectionSet, StateRows};
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::customer::encode_sections;
use super::history::{self, InputSummary};
use super::key::CustomerPart;
use super::layout::{MalformedDataError, encode_row};
use super::loading::{CustomerLoader, load_customer_lazily};
use super::{
    ReadRowError, dedup_ids, {key, rules},
};

/// The memory that a cached row uses in addition to its value.
const ROW_OVERHEAD_BYTES: usize = size_of::<(CustomerPart, Box<[u8]>)>() + 8;

/// The cached rows of one customer.
#[derive(Debug, Clone, Default)]
pub struct CustomerRows {
    /// The state rows, and the message ids that are kept for deduplication.
    rows: BTreeMap<CustomerPart, Box<[u8]>>,
    /// The index of the retained events.
    events: EventsOnDisk,

    /// The newest input, without its event.
    newest: Option<Box<InputSummary>>,
    bytes: usize,
}

impl CustomerRows {
    /// Reads a customer's rows from the store. The result is empty for an unknown customer.
    ///
    /// # Errors
    ///
    /// Fails if the rows cannot be read.
    pub fn read(records: &dyn Records, id: &CustomerId) -> Result<Self, ReadRowError> {
        Ok(load_customer_lazily(records, id)?.as_ref().map_or_default(Self::from_customer))
    }

    /// Builds the rows that [`CustomerRows::read`] would return. All decisions of `customer` must already be in the
    /// record store.
    pub fn from_customer(customer: &Customer) -> Self {
        let mut rows = Self::default();
        let sections = match &customer.state_rows {
            StateRows::None => return rows,
            StateRows::Legacy => SectionSet::ALL,
            // Later deltas are compressed against these exact base bytes. The rule state is taken from memory, because
            // it is newer and can save a read of the history.
            StateRows::Base { base, delta } => {
                rows.put_row(CustomerPart::Base, base);
                if let Some(delta) = delta {
                    rows.put_row(CustomerPart::Delta, delta);
                }
                let CustomerHead { next_input, at, version, .. } = *customer.sections().head;
                rows.newest =
                    Some(Box::new(InputSummary { number: InputNumber(next_input.0 - 1), at, version, event: None }));
                SectionSet::RULES
            }
        };
        encode_sections(customer, sections, |section, value| {
            rows.put_row(CustomerPart::Section(section), &value);
        });
        for retained in customer.dedup_entries() {
            rows.put_row(CustomerPart::DedupId(retained.number.0), &encode_row(dedup_ids::VERSION, retained));
        }
        rows.events.extend(customer.event_entries(0..u64::MAX));
        rows
    }

    /// Applies a write to one row. A `value` of `None` deletes the row.
    ///
    /// # Errors
    ///
    /// Fails if the value is malformed. The caller must then discard these rows.
    pub fn write(&mut self, part: CustomerPart, value: Option<&[u8]>) -> Result<(), MalformedDataError> {
        match (part, value) {
            (CustomerPart::Input(_), Some(value)) => self.add_input(history::summarise_input(value)?),
            (CustomerPart::Input(number), None) => {
                // Inputs are always deleted oldest first.
                self.events.remove_before(InputNumber(number + 1));
                self.newest.take_if(|newest| newest.number.0 == number);
            }
            // An index page only summarises inputs that were already added.
            (CustomerPart::IndexPage(_) | CustomerPart::EventPage(_), _) => {}
            (CustomerPart::Base | CustomerPart::Delta, Some(value)) => {
                self.remove_row(CustomerPart::Section(rules::SECTION));
                self.put_row(part, value);
            }
            (part, Some(value)) => self.put_row(part, value),
            (part, None) => self.remove_row(part),
        }
        Ok(())
    }

    /// Adds an input, unless it was already added.
    fn add_input(&mut self, mut input: InputSummary) {
        if self.newest.as_ref().is_some_and(|newest| newest.number >= input.number) {
            return;
        }
        if let Some(event) = input.event.take() {
            self.add_event(&event);
        }
        match &mut self.newest {
            Some(newest) => **newest = input,
            None => self.newest = Some(Box::new(input)),
        }
    }

    /// Adds an event to the index, unless it was already added.
    fn add_event(&mut self, event: &EventEntry) {
        if self.events.is_empty() || self.events.newest() < event.number {
            self.events.push(event);
        }
    }

    fn put_row(&mut self, part: CustomerPart, value: &[u8]) {
        self.remove_row(part);
        self.bytes += value.len() + ROW_OVERHEAD_BYTES;
        self.rows.insert(part, value.into());
    }

    fn remove_row(&mut self, part: CustomerPart) {
        if let Some(row) = self.rows.remove(&part) {
            self.bytes -= row.len() + ROW_OVERHEAD_BYTES;
        }
    }

    /// Returns the approximate memory usage.
    pub fn bytes(&self) -> usize {
        size_of::<(Self, InputSummary)>() + self.bytes + self.events.memory()
    }

    /// Decodes the rows into a customer, whose events all remain on disk.
    ///
    /// # Errors
    ///
    /// Fails if a row is malformed.
    pub fn into_customer(self, id: CustomerId) -> Result<Customer, ReadRowError> {
        let mut loader = CustomerLoader::default();
        if let Some(base) = self.rows.get(&CustomerPart::Base) {
            loader.add_state(&id, base, self.rows.get(&CustomerPart::Delta).map(AsRef::as_ref))?;
        }
        for (part, value) in &self.rows {
            loader.add_part(*part, value).map_err(|cause| ReadRowError::row("customer", &key::base(&id), cause))?;
        }
        loader.on_disk = self.events;
        if let Some(newest) = self.newest {
            loader.add_input(*newest);
        }
        Ok(loader.finish(id))
    }
}
