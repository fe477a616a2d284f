//! The suppression list: a Raft group of its own, with a replica on every node, so that neither catalog uploads nor a parked customer can
//! delay an opt-out.
//!
//! Any node writes through the group's leader ([`writing`]). Every node reads its own copy right before each attempt ([`screening`]), and
//! keeps confirming that the copy is current ([`freshness`]). Below format 8 there is no group, and the system group holds the numbers that
//! replied STOP ([`migration`]).

pub mod audit;
mod erasure;
mod events;
mod freshness;
mod group;
pub mod imports;
mod lookups;
mod migration;
mod notices;
mod old_tokens;
mod screening;
pub(crate) mod writing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use baton_consensus::group::GroupHandle;
use baton_governance::destination;
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_model::permission::RecipientSuppressions;
use baton_model::profile::Profile;
use baton_model::suppression::{CanonicalAddress, DestinationAddress, SuppressionRecord, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::value::Fields;
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_ports::replica::{Replica, read_rows};
use baton_rpc::peer::channels::PeerChannels;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange};
use baton_storage::records::{LinkKey, ReadRowError};
use jiff::Timestamp;
use ring::hmac;
use tokio::sync::{Mutex, mpsc, watch};

use self::freshness::Freshness;
use self::lookups::Lookup;
use self::notices::Notice;
use self::writing::Write;
use crate::system::SystemGroup;

pub use self::group::LIST_GROUP;
pub use self::migration::statement_of_opt_out;
pub use self::notices::CustomerNotice;
pub use self::screening::Refusal;

/// Writes that wait for the leader's next batch, lookups that wait for a storage thread, and notices that wait for their customers. Further ones wait with their callers.
const QUEUED_MAX: usize = 1_024;

/// The `source` of a statement that a mail program made.
pub const BY_LINK: &str = "unsubscribe link";

/// The `source` of a statement that was made on the preference page.
pub const BY_PAGE: &str = "preference page";

/// Who states the entries that a tombstone adds.
pub const BY_ERASURE: &str = "erasure";

/// This node's part in the suppression list.
pub struct SuppressionList {
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    clock: Arc<dyn Clock>,
    default_country: Option<String>,
    /// The replica here, once it runs.
    group: watch::Sender<Option<GroupHandle>>,
    freshness: watch::Sender<Freshness>,
    /// What the leaders of the system group and of the list last said of themselves.
    leader_lacks_quorum: [AtomicBool; 2],
    writes: Queue<Write>,
    notices: Queue<Notice>,
    lookups: Queue<Lookup>,
}

/// The replicas of the shards that this node leads.
pub type LedReplicas = BTreeMap<ShardId, Arc<dyn Replica>>;

/// The addresses whose entries can apply to one recipient.
pub struct Addresses {
    own: Option<DestinationAddress>,
    former: Vec<(DestinationAddress, Timestamp)>,
}

/// Work for a background task.
struct Queue<T> {
    sender: mpsc::Sender<T>,
    receiver: Mutex<mpsc::Receiver<T>>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(QUEUED_MAX);
        Self { sender, receiver: Mutex::new(receiver) }
    }
}

/// Why the list cannot be read or written now. A write may have been applied; repeating it changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the suppression list is not available: {0}")]
pub struct ListError(String);

impl ListError {
    fn of(cause: impl std::fmt::Display) -> Self {
        Self(format!("{cause}"))
    }
}

impl From<ListError> for ClusterError {
    fn from(error: ListError) -> Self {
        Self::Unavailable { reason: error.to_string() }
    }
}

/// Makes the keys of the list's rows. Its secret is derived from the cluster's key of links, which every backup has.
#[derive(Clone)]
pub struct Hasher(hmac::Key);

