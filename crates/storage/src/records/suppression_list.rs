//! The suppression list, which holds the addresses that must not get messages, and the owners of push tokens. This file
//! defines its rows, the changes that nodes send to the leader of its Raft group, and that group's record in the system
//! group (the Raft group for cluster-wide state).
//!
//! Keys: kinds 0x50 to 0x55, with 16-byte keyed hashes in place of addresses, tokens and ids. Values: layout
//! version 1, or up to 5 for the record of an address or an id. A record is never removed, because an older opt-out may
//! arrive late. The row of a token is removed when its provider reports it as invalid, or when it is old and its owner
//! no longer has it.

mod broadcast_claims;
pub mod feed;
mod record;
mod record_before_11;

use std::collections::{BTreeMap, BTreeSet};

use baton_model::format::DataFormat;
use baton_model::ids::{ReplicaId, ShardId};
use baton_model::suppression::{
    AddressLink, CanonicalAddress, ImportId, OptOutAuthor, OwnStatement, SuppressionAction, SuppressionCause,
    SuppressionRecord, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

pub use self::broadcast_claims::BroadcastClaim;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::kinds::BackupInclusion;
use super::layout::{Layout, MalformedDataError, decode_row, encode_row, layout_enum, layout_newtypes, layout_struct};
use super::{NodeRecord, ReadRowError};

/// The keyed hash of an address, a token or a customer id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListKey(pub u128);

/// The bootstrap configuration of the list's Raft group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListGroup {
    /// The initial voters. Each node uses the same replica id as in the system group.
    pub initial_voters: Vec<NodeRecord>,
    /// The replica that starts the first election.
    pub first: ReplicaId,
    /// Whether the system group still has opt-outs from data format 7 that are not yet copied to the list.
    pub lacks_opt_outs: bool,
}

/// The latest registration of a push token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenOwner {
    /// The customer who registered the token.
    pub customer: CustomerId,
    /// The time of the registration.
    pub at: Timestamp,
}

/// An idempotent change to the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SuppressionChange {
    /// Suppresses an address or lifts a suppression.
    State {
        /// The hash of the address.
        key: ListKey,
        /// For an international phone number, the hash of its national digits.
        national: Option<ListKey>,
        /// The action, with its time and author.
        statement: SuppressionStatement,
    },
    /// Suppresses an address or lifts a suppression as part of an import.
    Import {
        /// The hash of the address.
        key: ListKey,
        /// For an international phone number, the hash of its national digits.
        national: Option<ListKey>,
        /// The action, with its time and author.
        statement: SuppressionStatement,
        /// The [`ImportId`].
        import: u64,
    },
    /// Removes the entries of an address that only the import with this id supports.
    UndoImport(ListKey, u64),
    /// The customer with this id has opted out, or has reversed that.
    Own(ListKey, OwnStatement),
    /// A customer registered a token.
    Claim(ListKey, TokenOwner),
    /// The owner of a token no longer has it. Its row is removed, unless there was another claim meanwhile.
    Release(ListKey, TokenOwner),
    /// Removes the readable parts of an address's record, if it is listed.
    Conceal(ListKey),
    /// Notes that a customer with this address was erased.
    MarkErased(ListKey),
    /// A customer is about to get a broadcast at an address that others may have too.
    ClaimBroadcast(ListKey, BroadcastClaim),
    /// Writes or deletes a raw row. A record is joined with the existing one.
    Row {
        /// The row's key.
        key: Vec<u8>,
        /// The row's value. `None` deletes the row.
        value: Option<Vec<u8>>,
    },
}

/// The result of applying a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SuppressionEffect {
    /// Nothing changed that affects sending.
    None,
    /// An entry became active or was lifted.
    Toggled,
    /// This customer lost a push token to another customer, who registered it at this time.
    TokenLost(CustomerId, Timestamp),
    /// Another customer gets the broadcast at that address.
    BroadcastTaken,
}

