//! The token with which nodes join the cluster. It is stored in the system group (the Raft group for cluster-wide
//! state) so that operators can retrieve it. Joins are checked against the hash in the cluster record instead.
//!
//! Key: kind 0x4b alone, from data format 5 on. Value: layout version 1. Backups omit it.

use std::fmt;

use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{read_singleton, write};
use super::layout::layout_struct;
use super::{ReadRowError, key};

/// The secret join token. `Debug` output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinTokenRecord {
    /// The token as it appears in a node's configuration.
    pub token: String,
}

layout_struct!(JoinTokenRecord { token });

impl fmt::Debug for JoinTokenRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinTokenRecord(hidden)")
    }
}

/// Returns the write that stores the token.
pub fn join_token_write(token: &JoinTokenRecord) -> RowWrite {
    write(key::prefix(key::RowKind::JoinToken).into(), token)
}

/// Reads the token. It exists if the cluster was initialised, or the token renewed, at data format 5 or later.
pub fn join_token(records: &dyn Records) -> Result<Option<JoinTokenRecord>, ReadRowError> {
    read_singleton(records, key::RowKind::JoinToken, "join token")
}
