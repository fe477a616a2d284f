//! Scans the customers of a shard in the order of their ids.
//!
//! A customer's state (a base row and a delta row) and their history are different kinds of rows, so a scan merges two
//! cursors. In the legacy layout there is no base row, and the sections of the state are stored with the history.

use baton_customer::{Customer, CustomerHead, SectionSet};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records, Row, Rows};
use bytes::Bytes;

use super::key::{self, CustomerPart, RowKind};
use super::layout::decode_row;
use super::loading::CustomerLoader;
use super::state::EncodedState;
use super::{
    ReadRowError, attention, has_customer, load_customer_lazily, {head, legacy},
};

/// A seek costs about as much as reading this many rows, so shorter runs are skipped by reading them.
pub(super) const ROWS_PER_SEEK: usize = 32;

/// How much of each customer a scan reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScanDetail {
    /// Only the state, at a cost that does not grow with the history. The counters in its head section may lag, because
    /// most events do not write them.
    State,
    /// The state and all events.
    History,
}

/// An iterator over customers. It skips partly erased customers and, by default, aliases (ids that were merged into
/// another customer).
#[must_use]
pub struct CustomerScan<'r> {
    records: &'r dyn Records,
    source: IdSource<'r>,
    with_aliases: bool,
    skipped: SectionSet,
    is_spent: Box<dyn Fn() -> bool + 'r>,
    /// The last id that was read. `None` before the first and after the end.
    last: Option<CustomerId>,
}

/// Where a scan gets its ids: from all customers, or from an index.
enum IdSource<'r> {
    All(Box<CustomerIds<'r>>, ScanDetail),
    Index(Box<dyn Iterator<Item = Result<CustomerId, ReadRowError>>>),
}

/// An iterator over customer ids in either layout. It may include partly erased customers.
pub(super) struct CustomerIds<'r> {
    states: IdCursor<'r>,
    /// Present only if events are needed, or if some customers may have no base row.
    histories: Option<IdCursor<'r>>,
    current: Option<CustomerId>,
}

/// A cursor over the customer ids that have rows of one kind.
pub(super) struct IdCursor<'r> {
    records: &'r dyn Records,
    kind: RowKind,
    rows: Rows,
    peeked: Option<Row>,
    /// The key prefix of the current id.
    prefix: Option<Bytes>,
    /// The current id.
    id: Option<CustomerId>,
}

impl<'r> CustomerScan<'r> {
    /// Scans the customers whose ids follow `after`.
    pub fn new(records: &'r dyn Records, after: Option<&CustomerId>, detail: ScanDetail) -> Self {
        Self::from_source(records, IdSource::All(Box::new(CustomerIds::with_detail(records, after, detail)), detail))
    }

    /// Scans only the customers who may have a dead letter (a failed decision) or be parked (suspended).
    pub fn needing_attention(records: &'r dyn Records, after: Option<&CustomerId>) -> Self {
        Self::from_source(records, IdSource::Index(Box::new(attention::ids(records, after))))
    }

    /// Includes the customers that were merged into others.
    pub fn with_aliases(self) -> Self {
        Self { with_aliases: true, ..self }
    }

    /// Names the sections that the caller reads. The enrolments and the ledger of messages are not decoded unless they
    /// are among them, and are then empty.
    pub fn reading(self, sections: SectionSet) -> Self {
        Self { skipped: SectionSet::ALL.without(sections), ..self }
    }

    /// Ends the scan early once `is_spent` returns `true`, but not before one id was read.
    pub fn with_budget(self, is_spent: impl Fn() -> bool + 'r) -> Self {
        Self { is_spent: Box::new(is_spent), ..self }
    }

    /// Returns the id after which to continue, or `None` if no customer is left.
    pub fn into_cursor(mut self) -> Option<CustomerId> {
        self.next_id().and(self.last)
    }

    fn from_source(records: &'r dyn Records, source: IdSource<'r>) -> Self {
        Self {
            records,
            source,
            with_aliases: false,
            skipped: SectionSet::default(),
            is_spent: Box::new(|| false),
            last: None,
        }
    }

    fn next_id(&mut self) -> Option<Result<CustomerId, ReadRowError>> {
        match &mut self.source {
            IdSource::All(ids, _) => ids.next(),
            IdSource::Index(ids) => ids.next(),
        }
    }

    fn advance(&mut self) -> Result<Option<Customer>, ReadRowError> {
        while self.last.is_none() || !(self.is_spent)() {
            self.last = self.next_id().transpose()?;
            let Some(id) = &self.last else { break };
            let customer = match &mut self.source {
                IdSource::All(ids, detail) => ids.read(id, *detail, self.skipped)?,
                IdSource::Index(_) => load_customer_lazily(self.records, id)?,
            };
            if customer.as_ref().is_some_and(|customer| self.with_aliases || !customer.is_alias()) {
                return Ok(customer);
            }
        }
        Ok(None)
    }
}

impl Iterator for CustomerScan<'_> {
    type Item = Result<Customer, ReadRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().transpose()
    }
}

impl<'r> CustomerIds<'r> {
    pub(super) fn new(records: &'r dyn Records, after: Option<&CustomerId>) -> Self {
        Self::with_detail(records, after, ScanDetail::State)
    }