layout_newtypes!(ListKey);
layout_struct!(ListGroup { initial_voters, first, lacks_opt_outs });
layout_struct!(TokenOwner { customer, at });
layout_enum!(SuppressionChange {
    1 => State { key, national, statement },
    2 => Claim(key, owner),
    3 => Row { key, value },
    4 => Release(key, owner),
    5 => Conceal(key),
    6 => Import { key, national, statement, import },
    7 => UndoImport(key, import),
    8 => MarkErased(key),
    9 => ClaimBroadcast(key, claim),
    10 => Own(key, statement),
});
layout_enum!(SuppressionEffect { 1 => None, 2 => Toggled, 3 => TokenLost(customer, at), 4 => BroadcastTaken });
layout_enum!(ChannelKind {
    1 => Email,
    2 => Sms,
    3 => Whatsapp,
    4 => Push,
    5 => Chat,
    6 => Inbox,
    7 => Webhook,
    8 => Voice,
});
layout_enum!(SuppressionCause { 1 => Stop, 2 => Bounce, 3 => Complaint, 4 => Manual, 5 => Unsubscribe });
layout_enum!(SuppressionScope { 1 => Everything, 2 => Marketing, 3 => Topic(topic), 4 => Purpose(purpose) });
layout_enum!(SuppressionAction {
    1 => Suppress(cause, scope),
    2 => Lift(causes, scope),
    3 => OptOut(scope, author),
    4 => Attribute(scope, before, author),
    5 => TakeBack(scope, author),
    6 => Retain(cause, scope),
});
layout_struct!(OptOutAuthor { customer, basis });
layout_struct!(OwnStatement { scope, at, opt_out });
layout_struct!(CanonicalAddress { kind, text });
layout_struct!(SuppressionStatement { address, action, at, id, by, detail });

impl ListKey {
    /// Returns the first 32 bits, by which exports and syncs find the customers whom a change to the list may affect.
    pub fn tag(self) -> u32 {
        (self.0 >> 96) as u32
    }
}

impl From<RowWrite> for SuppressionChange {
    fn from(RowWrite { key, value }: RowWrite) -> Self {
        Self::Row { key: key.into(), value: value.map(Vec::from) }
    }
}

/// Returns the write that stores the bootstrap configuration in the system group.
pub fn group_write(group: &ListGroup) -> RowWrite {
    write(key::prefix(RowKind::ListGroup).into(), group)
}

/// Reads the bootstrap configuration, or `None` if the group is not yet initialised.
pub fn group(records: &dyn Records) -> Result<Option<ListGroup>, ReadRowError> {
    read_singleton(records, RowKind::ListGroup, "suppression list")
}

/// Returns whether the system group notes that profiles have opt-outs from before data format 11 which the list lacks.
pub fn has_unlisted_opt_outs(records: &dyn Records) -> Result<bool, ReadRowError> {
    Ok(read_singleton(records, RowKind::UnlistedOptOuts, "unlisted opt-outs")?.unwrap_or(false))
}

/// Returns the write that sets what [`has_unlisted_opt_outs`] reads.
pub fn unlisted_opt_outs_write(has_any: bool) -> RowWrite {
    write(key::prefix(RowKind::UnlistedOptOuts).into(), &has_any)
}

/// Returns the key ranges of the list that a backup contains. Among the markers from [`copied_write`], it includes only
/// the one for all shards.
pub fn backed_up_rows() -> [KeyRange; 3] {
    let of_addresses = KeyRange::between(key::prefix(RowKind::Suppression), copied_write(Some(ShardId(0))).key);
    [
        of_addresses,
        KeyRange::prefix(key::prefix(RowKind::OwnOptOuts)),
        KeyRange::prefix(key::prefix(RowKind::ErasedMessage)),
    ]
}

/// Returns [`backed_up_rows`] and the other backed-up key ranges of the list's Raft group.
pub fn backed_up_group_rows() -> Vec<KeyRange> {
    let others = RowKind::backed_up_in(BackupInclusion::List).skip_while(|kind| *kind != RowKind::SyncedList);
    backed_up_rows().into_iter().chain(others.map(|kind| KeyRange::prefix(key::prefix(kind)))).collect()
}

/// Returns what a row of another copy, in that format, adds to the list of a restore. Nothing that identifies the
/// `erased` addresses and tokens is added. The owners of tokens cannot be joined, so only a later copy supplies them.
pub fn row_to_join(
    row: RowWrite,
    format: DataFormat,
    is_later: bool,
    erased: &BTreeSet<u128>,
) -> Result<Option<RowWrite>, ReadRowError> {
    let is_erased = || last_hash(&row.key).map(|key| erased.contains(&key.0));
    Ok(match (RowKind::from_key(&row.key), &row.value) {
        (Some(RowKind::Suppression), Some(value)) if is_erased()? => {
            let mut record = record::read(&row.key, value)?;
            record.conceal();
            Some(RowWrite { value: Some(record::write(&record, format)), key: row.key })
        }
        (Some(RowKind::TokenOwner), _) if !is_later || is_erased()? => None,
        _ => backed_up_rows().iter().any(|range| range.contains(&row.key)).then_some(row),
    })
}

