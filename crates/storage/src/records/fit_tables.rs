//! *Fit tables*: the model parameters that result from training (fitting) a classifier or recommender. A table can be
//! large, so it is stored in pieces in the system group (the Raft group for cluster-wide state).
//!
//! Key: kind 0x5f, the table's digest (u128) and the piece's number (u32), big endian. Value: layout version 1, then
//! the piece.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::ReadRowError;
use super::cluster::read_range;
use super::key::{self, RowKind};
use super::layout::encode_row;

const VERSION: u8 = 1;

/// The size limit of a piece. Each piece is replicated as one Raft log entry.
const PIECE_BYTES_MAX: usize = 256 * 1024;

/// Reads and concatenates the stored pieces of a table.
pub fn table(records: &dyn Records, digest: u128) -> Result<Vec<u8>, ReadRowError> {
    let pieces: Result<Vec<Vec<u8>>, _> = read_range(records, KeyRange::prefix(prefix(digest)), "fit table").collect();
    Ok(pieces?.concat())
}

/// Returns one write for each piece of a table.
pub fn table_writes(digest: u128, table: &[u8]) -> impl Iterator<Item = RowWrite> {
    table.chunks(PIECE_BYTES_MAX).zip(0_u32..).map(move |(piece, number)| RowWrite {
        key: [&prefix(digest)[..], &number.to_be_bytes()].concat().into(),
        value: Some(encode_row(VERSION, &piece.to_vec())),
    })
}

/// Returns the deletions of the tables whose digest `is_needed` rejects.
pub fn table_removals(records: &dyn Records, is_needed: impl Fn(u128) -> bool) -> Result<Vec<RowWrite>, ReadRowError> {
    let kind = key::prefix(RowKind::FitTable);
    let mut removals = Vec::new();
    for row in records.range(KeyRange::prefix(kind.clone())) {
        let key = row?.key;
        if !key[kind.len()..].first_chunk().is_some_and(|digest| is_needed(u128::from_be_bytes(*digest))) {
            removals.push(RowWrite { key, value: None });
        }
    }
    Ok(removals)
}

fn prefix(digest: u128) -> Vec<u8> {
    [key::prefix(RowKind::FitTable).as_slice(), &digest.to_be_bytes()].concat()
}
