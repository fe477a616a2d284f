//! One shard's part of a page of histories.

use std::collections::BTreeMap;

use baton_control::suppression::ListHasher;
use baton_model::erasure::Tombstone;
use baton_model::redaction::SignedLinks;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_storage::records::unread::{self, HistoryPosition, UnreadEntry};
use baton_storage::records::{ReadRowError, erasures, load_customer_lazily};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

use super::PAGE_BYTES;
use super::rows::RowWriter;
use super::state::{StateReader, TouchedMessages};

/// The least that each shard may read when several shards share a page.
const PART_BYTES_MIN: usize = 128 << 10;
const PART_CUSTOMERS_MIN: usize = 16;

pub(super) struct PartReader<'a> {
    pub(super) records: &'a dyn Records,
    pub(super) query: &'a peer::HistoryQuery,
    pub(super) now: Timestamp,
    pub(super) links: &'a SignedLinks,
    pub(super) hasher: &'a ListHasher,
    pub(super) state: Option<StateReader<'a>>,
}

impl PartReader<'_> {
    pub(super) fn read(&self) -> Result<Vec<peer::History>, ReadRowError> {
        let peer::HistoryQuery { after, start, known, parts, only_known, .. } = self.query;
        let parts = (*parts).max(1) as usize;
        let customers_max = (PAGE_SIZE_MAX / parts).max(PART_CUSTOMERS_MIN);
        let mut room = (PAGE_BYTES / parts).max(PART_BYTES_MIN);
        let mut known: BTreeMap<CustomerId, _> = start
            .iter()
            .chain(known)
            .filter_map(|position| Some((position.customer_id.parse().ok()?, position.clone())))
            .collect();
        let mut stored = unread::customers_after(self.records, after.parse().ok().as_ref());
        let mut histories: Vec<peer::History> = Vec::new();
        while histories.last().is_none_or(|last| !last.is_cut) {
            // One stored id for each customer who is read keeps the smallest unread one in the map.
            if !only_known && let Some(id) = stored.next().transpose()? {
                known.entry(id).or_default();
            }
            let Some((id, position)) = known.pop_first() else { break };
            let history = self.history(&id, position, &mut room)?;
            histories.push(peer::History { is_cut: room == 0 || histories.len() + 1 == customers_max, ..history });
        }
        Ok(histories)
    }

    /// What is new about one customer, as far as it fits into `room` bytes.
    fn history(
        &self,
        id: &CustomerId,
        mut known: pb::HistoryPosition,
        room: &mut usize,
    ) -> Result<peer::History, ReadRowError> {
        let erasure = self.hasher.erasure_id(id);
        let before = HistoryPosition { input: known.input, input_time_ms: known.input_time_ms, record: known.record };
        let mut history = peer::History::default();
        let mut rows = RowWriter::new(id, self.links);
        let mut touched = TouchedMessages::default();
        let mut take = |entry: UnreadEntry<'_>, stored_bytes: usize| {
            match entry {
                UnreadEntry::Gap { inputs, records } => history.missed_count += inputs + records,
                UnreadEntry::Erased(_) => known = pb::HistoryPosition::default(),
                UnreadEntry::Input(_) | UnreadEntry::Record(_) => {}
            }
            touched.add(&entry);
            let start = rows.bytes;
            rows.entry(&entry, self.now);
            *room = room.saturating_sub(stored_bytes.max(rows.bytes - start));
            *room > 0
        };
        let is_since =
            |tombstone: Tombstone| before.input > 0 && tombstone.erased_at.as_millisecond() >= before.input_time_ms;
        let HistoryPosition { input, input_time_ms, record } = if !self.query.only_erasures {
            unread::read(self.records, id, erasure, before, take)?
        } else if erasures::tombstone(self.records, erasure)?.is_some_and(is_since) {
            take(UnreadEntry::Erased(before), 0);
            HistoryPosition::default()
        } else {
            before
        };
        let mut position = pb::HistoryPosition { customer_id: id.to_string(), input, input_time_ms, record, ..known };
        if let Some(state) = self.state.as_ref().filter(|_| input > 0 && !id.is_sign_up())
            && let Some(customer) = load_customer_lazily(self.records, id)?
        {
            let start = rows.bytes;
            state.write_rows(&customer, &touched, &mut position, &mut rows)?;
            *room = room.saturating_sub(rows.bytes - start);
        }
        Ok(peer::History { position: Some(position), rows: rows.finish().collect(), ..history })
    }
}
