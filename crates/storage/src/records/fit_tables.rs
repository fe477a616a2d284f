//! What classifiers and recommenders have learned, in the system group.
//!
//! Key: kind 0x5f, the digest of the table (u128) and the number of the piece (u32), big endian. Value: layout version 1, and the piece.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::ReadError;
use super::cluster::each;
use super::key::{self, Kind};
use super::layout::row;

const VERSION: u8 = 1;

/// The most bytes of a piece, which is one entry of the log.
const PIECE_BYTES_MAX: usize = 256 * 1024;

/// The pieces that are stored of a table, joined.
pub fn table(records: &dyn Records, digest: u128) -> Result<Vec<u8>, ReadError> {
    let pieces: Result<Vec<Vec<u8>>, _> = each(records, KeyRange::prefix(prefix(digest)), "fit table").collect();
    Ok(pieces?.concat())
}

/// The rows of a table.
pub fn table_writes(digest: u128, table: &[u8]) -> impl Iterator<Item = RowWrite> {
    table.chunks(PIECE_BYTES_MAX).zip(0_u32..).map(move |(piece, number)| RowWrite {
        key: [&prefix(digest)[..], &number.to_be_bytes()].concat().into(),
        value: Some(row(VERSION, &piece.to_vec())),
    })
}

/// The rows that delete the tables for whose digests `is_needed` is false.
pub fn table_removals(records: &dyn Records, is_needed: impl Fn(u128) -> bool) -> Result<Vec<RowWrite>, ReadError> {
    let kind = key::prefix(Kind::FitTable);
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
    [key::prefix(Kind::FitTable).as_slice(), &digest.to_be_bytes()].concat()
}
