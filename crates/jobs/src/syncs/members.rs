//! Reads, from a shard's leader, the customers who belong on a sync's list.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_control::suppression::{ListHasher, RecipientAddresses, SuppressionList};
use baton_journey::sync::{KEY_BYTES_MAX, ListSync, SyncExclusion, address_kind};
use baton_model::ids::ShardId;
use baton_model::permission::{CustomerRecipient, RecipientSuppressions};
use baton_model::profile::Profile;
use baton_model::sync::ExternalList;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::suppression_list::own_record;
use baton_storage::records::{
    ReadRowError, has_customer, identity_of, is_member, is_parked, members, profile_of, segment_sizes,
};
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::{self as peer, SyncMember, SyncMembers, SyncQuery};
use sha2::{Digest, Sha256};
use tonic::Request;

use super::{SyncRunner, SyncedList, error_text};

/// The most customers of one call. With their fields, they must fit into one response.
pub(super) const PAGE_MAX: usize = 500;

impl SyncRunner {
    /// Sends a query for this revision of the sync, and applies the suppression list.
    pub(super) async fn query(&self, list: &SyncedList, query: SyncQuery) -> Result<SyncMembers, String> {
        let Some(sync) = list.rules().cloned() else { return Ok(SyncMembers::default()) };
        let with_second_key = self
            .providers
            .accounts
            .get(&sync.target.provider)
            .and_then(|known| known.account.recipe.list.as_ref())
            .is_some_and(|recipe| recipe.both_addresses);
        let query = SyncQuery {
            sync: sync.id.to_string(),
            digest: sync.digest.to_string(),
            revision: list.revision,
            with_second_key,
            ..query
        };
        let with_excluded = query.with_excluded;
        let found = self.forwarder.serve_on_shard_leader(
            ShardId(query.shard),
            Request::new(query),
            |query| self.members_here(query),
            method!(PeerServiceClient::read_sync_members),
        );
        let mut found = Box::pin(found)
            .await
            .map_err(|status| format!("cannot read the segment: {}", status.message()))?
            .into_inner();
        // Another customer with the same address may have opted out, or the opt-out was imported.
        let store = Arc::clone(&self.store);
        let screened = self.store.read(move |records, hasher| {
            for member in &mut found.members {
                let mut addresses: Vec<_> =
                    keys_of(member).iter().map(|key| addresses_of(&store, sync.target.field_of(key), key)).collect();
                addresses.extend((member.email != member.key).then(|| addresses_of(&store, "email", &member.email)));
                screen(records, hasher, &sync, member, None, &addresses)?;
            }
            Ok(if with_excluded { found } else { count_excluded(found) })
        });
        screened.await.map_err(error_text)
    }

    /// Answers a query about a shard that this node leads.
    pub async fn members_here(&self, query: SyncQuery) -> Result<SyncMembers, RpcError> {
        let sync = self.sync_of(&query)?;
        let served = self.customers.served(ShardId(query.shard))?;
        let status = served.handle.status();
        let is_building = status.adopting || status.definitions_version < self.definitions.version();
        if status.catching_up {
            return Err(ClusterError::unavailable("a shard is catching up after a restore").into());
        }
        let reader = MemberReader {
            sync: Arc::clone(&sync),
            query: query.clone(),
            default_country: self.default_country.clone(),
        };
        let (mut found, customers) = served.read(move |records| reader.read(records)).await?;
        // The effects of an edit must not get past the brake as those of the revision before.
        self.sync_of(&query)?;
        if !customers.is_empty() {
            self.store.catch_up().await.map_err(ClusterError::from)?;
            let store = Arc::clone(&self.store);
            let screened = self.store.read(move |records, hasher| {
                for (member, (id, profile)) in found.members.iter_mut().zip(&customers) {
                    // The caller applies the entries of the current addresses.
                    if profile.former_addresses.is_empty() && own_record(records, hasher.customer(id))?.is_none() {
                        continue;
                    }
                    let person = CustomerRecipient { id, profile };
                    let keys = keys_of(member);
                    let fields: BTreeSet<_> =
                        keys.iter().map(|key| sync.target.field_of(key)).chain(["email"]).collect();
                    let addresses: Vec<_> = fields
                        .into_iter()
                        .filter_map(address_kind)
                        .map(|kind| store.addresses_of(&Channel::placeholder(kind), person))
                        .collect();
                    screen(records, hasher, &sync, member, Some(person), &addresses)?;
                }
                Ok(found)
            });
            found = screened.await.map_err(ClusterError::from)?;
        }
        found.is_building = is_building;
        Ok(if query.with_excluded { found } else { count_excluded(found) })
    }

    fn sync_of(&self, query: &SyncQuery) -> Result<Arc<ListSync>, ClusterError> {
        let library = self.definitions.newest();
        let is_same = |sync: &&Arc<ListSync>| {
            sync.digest.to_string() == query.digest && [0, sync.revision(library.current())].contains(&query.revision)
        };
        library
            .current()
            .syncs
            .get(query.sync.as_str())
            .filter(is_same)
            .cloned()
            .ok_or_else(|| ClusterError::unavailable("the sync has just been changed"))
    }

    /// The queries for these customers, one for each page of a shard.
    pub(super) fn queries_for(&self, customers: impl IntoIterator<Item = CustomerId>) -> Vec<SyncQuery> {
        let topology = self.system.topology();
        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        for id in customers {
            by_shard.entry(topology.slots.shard_of(&id).0).or_default().push(id.to_string());
        }
        by_shard
            .iter()
            .flat_map(|(shard, ids)| {
                ids.chunks(PAGE_MAX).map(|page| SyncQuery {
                    shard: *shard,
                    customers: page.to_vec(),
                    ..Default::default()
                })
            })
            .collect()
    }
}

