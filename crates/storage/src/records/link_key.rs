//! The key that signs links to customers, in the system group.
//!
//! Key: kind 0x4a alone. Value, layout version 1. Links in messages are followed for years: the key is made with format 5, goes into every
//! backup, and never changes.

use std::fmt;

use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{VERSION, one, write};
use super::layout::layout_struct;
use super::{ReadError, key, layout};

/// What only this cluster knows.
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

/// The row of the key.
pub fn link_key_write(link_key: &LinkKey) -> RowWrite {
    write(key::prefix(key::Kind::LinkKey).into(), link_key)
}

/// The key, from format 5 on.
pub fn link_key(records: &dyn Records) -> Result<Option<LinkKey>, ReadError> {
    one(records, key::Kind::LinkKey, "link key")
}

/// Takes the key out of rows that were read elsewhere.
pub fn take_link_key(rows: &mut Vec<RowWrite>) -> Result<Option<LinkKey>, ReadError> {
    let key = key::prefix(key::Kind::LinkKey);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    let read = taken.map(|value| layout::read_row(VERSION, &value));
    read.transpose().map_err(|cause| ReadError::row("link key", &key, cause))
}
