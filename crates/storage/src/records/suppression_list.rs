//! The rows of the suppression list, the changes that nodes send to its leader, and its row in the system group.
//!
//! Keys: kinds 0x50 to 0x53, with keyed hashes of 16 bytes in place of addresses and tokens. Values, layout version 1. The row of an address
//! is never removed: an older opt-out may arrive late. That of a token goes when its provider says that the token has ended, or
//! when it is old and its owner no longer has it.

pub mod feed;
mod record;

use std::collections::BTreeMap;

use baton_model::format::DataFormat;
use baton_model::ids::{ReplicaId, ShardId};
use baton_model::suppression::{
    CanonicalAddress, ImportId, SuppressionAction, SuppressionCause, SuppressionRecord, SuppressionScope,
    SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, one, write};
use super::key::{self, Kind, MalformedKey};
use super::kinds::Backup;
use super::layout::{Layout, MalformedDataError, layout_enum, layout_struct, layout_words, read_row, row};
use super::{NodeRecord, ReadError};

/// The keyed hash of an address or a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListKey(pub u128);

/// How the Raft group of the list began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListGroup {
    /// Its first voters. A node's replica has the id of its replica of the system group.
    pub founders: Vec<NodeRecord>,
    /// Which of them stands for election first.
    pub first: ReplicaId,
    /// The system group has opt-outs of format 7 that are not copied yet.
    pub lacks_opt_outs: bool,
}

/// Who registered a push token last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenOwner {
    /// The customer.
    pub customer: CustomerId,
    /// When.
    pub at: Timestamp,
}

/// A change to the list. Applying one again changes nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// A statement about an address.
    State {
        /// Of the address.
        key: ListKey,
        /// Of its national digits, if it is an international number.
        national: Option<ListKey>,
        /// What is stated.
        statement: SuppressionStatement,
    },
    /// The same as `State`, from an import.
    Import {
        /// Of the address.
        key: ListKey,
        /// Of its national digits, if it is an international number.
        national: Option<ListKey>,
        /// What is stated.
        statement: SuppressionStatement,
        /// The [`ImportId`].
        import: u64,
    },
    /// Removes the entries of an address that rest on one import alone.
    UndoImport(ListKey, u64),
    /// A customer registered a token.
    Claim(ListKey, TokenOwner),
    /// The owner of a token no longer has it. Its row is removed, unless there was another claim meanwhile.
    Release(ListKey, TokenOwner),
    /// Removes what is readable of an address, if it is listed.
    Conceal(ListKey),
    /// A row is written or removed. The entries of an address are merged with those that are there.
    Row {
        /// Its key.
        key: Vec<u8>,
        /// Its value.
        value: Option<Vec<u8>>,
    },
}

/// What a change did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Nothing that a sender would notice.
    None,
    /// An entry became active or was lifted.
    Turned,
    /// This customer has had the token, and another one registered it at that instant.
    Lost(CustomerId, Timestamp),
}

layout_words!(ListKey);
layout_struct!(ListGroup { founders, first, lacks_opt_outs });
layout_struct!(TokenOwner { customer, at });
layout_enum!(Change { 1 => State { key, national, statement }, 2 => Claim(key, owner), 3 => Row { key, value }, 4 => Release(key, owner), 5 => Conceal(key),
    6 => Import { key, national, statement, import }, 7 => UndoImport(key, import) });
layout_enum!(Effect { 1 => None, 2 => Turned, 3 => Lost(customer, at) });
layout_enum!(ChannelKind { 1 => Email, 2 => Sms, 3 => Whatsapp, 4 => Push, 5 => Chat, 6 => Inbox, 7 => Webhook, 8 => Voice });
layout_enum!(SuppressionCause { 1 => Stop, 2 => Bounce, 3 => Complaint, 4 => Manual, 5 => Unsubscribe });
layout_enum!(SuppressionScope { 1 => Everything, 2 => Marketing, 3 => Topic(topic) });
layout_enum!(SuppressionAction { 1 => Suppress(cause, scope), 2 => Lift(causes, scope) });
layout_struct!(CanonicalAddress { kind, text });
layout_struct!(SuppressionStatement { address, action, at, id, by, detail });

impl ListKey {
    /// A short form, by which exports and syncs find the customers whom a change of the list may concern.
    pub fn tag(self) -> u32 {
        (self.0 >> 96) as u32
    }
}

impl From<RowWrite> for Change {
    fn from(RowWrite { key, value }: RowWrite) -> Self {
        Self::Row { key: key.into(), value: value.map(Vec::from) }
    }
}

/// The row of the group, in the system group.
pub fn group_write(group: &ListGroup) -> RowWrite {
    write(key::prefix(Kind::ListGroup).into(), group)
}

/// The group, once it is founded.
pub fn group(records: &dyn Records) -> Result<Option<ListGroup>, ReadError> {
    one(records, Kind::ListGroup, "suppression list")
}