pub(super) fn keys_of(member: &SyncMember) -> Vec<String> {
    [&member.key, &member.second_key].into_iter().filter(|key| !key.is_empty()).cloned().collect()
}

/// The tag by which the holders of a key are found. For an address, it is also that of its row in the suppression list.
pub(super) fn key_tag(hasher: &ListHasher, target: &ExternalList, key: &str) -> u32 {
    hasher.address(address_kind(target.field_of(key)).unwrap_or(ChannelKind::Webhook), key).tag()
}

/// What to look up for the value of a field. Only `email` and `phone` are addresses.
pub(super) fn addresses_of(store: &SuppressionList, field: &str, value: &str) -> RecipientAddresses {
    let kind = address_kind(field);
    store.addresses(
        kind.unwrap_or(ChannelKind::Email),
        kind.and_then(|kind| store.destination(kind, value, &Fields::new())),
        None,
    )
}

/// Applies the suppression list. With `ignore_consent` it excludes no member, but still makes the removal of a former
/// one urgent.
fn screen(
    records: &dyn Records,
    hasher: &ListHasher,
    sync: &ListSync,
    member: &mut SyncMember,
    person: Option<CustomerRecipient<'_>>,
    addresses: &[RecipientAddresses],
) -> Result<(), ReadRowError> {
    let if_listed = match member.eligibility() {
        peer::Eligibility::Member if sync.purpose.is_none() => return Ok(()),
        peer::Eligibility::Withdrawn | peer::Eligibility::Erased => return Ok(()),
        peer::Eligibility::Left => peer::Eligibility::Withdrawn,
        _ => peer::Eligibility::Suppressed,
    };
    for addresses in addresses {
        member.address_tags.extend(hasher.tags(records, addresses)?);
        if !sync.may_share(person, hasher.listed(records, addresses)?) {
            member.set_eligibility(if_listed);
        }
    }
    Ok(())
}

fn count_excluded(mut found: SyncMembers) -> SyncMembers {
    for member in found.members.extract_if(.., |member| member.eligibility() != peer::Eligibility::Member) {
        *(if member.eligibility() == peer::Eligibility::Invalid {
            &mut found.invalid
        } else {
            &mut found.without_consent
        }) += 1;
    }
    found
}

struct MemberReader {
    sync: Arc<ListSync>,
    query: SyncQuery,
    default_country: Option<String>,
}

impl MemberReader {
    /// Also returns the customer of each member.
    fn read(&self, records: &dyn Records) -> Result<(SyncMembers, Vec<(CustomerId, Profile)>), ReadRowError> {
        let Self { sync, query, .. } = self;
        let mut found = SyncMembers::default();
        let mut customers: Vec<_> = query.customers.iter().filter_map(|id| CustomerId::new(id).ok()).collect();
        if query.only_size {
            found.segment_size = segment_sizes(records)?.remove(&sync.segment).unwrap_or(0);
        } else if query.customers.is_empty() {
            customers = members(records, &sync.segment, query.after.parse().ok().as_ref(), PAGE_MAX)?;
            found.next = crate::string_or_empty(customers.get(PAGE_MAX - 1));
        }
        let mut profiles = Vec::new();
        for id in customers {
            let profile = profile_of(records, &id)?;
            found.members.push(self.member(records, &id, &profile)?);
            profiles.push((id, profile));
        }
        Ok((found, profiles))
    }

    fn member(&self, records: &dyn Records, id: &CustomerId, profile: &Profile) -> Result<SyncMember, ReadRowError> {
        let Self { sync, query, default_country } = self;
        let is_page = query.customers.is_empty();
        let identity = identity_of(records, id)?;
        let mut member = SyncMember {
            customer: id.to_string(),
            email: crate::string_or_empty(profile.text_trait("email").filter(|email| email.len() <= KEY_BYTES_MAX)),
            merged_into: crate::string_or_empty(identity.seal.as_ref().map(|seal| &seal.into)),
            ..Default::default()
        };
        let is_in_segment = is_page || is_member(records, &sync.segment, id)?;
        let eligibility = match sync.member(id, profile, default_country.as_deref(), query.with_second_key) {
            _ if !is_in_segment && !has_customer(records, id)? => peer::Eligibility::Erased,

            // Consent may be out of date: a parked customer processes no events, and an unfinished merge may bring a
            // newer statement.
            _ if identity.seal.is_some() || !identity.claims.is_empty() || is_parked(records, id)? => {
                peer::Eligibility::Withdrawn
            }
            Err(SyncExclusion::NoConsent) if sync.lacks_consent_record(CustomerRecipient { id, profile }) => {
                peer::Eligibility::Left
            }
            Err(SyncExclusion::NoConsent) => peer::Eligibility::Withdrawn,
            Ok((keys, fields)) if is_in_segment => {
                let mut keys = keys.into_iter();
                member.key = keys.next().unwrap_or_default();
                member.second_key = keys.next().unwrap_or_default();
                member.filled_fields =
                    sync.field_hashes().filter(|(name, _)| fields.contains_key(*name)).map(|(_, hash)| hash).collect();
                let json = Value::Map(fields).to_string();
                member.digest = u64::from_be_bytes(*Sha256::digest(&json).first_chunk().expect("a hash has 32 bytes"));
                member.fields_json = if is_page || query.without_fields { String::new() } else { json };
                peer::Eligibility::Member
            }
            _ if !sync.may_share(Some(CustomerRecipient { id, profile }), RecipientSuppressions::default()) => {
                peer::Eligibility::Withdrawn
            }
            _ if is_in_segment => peer::Eligibility::Invalid,
            _ => peer::Eligibility::Left,
        };
        member.set_eligibility(eligibility);
        Ok(member)
    }
}
