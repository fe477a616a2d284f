//! A shard's index from email addresses and phone numbers to customers. The names of lists and the ids of groups are
//! indexed as two further types of address.
//!
//! Key: kind 0x34, a byte for the address type, the address, 0x00 and the customer. The value is 1 for a current
//! address, 2 for an address in the customer's backlog (stored events that are not yet applied), or 3 for a former
//! email address. The single row of kind 0x3a, layout version 1, tracks the backfill of customers who predate the
//! index.
//!
//! Once the backfill is complete, every address has a row. A row can be stale, however, because a customer may change
//! their address during the backfill. A row therefore counts only if the profile confirms it, or if it came from a
//! backlog that still exists.

use baton_customer::{AddressChange, SetChange};
use baton_model::address::{AddressHash, AddressKind, LookupAddress};
use baton_model::customer_set::CustomerSet;
use baton_model::identity::IdentityStatus;
use baton_model::ids::WorkspaceId;
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::layout::layout_enum;
use super::scan::CustomerIds;
use super::state::read_section;
use super::{ReadRowError, backlog, profile};

/// The value of a row whose address is in a stored event, and not yet in the profile.
const IN_BACKLOG: &[u8] = &[2];

const CURRENT: &[u8] = &[1];
const FORMER: &[u8] = &[3];

const EMAIL_TAG: u8 = 1;
const PHONE_TAG: u8 = 2;

/// The progress of the backfill. Once this row exists, every decision maintains the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressIndexProgress {
    /// The addresses of the customers up to and including this id are indexed. `None` means none yet.
    UpTo(Option<CustomerId>),
    /// All addresses are indexed. Lists and groups follow once every node maintains them.
    AddressesComplete,
    /// The lists and groups of the customers up to and including this id are indexed too.
    SetsUpTo(CustomerId),
    /// Everything is indexed.
    Complete,
}

layout_enum!(AddressIndexProgress { 1 => UpTo(last), 2 => AddressesComplete, 3 => SetsUpTo(last), 4 => Complete });

impl AddressIndexProgress {
    /// Whether every email address and phone number has a row.
    pub fn has_all_addresses(&self) -> bool {
        !matches!(self, Self::UpTo(_))
    }

    /// The last customer of the pass that is in progress.
    pub(super) fn into_cursor(self) -> Option<CustomerId> {
        match self {
            Self::UpTo(last) => last,
            Self::SetsUpTo(last) => Some(last),
            Self::AddressesComplete | Self::Complete => None,
        }
    }
}

/// Reads the backfill progress, or `None` if the shard has no index.
pub fn address_index_progress(records: &dyn Records) -> Result<Option<AddressIndexProgress>, ReadRowError> {
    read_singleton(records, RowKind::AddressIndexProgress, "index")
}

/// Returns the write that stores the backfill progress. `None` deletes it, so that the index is rebuilt.
pub fn address_index_progress_write(progress: Option<&AddressIndexProgress>) -> RowWrite {
    let key: Bytes = key::prefix(RowKind::AddressIndexProgress).into();
    progress.map_or_else(|| RowWrite { key: key.clone(), value: None }, |progress| write(key.clone(), progress))
}

/// Returns the index writes for a customer's changed addresses.
pub fn address_writes(customer: &CustomerId, changes: &[AddressChange]) -> impl Iterator<Item = RowWrite> {
    changes.iter().map(|change| {
        row(
            address_prefix(&change.address),
            customer,
            change.is_current.then_some(CURRENT).or(change.is_former.then_some(FORMER)),
        )
    })
}

/// Returns the index writes for the lists and groups that a customer has joined or left.
pub fn set_writes(customer: &CustomerId, changes: &[SetChange]) -> impl Iterator<Item = RowWrite> {
    changes.iter().map(|change| row(set_prefix(&change.set), customer, change.is_member.then_some(CURRENT)))
}

/// Returns the index write for an address in the customer's backlog.
pub fn stored_address_write(customer: &CustomerId, address: &LookupAddress) -> RowWrite {
    row(address_prefix(address), customer, Some(IN_BACKLOG))
}

