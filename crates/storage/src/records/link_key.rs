//! The secret that signs the links in messages, in the system group (the Raft group for cluster-wide state).
//!
//! Key: kind 0x4a alone. Value: layout version 1. The secret is created at data format 5. Recipients follow links for
//! years, so it never changes, and every backup contains it.

use std::fmt;

use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{VERSION, read_singleton, write};
use super::layout::layout_struct;
use super::{ReadRowError, key, layout};

/// The cluster's secret for signing links. `Debug` output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct LinkKey {
    /// Random bytes.
    pub secret: Vec<u8>,
}

layout_struct!(LinkKey { secret });

impl fmt::Debug for LinkKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LinkKey(hidden)")
    }
}

/// Returns the write that stores the link key.
pub fn link_key_write(link_key: &LinkKey) -> RowWrite {
    write(key::prefix(key::RowKind::LinkKey).into(), link_key)
}

/// Reads the link key, which exists from data format 5 on.
pub fn link_key(records: &dyn Records) -> Result<Option<LinkKey>, ReadRowError> {
    read_singleton(records, key::RowKind::LinkKey, "link key")
}

/// Removes the link key's row from `rows`, such as those of a backup, and decodes it.
pub fn take_link_key(rows: &mut Vec<RowWrite>) -> Result<Option<LinkKey>, ReadRowError> {
    let key = key::prefix(key::RowKind::LinkKey);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    let read = taken.map(|value| layout::decode_row(VERSION, &value));
    read.transpose().map_err(|cause| ReadRowError::row("link key", &key, cause))
}
