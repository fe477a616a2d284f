//! What an erasure needs from the suppression list: the records to conceal, and the opt-outs that must apply if the
//! person returns, under their own id or another.

use baton_control::suppression::{LinkedAddresses, StatingCustomer};
use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::{HashedAddress, RetainedOptOut, Tombstone};
use baton_model::identity::IdentityStatus;
use baton_model::permission::CustomerRecipient;
use baton_model::profile::Profile;
use baton_model::suppression::{
    CanonicalAddress, DestinationAddress, SUPPRESSIBLE_KINDS, SuppressionCause, SuppressionEntry, SuppressionScope,
};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_storage::records::suppression_list::{ListKey, record};
use jiff::Timestamp;

use super::inventory::ErasureInventory;
use crate::customers::CustomerService;
use crate::customers::copied_opt_outs::refused_scopes;
use crate::customers::subscribers::{Holder, other_holders};

impl CustomerService {
    /// Lists the opt-outs that have not reached the customer's addresses yet. An id that stands in for an address is
    /// listed too, and must be concealed like one.
    pub(super) async fn list_last_opt_outs(
        &self,
        id: &CustomerId,
        found: &mut ErasureInventory,
    ) -> Result<(), ClusterError> {
        if let Some(name) = StatingCustomer::address_in_id(id) {
            found.add_other(&self.address_channels(), name, id.as_str());
        }
        if found.profile.opt_outs().next().is_none() {
            return Ok(());
        }
        Ok(self.list.list_concealed_opt_outs(StatingCustomer::new(id.clone(), &found.profile)).await?)
    }

    /// Links the stored messages to their addresses.
    pub(super) async fn link_messages(&self, found: &ErasureInventory) -> Result<(), ClusterError> {
        let country = found.profile.trusted().traits;
        let links = found.messages.iter().filter_map(|(send, (kind, written))| {
            Some((*send, self.list.destination(*kind, written, &country)?.address))
        });
        Ok(self.list.link_messages(links.collect()).await?)
    }

    /// The keys of the customer's current addresses, and of all their others that are listed.
    pub(super) async fn hashed_addresses(&self, found: &ErasureInventory) -> Result<Vec<HashedAddress>, ClusterError> {
        let country = found.profile.trusted().traits;
        let destination = |address @ (kind, written): &(ChannelKind, String)| {
            let is_current = found.current.values().any(|current| current == address);
            Some((self.list.destination(*kind, written, &country)?, is_current))
        };
        let mut destinations: Vec<(DestinationAddress, bool)> =
            found.addresses.iter().filter_map(destination).collect();
        for kind in SUPPRESSIBLE_KINDS {
            let former = destination::from_former_addresses(
                kind,
                &found.profile,
                self.customers.settings().default_country.as_deref(),
            );
            destinations.extend(former.into_iter().map(|(destination, _)| (destination, false)));
        }
        self.list.catch_up().await?;
        let hashed = self.list.read(move |records, hasher| {
            let each = destinations.iter().map(|(one, is_current)| hasher.hashed_addresses(records, one, *is_current));
            each.collect::<Result<Vec<_>, _>>()
        });
        let mut hashed = hashed.await?.concat();
        hashed.sort_by_key(|address| (address.key, !address.is_current));
        hashed.dedup_by_key(|address| address.key);
        Ok(hashed)
    }

    /// Lets the entries of the customer's addresses follow their id and the current addresses that have
    /// [`Self::unlisted_opt_outs`]. `added` has the entries that the erasure has added. Returns whether there are any
    /// entries.
    pub(super) async fn link_addresses(
        &self,
        id: &CustomerId,
        profile: &Profile,
        unlisted: &[(u128, RetainedOptOut)],
        added: &Tombstone,
    ) -> Result<bool, ClusterError> {
        let heirs = unlisted.iter().map(|(key, _)| *key).collect();
        let suppressed = added.addresses.iter().filter(|it| !it.opt_outs.is_empty()).map(|it| it.key).collect();
        let linked = LinkedAddresses { heirs, suppressed };
        let channels = self.address_channels();
        // The id of a sign-up returns only with the same address.
        Ok(!id.is_sign_up() && self.list.link_addresses(id.clone(), profile.clone(), &channels, linked).await?)
    }

    /// A shop may remove an address when it closes the account, and request the erasure afterwards. The last address
    /// then still counts as the customer's, unless another customer has it now.
    pub(super) async fn restore_removed_addresses(&self, found: &mut ErasureInventory) -> Result<(), ClusterError> {
        let country = self.customers.settings().default_country.clone();
        for (kind, name) in [(ChannelKind::Email, "email"), (ChannelKind::Sms, "phone")] {
            let former = destination::from_former_addresses(kind, &found.profile, country.as_deref());
            let last = former.into_iter().max_by_key(|(_, until)| *until);
            let is_removed = found.current.values().all(|(current, _)| *current != kind);
            let Some((DestinationAddress { address, .. }, _)) = last.filter(|_| is_removed) else { continue };
            let lookup = Vec::from_iter(to_lookup_address(&address));
            let holders = Box::pin(self.find_all(lookup)).await.map_err(ClusterError::unavailable)?;
            if holders.iter().all(|holders| holders.identified().next().is_none()) {
                found.add_current(&self.address_channels(), name, &address.text);
            }
        }
        Ok(())
    }