impl Hasher {
    /// Derives the hash key from the cluster's link key.
    pub fn new(key: &LinkKey) -> Self {
        let root = hmac::Key::new(hmac::HMAC_SHA256, &key.secret);
        Self(hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&root, b"suppression list").as_ref()))
    }

    /// A phone number has the same key with and without its `+`.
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
        keys.into_iter().filter_map(|key| rows::record(records, key).transpose()).collect()
    }

    /// What the list has about an address, and about the former addresses of the same person.
    pub fn listed(
        &self,
        records: &dyn Records,
        Addresses { own, former }: &Addresses,
    ) -> Result<RecipientSuppressions, ReadRowError> {
        let mut listed = RecipientSuppressions::default();
        if let Some(own) = own {
            listed.own = self.records(records, own)?;
        }
        for (destination, until) in former {
            listed.former.extend(self.records(records, destination)?.into_iter().map(|record| record.as_of(*until)));
        }
        Ok(listed)
    }

    /// The [tags](ListKey::tag) of all rows whose change can alter what is [listed](Self::listed) for these addresses.
    pub fn tags(&self, records: &dyn Records, Addresses { own, former }: &Addresses) -> Result<Vec<u32>, ReadRowError> {
        let mut keys = Vec::new();
        for destination in own.iter().chain(former.iter().map(|(destination, _)| destination)) {
            keys.extend(self.keys(records, destination)?);
            keys.extend(
                destination.national_digits.iter().map(|digits| self.national(destination.address.kind, digits)),
            );
        }
        Ok(keys.into_iter().map(ListKey::tag).collect())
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
        let (group, freshness, leader_lacks_quorum, writes, notices, lookups) = Default::default();
        Arc::new(Self {
            system,
            peers,
            clock,
            default_country,
            group,
            freshness,
            leader_lacks_quorum,
            writes,
            notices,
            lookups,
        })
    }

    /// Whether the cluster has the list, or is about to found it.
    pub fn exists(&self) -> bool {
        self.system.topology().format() >= Some(DataFormat::SUPPRESSION_LIST)
    }

    /// The replica here, if it runs.
    pub fn group(&self) -> Option<GroupHandle> {
        self.group.borrow().clone()
    }

    /// Fails until the cluster has a link key.
    pub fn hasher(&self) -> Result<Hasher, ListError> {
        self.system
            .topology()
            .link_key
            .as_ref()
            .map(Hasher::new)
            .ok_or_else(|| ListError::of("the cluster has no signing key yet"))
    }

    /// Where a message to that address goes, for a customer with those traits.
    pub fn destination(&self, kind: ChannelKind, written: &str, traits: &Fields) -> Option<DestinationAddress> {
        destination::from_address(kind, written, traits, self.default_country.as_deref())
    }

    /// An address on a type of channel, with the other addresses that its holder has had.
    pub fn addresses(&self, kind: ChannelKind, own: Option<DestinationAddress>, holder: Option<&Profile>) -> Addresses {
        let mut former = holder.map_or_else(Vec::new, |profile| {
            destination::from_former_addresses(kind, profile, self.default_country.as_deref())
        });
        former.retain(|(former, _)| own.as_ref().is_none_or(|own| own.address != former.address));
        Addresses { own, former }
    }

    /// The same for a customer's address on a channel.
    pub fn addresses_of(&self, channel: &Channel, profile: &Profile) -> Addresses {
        self.addresses(channel.kind, self.destination_of(channel, profile), Some(profile))
    }

    /// Where a channel reaches a customer.
    pub fn destination_of(&self, channel: &Channel, profile: &Profile) -> Option<DestinationAddress> {
        destination::from_profile(channel, profile, self.default_country.as_deref())
    }

    /// What this node's copy has about each recipient.
    pub async fn listed(&self, recipients: Vec<Addresses>) -> Result<Vec<RecipientSuppressions>, ListError> {
        if !self.exists() || recipients.is_empty() {
            return Ok(vec![RecipientSuppressions::default(); recipients.len()]);
        }
        self.read(move |records, hasher| recipients.iter().map(|one| hasher.listed(records, one)).collect()).await
    }

    /// Reads this node's copy as it is. For everything that was acknowledged, [catch up](Self::catch_up) first.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records, &Hasher) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, ListError> {
        let group = self.running().await?;
        let hasher = self.hasher()?;
        read_rows(Arc::new(group), move |records| read(records, &hasher))
            .await
            .map_err(ListError::of)?
            .map_err(ListError::of)
    }

    /// What this node's copy holds for an address in its canonical form.
    pub async fn record(&self, address: CanonicalAddress) -> Result<SuppressionRecord, ListError> {
        let record =
            self.read(move |records, hasher| rows::record(records, hasher.address(address.kind, &address.text)));
        Ok(record.await?.unwrap_or_default())
    }
}

/// The id of a statement that cannot be delivered again.
pub fn new_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
