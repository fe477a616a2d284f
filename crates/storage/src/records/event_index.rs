//! The index of a customer's events. It has the metadata that every decision needs, so that a load can skip the inputs
//! (history rows) before an input number called the *checkpoint*.
//!
//! Key: kind 0x10, the customer, 0x00, 0x7e and the page number, big endian. The value is [a page](event_pages). The
//! newest entries are instead a section of the customer's state, so that a page is not rewritten at every checkpoint.

use std::ops::Range;

use baton_customer::{Customer, CustomerHead, Decision, EventsOnDisk, SectionSet};
use baton_model::history::InputNumber;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::customer::delete;
use super::customer::put;
use super::key::{self};
use super::state::EncodedState;
use super::{ReadRowError, event_pages, state};

/// The number of inputs that a page covers.
const PAGE_INPUTS: u64 = 256;

/// The newest page grows by this many inputs at a time.
const STEP_INPUTS: u64 = 32;

/// Writes the pages for a checkpoint that moves from `moved.start` to `moved.end`. Returns the newest entries if they
/// have changed.
pub(super) fn write(
    customer: &Customer,
    decision: &Decision,
    moved: Range<u64>,
    writes: &mut Vec<RowWrite>,
) -> Option<Bytes> {
    let id = customer.id();
    let first = customer.sections().head.first_input.0;
    let end = paged_below(moved.end);
    let entries = |inputs| event_pages::write(customer.event_entries(inputs));
    let page_row =
        |page| put(key::index_page(id, page), entries(page * PAGE_INPUTS..end.min((page + 1) * PAGE_INPUTS)));

    let removed = &decision.history_removed;
    writes
        .extend((removed.start / PAGE_INPUTS..removed.end / PAGE_INPUTS).map(|page| delete(key::index_page(id, page))));
    let grown = pages(paged_below(moved.start).max(first)..end);
    writes.extend(grown.clone().map(page_row));

    // A change to the `MARKS` section shows that retention has run. Remove the entries of expired events then, without
    // waiting for their whole page to expire.
    let may_have_expired =
        decision.sections.contains(SectionSet::MARKS) && first > CustomerHead::default().first_input.0;
    let oldest = first / PAGE_INPUTS;
    if may_have_expired && !grown.contains(&oldest) {
        writes.push(if first < end { page_row(oldest) } else { delete(key::index_page(id, oldest)) });
    }
    (may_have_expired || !moved.is_empty()).then(|| entries(end..moved.end))
}

/// Reads the entries from input `first` on. Returns `None` if a page is missing.
pub(super) fn read(
    records: &dyn Records,
    id: &CustomerId,
    state: &EncodedState<'_>,
    first: InputNumber,
) -> Result<Option<EventsOnDisk>, ReadRowError> {
    let mut events = EventsOnDisk::default();
    for page in pages(first.0..paged_below(state.header.checkpoint)) {
        let key = key::index_page(id, page);
        let Some(row) = records.get(&key)? else { return Ok(None) };
        event_pages::read(&row, &mut events).map_err(|cause| ReadRowError::row("event index", &key, cause))?;
    }
    let malformed = |cause| ReadRowError::row("customer", &key::base(id), cause);
    if let Some(recent) = state.section(state::RECENT_EVENTS).map_err(malformed)? {
        event_pages::read(&recent, &mut events).map_err(malformed)?;
    }
    Ok(Some(events))
}

/// Returns the input number below which entries are in pages, and not in the state.
fn paged_below(checkpoint: u64) -> u64 {
    checkpoint - checkpoint % STEP_INPUTS
}

fn pages(inputs: Range<u64>) -> Range<u64> {
    if inputs.is_empty() { 0..0 } else { inputs.start / PAGE_INPUTS..inputs.end.div_ceil(PAGE_INPUTS) }
}
