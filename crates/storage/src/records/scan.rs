//! Reads the customers of a shard in the order of their ids.

use baton_customer::{Customer, CustomerHead};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records, Row, Rows};
use bytes::Bytes;

use super::key::{self, CustomerPart, Kind};
use super::layout::read_row;
use super::loading::Reading;
use super::state::State;
use super::{
    ReadError, attention, has_customer, load_customer_at_rest, {head, legacy},
};

/// A seek costs about as much as reading this many rows, so fewer are skipped by reading on.
pub(super) const ROWS_PER_SEEK: usize = 32;

/// How much of each customer a scan reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// The sections, at a cost that does not grow with the history. The head may lag, because most events do not write it.
    State,
    /// The sections and all events.
    History,
}

/// An iterator over customers. It skips aliases unless it is asked for them, and always skips what an erasure has yet to remove.
#[must_use]
pub struct CustomerScan<'r> {
    records: &'r dyn Records,
    source: Source<'r>,
    with_aliases: bool,
    is_spent: Box<dyn Fn() -> bool + 'r>,
    /// The last id that was read. `None` before the first and after the end.
    last: Option<CustomerId>,
}

enum Source<'r> {
    All(Box<CustomerIds<'r>>, Detail),
    Index(Box<dyn Iterator<Item = Result<CustomerId, ReadError>>>),
}

/// The ids of customers in either layout. It may include those of which an erasure has yet to remove rows.
pub(super) struct CustomerIds<'r> {
    states: IdCursor<'r>,
    /// Only if events are needed, or if some customers may have no base.
    histories: Option<IdCursor<'r>>,
    current: Option<CustomerId>,
}

/// The ids that have rows of a kind.
pub(super) struct IdCursor<'r> {
    records: &'r dyn Records,
    kind: Kind,
    rows: Rows,
    peeked: Option<Row>,
    /// What the keys of the current id begin with.
    prefix: Option<Bytes>,
    /// The current id.
    id: Option<CustomerId>,
}

impl<'r> CustomerScan<'r> {
    /// Scans the customers whose ids follow `after`.
    pub fn new(records: &'r dyn Records, after: Option<&CustomerId>, detail: Detail) -> Self {
        Self::over(records, Source::All(Box::new(CustomerIds::reading(records, after, detail)), detail))
    }

    /// Scans the state of only those who may have a dead letter or be parked.
    pub fn needing_attention(records: &'r dyn Records, after: Option<&CustomerId>) -> Self {
        Self::over(records, Source::Index(Box::new(attention::ids(records, after))))
    }

    /// Includes the customers that were merged into others.
    pub fn with_aliases(self) -> Self {
        Self { with_aliases: true, ..self }
    }

    /// Ends early once a budget `is_spent`, but only after some progress.
    pub fn within(self, is_spent: impl Fn() -> bool + 'r) -> Self {
        Self { is_spent: Box::new(is_spent), ..self }
    }

    /// The id after which to continue, or `None` if no customer is left.
    pub fn into_cursor(mut self) -> Option<CustomerId> {
        self.next_id().and(self.last)
    }

    fn over(records: &'r dyn Records, source: Source<'r>) -> Self {
        Self { records, source, with_aliases: false, is_spent: Box::new(|| false), last: None }
    }

    fn next_id(&mut self) -> Option<Result<CustomerId, ReadError>> {
        match &mut self.source {
            Source::All(ids, _) => ids.next(),
            Source::Index(ids) => ids.next(),
        }
    }

    fn advance(&mut self) -> Result<Option<Customer>, ReadError> {
        while self.last.is_none() || !(self.is_spent)() {
            self.last = self.next_id().transpose()?;
            let Some(id) = &self.last else { break };
            let customer = match &mut self.source {
                Source::All(ids, detail) => ids.read(id, *detail)?,
                Source::Index(_) => load_customer_at_rest(self.records, id)?,
            };
            if customer.as_ref().is_some_and(|customer| self.with_aliases || !customer.is_alias()) {
                return Ok(customer);
            }
        }
        Ok(None)
    }
}

impl Iterator for CustomerScan<'_> {
    type Item = Result<Customer, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().transpose()
    }
}

impl<'r> CustomerIds<'r> {
    pub(super) fn new(records: &'r dyn Records, after: Option<&CustomerId>) -> Self {
        Self::reading(records, after, Detail::State)
    }

