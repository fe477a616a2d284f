//! Reads and writes the [links](AddressLink) by which the entries of an erased person's addresses follow their ids and
//! their last addresses.

use std::collections::BTreeSet;

use baton_model::erasure::{ErasureId, HashedAddress, RetainedOptOut, Tombstone};
use baton_model::permission::CustomerRecipient;
use baton_model::profile::Profile;
use baton_model::suppression::{AddressLink, SuppressionEntry, SuppressionRecord};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add, to_millis};
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::suppression_list::{self as rows, ListKey};
use jiff::Timestamp;

use super::{ListHasher, RecipientKeys, SuppressionError, SuppressionList};

/// The most records that complete one. Each further level takes another erasure.
const LINKED_MAX: usize = 512;

/// Reads the record of an address, with the opt-outs of the addresses that it links to, directly or not. It leaves out
/// those in `seen`.
pub(super) fn completed_record(
    records: &dyn Records,
    key: ListKey,
    seen: &mut BTreeSet<ListKey>,
) -> Result<Option<SuppressionRecord>, ReadRowError> {
    let Some(mut record) = rows::record(records, key)? else { return Ok(None) };
    for link in record.links.clone() {
        if seen.len() < LINKED_MAX && seen.insert(ListKey(link.key)) {
            record.inherit(link, completed_record(records, ListKey(link.key), seen)?.unwrap_or_default());
        }
    }
    Ok(Some(record))
}

impl ListHasher {
    /// Returns the links of an erased id, and its tombstone with the present entries of the linked addresses. A restore
    /// passes both to [`SuppressionList::restore_links`].
    pub fn with_links(
        records: &dyn Records,
        mut tombstone: Tombstone,
    ) -> Result<(Tombstone, Vec<AddressLink>), ReadRowError> {
        let links = rows::own_record(records, ListKey(tombstone.id.hash))?.map_or_default(|record| record.links);
        for &AddressLink { key, until, .. } in &links {
            let record = rows::record(records, ListKey(key))?.unwrap_or_default().as_of(until);
            let known = tombstone.addresses.extract_if(.., |address| address.key == key).next();
            let mut address =
                known.unwrap_or(HashedAddress { key, national: None, is_current: false, opt_outs: Vec::new() });
            for SuppressionEntry { cause, scope, at, .. } in record.personal_entries().cloned() {
                let opt_out = RetainedOptOut { cause, scope, at };
                address.opt_outs.extend((!address.opt_outs.contains(&opt_out)).then_some(opt_out));
            }
            tombstone.addresses.push(address);
        }
        Ok((tombstone, links))
    }
}

impl SuppressionList {
    /// Links the id of a customer who is being erased to those of their addresses that have opt-outs, and returns
    /// whether there are any. The current addresses with the keys in `heirs` are linked to the former ones too.
    pub async fn link_addresses(
        &self,
        id: CustomerId,
        profile: Profile,
        channels: &[Channel],
        heirs: Vec<u128>,
    ) -> Result<bool, SuppressionError> {
        let person = CustomerRecipient { id: &id, profile: &profile };
        let all: Vec<_> = channels.iter().map(|channel| self.addresses_of(channel, person)).collect();
        let linked_at = to_millis(self.clock.now());
        self.catch_up().await?;
        let changes = self.read(move |records, hasher| {
            let person = CustomerRecipient { id: &id, profile: &profile };
            let mut changes = Vec::new();
            for addresses in all {
                let kind = addresses.kind;
                let RecipientKeys { of_id, own, former } = hasher.recipient_keys(records, &addresses)?;
                let earlier = of_id.map_or_default(|record| record.links);
                let mut links = Vec::new();
                for (key, until) in own.iter().map(|key| (*key, Timestamp::MAX)).chain(former) {
                    let Some(record) = completed_record(records, key, &mut BTreeSet::new())? else { continue };
                    let newest = record.statements.iter().map(|statement| statement.at).max();
                    // An earlier link must also cover what the person has reversed since their return.
                    let is_needed = earlier.iter().any(|link| link.key == key.0)
                        || record.as_of(until).entries_following(person, kind).next().is_some();
                    let link = |newest| AddressLink { kind, key: key.0, until: until.min(newest), linked_at };
                    links.extend(newest.filter(|_| is_needed).map(link));
                }
                if links.is_empty() {
                    continue;
                }
                changes.push(rows::id_links_change(hasher.customer(&id), links.clone()));
                links.retain(|link| !own.contains(&ListKey(link.key)));
                let heirs = own.iter().filter(|key| heirs.contains(&key.0));
                changes.extend(heirs.map(|key| rows::address_links_change(*key, links.clone())));
            }
            Ok(changes)
        });
        Ok(!self.write(changes.await?).await?.is_empty())
    }

    /// Links an erased id to the addresses at which its holder has just opted out, through one of their old messages.
    pub async fn link_reported(
        &self,
        id: ErasureId,
        addresses: Vec<(ChannelKind, ListKey)>,
    ) -> Result<(), SuppressionError> {
        let linked_at = to_millis(self.clock.now());
        // Another node's clock has dated the entry.
        let until = saturating_add(linked_at, CLOCK_SKEW_MAX);
        let link = |(kind, ListKey(key))| AddressLink { kind, key, until, linked_at };
        self.add_links([(id, addresses.into_iter().map(link).collect())]).await
    }

    /// Gives the links of one of a person's ids to another. It reads the local copy, so [catch up](Self::catch_up)
    /// first if they may be new.
    pub async fn share_links(&self, from: ErasureId, to: &CustomerId) -> Result<(), SuppressionError> {
        let record = self.read(move |records, _| rows::own_record(records, ListKey(from.hash))).await?;
        self.add_links([(self.hasher()?.erasure_id(to), record.map_or_default(|record| record.links))]).await
    }

    /// Adds the links of exported erasures, and those entries of the linked addresses that the list lacks.
    pub async fn restore_links(&self, mut all: Vec<(Tombstone, Vec<AddressLink>)>) -> Result<(), SuppressionError> {
        all.retain(|(_, links)| !links.is_empty());
        self.add_links(all.iter().map(|(tombstone, links)| (tombstone.id, links.clone()))).await?;
        let keys: Vec<_> = all.iter().flat_map(|(_, links)| links).map(|link| link.key).collect();
        let only_entries = |(mut tombstone, links): (Tombstone, Vec<AddressLink>)| {
            tombstone.tokens.clear();
            tombstone.addresses.retain(|address| links.iter().any(|link| link.key == address.key));
            tombstone.addresses.iter_mut().for_each(|address| address.is_current = false);
            tombstone
        };
        self.erase(all.into_iter().map(only_entries).collect(), keys).await
    }

    /// Adds links to the records of ids. Repeating it changes nothing.
    async fn add_links(
        &self,
        all: impl IntoIterator<Item = (ErasureId, Vec<AddressLink>)>,
    ) -> Result<(), SuppressionError> {
        let with_links = all.into_iter().filter(|(_, links)| !links.is_empty());
        let changes = with_links.map(|(id, links)| rows::id_links_change(ListKey(id.hash), links)).collect();
        self.write(changes).await.map(drop)
    }
}
