//! The layout of a customer up to data format 8, with one row for each section of their state, and the conversion to
//! the current layout. A customer uses this layout until they have a *base* row, which holds all sections.
//!
//! Keys: kind 0x10, the customer and 0x00, followed by a section number, or by 0x7f and a page number of the event
//! index. A page was written once, together with the last input (history row) that it covers. The single row of kind
//! 0x68 marks a shard as fully converted.

use std::ops::Range;

use baton_customer::{Customer, Decision, SectionSet};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, RecordError, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::customer::{delete, put};
use super::key::{self, CustomerPart, RowKind};
use super::layout::MalformedDataError;
use super::loading::CustomerLoader;
use super::scan::CustomerIds;
use super::{
    ReadRowError, enrolments, erasures, event_pages, failures, head, identity, ledger, marks, profile, rules, segments,
    timers,
};

/// The numbers of all sections.
const SECTIONS: [u8; 11] = [
    head::SECTION,
    profile::SECTION,
    segments::SECTION,
    enrolments::SECTION,
    ledger::SECTION,
    marks::SECTION,
    timers::SECTION,
    failures::SECTION,
    rules::SECTION,
    rules::POSITION_SECTION,
    identity::SECTION,
];

/// The number of a customer's first input. The head section can be derived from that input, and so may have no row.
pub(super) const FIRST_INPUT: u64 = 1;

/// The number of inputs that a page covers. The stored rule state includes every event that is in a page.
const PAGE_INPUTS: u64 = baton_customer::CHECKPOINT_INPUTS;

pub(super) fn section_key(id: &CustomerId, section: u8) -> Bytes {
    key::customer_key(RowKind::Customer, id, &[section], &[])
}

pub(super) fn page_key(id: &CustomerId, page: u64) -> Bytes {
    key::numbered(id, key::EVENT_PAGES, page)
}

fn pages_ending_in(inputs: Range<u64>) -> Range<u64> {
    inputs.start / PAGE_INPUTS..inputs.end / PAGE_INPUTS
}

/// Returns whether the customer has a head section, or a first input that implies one.
pub(super) fn exists(records: &dyn Records, id: &CustomerId) -> Result<bool, RecordError> {
    let has = |key: Bytes| records.get(&key).map(|row| row.is_some());
    let has_head = has(section_key(id, head::SECTION))? || has(key::input(id, FIRST_INPUT))?;
    debug_assert!(
        has_head
            || has(erasures::pending_key(id))?
            || records.range(KeyRange::prefix(key::customer_prefix(RowKind::Customer, id))).next().is_none(),
        "{id:?} has rows and no head"
    );
    Ok(has_head)
}

pub(super) fn read_section<T>(
    records: &dyn Records,
    id: &CustomerId,
    number: u8,
    read: impl FnOnce(&[u8]) -> Result<T, MalformedDataError>,
) -> Result<Option<T>, ReadRowError> {
    let key = section_key(id, number);
    records.get(&key)?.as_deref().map(read).transpose().map_err(|cause| ReadRowError::row("customer", &key, cause))
}

/// Reads a customer without the inputs that pages cover. Those lie in the middle of the range, so it is read from both
/// ends.
pub(super) fn load_lazily(records: &dyn Records, id: &CustomerId) -> Result<Option<Customer>, ReadRowError> {
    if !exists(records, id)? {
        return Ok(None);
    }
    let prefix = key::customer_prefix(RowKind::Customer, id);
    let prefix_len = prefix.len();
    let mut rows = records.range(KeyRange::prefix(prefix));
    let mut loader = CustomerLoader::default();
    let mut indexed_below = 0;
    while let Some(row) = rows.next().transpose()? {
        match key::customer_part(&row.key, prefix_len)? {
            CustomerPart::Input(number) if number < indexed_below => break,
            // After a missing page, the inputs are read instead.
            CustomerPart::EventPage(page) if page * PAGE_INPUTS <= indexed_below.max(loader.head().first_input.0) => {
                event_pages::read(&row.value, &mut loader.on_disk)
                    .map_err(|cause| ReadRowError::row("customer", &row.key, cause))?;
                indexed_below = (page + 1) * PAGE_INPUTS;
            }
            part => loader.add_row(part, &row)?,
        }
    }
    let mut newest = Vec::new();
    while let Some(row) = rows.next_back().transpose()? {
        match key::customer_part(&row.key, prefix_len)? {
            CustomerPart::Input(number) if number < indexed_below => break,
            part => newest.push((part, row)),
        }
    }
    newest.iter().rev().try_for_each(|(part, row)| loader.add_row(*part, row))?;
    Ok(Some(loader.finish(id.clone())))
}

/// Returns the deletions of all section rows.
pub(super) fn section_removal(id: &CustomerId) -> impl Iterator<Item = RowWrite> {
    SECTIONS.into_iter().map(|section| delete(section_key(id, section)))
}

/// Returns the deletions of the sections and pages that a customer had before the decision that converts them.
pub(super) fn removal(customer: &Customer, decision: &Decision) -> impl Iterator<Item = RowWrite> {
    let head = customer.sections().head;
    let first = decision.history_removed.clone().next().unwrap_or(head.first_input.0);
    let pages = pages_ending_in(first..head.next_input.0).map(|page| delete(page_key(customer.id(), page)));
    section_removal(customer.id()).chain(pages)
}

/// Returns the input number up to which the stored rule state includes events.
pub(super) fn checkpoint(customer: &Customer) -> u64 {
    customer.sections().head.next_input.0 / PAGE_INPUTS * PAGE_INPUTS
}

/// Returns the sections that the conversion must write.
pub(super) fn stored_sections(customer: &Customer) -> SectionSet {
    let sections = SectionSet::ALL.without(SectionSet::RULES_POSITION);
    if checkpoint(customer) == 0 { sections.without(SectionSet::RULES) } else { sections }
}

/// Examines up to `max` ids after `after`, and returns the customers in this layout. Also returns the id after which to
/// continue, or `None` at the end.
pub fn unconverted_customers(
    records: &dyn Records,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<(Vec<CustomerId>, Option<CustomerId>), ReadRowError> {
    let mut ids = CustomerIds::new(records, after);
    let mut customers = Vec::new();
    let mut last = None;
    for _ in 0..max {
        last = ids.next().transpose()?;
        let Some(id) = &last else { break };
        if !ids.has_base() && exists(records, id)? {
            customers.push(id.clone());
        }
    }
    Ok((customers, last))
}

/// Returns whether the shard is marked as having no customer in this layout.
pub fn is_converted(records: &dyn Records) -> Result<bool, RecordError> {
    Ok(records.get(&key::prefix(RowKind::Converted))?.is_some())
}

/// Returns the write that marks the shard as fully converted.
pub fn converted_write() -> RowWrite {
    put(key::prefix(RowKind::Converted).into(), Bytes::from_static(&[1]))
}
