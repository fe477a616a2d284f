//! Reads and writes the [links](AddressLink) by which the entries of an erased person's addresses follow their ids and
//! their last addresses.

use std::collections::BTreeMap;

use baton_model::erasure::{ErasureId, ExportedTombstone, HashedAddress, RetainedOptOut, Tombstone};
use baton_model::permission::CustomerRecipient;
use baton_model::profile::Profile;
use baton_model::suppression::{
    AddressLink, SUPPRESSIBLE_KINDS, SuppressionCause, SuppressionEntry, SuppressionRecord,
};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add, to_millis};
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange};
use jiff::Timestamp;

use super::{ListHasher, RecipientKeys, SuppressionError, SuppressionList};

/// The most linked records that are read for one recipient, because each costs a lookup per message. Any further one
/// counts as [unknown](SuppressionRecord::unknown).
const LINKED_MAX: usize = 256;

/// The keys of those current addresses of an erased customer that need more than a link from the id.
pub struct LinkedAddresses {
    /// Those that inherit the opt-outs of the former addresses.
    pub heirs: Vec<u128>,
    /// Those that the erasure has suppressed. If it is a repeated one, there is no profile that has them.
    pub suppressed: Vec<u128>,
}

/// Reads records of addresses, with the opt-outs of the addresses that they link to, directly or not.
pub(super) struct LinkReader<'r> {
    records: &'r dyn Records,
    kind: ChannelKind,
    /// The recipient's former addresses, with the time until which they had each.
    former: Option<&'r BTreeMap<ListKey, Timestamp>>,
    /// The linked records, by key and instant. One is empty while it is being read, which ends a cycle.
    linked: BTreeMap<(ListKey, Timestamp), SuppressionRecord>,
}

impl<'r> LinkReader<'r> {
    pub(super) fn new(records: &'r dyn Records, kind: ChannelKind) -> Self {
        Self { records, kind, former: None, linked: BTreeMap::new() }
    }

    /// Skips the links that a person's own former addresses cover. Those apply as such, so that the person's own opt-in
    /// reverses their entries.
    pub(super) fn beside(self, former: &'r BTreeMap<ListKey, Timestamp>) -> Self {
        Self { former: Some(former), ..self }
    }

    /// Reads the record of an address [as of](SuppressionRecord::as_of) an instant.
    pub(super) fn record(&mut self, key: ListKey, until: Timestamp) -> Result<Option<SuppressionRecord>, ReadRowError> {
        if key.0 == AddressLink::UNKNOWN {
            return Ok(Some(SuppressionRecord::unknown(until)));
        }
        let Some(mut record) = rows::record(self.records, key)? else { return Ok(None) };
        for link in record.links_as_of(self.kind, until) {
            if self.former.and_then(|former| former.get(&ListKey(link.key))) < Some(&link.until) {
                self.follow(link, &mut record)?;
            }
        }
        Ok(Some(if until == Timestamp::MAX { record } else { record.as_of(until) }))
    }

    /// Returns the keys of the records that links have led to.
    pub(super) fn linked_keys(self) -> impl Iterator<Item = ListKey> {
        self.linked.into_keys().map(|(key, _)| key)
    }

    fn follow(&mut self, link: AddressLink, heir: &mut SuppressionRecord) -> Result<(), ReadRowError> {
        let target = (ListKey(link.key), link.until);
        if !self.linked.contains_key(&target) && self.linked.len() < LINKED_MAX {
            self.linked.insert(target, SuppressionRecord::default());
            let linked = self.record(ListKey(link.key), link.until)?;
            self.linked.insert(target, linked.unwrap_or_default());
        }
        match self.linked.get(&target) {
            Some(linked) => heir.inherit(link, linked),
            None => heir.inherit(link, &SuppressionRecord::unknown(link.until)),
        }
        Ok(())
    }
}