    fn reading(records: &'r dyn Records, after: Option<&CustomerId>, detail: Detail) -> Self {
        let states_suffice = detail == Detail::State && legacy::is_converted(records).unwrap_or(false);
        let histories = (!states_suffice).then(|| IdCursor::new(records, Kind::Customer, after));
        Self { states: IdCursor::new(records, Kind::State, after), histories, current: None }
    }

    /// Whether the current customer has a base row.
    pub(super) fn has_base(&self) -> bool {
        self.states.id == self.current
    }

    /// The head of the current customer as it was last written; `None` if there is none, or it is corrupt.
    pub(super) fn stored_head(&mut self) -> Result<Option<CustomerHead>, ReadError> {
        let read = |section: &[u8]| read_row(head::VERSION, section).ok();
        if let Some((base, delta)) = self.state_rows()? {
            let section = State::parse(&base, delta.as_deref()).and_then(|state| state.section(head::SECTION));
            return Ok(section.ok().flatten().as_deref().and_then(read));
        }
        let first = self.history().map(IdCursor::next_part).transpose()?.flatten();
        Ok(first
            .filter(|(part, _)| *part == CustomerPart::Section(head::SECTION))
            .and_then(|(_, row)| read(&row.value)))
    }

    fn state_rows(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>, ReadError> {
        if !self.has_base() {
            return Ok(None);
        }
        let Some((CustomerPart::Base, base)) = self.states.next_part()? else { return Ok(None) };
        Ok(Some((base.value, self.states.next_row()?.map(|delta| delta.value))))
    }

    fn history(&mut self) -> Option<&mut IdCursor<'r>> {
        self.histories.as_mut().filter(|histories| histories.id == self.current)
    }

    fn read(&mut self, id: &CustomerId, detail: Detail) -> Result<Option<Customer>, ReadError> {
        let mut reading = Reading::default();
        if let Some((base, delta)) = self.state_rows()? {
            reading.take_state(id, &base, delta.as_deref())?;
        }
        while let Some(history) = self.history()
            && let Some((part, row)) = history.next_part()?
        {
            match (detail, part) {
                (Detail::History, _) | (_, CustomerPart::Section(_)) => reading.take_row(part, &row)?,
                // A page stands for more inputs than are worth stepping over.
                (_, CustomerPart::IndexPage(_) | CustomerPart::EventPage(_)) => history.seek(),
                _ => break,
            }
        }
        Ok((reading.is_found() || has_customer(self.states.records, id)?).then(|| reading.finish(id.clone())))
    }
}

impl Iterator for CustomerIds<'_> {
    type Item = Result<CustomerId, ReadError>;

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
    pub(super) fn new(records: &'r dyn Records, kind: Kind, after: Option<&CustomerId>) -> Self {
        let rows = rows_after(records, kind, after.map(|id| key::customer_prefix(kind, id)).as_deref());
        Self { records, kind, rows, peeked: None, prefix: None, id: None }
    }

    /// The next row of the current customer. Only for [`Kind::Customer`] and [`Kind::State`].
    fn next_part(&mut self) -> Result<Option<(CustomerPart, Row)>, ReadError> {
        let Some(row) = self.next_row()? else { return Ok(None) };
        Ok(Some((key::customer_part(&row.key, self.prefix.as_ref().map_or(0, Bytes::len))?, row)))
    }

    /// The next row of the current id. After its last one, the first row of the next id has been peeked at.
    fn next_row(&mut self) -> Result<Option<Row>, ReadError> {
        if self.peeked.is_none() {
            self.peeked = self.rows.next().transpose()?;
        }
        Ok(self.peeked.take_if(|row| self.prefix.as_ref().is_some_and(|prefix| row.key.starts_with(prefix))))
    }

    fn seek(&mut self) {
        self.rows = rows_after(self.records, self.kind, self.prefix.as_deref());
    }

    fn advance(&mut self) -> Result<(), ReadError> {
        self.id = None;
        let mut skipped = 0;
        while self.next_row()?.is_some() {
            skipped += 1;
            if skipped == ROWS_PER_SEEK {
                self.seek();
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
    type Item = Result<CustomerId, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().map(|()| self.id.clone()).transpose()
    }
}

fn rows_after(records: &dyn Records, kind: Kind, prefix: Option<&[u8]>) -> Rows {
    let all = KeyRange::prefix(key::prefix(kind));
    let range = match prefix {
        Some(prefix) => all.after([prefix, &[u8::MAX]].concat()),
        None => all,
    };
    Box::new(records.range(range).fuse())
}
