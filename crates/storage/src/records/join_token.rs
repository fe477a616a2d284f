//! The token that lets a node join, in the system group, for operators who ask for it.
//!
//! Key: kind 0x4b alone. Value, layout version 1. From format 5 on; what counts is its hash, in the row of the cluster. It goes into no
//! backup.

use std::fmt;

use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{one, write};
use super::layout::layout_struct;
use super::{ReadError, key};

/// A secret.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinTokenRecord {
    /// As nodes are configured with it.
    pub token: String,
}

layout_struct!(JoinTokenRecord { token });

impl fmt::Debug for JoinTokenRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinTokenRecord(hidden)")
    }
}

/// The row of the token.
pub fn join_token_write(token: &JoinTokenRecord) -> RowWrite {
    write(key::prefix(key::Kind::JoinToken).into(), token)
}

/// The token, if the cluster was founded, or the token renewed, with format 5 or later.
pub fn join_token(records: &dyn Records) -> Result<Option<JoinTokenRecord>, ReadError> {
    one(records, key::Kind::JoinToken, "join token")
}