/// The rows that a backup holds. Of those that say what was copied, it has only the one about all shards.
pub fn backed_up_rows() -> KeyRange {
    KeyRange::between(key::prefix(Kind::Suppression), copied_write(Some(ShardId(0))).key)
}

/// Those, and the other rows of the list's Raft group that a backup holds.
pub fn backed_up_group_rows() -> Vec<KeyRange> {
    let others = Kind::backed_up_in(Backup::List).skip_while(|kind| *kind != Kind::SyncedList);
    std::iter::once(backed_up_rows()).chain(others.map(|kind| KeyRange::prefix(key::prefix(kind)))).collect()
}

/// What the list holds for an address.
pub fn record(records: &dyn Records, address: ListKey) -> Result<Option<SuppressionRecord>, ReadError> {
    let key = key_of(Kind::Suppression, &[address]);
    records.get(&key)?.map(|value| record::read(&key, &value)).transpose()
}

/// The records after that one, in the order of their keys.
pub fn records(
    records: &dyn Records,
    after: Option<ListKey>,
) -> impl Iterator<Item = Result<(ListKey, SuppressionRecord), ReadError>> + use<> {
    let all = KeyRange::prefix(key::prefix(Kind::Suppression));
    let range = after.map_or_else(|| all.clone(), |after| all.clone().after(key_of(Kind::Suppression, &[after])));
    records.range(range).map(|row| {
        let row = row?;
        Ok((last_hash(&row.key)?, record::read(&row.key, &row.value)?))
    })
}

/// The addresses of the numbers with those national digits.
pub fn with_national_digits(records: &dyn Records, national: ListKey) -> Result<Vec<ListKey>, ReadError> {
    let rows = records.range(KeyRange::prefix(key_of(Kind::NationalNumber, &[national])));
    rows.map(|row| Ok(last_hash(&row?.key)?)).collect()
}

/// Who registered a token last.
pub fn token_owner(records: &dyn Records, token: ListKey) -> Result<Option<TokenOwner>, ReadError> {
    get(records, &key_of(Kind::TokenOwner, &[token]))
}

/// At most `max` owners of tokens after that one, in the order of their keys.
pub fn token_owners(
    records: &dyn Records,
    after: Option<ListKey>,
    max: usize,
) -> Result<Vec<(ListKey, TokenOwner)>, ReadError> {
    let all = KeyRange::prefix(key::prefix(Kind::TokenOwner));
    let range = after.map_or_else(|| all.clone(), |after| all.clone().after(key_of(Kind::TokenOwner, &[after])));
    let owners = records.range(range).take(max).map(|row| {
        let row = row?;
        Ok((last_hash(&row.key)?, read(&row.key, &row.value)?))
    });
    owners.collect()
}

/// The row that names an address and suppresses nothing.
pub fn name_write(key: ListKey, address: CanonicalAddress) -> RowWrite {
    let record = SuppressionRecord { address: Some(address), ..SuppressionRecord::default() };
    RowWrite {
        key: key_of(Kind::Suppression, &[key]),
        value: Some(record::write(&record, DataFormat::SUPPRESSION_LIST)),
    }
}

/// Forgets a token.
pub fn token_forget(token: ListKey) -> RowWrite {
    RowWrite { key: key_of(Kind::TokenOwner, &[token]), value: None }
}

/// Whether the bounces and tokens of a shard's customers were copied; with `None`, those of all shards.
pub fn is_copied(records: &dyn Records, shard: Option<ShardId>) -> Result<bool, ReadError> {
    Ok(records.get(&copied_write(shard).key)?.is_some())
}

/// Notes that they were.
pub fn copied_write(shard: Option<ShardId>) -> RowWrite {
    let mut key = key::prefix(Kind::CopiedShard);
    key.extend(shard.into_iter().flat_map(|shard| shard.0.to_be_bytes()));
    write(key.into(), &true)
}

/// The rows that differ after the changes, made in their order at `now`, and the effect of each change.
pub fn apply(
    records: &dyn Records,
    changes: Vec<Change>,
    now: Timestamp,
    format: DataFormat,
) -> Result<(Vec<RowWrite>, Vec<Effect>), ReadError> {
    let mut rows = Overlay { records, format, written: BTreeMap::new() };
    let effects = changes.into_iter().map(|change| rows.change(change, now)).collect::<Result<_, _>>()?;
    Ok((rows.written.into_iter().map(|(key, value)| RowWrite { key, value }).collect(), effects))
}

/// Changes on their way to the leader.
pub fn encode_changes(changes: &Vec<Change>) -> Bytes {
    row(VERSION, changes)
}

/// Reads what [`encode_changes`] wrote.
pub fn decode_changes(bytes: &[u8]) -> Result<Vec<Change>, MalformedDataError> {
    read_row(VERSION, bytes)
}