impl ListHasher {
    /// Adds to a tombstone what [`SuppressionList::restore_links`] needs.
    pub fn with_links(records: &dyn Records, mut tombstone: Tombstone) -> Result<ExportedTombstone, ReadRowError> {
        let id_links = rows::own_record(records, ListKey(tombstone.id.hash))?.map_or_default(|record| record.links);
        let mut address_links = BTreeMap::new();
        let opt_out = |SuppressionEntry { cause, scope, at, .. }| RetainedOptOut { cause, scope, at };
        for address in &mut tombstone.addresses {
            let record = rows::record(records, ListKey(address.key))?.unwrap_or_default();
            // An opt-out that arrives after the erasure is listed at the last addresses, without a link.
            if address.is_current {
                let listed = record.personal_entries().cloned().map(opt_out);
                let later: Vec<_> = listed.filter(|it| !address.opt_outs.contains(it)).collect();
                address.opt_outs.extend(later);
            }
            address_links.extend((!record.links.is_empty()).then_some((address.key, record.links)));
        }
        let mut linked = Vec::new();
        for &AddressLink { key, until, .. } in &id_links {
            let record = rows::record(records, ListKey(key))?.unwrap_or_default().as_of(until);
            let opt_outs = record.personal_entries().cloned().map(opt_out).collect();
            let national = tombstone.addresses.iter().find(|it| it.key == key).and_then(|it| it.national);
            let address = HashedAddress { key, national, is_current: false, opt_outs };
            linked.extend((!linked.contains(&address)).then_some(address));
        }
        Ok(ExportedTombstone { tombstone, id_links, address_links, linked })
    }
}

impl SuppressionList {
    /// Links the id of a customer who is being erased to those of their addresses that have opt-outs, and returns
    /// whether there are any.
    pub async fn link_addresses(
        &self,
        id: CustomerId,
        profile: Profile,
        channels: &[Channel],
        LinkedAddresses { heirs, suppressed }: LinkedAddresses,
    ) -> Result<bool, SuppressionError> {
        let person = CustomerRecipient { id: &id, profile: &profile };
        let all: Vec<_> = channels.iter().map(|channel| self.addresses_of(channel, person)).collect();
        let now = to_millis(self.clock.now());
        self.catch_up().await?;
        let changes = self.read(move |records, hasher| {
            let person = CustomerRecipient { id: &id, profile: &profile };
            let mut changes = Vec::new();
            let mut of_id = Vec::new();
            for addresses in all {
                let kind = addresses.kind;
                let RecipientKeys { of_id: earlier, own, former } = hasher.recipient_keys(records, &addresses)?;
                let earlier = earlier.map_or_default(|record| record.links);
                let mut reader = LinkReader::new(records, kind);
                let mut links = Vec::new();
                for (key, until) in own.iter().map(|key| (*key, Timestamp::MAX)).chain(former) {
                    let until = if suppressed.contains(&key.0) { Timestamp::MAX } else { until };
                    let Some(record) = reader.record(key, until)? else { continue };
                    let newest = record.statements.iter().map(|statement| statement.at).max();
                    // An earlier link must also cover what the person has reversed since their return.
                    let is_needed = earlier.iter().any(|link| link.key == key.0)
                        || record.entries_following(person, kind).next().is_some();
                    let link = |newest| AddressLink { kind, key: key.0, until: until.min(newest), linked_at: None };
                    links.extend(newest.filter(|_| is_needed).map(link));
                }
                of_id.extend(&links);
                links.retain(|link| !own.contains(&ListKey(link.key)));
                let heirs = own.iter().filter(|key| heirs.contains(&key.0));
                changes.extend(heirs.filter_map(|key| inheritance(*key, &links, now)));
            }
            for key in suppressed {
                // A tombstone does not say of which type an address is, so its entry follows on all of them.
                if of_id.iter().all(|link: &AddressLink| link.key != key) {
                    of_id.extend(SUPPRESSIBLE_KINDS.map(|kind| AddressLink { kind, key, until: now, linked_at: None }));
                }
            }
            changes.extend(id_links(hasher.erasure_id(&id), of_id));
            Ok(changes)
        });
        Ok(!self.write(changes.await?).await?.is_empty())
    }

