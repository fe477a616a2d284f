//! Proposed changes to documents, in the system group (the Raft group for cluster-wide state).
//!
//! Key: kind 0x5d for a proposal or 0x5e for its details, then its number (u64, big endian). Value: layout version 1,
//! then an encoded `baton.v1.Proposal` or `baton.v1.ProposalDetails`. Details are separate, so that listing proposals
//! does not read them.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::cluster::read_range;
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row};

const VERSION: u8 = 1;

/// Reads all encoded proposals, oldest first.
pub fn proposals(records: &dyn Records) -> Result<Vec<Vec<u8>>, ReadRowError> {
    read_range(records, KeyRange::prefix(key::prefix(RowKind::Proposal)), "proposal").collect()
}

/// Reads the encoded details of a proposal.
pub fn proposal_details(records: &dyn Records, number: u64) -> Result<Option<Vec<u8>>, ReadRowError> {
    let key = key_of(RowKind::ProposalDetails, number);
    let read = |value: Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("proposal", &key, cause));
    records.get(&key)?.map(read).transpose()
}

/// Returns the write that stores a proposal, or deletes it if `encoded` is `None`.
pub fn proposal_write(number: u64, encoded: Option<Vec<u8>>) -> RowWrite {
    RowWrite { key: key_of(RowKind::Proposal, number), value: encoded.map(|encoded| encode_row(VERSION, &encoded)) }
}

/// Returns the write that stores a proposal's details, or deletes them if `encoded` is `None`.
pub fn proposal_details_write(number: u64, encoded: Option<Vec<u8>>) -> RowWrite {
    RowWrite {
        key: key_of(RowKind::ProposalDetails, number),
        value: encoded.map(|encoded| encode_row(VERSION, &encoded)),
    }
}

fn key_of(kind: RowKind, number: u64) -> Bytes {
    [key::prefix(kind).as_slice(), &number.to_be_bytes()].concat().into()
}