/// Effects on their way back.
pub fn encode_effects(effects: &Vec<Effect>) -> Bytes {
    row(VERSION, effects)
}

/// Reads what [`encode_effects`] wrote.
pub fn decode_effects(bytes: &[u8]) -> Result<Vec<Effect>, MalformedDataError> {
    read_row(VERSION, bytes)
}

/// The rows, with what earlier changes of the same batch wrote.
struct Overlay<'r> {
    records: &'r dyn Records,
    format: DataFormat,
    written: BTreeMap<Bytes, Option<Bytes>>,
}

impl Overlay<'_> {
    /// `change` returns whether it has turned an entry on or off.
    fn state(
        &mut self,
        key: ListKey,
        national: Option<ListKey>,
        change: impl FnOnce(&mut SuppressionRecord) -> bool,
    ) -> Result<Effect, ReadError> {
        let (is_turned, is_new) = self.update(key_of(Kind::Suppression, &[key]), change)?;
        if let Some(national) = national.filter(|_| is_new) {
            self.written.insert(key_of(Kind::NationalNumber, &[national, key]), Some(Bytes::from_static(&[VERSION])));
        }
        Ok(if is_turned { Effect::Turned } else { Effect::None })
    }

    fn change(&mut self, change: Change, now: Timestamp) -> Result<Effect, ReadError> {
        match change {
            Change::State { key, national, statement } => {
                self.state(key, national, |record| record.apply(&statement, now))
            }
            Change::Import { key, national, statement, import } => {
                self.state(key, national, |record| record.import(&statement, ImportId(import), now))
            }
            Change::UndoImport(key, import) => self.state(key, None, |record| record.undo_import(ImportId(import))),
            Change::Claim(token, claim) => {
                let key = key_of(Kind::TokenOwner, &[token]);
                let (owner, other) = match self.get::<TokenOwner>(&key)? {
                    Some(known) if claim.at < known.at => (known, Some(claim.customer)),
                    known => (claim, known.map(|known| known.customer)),
                };
                self.written.insert(key, Some(row(VERSION, &owner)));
                Ok(other
                    .filter(|other| *other != owner.customer)
                    .map_or(Effect::None, |other| Effect::Lost(other, owner.at)))
            }
            Change::Release(token, owner) => {
                let key = key_of(Kind::TokenOwner, &[token]);
                if self.get(&key)? == Some(owner) {
                    self.written.insert(key, None);
                }
                Ok(Effect::None)
            }
            Change::Conceal(address) => {
                self.update(key_of(Kind::Suppression, &[address]), SuppressionRecord::conceal)?;
                Ok(Effect::None)
            }
            Change::Row { key, value: Some(value) } if key.starts_with(&key::prefix(Kind::Suppression)) => {
                let other = record::read(&key, &value)?;
                self.update(key.into(), |known| {
                    let before = std::mem::replace(known, other);
                    known.merge(before);
                })?;
                Ok(Effect::None)
            }
            Change::Row { key, value } => {
                self.written.insert(key.into(), value.map(Bytes::from));
                Ok(Effect::None)
            }
        }
    }

    /// Changes the record of an address. Also returns whether that made its row.
    fn update<T>(
        &mut self,
        key: Bytes,
        change: impl FnOnce(&mut SuppressionRecord) -> T,
    ) -> Result<(T, bool), ReadError> {
        let before = self.value(&key)?.map(|value| record::read(&key, &value)).transpose()?.unwrap_or_default();
        let mut record = before.clone();
        let result = change(&mut record);
        if record != before {
            self.written.insert(key, Some(record::write(&record, self.format)));
        }
        Ok((result, before.entries.is_empty() && !record.entries.is_empty()))
    }

    fn get<T: Layout>(&self, key: &Bytes) -> Result<Option<T>, ReadError> {
        self.value(key)?.map(|value| read(key, &value)).transpose()
    }

    fn value(&self, key: &Bytes) -> Result<Option<Bytes>, ReadError> {
        match self.written.get(key) {
            Some(value) => Ok(value.clone()),
            None => Ok(self.records.get(key)?),
        }
    }
}

fn get<T: Layout>(records: &dyn Records, key: &[u8]) -> Result<Option<T>, ReadError> {
    records.get(key)?.map(|value| read(key, &value)).transpose()
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadError> {
    read_row(VERSION, value).map_err(|cause| ReadError::row("suppression list", key, cause))
}

fn key_of(kind: Kind, hashes: &[ListKey]) -> Bytes {
    let mut key = key::prefix(kind);
    key.extend(hashes.iter().flat_map(|hash| hash.0.to_be_bytes()));
    key.into()
}

fn last_hash(key: &[u8]) -> Result<ListKey, MalformedKey> {
    key.last_chunk()
        .map(|hash| ListKey(u128::from_be_bytes(*hash)))
        .ok_or_else(|| MalformedKey::new("suppression list", key))
}
