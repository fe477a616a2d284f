//! The suppression list: the addresses and ids that must not get messages. It is a Raft group of its own, with a
//! replica on every node, so that neither a catalog upload nor a customer whose decisions fail can delay an opt-out.
//!
//! A *statement* adds or lifts an *entry* (a bounce, complaint or opt-out) in the *record* of an address. Any node
//! writes through the group's leader ([`writing`]). Every node reads its own copy right before each delivery attempt
//! ([`screening`]), and keeps confirming that the copy is current ([`freshness`]).
//!
//! A store or backup from before the list has its opt-outs elsewhere, and [`migration`] moves them.

pub mod audit;
mod broadcasts;
mod erasure;
mod events;
mod freshness;
mod group;
mod ids;
pub mod imports;
mod links;
mod lookups;
mod migration;
mod notices;
mod old_tokens;
mod opt_outs;
mod screening;
mod stating_customer;
pub(crate) mod writing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use baton_consensus::group::GroupHandle;
use baton_governance::destination;
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_model::permission::{CustomerRecipient, RecipientSuppressions};
use baton_model::profile::Profile;
use baton_model::suppression::{CanonicalAddress, DestinationAddress, SuppressionRecord, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_ports::replica::{ReplicaPort, read_rows};
use baton_rpc::peer::channels::PeerChannels;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange};
use baton_storage::records::{LinkKey, ReadRowError};
use jiff::Timestamp;
use ring::hmac;
use tokio::sync::{Mutex, mpsc, watch};

use self::broadcasts::SharedAddresses;
use self::freshness::ListFreshness;
use self::links::LinkReader;
use self::lookups::QueuedLookup;
use self::notices::QueuedNotice;
use self::writing::QueuedWrite;
use crate::system::SystemGroup;

pub use self::group::LIST_GROUP;
pub use self::links::LinkedAddresses;
pub use self::migration::statement_from_opt_out;
pub use self::notices::CustomerNotice;
pub use self::screening::ScreeningRefusal;
pub use self::stating_customer::StatingCustomer;
pub use baton_model::suppression::{BY_LINK, BY_PAGE};

/// The capacity of each queue of writes, lookups and notices. Callers wait while it is full.
const QUEUED_MAX: usize = 1_024;

/// This node's handle to the suppression list.
pub struct SuppressionList {
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    clock: Arc<dyn Clock>,
    default_country: Option<String>,
    /// The local replica, once it has started.
    group: watch::Sender<Option<GroupHandle>>,
    freshness: watch::Sender<ListFreshness>,
    /// Whether the leader last reported that it has no quorum, for `[system group, list]`.
    leader_lacks_quorum: [AtomicBool; 2],
    writes: TaskQueue<QueuedWrite>,
    notices: TaskQueue<QueuedNotice>,
    lookups: TaskQueue<QueuedLookup>,
    shared: SharedAddresses,
}

/// The replicas of the shards that this node leads.
pub type LedReplicas = BTreeMap<ShardId, Arc<dyn ReplicaPort>>;

/// The records that can apply to one recipient: those of their id and their current address, and those of former
/// addresses with the time until which the recipient had them.
pub struct RecipientAddresses {
    kind: ChannelKind,
    id: Option<CustomerId>,
    own: Option<DestinationAddress>,
    former: Vec<(DestinationAddress, Timestamp)>,
    lacks_authors: bool,
}

/// Where the list has the records of [`RecipientAddresses`].
struct RecipientKeys {
    /// The record of the id, whose links name further former addresses.
    of_id: Option<SuppressionRecord>,
    own: Vec<ListKey>,
    former: BTreeMap<ListKey, Timestamp>,
}

impl RecipientAddresses {
    /// Leaves out the numbers of other countries that have the same national digits, which are other people's.
    #[must_use]
    pub fn without_similar_numbers(mut self) -> Self {
        for destination in self.own.iter_mut().chain(self.former.iter_mut().map(|(destination, _)| destination)) {
            destination.national_digits.clear();
        }
        self
    }
}

/// A bounded queue of work for a background task.
struct TaskQueue<T> {
    sender: mpsc::Sender<T>,
    receiver: Mutex<mpsc::Receiver<T>>,
}

impl<T> Default for TaskQueue<T> {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(QUEUED_MAX);
        Self { sender, receiver: Mutex::new(receiver) }
    }
}

/// Why the list cannot be read or written now. A write may have been applied; repeating it changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the suppression list is not available: {0}")]
pub struct SuppressionError(String);

impl SuppressionError {
    fn new(cause: impl std::fmt::Display) -> Self {
        Self(format!("{cause}"))
    }
}

impl From<SuppressionError> for ClusterError {
    fn from(error: SuppressionError) -> Self {
        Self::Unavailable { reason: error.to_string() }
    }
}