    /// Links an id, and the `last` addresses of its erased customer, to the addresses at which the person has just
    /// opted out through one of their old messages.
    pub async fn link_reported(
        &self,
        id: ErasureId,
        last: &[u128],
        addresses: Vec<(ChannelKind, ListKey)>,
    ) -> Result<(), SuppressionError> {
        let now = to_millis(self.clock.now());
        // Another node's clock has dated the entry.
        let until = saturating_add(now, CLOCK_SKEW_MAX);
        let link = |(kind, ListKey(key))| AddressLink { kind, key, until, linked_at: None };
        let links: Vec<_> = addresses.into_iter().map(link).collect();
        let former: Vec<_> = links.iter().copied().filter(|link| !last.contains(&link.key)).collect();
        let changes = last.iter().filter_map(|key| inheritance(ListKey(*key), &former, now));
        self.write(changes.chain(id_links(id, links)).collect()).await.map(drop)
    }

    /// Links an id that is allowed again to those of its last addresses at which another id has opted out since the
    /// erasure. That may have been another id of the same person, which nothing shows after an erasure.
    pub async fn link_later_opt_outs(&self, tombstone: Tombstone) -> Result<(), SuppressionError> {
        if !self.has_authors() {
            return Ok(());
        }
        self.catch_up().await?;
        let change = self.read(move |records, _| {
            let mut links = Vec::new();
            for HashedAddress { key, national, .. } in tombstone.last_addresses() {
                let record = rows::record(records, ListKey(key))?.unwrap_or_default();
                let opt_outs = record.personal_entries().filter(|entry| entry.cause == SuppressionCause::Unsubscribe);
                let newest = opt_outs.map(|entry| entry.at).max();
                let Some(until) = newest.filter(|at| tombstone.erased_at <= *at) else { continue };
                let kinds: &[_] =
                    if national.is_some() { &[ChannelKind::Sms, ChannelKind::Whatsapp] } else { &[ChannelKind::Email] };
                links.extend(kinds.iter().map(|&kind| AddressLink { kind, key, until, linked_at: None }));
            }
            Ok(id_links(tombstone.id, links))
        });
        self.write(Vec::from_iter(change.await?)).await.map(drop)
    }

    /// Gives the links of one of a person's ids to another. It reads the local copy, so [catch up](Self::catch_up)
    /// first if they may be new.
    pub async fn share_links(&self, from: ErasureId, to: &CustomerId) -> Result<(), SuppressionError> {
        let record = self.read(move |records, _| rows::own_record(records, ListKey(from.hash))).await?;
        let change = id_links(self.hasher()?.erasure_id(to), record.map_or_default(|record| record.links));
        self.write(Vec::from_iter(change)).await.map(drop)
    }

    /// Adds the links of exported erasures, and those entries of the linked addresses that the list lacks.
    pub async fn restore_links(&self, all: Vec<ExportedTombstone>) -> Result<(), SuppressionError> {
        let mut changes = Vec::new();
        let mut with_entries = Vec::new();
        for ExportedTombstone { tombstone, id_links: links, address_links, mut linked } in all {
            // The backup may have this erasure already, but not the opt-outs that came after it.
            let last = tombstone.addresses.iter().filter(|it| it.is_current && !it.opt_outs.is_empty());
            linked.extend(last.map(|it| HashedAddress { is_current: false, ..it.clone() }));
            changes.extend(id_links(tombstone.id, links));
            changes
                .extend(address_links.into_iter().map(|(key, links)| rows::address_links_change(ListKey(key), links)));
            if !linked.is_empty() {
                with_entries.push(Tombstone { addresses: linked, tokens: Vec::new(), ..tombstone });
            }
        }
        self.write(changes).await?;
        // Another customer may have one of these addresses by now, so they stay readable.
        let keys = with_entries.iter().flat_map(|tombstone| &tombstone.addresses).map(|address| address.key).collect();
        self.erase(with_entries, keys).await
    }
}

/// Returns the change that adds links to the record of an id, if there are any. Repeating it changes nothing.
fn id_links(id: ErasureId, links: Vec<AddressLink>) -> Option<SuppressionChange> {
    (!links.is_empty()).then(|| rows::id_links_change(ListKey(id.hash), links))
}

/// Returns the change that gives an address these links of an id, if there are any.
fn inheritance(heir: ListKey, links: &[AddressLink], at: Timestamp) -> Option<SuppressionChange> {
    let dated = links.iter().map(|link| AddressLink { linked_at: Some(at), ..*link });
    (!links.is_empty()).then(|| rows::address_links_change(heir, dated.collect()))
}

#[cfg(test)]
mod tests;
