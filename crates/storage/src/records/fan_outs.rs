//! Fan-outs, which give one event to the members of a list or a group. They are in the system group.
//!
//! Key: kind 0x7a while it runs or 0x7b once it has ended, and the fan-out's id. Value: layout version 1. Backups omit
//! those that have ended, because the backed-up shards may be older. A service can thus repeat its call after a
//! restore.

use baton_model::event::Event;
use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::cluster::{VERSION, read_all, write};
use super::key::{self, RowKind};
use super::layout::{decode_row, layout_struct};

/// One fan-out.
#[derive(Debug, Clone, PartialEq)]
pub struct FanOutRecord {
    /// An encoded `baton.v1.FanOut`.
    pub status: Vec<u8>,
    /// Increases with each start.
    pub sequence: u64,
    /// The documents that were published at its start.
    pub version: DefinitionsVersion,
    /// A hash of the event's name, properties and traits.
    pub content_hash: String,
    /// The event, until the fan-out has ended.
    pub event: Option<Event>,
}

layout_struct!(FanOutRecord { status, sequence, version, content_hash, event });

/// Reads the running fan-outs or the ended ones, in the order of their start.
pub fn all(records: &dyn Records, are_running: bool) -> Result<Vec<FanOutRecord>, ReadRowError> {
    let mut all: Vec<FanOutRecord> = read_all(records, kind(are_running), "fan-out")?;
    all.sort_by_key(|record| record.sequence);
    Ok(all)
}

/// Reads one fan-out.
pub fn read(records: &dyn Records, id: &str) -> Result<Option<FanOutRecord>, ReadRowError> {
    for key in [key_of(id, true), key_of(id, false)] {
        if let Some(value) = records.get(&key)? {
            return decode_row(VERSION, &value).map(Some).map_err(|cause| ReadRowError::row("fan-out", &key, cause));
        }
    }
    Ok(None)
}

/// Returns the writes that store a fan-out.
pub fn writes(id: &str, record: &FanOutRecord) -> Vec<RowWrite> {
    let is_running = record.event.is_some();
    vec![write(key_of(id, is_running), record), RowWrite { key: key_of(id, !is_running), value: None }]
}

/// Returns the write that deletes an ended fan-out.
pub fn removal(id: &str) -> RowWrite {
    RowWrite { key: key_of(id, false), value: None }
}

fn kind(is_running: bool) -> RowKind {
    if is_running { RowKind::FanOut } else { RowKind::EndedFanOut }
}

fn key_of(id: &str, is_running: bool) -> Bytes {
    [&key::prefix(kind(is_running)), id.as_bytes()].concat().into()
}
