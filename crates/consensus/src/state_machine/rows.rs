//! The three rows in which each replica stores its consensus state: the gate, the last applied log position and the
//! membership.
//!
//! Their keys start with [`RESERVED_PREFIX`], and they are written atomically with the rows of the applied entries.
//! Each value is a format version byte, followed by a tuple in postcard.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use baton_ports::record_store::{RecordError, Records};
use baton_shard_protocol::entry::RowWrite;
use baton_shard_protocol::gate::EpochGate;
use bytes::Bytes;
use jiff::Timestamp;
use openraft::Membership;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::snapshot::SnapshotMeta;
use crate::type_config::{LogId, MemberLocation};

/// The first byte of the keys that are reserved for consensus. Entries may write all other keys.
pub const RESERVED_PREFIX: u8 = 0;

const GATE: &[u8] = &[RESERVED_PREFIX, 1];
const POSITION: &[u8] = &[RESERVED_PREFIX, 2];
const MEMBERSHIP: &[u8] = &[RESERVED_PREFIX, 3];

/// The format that is written.
const VERSION: u8 = 1;

/// A membership and the log entry that made it.
pub type StoredMembership = openraft::alias::StoredMembershipOf<crate::type_config::TypeConfig>;

/// A replica's consensus state as of its last applied entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AppliedState {
    /// Decides which batch is accepted next: the next in sequence of the current epoch (one activation of a leader).
    pub gate: EpochGate,
    /// The last applied entry; `None` before the first.
    pub position: Option<LogId>,
    /// The last applied membership.
    pub membership: StoredMembership,
}

impl AppliedState {
    /// Reads the state from a replica's rows, with defaults for missing rows.
    pub fn read(records: &dyn Records) -> Result<Self, AppliedStateError> {
        let gate = read::<GateRow>(records, GATE, "gate")?.map(gate_from_row).transpose()?;
        let position = read::<PositionRow>(records, POSITION, "position")?.map(position_from_row);
        let membership =
            read::<MembershipRow>(records, MEMBERSHIP, "membership")?.map(membership_from_row).transpose()?;
        Ok(Self { gate: gate.unwrap_or_default(), position, membership: membership.unwrap_or_default() })
    }

    /// Returns the writes for the fields that differ from `before`.
    pub fn rows_since(&self, before: &Self) -> impl Iterator<Item = RowWrite> {
        let gate = (self.gate != before.gate).then(|| row(GATE, &gate_to_row(&self.gate)));
        let membership =
            (self.membership != before.membership).then(|| row(MEMBERSHIP, &membership_to_row(&self.membership)));
        let position = self.position.filter(|_| self.position != before.position);
        [gate, membership, position.map(|position| row(POSITION, &position_to_row(position)))].into_iter().flatten()
    }

    /// Returns the metadata for a snapshot in this state.
    pub(super) fn snapshot_meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.position, last_membership: self.membership.clone() }
    }
}

/// Why the stored consensus state cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum AppliedStateError {
    /// The store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// A newer version of Baton wrote the row.
    #[error("the {row} row has format {version}, but this build reads format {VERSION}: run a newer version of Baton")]
    UnknownVersion {
        /// The name of the row.
        row: &'static str,
        /// The row's format version.
        version: u8,
    },
    /// The row cannot be decoded.
    #[error("the {row} row cannot be read: rebuild this replica from its peers or a snapshot")]
    Malformed {
        /// The name of the row.
        row: &'static str,
    },
}

/// The epoch, and of the last accepted batch: its sequence number, the version of the published journeys that it used,
/// and its time in milliseconds since 1970. The next leader must not use an older version or time.
type GateRow = (u64, u64, u64, i64);
/// Term, index.
type PositionRow = (u64, u64);
/// The position of the membership entry; the voters (two sets during a change); each member's node, address and zone,
/// by replica id.
type MembershipRow = (Option<PositionRow>, Vec<BTreeSet<u64>>, BTreeMap<u64, (u64, String, String)>);

fn gate_to_row(gate: &EpochGate) -> GateRow {
    (gate.epoch.0, gate.seq.0, gate.definitions_version.0, gate.at.as_millisecond())
}

fn gate_from_row(row: GateRow) -> Result<EpochGate, AppliedStateError> {
    let (epoch, seq, definitions_version, at_ms) = row;
    Ok(EpochGate {
        epoch: Epoch(epoch),
        seq: Seq(seq),
        definitions_version: DefinitionsVersion(definitions_version),
        at: Timestamp::from_millisecond(at_ms).map_err(|_| AppliedStateError::Malformed { row: "gate" })?,
    })
}

fn position_to_row(position: LogId) -> PositionRow {
    (position.committed_leader_id().term, position.index)
}

fn position_from_row(row: PositionRow) -> LogId {
    let (term, index) = row;
    LogId::new_term_index(term, index)
}

fn membership_to_row(stored: &StoredMembership) -> MembershipRow {
    let members = stored
        .nodes()
        .map(|(replica, member)| (*replica, (member.node.0, member.address.clone(), member.zone.clone())));
    (stored.log_id().map(position_to_row), stored.membership().get_joint_config().clone(), members.collect())
}

fn membership_from_row(row: MembershipRow) -> Result<StoredMembership, AppliedStateError> {
    let (position, voters, members) = row;
    let members: BTreeMap<u64, MemberLocation> = members
        .into_iter()
        .map(|(replica, (node, address, zone))| (replica, MemberLocation { node: NodeId(node), address, zone }))
        .collect();
    let membership =
        Membership::new(voters, members).map_err(|_| AppliedStateError::Malformed { row: "membership" })?;
    Ok(StoredMembership::new(position.map(position_from_row), membership))
}

fn row(key: &'static [u8], fields: &impl Serialize) -> RowWrite {
    let mut value = vec![VERSION];
    postcard::to_extend(fields, &mut value).expect("encoding into a vector cannot fail");
    RowWrite { key: Bytes::from_static(key), value: Some(value.into()) }
}

fn read<T: DeserializeOwned>(
    records: &dyn Records,
    key: &[u8],
    row: &'static str,
) -> Result<Option<T>, AppliedStateError> {
    let Some(value) = records.get(key)? else { return Ok(None) };
    match value.split_first() {
        Some((&VERSION, body)) => {
            postcard::from_bytes(body).map(Some).map_err(|_| AppliedStateError::Malformed { row })
        }
        Some((&version, _)) => Err(AppliedStateError::UnknownVersion { row, version }),
        None => Err(AppliedStateError::Malformed { row }),
    }
}

#[cfg(test)]
mod tests;
