//! Which customers of a shard have an address.
//!
//! Keys: kind 0x34, a byte for the trait, the address, 0x00 and the customer; the value is 1, 2 for a stored event, or 3
//! for a former email address. Kind 0x3a alone; value, layout version 1:
//! how far those are indexed who were there before the index.
//!
//! Whoever has an address has its row, once the index is complete. The reverse need not hold: a customer may have changed it while being
//! indexed. So a row counts only if the profile agrees, or if it is for an event that is still stored.

use baton_customer::AddressChange;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{one, write};
use super::key::{self, Kind};
use super::layout::layout_enum;
use super::scan::CustomerIds;
use super::state::read_section;
use super::{ReadError, backlog, profile};

/// The value of a row whose address is in a stored event, and not yet in the profile.
const OF_STORED_EVENT: &[u8] = &[2];

const OF_CURRENT: &[u8] = &[1];
const OF_FORMER: &[u8] = &[3];

/// How far the customers of a shard are in its index. From when there is such a row, every decision keeps the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Indexed {
    /// Those up to this one.
    UpTo(Option<CustomerId>),
    /// All.
    Everybody,
}

layout_enum!(Indexed { 1 => UpTo(last), 2 => Everybody });

/// How far they are; `None` if the shard has no index.
pub fn indexed(records: &dyn Records) -> Result<Option<Indexed>, ReadError> {
    one(records, Kind::Indexed, "index")
}

/// Notes how far they are; with `None`, that the index is to be made anew.
pub fn indexed_write(indexed: Option<&Indexed>) -> RowWrite {
    let key: Bytes = key::prefix(Kind::Indexed).into();
    indexed.map_or_else(|| RowWrite { key: key.clone(), value: None }, |indexed| write(key.clone(), indexed))
}

/// The rows of what a decision changed.
pub fn address_writes(customer: &CustomerId, changes: &[AddressChange]) -> impl Iterator<Item = RowWrite> {
    changes.iter().map(|change| {
        row(
            &change.address,
            customer,
            change.is_current.then_some(OF_CURRENT).or(change.is_former.then_some(OF_FORMER)),
        )
    })
}

/// The row of an address that is in a stored event of the customer.
pub fn stored_address_write(customer: &CustomerId, address: &LookupAddress) -> RowWrite {
    row(address, customer, Some(OF_STORED_EVENT))
}

/// The rows of at most `max` customers behind `after`, and how far the index is with them.
pub fn index_some(
    records: &dyn Records,
    mut after: Option<CustomerId>,
    max: usize,
) -> Result<(Vec<RowWrite>, Indexed), ReadError> {
    let mut ids = CustomerIds::new(records, after.as_ref());
    let mut rows = Vec::new();
    for _ in 0..max {
        let Some(customer) = ids.next().transpose()? else { return Ok((rows, Indexed::Everybody)) };
        match profile_of(records, &customer) {
            Ok(profile) => rows.extend(address_writes(&customer, &AddressChange::all(&profile))),
            // One who cannot be read keeps nobody else from being found.
            Err(ReadError::Row { .. }) => {}
            Err(error) => return Err(error),
        }
        after = Some(customer);
    }
    Ok((rows, Indexed::UpTo(after)))
}

/// At most `max` of the customers who have an address, in the order of their ids.
pub fn customers_with(
    records: &dyn Records,
    address: &LookupAddress,
    max: usize,
    include_former: bool,
) -> Result<Vec<CustomerId>, ReadError> {
    let prefix = holders_of(address);
    let prefix_len = prefix.len();
    let mut found = Vec::new();
    let mut rows = records.range(KeyRange::prefix(prefix));
    while found.len() < max
        && let Some(row) = rows.next().transpose()?
    {
        let customer = key::read_member(&row.key, prefix_len)?;
        if row.value == OF_FORMER {
            if include_former && profile_of(records, &customer)?.former_emails().any(|former| former == *address) {
                found.push(customer);
            }
            continue;
        }
        let is_stored = row.value == OF_STORED_EVENT && !backlog(records, &customer)?.is_empty();
        if is_stored
            || LookupAddress::from_traits(address.kind(), &profile_of(records, &customer)?.traits).as_ref()
                == Some(address)
        {
            found.push(customer);
        }
    }
    Ok(found)
}

/// The row of the index with that key, if the customer's profile has the address.
pub(super) fn confirmed_by_profile(records: &dyn Records, key: &[u8]) -> Result<Option<RowWrite>, ReadError> {
    let customer = holder(key)?;
    let all = AddressChange::all(&profile_of(records, &customer)?);
    Ok(address_writes(&customer, &all).find(|row| row.key == key))
}

/// The customer in the key of a row.
pub(super) fn holder(key: &[u8]) -> Result<CustomerId, ReadError> {
    Ok(key::read_member(key, key.iter().rposition(|byte| *byte == 0).map_or(0, |end| end + 1))?)
}

/// The profile of a customer; an empty one if there is none.
pub fn profile_of(records: &dyn Records, customer: &CustomerId) -> Result<Profile, ReadError> {
    Ok(read_section(records, customer, profile::SECTION, profile::read)?.unwrap_or_default())
}

fn holders_of(address: &LookupAddress) -> Vec<u8> {
    let mut key = key::prefix(Kind::Address);
    key.push(match address.kind() {
        AddressKind::Email => 1,
        AddressKind::Phone => 2,
    });
    key::put_text(&mut key, address.as_str());
    key
}

fn row(address: &LookupAddress, customer: &CustomerId, value: Option<&'static [u8]>) -> RowWrite {
    let mut key = holders_of(address);
    key.extend_from_slice(customer.as_str().as_bytes());
    RowWrite { key: key.into(), value: value.map(Bytes::from_static) }
}
