//! The *sweep*, which is a shard's part in a scrub (the removal of erased customers from all disks). It scans for rows
//! that name an erased customer but are not keyed by their id, and issues the receipts that confirm each erasure.
//!
//! A row is stale if its customer no longer exists, so a sweep needs no list of erased ids.
//!
//! Key: kind 0x3e alone. Value, layout version 1: the last scrub for which the shard was swept.

use baton_customer::HistoryInput;
use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::decode_row;
use super::receipts::{self, ReceiptState};
use super::scrubs::{ScrubId, ShardScrubReport};
use super::{
    AddressIndexProgress, ReadRowError, address_index_progress, addresses, adoption, has_customer, inputs,
    is_known_customer, load_customer_lazily,
};

/// The rows that one page reads, and so roughly the most that one batch changes.
const PAGE_ROWS: usize = 1_000;

/// One scan of a sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SweepPass {
    /// Marks the complete erasures as covered by this scrub. This pass runs first.
    Cover(ScrubId),
    /// Deletes the rows of one kind that name an erased customer. If rows of that kind cannot be attributed to a
    /// customer, deletes all of them.
    Rows(RowKind),
    /// Issues the receipts of the scrub, with the time at which the bytes were gone.
    Confirm(ScrubId, Timestamp),
}

/// The result of scanning one page of rows.
#[derive(Debug, Default)]
pub struct SweepPage {
    /// The writes to apply.
    pub writes: Vec<RowWrite>,
    /// The key after which the next page starts, unless this is the last one.
    pub next: Option<Bytes>,
}

impl SweepPass {
    /// Scans the page that follows the key `after`.
    pub fn page(self, records: &dyn Records, after: Option<Bytes>) -> Result<SweepPage, ReadRowError> {
        let all = match self {
            Self::Cover(_) => receipts::rows(ReceiptState::Covered, ReceiptState::Waiting),
            Self::Rows(kind) => KeyRange::prefix(key::prefix(kind)),
            Self::Confirm(..) => receipts::rows(ReceiptState::Covered, ReceiptState::Covered),
        };
        let mut page = SweepPage::default();
        for (count, row) in (1..=PAGE_ROWS).zip(records.range(after.into_iter().fold(all, KeyRange::after))) {
            let row = row?;
            page.next = (count == PAGE_ROWS).then(|| row.key.clone());
            page.writes.extend(self.writes(records, row)?);
        }
        Ok(page)
    }

    /// Returns the writes that restore address rows which a page has deleted, but which a customer has regained since
    /// the page was read.
    pub fn repairs(self, records: &dyn Records, written: &[RowWrite]) -> Result<Vec<RowWrite>, ReadRowError> {
        let deleted = written.iter().filter(|_| self == Self::Rows(RowKind::Address));
        deleted.filter_map(|row| addresses::confirmed_by_profile(records, &row.key).transpose()).collect()
    }

    fn writes(self, records: &dyn Records, row: Row) -> Result<Vec<RowWrite>, ReadRowError> {
        let is_deleted = match self {
            Self::Cover(scrub) => return Ok(receipts::cover(row, scrub)),
            Self::Confirm(scrub, at) => return receipts::confirm(records, row, scrub, at),
            Self::Rows(RowKind::ProviderId) => match decode_row::<(CustomerId, SendId)>(VERSION, &row.value) {
                Ok((customer, send)) => is_erased(records, &customer, send)?,
                // An unreadable row is useless, and could name an erased customer.
                Err(_) => true,
            },
            Self::Rows(RowKind::Address) => !is_known_customer(records, &addresses::customer_in_key(&row.key)?)?,
            Self::Rows(_) => true,
        };
        Ok(is_deleted.then_some(RowWrite { key: row.key, value: None }).into_iter().collect())
    }
}

/// Returns whether the recipient of `send` was erased after it, even if their id is in use again.
fn is_erased(records: &dyn Records, customer: &CustomerId, send: SendId) -> Result<bool, ReadRowError> {
    // The history of a customer who returned after an erasure starts with `Returned`, as input number 1.
    let first = inputs(records, customer, 2, 1)?.pop();
    if !first.is_some_and(|row| matches!(row.input, HistoryInput::Returned(_))) {
        return Ok(!has_customer(records, customer)?);
    }
    Ok(load_customer_lazily(records, customer)?.is_none_or(|returned| {
        let sections = returned.sections();
        sections.identity.handover().map_or(sections.ledger, |state| &state.ledger).get(send).is_none()
    }))
}

/// Returns whether the stored position of a background scan is a customer who no longer exists.
pub fn cursor_names_erased_customer(records: &dyn Records) -> Result<bool, ReadRowError> {
    let index = address_index_progress(records)?.and_then(AddressIndexProgress::into_cursor);
    for customer in adoption(records)?.reached.map(|(_, last)| last).into_iter().chain(index) {
        if !has_customer(records, &customer)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a pending merge request names an erased customer, whose other ids are then not all erased yet.
pub fn request_names_erased_customer(records: &dyn Records) -> Result<bool, ReadRowError> {
    for request in super::merges::requests(records)? {
        if matches!(request.task, baton_customer::CrossCustomerTask::Forget { .. })
            || !has_customer(records, &request.customer)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Reads the last scrub for which the shard was swept. A replica that has this row has applied every erasure that the
/// scrub covers.
pub fn last_swept_scrub(records: &dyn Records) -> Result<ScrubId, ReadRowError> {
    Ok(read_singleton(records, RowKind::Swept, "sweep")?.unwrap_or_default())
}

/// Returns the last write of a sweep, which marks it as complete.
pub fn swept_write(scrub: ScrubId) -> RowWrite {
    write(key::prefix(RowKind::Swept).into(), &scrub)
}

/// Reads the shard's scrub progress.
pub fn report(records: &dyn Records) -> Result<ShardScrubReport, ReadRowError> {
    let waiting = receipts::oldest(records, ReceiptState::Waiting)?;
    let covered = receipts::oldest(records, ReceiptState::Covered)?;
    Ok(ShardScrubReport { swept: last_swept_scrub(records)?, waiting, covered, obstacle: None })
}

#[cfg(test)]
mod tests;
