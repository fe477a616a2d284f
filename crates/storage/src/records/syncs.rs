//! External lists and their members, in the Raft group of the suppression list. All values have layout version 1.
//!
//! The key of a list is kind 0x62 and its three strings, each followed by 0x00. The key of a member is the same with kind 0x63, followed
//! by the member's key. A list has its row for as long as one of its members has. Kind 0x75 is keyed like a list, and kind 0x79
//! like a member. Kind 0x76 is a single row.

pub mod holders;

use baton_model::ids::DefinitionsVersion;
use baton_model::sync::{ExternalList, MemberRequest, MemberResponse, SyncBrake};
use baton_model::text_id::SyncId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadError;
use super::cluster::{each, get, one, write};
use super::key::{self, Kind};
use super::layout::{layout_enum, layout_struct, read_row, row};

const VERSION: u8 = 1;

/// An external list. The record outlives its sync, until all members are removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListRecord {
    /// The list.
    pub target: ExternalList,
    /// The latest sync that named it.
    pub sync: SyncId,
    /// A version of the documents that has that sync. With an earlier one, the list would look like a former list.
    pub version: DefinitionsVersion,
    /// That sync's `repeat_after`.
    pub repeat_after_seconds: u64,
    /// The start of the first pass that left changes undelivered; `None` if the latest pass left none.
    pub behind_since: Option<Timestamp>,
}

/// What operators and the brake have decided about a list. It is stored from format 9 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ListControl {
    /// The brake.
    pub brake: SyncBrake,
    /// It is part of every member's hash, so a new one has all members sent again.
    pub generation: u64,
    /// The cluster that knows all members. After a restore, the provider may have further ones.
    pub incarnation: u64,
    /// A full pass has stored the [`holders`] of its keys.
    pub has_holders: bool,
}

layout_struct!(ListRecord { target, sync, version, repeat_after_seconds, behind_since });
layout_struct!(ListControl { brake, generation, incarnation, has_holders });
layout_struct!(SyncBrake { accepted, size_before, engaged });
layout_struct!(ExternalList { provider, list, key });
layout_struct!(MemberRequest { state, response, settles_at, repeat_at, was_never_added });
layout_enum!(MemberResponse { 1 => Unknown, 2 => Accepted, 3 => Refused });

/// All lists.
pub fn lists(records: &dyn Records) -> Result<Vec<ListRecord>, ReadError> {
    each(records, KeyRange::prefix(key::prefix(Kind::SyncedList)), "external list").collect()
}

/// The row that stores or deletes a list.
pub fn list_write(target: &ExternalList, record: Option<&ListRecord>) -> RowWrite {
    RowWrite { key: prefix(Kind::SyncedList, target).into(), value: record.map(|record| row(VERSION, record)) }
}

/// The members of a list, sorted by key.
pub fn members(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<(String, MemberRequest), ReadError>> + use<> {
    let prefix = prefix(Kind::SyncedMember, target);
    let prefix_len = prefix.len();
    records.range(KeyRange::prefix(prefix)).map(move |row| {
        let row = row?;
        let sent = read_row(VERSION, &row.value).map_err(|cause| ReadError::row("list member", &row.key, cause))?;
        Ok((String::from_utf8_lossy(&row.key[prefix_len..]).into_owned(), sent))
    })
}

/// The row that stores or deletes a member.
pub fn member_write(target: &ExternalList, member: &str, sent: Option<MemberRequest>) -> RowWrite {
    let key = key_of(Kind::SyncedMember, target, member.as_bytes());
    RowWrite { key, value: sent.map(|sent| row(VERSION, &sent)) }
}

/// One member of a list.
pub fn member(records: &dyn Records, target: &ExternalList, member: &str) -> Result<Option<MemberRequest>, ReadError> {
    get(records, &key_of(Kind::SyncedMember, target, member.as_bytes()), "list member")
}

/// The controls of a list.
pub fn control(records: &dyn Records, target: &ExternalList) -> Result<Option<ListControl>, ReadError> {
    get(records, &prefix(Kind::ListControl, target), "list control")
}

/// The row that stores or deletes them.
pub fn control_write(target: &ExternalList, control: Option<ListControl>) -> RowWrite {
    RowWrite { key: prefix(Kind::ListControl, target).into(), value: control.map(|control| row(VERSION, &control)) }
}

/// The syncs that are paused.
pub fn paused(records: &dyn Records) -> Result<Vec<SyncId>, ReadError> {
    Ok(one(records, Kind::PausedSyncs, "paused syncs")?.unwrap_or_default())
}

/// Their row.
pub fn paused_write(syncs: &Vec<SyncId>) -> RowWrite {
    write(key::prefix(Kind::PausedSyncs).into(), syncs)
}

/// Why the provider has refused a member's latest change.
pub fn refusal(records: &dyn Records, target: &ExternalList, member: &str) -> Result<Option<String>, ReadError> {
    get(records, &key_of(Kind::MemberRefusal, target, member.as_bytes()), "refusal")
}

/// The keys of the refused members after that one.
pub fn refused_members(
    records: &dyn Records,
    target: &ExternalList,
    after: &str,
) -> impl Iterator<Item = Result<String, ReadError>> + use<> {
    let prefix = prefix(Kind::MemberRefusal, target);
    let prefix_len = prefix.len();
    records
        .range(KeyRange::prefix(prefix).after(key_of(Kind::MemberRefusal, target, after.as_bytes())))
        .map(move |row| Ok(String::from_utf8_lossy(&row?.key[prefix_len..]).into_owned()))
}

/// The row that stores or deletes a refusal.
pub fn refusal_write(target: &ExternalList, member: &str, reason: Option<&String>) -> RowWrite {
    RowWrite {
        key: key_of(Kind::MemberRefusal, target, member.as_bytes()),
        value: reason.map(|reason| row(VERSION, reason)),
    }
}

/// The deletions of a list's members and refusals, and of tags that have lost their holders.
pub fn member_deletions(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<RowWrite, ReadError>> + use<> {
    let rows = [Kind::MemberRefusal, Kind::KeyHolderTag, Kind::SyncedMember]
        .map(|kind| records.range(KeyRange::prefix(prefix(kind, target))));
    rows.into_iter().flatten().map(|row| Ok(RowWrite { key: row?.key, value: None }))
}

fn key_of(kind: Kind, target: &ExternalList, rest: &[u8]) -> Bytes {
    [&prefix(kind, target), rest].concat().into()
}

fn prefix(kind: Kind, target: &ExternalList) -> Vec<u8> {
    let mut key = key::prefix(kind);
    for part in [&target.provider, &target.list, &target.key] {
        key::put_text(&mut key, part);
    }
    key
}