    /// Returns the opt-outs that only a former address has, each with the key of a current address. There, they also
    /// apply if a file or a shop names the person by another id. They get the time of the erasure, so that no earlier
    /// opt-in reverses them. An address is left out if another customer who has it has opted in.
    pub(super) async fn unlisted_opt_outs(
        &self,
        id: &CustomerId,
        profile: &Profile,
        addresses: &[HashedAddress],
        at: Timestamp,
    ) -> Result<Vec<(u128, RetainedOptOut)>, RpcError> {
        let owns_addresses = !id.is_visitor() && profile.identity != IdentityStatus::Unverified;
        if !owns_addresses {
            return Ok(Vec::new());
        }
        let hasher = self.list.hasher().map_err(ClusterError::from)?;
        let mut unlisted = Vec::new();
        for channel in [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp].map(Channel::placeholder) {
            let Some(own) = self.list.destination_of(&channel, &profile.trusted()) else { continue };
            let key = hasher.address(channel.kind, &own.address.text).0;
            let Some(address) = addresses.iter().find(|address| address.key == key) else { continue };
            let mut scopes = if self.list.has_authors() { Vec::new() } else { refused_scopes(profile) };
            for scope in self.inherited_scopes(CustomerRecipient { id, profile }, &channel).await? {
                if !scopes.contains(&scope) {
                    scopes.push(scope);
                }
            }
            let cause = SuppressionCause::Unsubscribe;
            scopes.retain(|scope| !address.opt_outs.iter().any(|it| it.cause == cause && it.scope == *scope));
            if !scopes.is_empty() && !self.has_other_opt_in(id, &own.address).await? {
                unlisted.extend(scopes.into_iter().map(|scope| (key, RetainedOptOut { cause, scope, at })));
            }
        }
        Ok(unlisted)
    }

    /// Returns the scopes of the opt-outs that have followed the person from their former addresses.
    async fn inherited_scopes(
        &self,
        person: CustomerRecipient<'_>,
        channel: &Channel,
    ) -> Result<Vec<SuppressionScope>, ClusterError> {
        let listed = self.list.listed(vec![self.list.addresses_of(channel, person)]).await?.remove(0);
        let entries = listed.former.iter().flat_map(|record| record.entries_following(person, channel.kind));
        let scope = |entry: &SuppressionEntry| {
            if entry.scope.is_general() { SuppressionScope::Marketing } else { entry.scope.clone() }
        };
        Ok(entries.map(scope).collect())
    }

    /// Whether another customer with this address has a subscription or a consent.
    async fn has_other_opt_in(&self, id: &CustomerId, address: &CanonicalAddress) -> Result<bool, RpcError> {
        let lookup = Vec::from_iter(to_lookup_address(address));
        let holders = Box::pin(self.find_all(lookup)).await.map_err(ClusterError::unavailable)?;
        Ok(Box::pin(self.describe(other_holders(id, &holders))).await?.iter().any(Holder::has_opted_in))
    }

    /// The keys of the listed addresses that another customer has too. Exports of the list must keep that customer's
    /// opt-outs.
    pub(super) async fn shared_addresses(
        &self,
        customer: &CustomerId,
        tombstone: &Tombstone,
    ) -> Result<Vec<u128>, ClusterError> {
        let keys: Vec<u128> = tombstone.addresses.iter().map(|address| address.key).collect();
        let readable = self.list.read(move |records, _| {
            let mut readable = Vec::new();
            for key in keys {
                let address = record(records, ListKey(key))?.and_then(|record| to_lookup_address(&record.address?));
                readable.extend(address.map(|address| (key, address)));
            }
            Ok(readable)
        });
        let (keys, addresses): (Vec<u128>, Vec<LookupAddress>) = readable.await?.into_iter().unzip();

        let holders = Box::pin(self.find_all(addresses)).await.map_err(ClusterError::unavailable)?;
        let shared =
            keys.into_iter().zip(holders).filter(|(_, holders)| holders.0.iter().any(|holder| holder != customer));
        Ok(shared.map(|(key, _)| key).collect())
    }
}

/// Converts an address to the form in the customer index. Chat ids are not indexed.
fn to_lookup_address(address: &CanonicalAddress) -> Option<LookupAddress> {
    match address.kind {
        ChannelKind::Email => LookupAddress::new(AddressKind::Email, &address.text),
        ChannelKind::Sms | ChannelKind::Whatsapp => LookupAddress::new(AddressKind::Phone, &address.text),
        _ => None,
    }
}