/// Returns the record in a row, if that is the record of an address.
pub(super) fn record_in(RowWrite { key, value }: &RowWrite) -> Result<Option<SuppressionRecord>, ReadRowError> {
    let value = value.as_ref().filter(|_| RowKind::from_key(key) == Some(RowKind::Suppression));
    value.map(|value| record::read(key, value)).transpose()
}

/// Reads the record of an address.
pub fn record(records: &dyn Records, address: ListKey) -> Result<Option<SuppressionRecord>, ReadRowError> {
    let key = key_of(RowKind::Suppression, &[address]);
    records.get(&key)?.map(|value| record::read(&key, &value)).transpose()
}

/// Reads the record of a customer id.
pub fn own_record(records: &dyn Records, id: ListKey) -> Result<Option<SuppressionRecord>, ReadRowError> {
    let key = key_of(RowKind::OwnOptOuts, &[id]);
    records.get(&key)?.map(|value| record::read(&key, &value)).transpose()
}

/// Returns the change that adds links to the record of a customer id.
pub fn id_links_change(id: ListKey, links: Vec<AddressLink>) -> SuppressionChange {
    links_change(key_of(RowKind::OwnOptOuts, &[id]), links)
}

/// Returns the change that adds links to the record of an address.
pub fn address_links_change(address: ListKey, links: Vec<AddressLink>) -> SuppressionChange {
    links_change(key_of(RowKind::Suppression, &[address]), links)
}

fn links_change(key: Bytes, links: Vec<AddressLink>) -> SuppressionChange {
    let record = SuppressionRecord { links, ..SuppressionRecord::default() };
    RowWrite { key, value: Some(record::write(&record, DataFormat::NEWEST)) }.into()
}

/// Reads the records of addresses after `after`, in key order.
pub fn records(
    records: &dyn Records,
    after: Option<ListKey>,
) -> impl Iterator<Item = Result<(ListKey, SuppressionRecord), ReadRowError>> + use<> {
    let all = KeyRange::prefix(key::prefix(RowKind::Suppression));
    let range = after.map_or_else(|| all.clone(), |after| all.clone().after(key_of(RowKind::Suppression, &[after])));
    records.range(range).map(|row| {
        let row = row?;
        Ok((last_hash(&row.key)?, record::read(&row.key, &row.value)?))
    })
}

/// Returns the write that deletes the record of an address, which only moving it to another key may do.
pub fn record_deletion(address: ListKey) -> RowWrite {
    RowWrite { key: key_of(RowKind::Suppression, &[address]), value: None }
}

/// Returns the writes that delete what is left of an earlier secret once the records have their new keys: all other
/// rows about addresses and tokens, except for the national numbers of those records.
pub fn deletions_after_rekeying(records: &dyn Records) -> Result<Vec<RowWrite>, ReadRowError> {
    let national_numbers = key::prefix(RowKind::NationalNumber);
    let mut deletions = Vec::new();
    for row in records.range(KeyRange::between(national_numbers.clone(), copied_write(Some(ShardId(0))).key)) {
        let key = row?.key;
        if !key.starts_with(&national_numbers) || record(records, last_hash(&key)?)?.is_none() {
            deletions.push(RowWrite { key, value: None });
        }
    }
    Ok(deletions)
}

/// Returns the hashes of the listed phone numbers whose national digits hash to `national`.
pub fn with_national_digits(records: &dyn Records, national: ListKey) -> Result<Vec<ListKey>, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key_of(RowKind::NationalNumber, &[national])));
    rows.map(|row| Ok(last_hash(&row?.key)?)).collect()
}

/// Returns the write that links a message of an erased customer to the address that it went to.
pub fn erased_message_write(message: ListKey, address: (ChannelKind, ListKey)) -> RowWrite {
    write(key_of(RowKind::ErasedMessage, &[message]), &address)
}

/// Reads the address that [`erased_message_write`] has stored.
pub fn erased_message_address(
    records: &dyn Records,
    message: ListKey,
) -> Result<Option<(ChannelKind, ListKey)>, ReadRowError> {
    get(records, &key_of(RowKind::ErasedMessage, &[message]))
}

/// Reads the latest registration of a token.
pub fn token_owner(records: &dyn Records, token: ListKey) -> Result<Option<TokenOwner>, ReadRowError> {
    get(records, &key_of(RowKind::TokenOwner, &[token]))
}