/// Computes the keys of the list's rows as HMACs. Its secret is derived from the cluster's link signing key, which
/// every backup includes.
#[derive(Clone)]
pub struct ListHasher(hmac::Key);

impl ListHasher {
    /// Derives the hash key from the cluster's link key.
    pub fn new(key: &LinkKey) -> Self {
        let root = hmac::Key::new(hmac::HMAC_SHA256, &key.secret);
        Self(hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&root, b"suppression list").as_ref()))
    }

    /// Returns the key of an address. A phone number has the same key with and without its `+`.
    pub fn address(&self, kind: ChannelKind, text: &str) -> ListKey {
        let is_number = matches!(kind, ChannelKind::Sms | ChannelKind::Whatsapp);
        self.hash(&[kind.name(), if is_number { text.trim_start_matches('+') } else { text }])
    }

    /// The key of a push token.
    pub fn token(&self, token: &str) -> ListKey {
        self.address(ChannelKind::Push, token)
    }

    /// The change to the list that a statement requests.
    pub fn change(&self, statement: SuppressionStatement) -> SuppressionChange {
        let CanonicalAddress { kind, text } = &statement.address;
        let national = destination::national_digits(&statement.address).map(|digits| self.national(*kind, &digits));
        SuppressionChange::State { key: self.address(*kind, text), national, statement }
    }

    /// The records of all the forms under which an address may be listed.
    pub fn records(
        &self,
        records: &dyn Records,
        destination: &DestinationAddress,
    ) -> Result<Vec<SuppressionRecord>, ReadRowError> {
        let keys = self.keys(records, destination)?;
        let mut reader = LinkReader::new(records, destination.address.kind);
        keys.into_iter().filter_map(|key| reader.record(key, Timestamp::MAX).transpose()).collect()
    }

    /// Reads the records of a recipient's id, and of their current and former addresses.
    pub fn listed(
        &self,
        records: &dyn Records,
        addresses: &RecipientAddresses,
    ) -> Result<RecipientSuppressions, ReadRowError> {
        let RecipientKeys { of_id, own, former } = self.recipient_keys(records, addresses)?;
        let mut listed = RecipientSuppressions { of_id, lacks_authors: addresses.lacks_authors, ..Default::default() };
        let mut reader = LinkReader::new(records, addresses.kind).beside(&former);
        for key in own {
            listed.own.extend(reader.record(key, Timestamp::MAX)?);
        }
        for (key, until) in &former {
            listed.former.extend(reader.record(*key, *until)?);
        }
        Ok(listed)
    }

    /// Returns the [tags](ListKey::tag) (shortened keys) of the addresses that [`Self::listed`] reads.
    pub fn tags(&self, records: &dyn Records, addresses: &RecipientAddresses) -> Result<Vec<u32>, ReadRowError> {
        let RecipientKeys { own: mut keys, former, .. } = self.recipient_keys(records, addresses)?;
        let mut reader = LinkReader::new(records, addresses.kind).beside(&former);
        for (key, until) in keys.iter().map(|key| (key, &Timestamp::MAX)).chain(&former) {
            reader.record(*key, *until)?;
        }
        keys.extend(former.keys().copied().chain(reader.linked_keys()));
        for destination in addresses.own.iter().chain(addresses.former.iter().map(|(destination, _)| destination)) {
            keys.extend(
                destination.national_digits.iter().map(|digits| self.national(destination.address.kind, digits)),
            );
        }
        Ok(keys.into_iter().map(ListKey::tag).collect())
    }

    fn recipient_keys(
        &self,
        records: &dyn Records,
        addresses: &RecipientAddresses,
    ) -> Result<RecipientKeys, ReadRowError> {
        let of_id = addresses.id.as_ref().map_or(Ok(None), |id| rows::own_record(records, self.customer(id)))?;
        let own = addresses.own.as_ref().map_or(Ok(Vec::new()), |own| self.keys(records, own))?;
        let links = of_id.iter().flat_map(|record| &record.links).filter(|link| link.kind == addresses.kind);
        let mut given_up: Vec<_> = links.map(|link| (ListKey(link.key), link.until)).collect();
        for (destination, until) in &addresses.former {
            given_up.extend(self.keys(records, destination)?.into_iter().map(|key| (key, *until)));
        }
        let mut former = BTreeMap::new();
        for (key, until) in given_up.into_iter().filter(|(key, _)| !own.contains(key)) {
            let latest = former.entry(key).or_insert(until);
            *latest = until.max(*latest);
        }
        Ok(RecipientKeys { of_id, own, former })
    }

    fn keys(&self, records: &dyn Records, destination: &DestinationAddress) -> Result<Vec<ListKey>, ReadRowError> {
        let DestinationAddress { address: CanonicalAddress { kind, text }, other_digits, national_digits, .. } =
            destination;
        let mut keys: Vec<ListKey> =
            std::iter::once(text).chain(other_digits).map(|text| self.address(*kind, text)).collect();
        for digits in national_digits {
            keys.extend(rows::with_national_digits(records, self.national(*kind, digits))?);
        }
        keys.sort_unstable();
        keys.dedup();
        Ok(keys)
    }

    fn national(&self, kind: ChannelKind, digits: &str) -> ListKey {
        self.hash(&["national", kind.name(), digits])
    }

    fn hash(&self, parts: &[&str]) -> ListKey {
        let tag = hmac::sign(&self.0, parts.join("\0").as_bytes());
        ListKey(u128::from_be_bytes(*tag.as_ref().first_chunk().expect("SHA-256 has 32 bytes")))
    }
}

