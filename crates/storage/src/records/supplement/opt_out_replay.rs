//! Replays the opt-outs that a newer backup has, and that the older backup which is being restored lacks.
//!
//! The merges since the older backup are not replayed, because restoring it is the only way to undo one. Each opt-out
//! goes to all the ids that they have joined instead. So does each newer entry of the suppression list that has reached
//! an id only through such a merge.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{CrossCustomerRequest, CrossCustomerTask, opt_out_event};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::permission::Preference;
use baton_model::profile::{Consent, StatedFact, Subscription};
use baton_model::suppression::{
    CanonicalAddress, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, MessageId};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::{is_opt_out, is_permission, permission_event_in};
use crate::records::addresses::address_in_row;
use crate::records::key::{self, RowKind};
use crate::records::layout::decode_row;
use crate::records::{BacklogEvent, ReadRowError, backlog_event_write, cluster, merges, suppression_list};

/// Compares two backups. Pass the rows of their shards to [`Self::note_newer`] and [`Self::note_older`], those of the
/// newer one again to [`Self::note_address`], and the older one's list to [`Self::note_older_entries`], in this order.
/// [`Self::rows_for`] then takes any row of the newer one.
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
    /// The merged ids that have or had each address in either backup.
    holders: BTreeMap<LookupAddress, BTreeSet<CustomerId>>,
    /// The addresses that each merged id has or had in the older backup, and whether each is current.
    restored: BTreeMap<CustomerId, BTreeMap<LookupAddress, bool>>,
    /// The times of the entries that the older backup has for those addresses.
    listed: BTreeSet<(LookupAddress, Timestamp)>,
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
        if let Some((address, customer, is_current)) = self.note_address(row) {
            self.restored.entry(customer).or_default().insert(address, is_current);
        }
        Ok(())
    }

    /// Notes and returns the address in a row, if it is that of a merged id.
    pub fn note_address(&mut self, row: &RowWrite) -> Option<(LookupAddress, CustomerId, bool)> {
        let (address, customer, is_current) =
            address_in_row(row).filter(|(_, id, _)| self.partners.contains_key(id))?;
        self.holders.entry(address.clone()).or_default().insert(customer.clone());
        Some((address, customer, is_current))
    }

    /// Notes the entries in a row of the older backup's suppression list.
    pub fn note_older_entries(&mut self, row: &RowWrite) -> Result<(), ReadRowError> {
        if let Some(record) = suppression_list::record_in(row)?
            && let Some(address) = lookup_address(&record).filter(|address| self.holders.contains_key(address))
        {
            self.listed.extend(record.entries.iter().map(|entry| (address.clone(), entry.at)));
        }
        Ok(())
    }

    /// The pairs of ids that the restore separates again.
    pub fn undone_merges(&self) -> &BTreeSet<[CustomerId; 2]> {
        &self.undone
    }

    /// Returns the rows that replay the opt-out in a row of the newer backup, if it has one.
    pub fn rows_for(&self, row: &RowWrite) -> Result<Vec<RowWrite>, ReadRowError> {
        if let Some(record) = suppression_list::record_in(row)? {
            return Ok(self.rows_for_entries(&record).unwrap_or_default());
        }
        let Some((customer, number, opt_out)) = self.opt_out_in(row)? else { return Ok(Vec::new()) };
        if self.known.contains(&(customer.clone(), opt_out.event.message_id.clone())) {
            return Ok(Vec::new());
        }
        Ok(self
            .joined_with([&customer])
            .into_iter()
            .map(|id| backlog_event_write(id, number, Some(&opt_out)))
            .collect())
    }

    /// Returns the rows that give the entries of an address to the merged ids which are restored with another address.
    fn rows_for_entries(&self, record: &SuppressionRecord) -> Option<Vec<RowWrite>> {
        let address = lookup_address(record)?;
        let holders = self.holders.get(&address)?;
        let channel = record.address.as_ref()?.kind;
        // An id that stays merged keeps the other's addresses as former ones.
        let is_undone =
            |id: &CustomerId, other: &CustomerId| self.undone.contains(&[id.min(other).clone(), id.max(other).clone()]);
        let is_separated = |id: &&CustomerId| {
            if !self.partners.get(*id).into_iter().flatten().any(|other| is_undone(id, other)) {
                return false;
            }
            let Some(own) = self.restored.get(*id).filter(|own| !own.contains_key(&address)) else { return false };
            own.iter().any(|(other, is_current)| *is_current && other.kind() == address.kind())
        };
        let personal = record.entries.iter().filter(|entry| entry.is_active && entry.cause != SuppressionCause::Bounce);
        let newer = personal.filter(|entry| !self.listed.contains(&(address.clone(), entry.at)));
        let events = newer.map(|SuppressionEntry { scope, at, .. }| {
            let opt_out = match scope {
                SuppressionScope::Purpose(purpose) => Preference::Consent(purpose.clone(), Consent::Denied),
                SuppressionScope::Topic(topic) => Preference::Subscription(topic.clone(), Subscription::Unsubscribed),
                _ => Preference::Subscription(channel.all_topics(), Subscription::Unsubscribed),
            };
            let event = opt_out_event(&StatedFact::new(opt_out, *at, format!("an undone merge, {at}")));
            BacklogEvent { received_at: self.since.max(*at), event }
        });
        let events: Vec<_> = events.collect();
        let ids = self.joined_with(holders).into_iter().filter(is_separated);
        let rows =
            ids.flat_map(|id| (0..).zip(&events).map(|(number, event)| backlog_event_write(id, number, Some(event))));
        Some(rows.collect())
    }

    /// Returns these ids, and all that recent merges have joined with them.
    fn joined_with<'a>(&'a self, ids: impl IntoIterator<Item = &'a CustomerId>) -> BTreeSet<&'a CustomerId> {
        let mut joined = BTreeSet::new();
        let mut open = Vec::from_iter(ids);
        while let Some(id) = open.pop() {
            if joined.insert(id) {
                open.extend(self.partners.get(id).into_iter().flatten());
            }
        }
        joined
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

/// Returns the address of a record in the form of the shards' index, if it is readable and indexed.
fn lookup_address(record: &SuppressionRecord) -> Option<LookupAddress> {
    let CanonicalAddress { kind, text } = record.address.as_ref()?;
    match kind {
        ChannelKind::Email => LookupAddress::new(AddressKind::Email, text),
        ChannelKind::Sms | ChannelKind::Whatsapp => LookupAddress::new(AddressKind::Phone, text),
        _ => None,
    }
}
