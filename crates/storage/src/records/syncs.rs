//! The state of *syncs*, which mirror customers to lists in external tools. It is stored in the Raft group of the
//! suppression list. All values have layout version 1.
//!
//! The key of a list is kind 0x62, then its provider, name and key field, each followed by 0x00. The key of a member is
//! the same with kind 0x63, followed by the member's key. A list keeps its row as long as it has members. Controls
//! (kind 0x75) are keyed like a list, and refusals (kind 0x79) like a member. The paused syncs are the single row of
//! kind 0x76.

pub mod holders;

use baton_model::ids::DefinitionsVersion;
use baton_model::sync::{ExternalList, MemberRequest, MemberResponse, SyncBrake};
use baton_model::text_id::SyncId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{get, read_range, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row, layout_enum, layout_struct};

const VERSION: u8 = 1;

/// An external list. The record outlives its sync, until all members are removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncedListRecord {
    /// The list.
    pub target: ExternalList,
    /// The latest sync that named it.
    pub sync: SyncId,
    /// A version of the documents that contains the sync. Under an earlier version, the list would appear to be
    /// abandoned.
    pub version: DefinitionsVersion,
    /// That sync's `repeat_after` setting, in seconds.
    pub repeat_after_seconds: u64,
    /// The start of the first pass (run of the sync) that left changes undelivered; `None` if the latest pass left
    /// none.
    pub behind_since: Option<Timestamp>,
}

/// The safety and resync controls of a list. They are stored from data format 9 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ListControl {
    /// The state of the brake, which holds back mass removals.
    pub brake: SyncBrake,
    /// Part of every member's hash, so changing it causes all members to be sent again.
    pub generation: u64,
    /// The random id of the cluster whose member rows are complete. After a restore, the provider may have additional
    /// members.
    pub incarnation: u64,
    /// Whether a full pass has stored the [`holders`] of the list's keys.
    pub has_holders: bool,
}

layout_struct!(SyncedListRecord { target, sync, version, repeat_after_seconds, behind_since });
layout_struct!(ListControl { brake, generation, incarnation, has_holders });
layout_struct!(SyncBrake { accepted, size_before, engaged });
layout_struct!(ExternalList { provider, list, key });
layout_struct!(MemberRequest { state, response, settles_at, repeat_at, was_never_added });
layout_enum!(MemberResponse { 1 => Unknown, 2 => Accepted, 3 => Refused });

/// Reads all lists.
pub fn lists(records: &dyn Records) -> Result<Vec<SyncedListRecord>, ReadRowError> {
    read_range(records, KeyRange::prefix(key::prefix(RowKind::SyncedList)), "external list").collect()
}

/// Returns the write that stores a list, or deletes it if `record` is `None`.
pub fn list_write(target: &ExternalList, record: Option<&SyncedListRecord>) -> RowWrite {
    RowWrite {
        key: prefix(RowKind::SyncedList, target).into(),
        value: record.map(|record| encode_row(VERSION, record)),
    }
}

/// Reads the members of a list, sorted by key, each with the state that was last sent.
pub fn members(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<(String, MemberRequest), ReadRowError>> + use<> {
    let prefix = prefix(RowKind::SyncedMember, target);
    let prefix_len = prefix.len();
    records.range(KeyRange::prefix(prefix)).map(move |row| {
        let row = row?;
        let sent =
            decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("list member", &row.key, cause))?;
        Ok((String::from_utf8_lossy(&row.key[prefix_len..]).into_owned(), sent))
    })
}

/// Returns the write that stores a member, or deletes it if `sent` is `None`.
pub fn member_write(target: &ExternalList, member: &str, sent: Option<MemberRequest>) -> RowWrite {
    let key = key_of(RowKind::SyncedMember, target, member.as_bytes());
    RowWrite { key, value: sent.map(|sent| encode_row(VERSION, &sent)) }
}

/// Reads the state that was last sent for one member.
pub fn member(
    records: &dyn Records,
    target: &ExternalList,
    member: &str,
) -> Result<Option<MemberRequest>, ReadRowError> {
    get(records, &key_of(RowKind::SyncedMember, target, member.as_bytes()), "list member")
}

/// Reads the controls of a list.
pub fn control(records: &dyn Records, target: &ExternalList) -> Result<Option<ListControl>, ReadRowError> {
    get(records, &prefix(RowKind::ListControl, target), "list control")
}

/// Returns the write that stores a list's controls, or deletes them if `control` is `None`.
pub fn control_write(target: &ExternalList, control: Option<ListControl>) -> RowWrite {
    RowWrite {
        key: prefix(RowKind::ListControl, target).into(),
        value: control.map(|control| encode_row(VERSION, &control)),
    }
}

/// Reads the ids of the paused syncs.
pub fn paused(records: &dyn Records) -> Result<Vec<SyncId>, ReadRowError> {
    Ok(read_singleton(records, RowKind::PausedSyncs, "paused syncs")?.unwrap_or_default())
}

/// Returns the write that stores the ids of the paused syncs.
pub fn paused_write(syncs: &Vec<SyncId>) -> RowWrite {
    write(key::prefix(RowKind::PausedSyncs).into(), syncs)
}

/// Reads why the provider refused a member's latest change.
pub fn refusal(records: &dyn Records, target: &ExternalList, member: &str) -> Result<Option<String>, ReadRowError> {
    get(records, &key_of(RowKind::MemberRefusal, target, member.as_bytes()), "refusal")
}

/// Returns the keys of the refused members after `after`.
pub fn refused_members(
    records: &dyn Records,
    target: &ExternalList,
    after: &str,
) -> impl Iterator<Item = Result<String, ReadRowError>> + use<> {
    let prefix = prefix(RowKind::MemberRefusal, target);
    let prefix_len = prefix.len();
    records
        .range(KeyRange::prefix(prefix).after(key_of(RowKind::MemberRefusal, target, after.as_bytes())))
        .map(move |row| Ok(String::from_utf8_lossy(&row?.key[prefix_len..]).into_owned()))
}

/// Returns the write that stores a refusal, or deletes it if `reason` is `None`.
pub fn refusal_write(target: &ExternalList, member: &str, reason: Option<&String>) -> RowWrite {
    RowWrite {
        key: key_of(RowKind::MemberRefusal, target, member.as_bytes()),
        value: reason.map(|reason| encode_row(VERSION, reason)),
    }
}

/// Returns the deletions of a list's members, refusals and any remaining index rows of holders.
pub fn member_deletions(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<RowWrite, ReadRowError>> + use<> {
    let rows = [RowKind::MemberRefusal, RowKind::KeyHolderTag, RowKind::SyncedMember]
        .map(|kind| records.range(KeyRange::prefix(prefix(kind, target))));
    rows.into_iter().flatten().map(|row| Ok(RowWrite { key: row?.key, value: None }))
}

fn key_of(kind: RowKind, target: &ExternalList, rest: &[u8]) -> Bytes {
    [&prefix(kind, target), rest].concat().into()
}

fn prefix(kind: RowKind, target: &ExternalList) -> Vec<u8> {
    let mut key = key::prefix(kind);
    for part in [&target.provider, &target.list, &target.key] {
        key::put_text(&mut key, part);
    }
    key
}