/// Returns the index writes for the next customers, and the resulting progress. It stops after `max` customers, or once
/// it has twice as many rows.
pub fn index_addresses(
    records: &dyn Records,
    mut progress: AddressIndexProgress,
    max: usize,
) -> Result<(Vec<RowWrite>, AddressIndexProgress), ReadRowError> {
    let indexes_sets = progress.has_all_addresses();
    let mut ids = CustomerIds::new(records, progress.clone().into_cursor().as_ref());
    let mut rows = Vec::new();
    for _ in 0..max {
        let Some(customer) = ids.next().transpose()? else {
            return Ok((
                rows,
                if indexes_sets { AddressIndexProgress::Complete } else { AddressIndexProgress::AddressesComplete },
            ));
        };
        match profile_of(records, &customer) {
            Ok(profile) if indexes_sets => {
                rows.extend(set_writes(&customer, &SetChange::between(&Profile::default(), &profile)));
            }
            Ok(profile) => rows.extend(address_writes(&customer, &AddressChange::all(&profile))),
            // Skip a corrupt customer, so that the others are still indexed.
            Err(ReadRowError::Row { .. }) => {}
            Err(error) => return Err(error),
        }
        progress = if indexes_sets {
            AddressIndexProgress::SetsUpTo(customer)
        } else {
            AddressIndexProgress::UpTo(Some(customer))
        };
        if rows.len() >= 2 * max {
            break;
        }
    }
    Ok((rows, progress))
}

/// Which customers count as having an address.
#[derive(Debug, Clone, Copy, Default)]
pub struct HolderFilter {
    /// Those who had it earlier count too.
    pub include_former: bool,
    /// Those who may have typed another person's address do not count, unless they have opted out.
    pub skip_unverified: bool,
}

/// Returns up to `max` customers who have `address`, ordered by id.
pub fn customers_with_address(
    records: &dyn Records,
    address: &LookupAddress,
    max: usize,
    HolderFilter { include_former, skip_unverified }: HolderFilter,
) -> Result<Vec<CustomerId>, ReadRowError> {
    let prefix = address_prefix(address);
    let prefix_len = prefix.len();
    let mut customers = Vec::new();
    let mut rows = records.range(KeyRange::prefix(prefix));
    while customers.len() < max
        && let Some(row) = rows.next().transpose()?
    {
        let customer = key::read_member(&row.key, prefix_len)?;
        if row.value == FORMER {
            if include_former && profile_of(records, &customer)?.former_emails().any(|former| former == *address) {
                customers.push(customer);
            }
            continue;
        }
        let is_stored = row.value == IN_BACKLOG && !backlog(records, &customer)?.is_empty();
        let has_address = |profile: Profile| {
            let is_unverified = address.kind() == AddressKind::Email && profile.identity == IdentityStatus::Unverified;
            LookupAddress::from_traits(address.kind(), &profile.traits).as_ref() == Some(address)
                && !(skip_unverified && is_unverified && profile.opt_outs().next().is_none())
        };
        if is_stored || has_address(profile_of(records, &customer)?) {
            customers.push(customer);
        }
    }
    Ok(customers)
}

/// The [fingerprints](AddressKind::fingerprint) of a part of the index, with one for each holder of an address.
#[derive(Debug, Default)]
pub struct AddressFingerprints {
    /// In no order. Some may be stale.
    pub all: Vec<AddressHash>,
    /// The last key that was read, unless the index has ended.
    pub last_key: Option<Bytes>,
}

/// Reads the fingerprints of the current addresses in up to `max` rows after the key `after`.
pub fn address_fingerprints(
    records: &dyn Records,
    after: Option<Bytes>,
    max: usize,
) -> Result<AddressFingerprints, ReadRowError> {
    let tagged = |tag| [key::prefix(RowKind::Address), vec![tag]].concat();
    let start = tagged(EMAIL_TAG);
    let text_start = start.len();
    let range = after.into_iter().fold(KeyRange::between(start, tagged(PHONE_TAG + 1)), KeyRange::after);
    let mut found = AddressFingerprints::default();
    for (number, row) in (1..=max).zip(records.range(range)) {
        let row = row?;
        if row.value != FORMER {
            let kind = if row.key[text_start - 1] == EMAIL_TAG { AddressKind::Email } else { AddressKind::Phone };
            let text = row.key[text_start..].split(|byte| *byte == 0).next().unwrap_or_default();
            found.all.push(kind.fingerprint(text));
        }
        found.last_key = (number == max).then_some(row.key);
    }
    Ok(found)
}

