//! A customer in the warm standby: the rows from which they become active, read once, and from then on taken as they are applied.
//!
//! They stay bytes until the customer becomes active: most rows are replaced before that. Of events only what each decision must know is
//! kept.

use std::collections::BTreeMap;

use baton_customer::{Customer, EventAtRest, EventsOnDisk, Head, SectionSet};
use baton_model::format::Format;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::customer::{Reading, each_row_at_rest, each_section};
use super::history::{self, LookedOver};
use super::key::CustomerPart;
use super::layout::{Malformed, read_row, row};
use super::{ReadError, event_pages, head, seen};

/// What a row takes beside its value.
const ROW_BYTES: usize = size_of::<(CustomerPart, Box<[u8]>)>() + 8;

/// The rows of one customer.
#[derive(Debug, Clone, Default)]
pub struct CustomerRows {
    /// Sections and message ids.
    rows: BTreeMap<CustomerPart, Box<[u8]>>,
    /// The events that are kept, by pages and inputs.
    events: EventsOnDisk,
    /// Pages tell of all events below.
    told_below: u64,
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
        let mut rows = Self::default();
        each_row_at_rest(records, id, |part, row| {
            rows.write(part, Some(&row.value)).map_err(|cause| ReadError::row("customer", &row.key, cause))?;
            Ok(rows.told_below)
        })?;
        Ok(rows)
    }

    /// Those of a customer of whom all that was decided is in the record store: what [`CustomerRows::read`] would find there.
    pub fn of(customer: &Customer) -> Self {
        let mut rows = Self::default();
        each_section(customer, SectionSet::ALL, Format::NEWEST, |section, value| {
            rows.put_row(CustomerPart::Section(section), &value);
        });
        for kept in customer.seen() {
            rows.put_row(CustomerPart::Seen(kept.number.0), &row(seen::VERSION, kept));
        }
        customer.events_at_rest(0..u64::MAX).for_each(|event| rows.events.push(&event));
        rows
    }

    /// Takes a row as it is from now on; without a value it is gone.
    ///
    /// # Errors
    ///
    /// If the value is malformed. Then these rows are not to be used any more.
    pub fn write(&mut self, part: CustomerPart, value: Option<&[u8]>) -> Result<(), Malformed> {
        match (part, value) {
            (CustomerPart::Input(_), Some(value)) => self.take_input(history::look_over(value)?),
            (CustomerPart::Input(number), None) => {
                // The oldest are removed first, and the head says which remain.
                if self.newest.as_ref().is_some_and(|newest| newest.number.0 == number) {
                    self.newest = None;
                    self.events = EventsOnDisk::default();
                }
            }
            (CustomerPart::EventPage(page), Some(value)) => self.take_page(page, value)?,
            (CustomerPart::EventPage(_), None) => {}
            (part, Some(value)) => self.put_row(part, value),
            (part, None) => self.forget_row(part),
        }
        Ok(())
    }

    /// Takes a page, which says nothing new to whoever took its inputs.
    fn take_page(&mut self, page: u64, value: &[u8]) -> Result<(), Malformed> {
        let head = self.rows.get(&CustomerPart::Section(head::SECTION));
        let first = head.map_or(Ok(Head::default()), |row| read_row(head::VERSION, row))?.first_input;
        // As whoever reads it believes it.
        if page * event_pages::INPUTS <= self.told_below.max(first.0) {
            if self.events.is_empty() || self.events.newest().0 < page * event_pages::INPUTS {
                event_pages::read(value, &mut self.events)?;
            } else {
                let mut events = EventsOnDisk::default();
                event_pages::read(value, &mut events)?;
                events.iter().for_each(|event| self.take_event(&event));
            }
            self.told_below = self.told_below.max((page + 1) * event_pages::INPUTS);
        }
        self.events.remove_before(first);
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
    fn take_event(&mut self, event: &EventAtRest) {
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
    pub fn into_customer(self, id: CustomerId) -> Result<Customer, Malformed> {
        let mut reading = Reading::default();
        self.rows.iter().try_for_each(|(part, value)| reading.take(*part, value))?;
        reading.on_disk = self.events;
        if let Some(newest) = self.newest {
            reading.take_input(*newest);
        }
        Ok(reading.finish(id))
    }
}