impl SuppressionList {
    /// Creates the handle. The Raft group is attached when it exists.
    pub fn new(
        system: Arc<SystemGroup>,
        peers: PeerChannels,
        clock: Arc<dyn Clock>,
        default_country: Option<String>,
    ) -> Arc<Self> {
        Arc::new(Self {
            system,
            peers,
            clock,
            default_country,
            group: watch::Sender::default(),
            freshness: watch::Sender::default(),
            leader_lacks_quorum: Default::default(),
            writes: TaskQueue::default(),
            notices: TaskQueue::default(),
            lookups: TaskQueue::default(),
            shared: SharedAddresses::default(),
        })
    }

    /// Returns the local replica, if it has started.
    pub fn group(&self) -> Option<GroupHandle> {
        self.group.borrow().clone()
    }

    /// Returns the hasher for row keys. Fails until the cluster has a link signing key.
    pub fn hasher(&self) -> Result<ListHasher, SuppressionError> {
        self.system
            .topology()
            .link_key
            .as_ref()
            .map(ListHasher::new)
            .ok_or_else(|| SuppressionError::new("the cluster has no signing key yet"))
    }

    /// Normalises an address for a customer with these traits. Returns `None` if it is not a valid address.
    pub fn destination(&self, kind: ChannelKind, address: &str, traits: &Fields) -> Option<DestinationAddress> {
        destination::from_address(kind, address, traits, self.default_country.as_deref())
    }

    /// Combines the address `own` with the id of `holder`, and with their former addresses on this type of channel.
    pub fn addresses(
        &self,
        kind: ChannelKind,
        own: Option<DestinationAddress>,
        holder: Option<CustomerRecipient<'_>>,
    ) -> RecipientAddresses {
        let former = holder.map_or_else(Vec::new, |holder| {
            destination::from_former_addresses(kind, holder.profile, self.default_country.as_deref())
        });
        RecipientAddresses {
            kind: kind.suppression_kind(),
            id: holder.map(|holder| holder.id.clone()),
            own,
            former,
            lacks_authors: !self.has_authors(),
        }
    }

    /// Returns whether the cluster's data format lists each customer's opt-outs, with their author.
    pub fn has_authors(&self) -> bool {
        self.system.format() >= DataFormat::LISTED_OPT_OUTS
    }

    /// Returns a customer's id, and their current and former addresses on a channel.
    pub fn addresses_of(&self, channel: &Channel, person: CustomerRecipient<'_>) -> RecipientAddresses {
        self.addresses(channel.kind, self.destination_of(channel, person.profile), Some(person))
    }

    /// Returns a customer's normalised address on a channel.
    pub fn destination_of(&self, channel: &Channel, profile: &Profile) -> Option<DestinationAddress> {
        destination::from_profile(channel, profile, self.default_country.as_deref())
    }

    /// Reads each recipient's records from the local copy.
    pub async fn listed(
        &self,
        recipients: Vec<RecipientAddresses>,
    ) -> Result<Vec<RecipientSuppressions>, SuppressionError> {
        if recipients.is_empty() {
            return Ok(Vec::new());
        }
        self.read(move |records, hasher| recipients.iter().map(|addresses| hasher.listed(records, addresses)).collect())
            .await
    }

    /// Reads the local copy, which may be stale. To see all acknowledged writes, [catch up](Self::catch_up) first.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records, &ListHasher) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, SuppressionError> {
        let group = self.wait_for_group().await?;
        let hasher = self.hasher()?;
        read_rows(Arc::new(group), move |records| read(records, &hasher))
            .await
            .map_err(SuppressionError::new)?
            .map_err(SuppressionError::new)
    }

    /// Reads an address's record from the local copy. The record is empty if the address is not listed.
    pub async fn record(&self, address: CanonicalAddress) -> Result<SuppressionRecord, SuppressionError> {
        let record =
            self.read(move |records, hasher| rows::record(records, hasher.address(address.kind, &address.text)));
        Ok(record.await?.unwrap_or_default())
    }
}

/// Generates a random id, for a statement that is never redelivered and so needs no deduplication.
pub fn new_statement_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
