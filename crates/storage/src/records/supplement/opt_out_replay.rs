//! Replays the opt-outs that a newer backup has, and that the older backup which is being restored lacks.
//!
//! The merges since the older backup are not replayed, because restoring it is the only way to undo one. Each opt-out
//! goes to all the ids that they have joined instead.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{CrossCustomerRequest, CrossCustomerTask};
use baton_model::text_id::{CustomerId, MessageId};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::{is_opt_out, is_permission, permission_event_in};
use crate::records::key::{self, RowKind};
use crate::records::layout::decode_row;
use crate::records::{BacklogEvent, ReadRowError, backlog_event_write, cluster, merges};

/// Compares two backups. Pass all rows to [`Self::note_newer`], then to [`Self::note_older`], and then to
/// [`Self::rows_for`].
#[derive(Debug, Default)]
pub struct OptOutReplay {
    since: Timestamp,
    /// The ids that each id was merged with.
    partners: BTreeMap<CustomerId, BTreeSet<CustomerId>>,
    /// The merges that only the newer backup has, except those of visitors.
    undone: BTreeSet<[CustomerId; 2]>,
    /// The opt-outs of merged ids that both backups have. Their own customer would ignore them as duplicates, but a
    /// partner would not.
    known: BTreeSet<(CustomerId, MessageId)>,
}

impl OptOutReplay {
    /// The older backup has everything that arrived before `since`, and may have much of what came later.
    pub fn new(since: Timestamp) -> Self {
        Self { since, ..Self::default() }
    }

    /// Notes the merges in a row of the newer backup.
    pub fn note_newer(&mut self, row: &RowWrite) -> Result<(), ReadRowError> {
        for [one, other] in self.merges_in(row)? {
            self.partners.entry(one.clone()).or_default().insert(other.clone());
            self.partners.entry(other.clone()).or_default().insert(one.clone());
            if !one.is_visitor() && !other.is_visitor() {
                self.undone.insert([one, other]);
            }
        }
        Ok(())
    }

    /// Whether the newer backup has recent merges. Without them, the older one need not be read.
    pub fn has_merges(&self) -> bool {
        !self.partners.is_empty()
    }

    /// Notes the merges and the opt-out in a row of the older backup.
    pub fn note_older(&mut self, row: &RowWrite) -> Result<(), ReadRowError> {
        for pair in self.merges_in(row)? {
            self.undone.remove(&pair);
        }
        if let Some((customer, _, opt_out)) = self.opt_out_in(row)?
            && self.partners.contains_key(&customer)
        {
            self.known.insert((customer, opt_out.event.message_id));
        }
        Ok(())
    }

    /// The pairs of ids that the restore separates again.
    pub fn undone_merges(&self) -> &BTreeSet<[CustomerId; 2]> {
        &self.undone
    }

    /// Returns the rows that replay the opt-out in a row of the newer backup, if it has one.
    pub fn rows_for(&self, row: &RowWrite) -> Result<Vec<RowWrite>, ReadRowError> {
        let Some((customer, number, opt_out)) = self.opt_out_in(row)? else { return Ok(Vec::new()) };
        if self.known.contains(&(customer.clone(), opt_out.event.message_id.clone())) {
            return Ok(Vec::new());
        }
        let mut ids = BTreeSet::new();
        let mut open = vec![&customer];
        while let Some(id) = open.pop() {
            if ids.insert(id) {
                open.extend(self.partners.get(id).into_iter().flatten());
            }
        }
        Ok(ids.into_iter().map(|id| backlog_event_write(id, number, Some(&opt_out))).collect())
    }

    /// Returns the recent merges in a row, each as a sorted pair of ids.
    fn merges_in(&self, row: &RowWrite) -> Result<Vec<[CustomerId; 2]>, ReadRowError> {
        let mut requests = merges::repairs_after_restore(std::slice::from_ref(row), self.since)?;
        if let Some(value) = row.value.as_ref().filter(|_| RowKind::from_key(&row.key) == Some(RowKind::Request)) {
            let malformed = |cause| ReadRowError::row("request", &row.key, cause);
            requests.push(decode_row(cluster::VERSION, value).map_err(malformed)?);
        }
        let pair = |CrossCustomerRequest { customer, other, task }| {
            let mut pair = [customer, other];
            pair.sort();
            matches!(task, CrossCustomerTask::Merge(_) | CrossCustomerTask::Resume(_) | CrossCustomerTask::Seal(_))
                .then_some(pair)
        };
        Ok(requests.into_iter().filter_map(pair).collect())
    }

    /// Returns the recent opt-out in a row, with its customer and its number.
    fn opt_out_in(&self, row: &RowWrite) -> Result<Option<(CustomerId, u64, BacklogEvent)>, ReadRowError> {
        let is_wanted = |(_, BacklogEvent { received_at, event }): &(u64, BacklogEvent)| {
            *received_at >= self.since && is_permission(&event.name, &event.context) && is_opt_out(&event.properties)
        };
        let Some((number, opt_out)) = permission_event_in(row)?.filter(is_wanted) else { return Ok(None) };
        Ok(Some((key::customer_of(&row.key)?.0, number, opt_out)))
    }
}
