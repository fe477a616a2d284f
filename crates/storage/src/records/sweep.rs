//! A shard's part in a scrub: scans for rows that name an erased customer but cannot be found by their id, and for the receipts.
//!
//! A row is recognised by the customer no longer existing, so a sweep needs no list of erased ids.
//!
//! Key: kind 0x3e alone. Value, layout version 1: the last scrub for which the shard was swept.

use baton_customer::HistoryInput;
use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, one, write};
use super::key::{self, Kind};
use super::layout::read_row;
use super::receipts::{self, State};
use super::scrubs::{ScrubId, ShardReport};
use super::{Indexed, ReadError, addresses, adoption, has_customer, indexed, inputs, is_known, load_customer_at_rest};

/// The rows that one page reads, and so roughly the most that one batch changes.
const PAGE_ROWS: usize = 1_000;

/// One scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// Notes that the scrub covers the erasures that are complete. This comes before the other passes.
    Cover(ScrubId),
    /// Deletes the rows of one kind that name an erased customer, or all of them if it is unknown whose they are.
    Rows(Kind),
    /// Issues the receipts of the scrub.
    Confirm(ScrubId, Timestamp),
}

/// Some rows of a pass.
#[derive(Debug, Default)]
pub struct Page {
    /// What they change.
    pub writes: Vec<RowWrite>,
    /// The key after which the next page starts, unless this is the last one.
    pub next: Option<Bytes>,
}

impl Pass {
    /// Reads the page after that key.
    pub fn page(self, records: &dyn Records, after: Option<Bytes>) -> Result<Page, ReadError> {
        let all = match self {
            Self::Cover(_) => receipts::rows(State::Covered, State::Waiting),
            Self::Rows(kind) => KeyRange::prefix(key::prefix(kind)),
            Self::Confirm(..) => receipts::rows(State::Covered, State::Covered),
        };
        let mut page = Page::default();
        for (count, row) in (1..=PAGE_ROWS).zip(records.range(after.into_iter().fold(all, KeyRange::after))) {
            let row = row?;
            page.next = (count == PAGE_ROWS).then(|| row.key.clone());
            page.writes.extend(self.writes(records, row)?);
        }
        Ok(page)
    }

    /// The writes that undo those of a page where a decision has changed the customer since the page was read.
    pub fn repairs(self, records: &dyn Records, written: &[RowWrite]) -> Result<Vec<RowWrite>, ReadError> {
        let deleted = written.iter().filter(|_| self == Self::Rows(Kind::Address));
        deleted.filter_map(|row| addresses::confirmed_by_profile(records, &row.key).transpose()).collect()
    }

    fn writes(self, records: &dyn Records, row: Row) -> Result<Vec<RowWrite>, ReadError> {
        let is_deleted = match self {
            Self::Cover(scrub) => return Ok(receipts::cover(row, scrub)),
            Self::Confirm(scrub, at) => return receipts::confirm(records, row, scrub, at),
            Self::Rows(Kind::ProviderId) => match read_row::<(CustomerId, SendId)>(VERSION, &row.value) {
                Ok((customer, send)) => is_erased(records, &customer, send)?,
                // It is of no use, and may name anybody.
                Err(_) => true,
            },
            Self::Rows(Kind::Address) => !is_known(records, &addresses::holder(&row.key)?)?,
            Self::Rows(_) => true,
        };
        Ok(is_deleted.then_some(RowWrite { key: row.key, value: None }).into_iter().collect())
    }
}

/// Whether a message went to a customer who has been erased since, even if the id has returned.
fn is_erased(records: &dyn Records, customer: &CustomerId, send: SendId) -> Result<bool, ReadError> {
    let first = inputs(records, customer, 2, 1)?.pop();
    if !first.is_some_and(|row| matches!(row.input, HistoryInput::Returned(_))) {
        return Ok(!has_customer(records, customer)?);
    }
    Ok(load_customer_at_rest(records, customer)?.is_none_or(|returned| {
        let sections = returned.sections();
        sections.identity.handover().map_or(sections.ledger, |state| &state.ledger).get(send).is_none()
    }))
}

/// Whether a background scan has stored, as its position, a customer who no longer exists.
pub fn is_in_a_cursor(records: &dyn Records) -> Result<bool, ReadError> {
    let index = if let Some(Indexed::UpTo(last)) = indexed(records)? { last } else { None };
    for customer in adoption(records)?.reached.map(|(_, last)| last).into_iter().chain(index) {
        if !has_customer(records, &customer)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a request names an erased customer, whose other ids have then not all been erased yet.
pub fn is_in_a_request(records: &dyn Records) -> Result<bool, ReadError> {
    for request in super::merges::requests(records)? {
        if matches!(request.task, baton_customer::CrossCustomerTask::Forget { .. })
            || !has_customer(records, &request.customer)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The last scrub for which the shard was swept. A replica that has this row has applied every erasure that the scrub covers.
pub fn swept(records: &dyn Records) -> Result<ScrubId, ReadError> {
    Ok(one(records, Kind::Swept, "sweep")?.unwrap_or_default())
}

/// The last write of a sweep.
pub fn swept_write(scrub: ScrubId) -> RowWrite {
    write(key::prefix(Kind::Swept).into(), &scrub)
}

/// How far the shard is.
pub fn report(records: &dyn Records) -> Result<ShardReport, ReadError> {
    let waiting = receipts::oldest(records, State::Waiting)?;
    let covered = receipts::oldest(records, State::Covered)?;
    Ok(ShardReport { swept: swept(records)?, waiting, covered, obstacle: None })
}

#[cfg(test)]
mod tests;