/// Reads the owners of up to `max` tokens after `after`, in key order.
pub fn token_owners(
    records: &dyn Records,
    after: Option<ListKey>,
    max: usize,
) -> Result<Vec<(ListKey, TokenOwner)>, ReadRowError> {
    let all = KeyRange::prefix(key::prefix(RowKind::TokenOwner));
    let range = after.map_or_else(|| all.clone(), |after| all.clone().after(key_of(RowKind::TokenOwner, &[after])));
    let owners = records.range(range).take(max).map(|row| {
        let row = row?;
        Ok((last_hash(&row.key)?, read(&row.key, &row.value)?))
    });
    owners.collect()
}

/// Returns the write of a record that has a readable address but no entries, and so suppresses nothing.
pub fn address_only_write(key: ListKey, address: CanonicalAddress) -> RowWrite {
    let record = SuppressionRecord { address: Some(address), ..SuppressionRecord::default() };
    RowWrite { key: key_of(RowKind::Suppression, &[key]), value: Some(record::write(&record, DataFormat::OLDEST)) }
}

/// Returns the write that deletes a token's owner.
pub fn token_deletion(token: ListKey) -> RowWrite {
    RowWrite { key: key_of(RowKind::TokenOwner, &[token]), value: None }
}

/// Returns whether the bounces and tokens of a shard's customers were copied to the list. `None` means all shards.
pub fn is_copied(records: &dyn Records, shard: Option<ShardId>) -> Result<bool, ReadRowError> {
    Ok(records.get(&copied_write(shard).key)?.is_some())
}

/// Returns the write of the marker that [`is_copied`] checks.
pub fn copied_write(shard: Option<ShardId>) -> RowWrite {
    let mut key = key::prefix(RowKind::CopiedShard);
    key.extend(shard.into_iter().flat_map(|shard| shard.0.to_be_bytes()));
    write(key.into(), &true)
}

/// Evaluates `changes` in order at time `now`. Returns the resulting writes in that format, and the effect of each
/// change.
pub fn apply(
    records: &dyn Records,
    changes: Vec<SuppressionChange>,
    now: Timestamp,
    format: DataFormat,
) -> Result<(Vec<RowWrite>, Vec<SuppressionEffect>), ReadRowError> {
    let mut rows = Overlay { records, format, written: BTreeMap::new() };
    let effects = changes.into_iter().map(|change| rows.apply_change(change, now)).collect::<Result<_, _>>()?;
    Ok((rows.written.into_iter().map(|(key, value)| RowWrite { key, value }).collect(), effects))
}

/// Encodes changes for transfer to the leader.
pub fn encode_changes(changes: &Vec<SuppressionChange>) -> Bytes {
    encode_row(VERSION, changes)
}

/// Decodes the output of [`encode_changes`].
pub fn decode_changes(bytes: &[u8]) -> Result<Vec<SuppressionChange>, MalformedDataError> {
    decode_row(VERSION, bytes)
}

/// Encodes effects for the leader's response.
pub fn encode_effects(effects: &Vec<SuppressionEffect>) -> Bytes {
    encode_row(VERSION, effects)
}

/// Decodes the output of [`encode_effects`].
pub fn decode_effects(bytes: &[u8]) -> Result<Vec<SuppressionEffect>, MalformedDataError> {
    decode_row(VERSION, bytes)
}

/// A view of the stored rows that includes the writes of earlier changes in the same batch.
struct Overlay<'r> {
    records: &'r dyn Records,
    format: DataFormat,
    written: BTreeMap<Bytes, Option<Bytes>>,
}