    fn with_detail(records: &'r dyn Records, after: Option<&CustomerId>, detail: ScanDetail) -> Self {
        let states_suffice = detail == ScanDetail::State && legacy::is_converted(records).unwrap_or(false);
        let histories = (!states_suffice).then(|| IdCursor::new(records, RowKind::Customer, after));
        Self { states: IdCursor::new(records, RowKind::State, after), histories, current: None }
    }

    /// Returns whether the current customer has a base row.
    pub(super) fn has_base(&self) -> bool {
        self.states.id == self.current
    }

    /// Returns the current customer's head section as last written, or `None` if it is missing or corrupt.
    pub(super) fn stored_head(&mut self) -> Result<Option<CustomerHead>, ReadRowError> {
        let read = |section: &[u8]| decode_row(head::VERSION, section).ok();
        if let Some((base, delta)) = self.state_rows()? {
            let section = EncodedState::parse(&base, delta.as_deref()).and_then(|state| state.section(head::SECTION));
            return Ok(section.ok().flatten().as_deref().and_then(read));
        }
        let first = self.history().map(IdCursor::next_part).transpose()?.flatten();
        Ok(first
            .filter(|(part, _)| *part == CustomerPart::Section(head::SECTION))
            .and_then(|(_, row)| read(&row.value)))
    }

    fn state_rows(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>, ReadRowError> {
        if !self.has_base() {
            return Ok(None);
        }
        let Some((CustomerPart::Base, base)) = self.states.next_part()? else { return Ok(None) };
        Ok(Some((base.value, self.states.next_row()?.map(|delta| delta.value))))
    }

    fn history(&mut self) -> Option<&mut IdCursor<'r>> {
        self.histories.as_mut().filter(|histories| histories.id == self.current)
    }

    fn read(
        &mut self,
        id: &CustomerId,
        detail: ScanDetail,
        skipped: SectionSet,
    ) -> Result<Option<Customer>, ReadRowError> {
        let mut loader = CustomerLoader::skipping(skipped);
        if let Some((base, delta)) = self.state_rows()? {
            loader.add_state(id, &base, delta.as_deref())?;
        }
        while let Some(history) = self.history()
            && let Some((part, row)) = history.next_part()?
        {
            match (detail, part) {
                (ScanDetail::History, _) | (_, CustomerPart::Section(_)) => loader.add_row(part, &row)?,
                // An index page implies so many history rows that a seek is cheaper than reading them.
                (_, CustomerPart::IndexPage(_) | CustomerPart::EventPage(_)) => history.skip_current(),
                _ => break,
            }
        }
        Ok((loader.customer_exists() || has_customer(self.states.records, id)?).then(|| loader.finish(id.clone())))
    }
}

impl Iterator for CustomerIds<'_> {
    type Item = Result<CustomerId, ReadRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        for cursor in self.histories.iter_mut().chain([&mut self.states]).filter(|cursor| cursor.id == self.current) {
            if let Err(error) = cursor.advance() {
                return Some(Err(error));
            }
        }
        self.current =
            self.histories.iter().chain([&self.states]).filter_map(|cursor| cursor.id.as_ref()).min().cloned();
        self.current.clone().map(Ok)
    }
}

impl<'r> IdCursor<'r> {
    pub(super) fn new(records: &'r dyn Records, kind: RowKind, after: Option<&CustomerId>) -> Self {
        let rows = rows_after(records, kind, after.map(|id| key::customer_prefix(kind, id)).as_deref());
        Self { records, kind, rows, peeked: None, prefix: None, id: None }
    }

    /// Returns the current customer's next row with its parsed key. Only for [`RowKind::Customer`] and
    /// [`RowKind::State`].
    fn next_part(&mut self) -> Result<Option<(CustomerPart, Row)>, ReadRowError> {
        let Some(row) = self.next_row()? else { return Ok(None) };
        Ok(Some((key::customer_part(&row.key, self.prefix.as_ref().map_or(0, Bytes::len))?, row)))
    }

    /// Returns the next row of the current id. Once it returns `None`, `peeked` holds the first row of the next id.
    fn next_row(&mut self) -> Result<Option<Row>, ReadRowError> {
        if self.peeked.is_none() {
            self.peeked = self.rows.next().transpose()?;
        }
        Ok(self.peeked.take_if(|row| self.prefix.as_ref().is_some_and(|prefix| row.key.starts_with(prefix))))
    }

    fn skip_current(&mut self) {
        self.rows = rows_after(self.records, self.kind, self.prefix.as_deref());
    }

    fn advance(&mut self) -> Result<(), ReadRowError> {
        self.id = None;
        let mut skipped = 0;
        while self.next_row()?.is_some() {
            skipped += 1;
            if skipped == ROWS_PER_SEEK {
                self.skip_current();
            }
        }
        let Some(first) = &self.peeked else { return Ok(()) };
        let (id, prefix_len) = key::customer_of(&first.key)?;
        self.prefix = Some(first.key.slice(..prefix_len));
        self.id = Some(id);
        Ok(())
    }
}

impl Iterator for IdCursor<'_> {
    type Item = Result<CustomerId, ReadRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().map(|()| self.id.clone()).transpose()
    }
}

fn rows_after(records: &dyn Records, kind: RowKind, prefix: Option<&[u8]>) -> Rows {
    let all = KeyRange::prefix(key::prefix(kind));
    let range = match prefix {
        Some(prefix) => all.after([prefix, &[u8::MAX]].concat()),
        None => all,
    };
    Box::new(records.range(range).fuse())
}