/// Returns up to `max` members of a list or a group after `after`, ordered by id.
pub fn set_members(
    records: &dyn Records,
    set: &CustomerSet,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<Vec<CustomerId>, ReadRowError> {
    let prefix = set_prefix(set);
    let last = after.map(|customer| row(prefix.clone(), customer, None).key);
    let mut rows = records.range(last.into_iter().fold(KeyRange::prefix(prefix.clone()), KeyRange::after));
    let mut members = Vec::new();
    while members.len() < max
        && let Some(row) = rows.next().transpose()?
    {
        let customer = key::read_member(&row.key, prefix.len())?;
        if CustomerSet::all_of(&profile_of(records, &customer)?).contains(set) {
            members.push(customer);
        }
    }
    Ok(members)
}

/// Returns the write that recreates the index row `key`, if the customer's profile has that address.
pub(super) fn confirmed_by_profile(records: &dyn Records, key: &[u8]) -> Result<Option<RowWrite>, ReadRowError> {
    let customer = customer_in_key(key)?;
    let profile = profile_of(records, &customer)?;
    let addresses = AddressChange::all(&profile);
    let sets = SetChange::between(&Profile::default(), &profile);
    Ok(address_writes(&customer, &addresses).chain(set_writes(&customer, &sets)).find(|row| row.key == key))
}

/// Parses the customer id from the key of an index row.
pub(super) fn customer_in_key(key: &[u8]) -> Result<CustomerId, ReadRowError> {
    Ok(key::read_member(key, key.iter().rposition(|byte| *byte == 0).map_or(0, |end| end + 1))?)
}

/// Reads a customer's profile, which is empty if none is stored.
pub fn profile_of(records: &dyn Records, customer: &CustomerId) -> Result<Profile, ReadRowError> {
    Ok(read_section(records, customer, profile::SECTION, profile::read)?.unwrap_or_default())
}

/// Returns the start of a key that all rows of its address share, or `None` if it is not a key of the index.
pub fn prefix_of_address_row(key: &[u8]) -> Option<&[u8]> {
    let address_start = 1 + size_of::<WorkspaceId>();
    let rest = key.get(address_start..).filter(|_| RowKind::from_key(key) == Some(RowKind::Address))?;
    Some(&key[..=address_start + rest.iter().position(|byte| *byte == 0)?])
}

/// Returns the address and the customer in a row of the index, and whether the address is the current one.
pub(super) fn address_in_row(RowWrite { key, value }: &RowWrite) -> Option<(LookupAddress, CustomerId, bool)> {
    let prefix = prefix_of_address_row(key)?;
    let (tag, text) = prefix.get(key::prefix(RowKind::Address).len()..prefix.len() - 1)?.split_first()?;
    let kind = match *tag {
        EMAIL_TAG => AddressKind::Email,
        PHONE_TAG => AddressKind::Phone,
        _ => return None,
    };
    let address = LookupAddress::new(kind, str::from_utf8(text).ok()?)?;
    Some((address, key::read_member(key, prefix.len()).ok()?, value.as_deref()? == CURRENT))
}

fn address_prefix(address: &LookupAddress) -> Vec<u8> {
    let mut key = key::prefix(RowKind::Address);
    key.push(match address.kind() {
        AddressKind::Email => EMAIL_TAG,
        AddressKind::Phone => PHONE_TAG,
    });
    key::put_text(&mut key, address.as_str());
    key
}

fn set_prefix(set: &CustomerSet) -> Vec<u8> {
    let (tag, name) = match set {
        CustomerSet::List(name) => (3, name),
        CustomerSet::Group(id) => (4, id),
    };
    let mut key = key::prefix(RowKind::Address);
    key.push(tag);
    key::put_text(&mut key, name);
    key
}

fn row(mut key: Vec<u8>, customer: &CustomerId, value: Option<&'static [u8]>) -> RowWrite {
    key.extend_from_slice(customer.as_str().as_bytes());
    RowWrite { key: key.into(), value: value.map(Bytes::from_static) }
}