impl Overlay<'_> {
    /// Changes the record of an address, and indexes a new phone number by its national digits. `change` returns
    /// whether it activated or lifted an entry.
    fn update_address(
        &mut self,
        key: ListKey,
        national: Option<ListKey>,
        change: impl FnOnce(&mut SuppressionRecord) -> bool,
    ) -> Result<SuppressionEffect, ReadRowError> {
        let (is_toggled, is_new) = self.update(key_of(RowKind::Suppression, &[key]), change)?;
        if let Some(national) = national.filter(|_| is_new) {
            self.written
                .insert(key_of(RowKind::NationalNumber, &[national, key]), Some(Bytes::from_static(&[VERSION])));
        }
        Ok(if is_toggled { SuppressionEffect::Toggled } else { SuppressionEffect::None })
    }

    fn apply_change(&mut self, change: SuppressionChange, now: Timestamp) -> Result<SuppressionEffect, ReadRowError> {
        match change {
            SuppressionChange::State { key, national, statement } => {
                self.update_address(key, national, |record| record.apply(&statement, now))
            }
            SuppressionChange::Import { key, national, statement, import } => {
                self.update_address(key, national, |record| record.import(&statement, ImportId(import), now))
            }
            SuppressionChange::UndoImport(key, import) => {
                self.update_address(key, None, |record| record.undo_import(ImportId(import)))
            }
            SuppressionChange::Own(id, statement) => {
                self.update(key_of(RowKind::OwnOptOuts, &[id]), |record| record.apply_own(statement))?;
                Ok(SuppressionEffect::None)
            }
            SuppressionChange::Claim(token, claim) => {
                let key = key_of(RowKind::TokenOwner, &[token]);
                let (owner, other) = match self.get::<TokenOwner>(&key)? {
                    Some(stored) if claim.at < stored.at => (stored, Some(claim.customer)),
                    stored => (claim, stored.map(|stored| stored.customer)),
                };
                self.written.insert(key, Some(encode_row(VERSION, &owner)));
                Ok(other
                    .filter(|other| *other != owner.customer)
                    .map_or(SuppressionEffect::None, |other| SuppressionEffect::TokenLost(other, owner.at)))
            }
            SuppressionChange::Release(token, owner) => {
                let key = key_of(RowKind::TokenOwner, &[token]);
                if self.get(&key)? == Some(owner) {
                    self.written.insert(key, None);
                }
                Ok(SuppressionEffect::None)
            }
            SuppressionChange::ClaimBroadcast(address, claim) => self.claim_broadcast(address, claim),
            SuppressionChange::MarkErased(address) => {
                self.update(key_of(RowKind::Suppression, &[address]), |record| record.is_erased = true)?;
                Ok(SuppressionEffect::None)
            }
            SuppressionChange::Conceal(address) => {
                self.update(key_of(RowKind::Suppression, &[address]), SuppressionRecord::conceal)?;
                Ok(SuppressionEffect::None)
            }
            SuppressionChange::Row { key, value: Some(value) }
                if matches!(RowKind::from_key(&key), Some(RowKind::Suppression | RowKind::OwnOptOuts)) =>
            {
                let other = record::read(&key, &value)?;
                self.update(key.into(), |stored| stored.merge(other))?;
                Ok(SuppressionEffect::None)
            }
            SuppressionChange::Row { key, value } => {
                self.written.insert(key.into(), value.map(Bytes::from));
                Ok(SuppressionEffect::None)
            }
        }
    }

    /// Changes a record. Returns the result of `change`, and whether the record got its first entries.
    fn update<T>(
        &mut self,
        key: Bytes,
        change: impl FnOnce(&mut SuppressionRecord) -> T,
    ) -> Result<(T, bool), ReadRowError> {
        let before = self.value(&key)?.map(|value| record::read(&key, &value)).transpose()?.unwrap_or_default();
        let mut record = before.clone();
        let result = change(&mut record);
        if record != before {
            self.written.insert(key, Some(record::write(&record, self.format)));
        }
        Ok((result, before.entries.is_empty() && !record.entries.is_empty()))
    }

    fn get<T: Layout>(&self, key: &Bytes) -> Result<Option<T>, ReadRowError> {
        self.value(key)?.map(|value| read(key, &value)).transpose()
    }

    fn value(&self, key: &Bytes) -> Result<Option<Bytes>, ReadRowError> {
        match self.written.get(key) {
            Some(value) => Ok(value.clone()),
            None => Ok(self.records.get(key)?),
        }
    }
}

fn get<T: Layout>(records: &dyn Records, key: &[u8]) -> Result<Option<T>, ReadRowError> {
    records.get(key)?.map(|value| read(key, &value)).transpose()
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadRowError> {
    decode_row(VERSION, value).map_err(|cause| ReadRowError::row("suppression list", key, cause))
}

fn key_of(kind: RowKind, hashes: &[ListKey]) -> Bytes {
    let mut key = key::prefix(kind);
    key.extend(hashes.iter().flat_map(|hash| hash.0.to_be_bytes()));
    key.into()
}

fn last_hash(key: &[u8]) -> Result<ListKey, MalformedKeyError> {
    key.last_chunk()
        .map(|hash| ListKey(u128::from_be_bytes(*hash)))
        .ok_or_else(|| MalformedKeyError::new("suppression list", key))
}
