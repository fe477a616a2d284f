//! Proposals, in the system group.
//!
//! Keys: kind 0x5d for a proposal or 0x5e for its details, and its number (u64), big endian. Values: layout version 1, and an encoded
//! `baton.v1.Proposal` or `baton.v1.ProposalDetails`. Details are apart so that a list does not read them.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadError;
use super::cluster::each;
use super::key::{self, Kind};
use super::layout::{read_row, row};

const VERSION: u8 = 1;

/// All proposals, oldest first.
pub fn proposals(records: &dyn Records) -> Result<Vec<Vec<u8>>, ReadError> {
    each(records, KeyRange::prefix(key::prefix(Kind::Proposal)), "proposal").collect()
}

/// The details of one.
pub fn proposal_details(records: &dyn Records, number: u64) -> Result<Option<Vec<u8>>, ReadError> {
    let key = key_of(Kind::ProposalDetails, number);
    let read = |value: Bytes| read_row(VERSION, &value).map_err(|cause| ReadError::row("proposal", &key, cause));
    records.get(&key)?.map(read).transpose()
}

/// The row that stores or deletes a proposal.
pub fn proposal_write(number: u64, encoded: Option<Vec<u8>>) -> RowWrite {
    RowWrite { key: key_of(Kind::Proposal, number), value: encoded.map(|encoded| row(VERSION, &encoded)) }
}

/// The same for its details.
pub fn proposal_details_write(number: u64, encoded: Option<Vec<u8>>) -> RowWrite {
    RowWrite { key: key_of(Kind::ProposalDetails, number), value: encoded.map(|encoded| row(VERSION, &encoded)) }
}

fn key_of(kind: Kind, number: u64) -> Bytes {
    [key::prefix(kind).as_slice(), &number.to_be_bytes()].concat().into()
}
