//! Drafts of documents, in the system group (the Raft group for cluster-wide state).
//!
//! Key: kind 0x61 and the draft's name. Value: layout version 1, and an encoded `baton.v1.Draft`.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::cluster::read_range;
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row};

const VERSION: u8 = 1;

/// Reads all encoded drafts, sorted by name.
pub fn all(records: &dyn Records) -> impl Iterator<Item = Result<Vec<u8>, ReadRowError>> {
    read_range(records, KeyRange::prefix(key::prefix(RowKind::Draft)), "draft")
}

/// Reads one encoded draft.
pub fn read(records: &dyn Records, name: &str) -> Result<Option<Vec<u8>>, ReadRowError> {
    let key = key_of(name);
    let read = |value: Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("draft", &key, cause));
    records.get(&key)?.map(read).transpose()
}

/// Returns the write that stores a draft, or deletes it if `encoded` is `None`.
pub fn write(name: &str, encoded: Option<Vec<u8>>) -> RowWrite {
    RowWrite { key: key_of(name), value: encoded.map(|encoded| encode_row(VERSION, &encoded)) }
}

fn key_of(name: &str) -> Bytes {
    [&key::prefix(RowKind::Draft), name.as_bytes()].concat().into()
}
