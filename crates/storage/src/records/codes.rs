//! Pools of single-use codes, in the system group (the Raft group for cluster-wide state).
//!
//! A pool's codes are numbered in the order of their upload. Those from its *cursor* on are available. No backup has
//! the cursor, so a restored pool has no available code: it cannot know which ones were given out after the backup.
//!
//! | Key | Value (layout version 1) |
//! |---|---|
//! | 0x7c, 1, pool | [`PoolRecord`] |
//! | 0x7c, 2, pool, number | The code |
//! | 0x7c, 3, pool, enrolment | The code that the enrolment has |
//! | 0x7c, 4, code in upper case | The pool that has the code. Many shops ignore letter case |
//! | 0x7c, 5, hash of the code | `true`: a pool that is gone may have given the code out |
//! | 0x7d, pool | The cursor |

use std::collections::{BTreeMap, BTreeSet};

use baton_model::codes::code_hash;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::PoolId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::read_range;
use super::key::{self, RowKind};
use super::layout::{Layout, decode_row, encode_row, layout_struct};

const VERSION: u8 = 1;
const POOL: u8 = 1;
const NUMBERED: u8 = 2;
const HELD: u8 = 3;
const KNOWN: u8 = 4;
const SPENT: u8 = 5;

/// The most codes that one batch removes, so that it stays small.
const REMOVED_MAX: usize = 1_000;

/// The stored counts of a pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolRecord {
    /// Its id.
    pub id: PoolId,
    /// How many codes it has, which is the number of the next upload's first.
    pub uploaded: u64,
    /// How many of them enrolments have.
    pub given: u64,
    /// When it was deleted. It then keeps only the codes that may have been given out.
    pub deleted_at: Option<Timestamp>,
}

layout_struct!(PoolRecord { id, uploaded, given, deleted_at });

/// A pool with its cursor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CodePool {
    /// Its counts.
    pub record: PoolRecord,
    next: u64,
}

/// Reads all pools, including deleted ones.
pub fn pools(records: &dyn Records) -> Result<Vec<CodePool>, ReadRowError> {
    let range = KeyRange::prefix([&key::prefix(RowKind::Code), &[POOL][..]].concat());
    read_range(records, range, "pool").map(|record| CodePool::with_cursor(records, record?)).collect()
}

/// Returns the code of each enrolment, or `None` if its pool is empty, with the writes that record the new ones.
pub fn give(
    records: &dyn Records,
    claims: &[(PoolId, EnrolmentId)],
) -> Result<(Vec<Option<String>>, Vec<RowWrite>), ReadRowError> {
    let mut codes = BTreeMap::new();
    let mut changed = BTreeMap::new();
    let mut writes = Vec::new();
    for claim @ (id, enrolment) in claims.iter().collect::<BTreeSet<_>>() {
        let held_key = key_of(HELD, id, &enrolment.0.to_be_bytes());
        if let Some(code) = read::<String>(records, &held_key)? {
            codes.insert(claim, code);
            continue;
        }
        let mut pool = changed.get(id).cloned().map_or_else(|| CodePool::read(records, id), Ok)?;
        if let Some(code) = pool.code(records, pool.next)? {
            pool.next += 1;
            pool.record.given += 1;
            changed.insert(id, pool);
            writes.push(write(held_key, &code));
            codes.insert(claim, code);
        }
    }
    writes.extend(changed.values().flat_map(CodePool::writes));
    Ok((claims.iter().map(|claim| codes.get(claim).cloned()).collect(), writes))
}

impl CodePool {
    /// Reads a pool. One that does not exist is empty.
    pub fn read(records: &dyn Records, id: &PoolId) -> Result<Self, ReadRowError> {
        let empty = || PoolRecord { id: id.clone(), uploaded: 0, given: 0, deleted_at: None };
        Self::with_cursor(records, read(records, &key_of(POOL, id, &[]))?.unwrap_or_else(empty))
    }

    /// Returns how many codes can still be given out.
    pub fn available(&self) -> u64 {
        self.record.uploaded - self.next
    }

    /// Returns how many codes a restore has retired.
    pub fn retired(&self) -> u64 {
        self.next - self.record.given
    }

    /// Adds those `codes` that no pool has or has given out, and returns the writes.
    pub fn add(&mut self, records: &dyn Records, codes: &[String]) -> Result<Vec<RowWrite>, ReadRowError> {
        let mut added = BTreeSet::new();
        let mut writes = Vec::new();
        for code in codes {
            let known_key = known_key(code);
            let is_new = records.get(&known_key)?.is_none() && records.get(&spent_key(code))?.is_none();
            if is_new && added.insert(known_key.clone()) {
                writes.push(write(known_key, &self.record.id));
                writes.push(write(self.numbered_key(self.record.uploaded), code));
                self.record.uploaded += 1;
            }
        }
        self.record.deleted_at = None;
        writes.extend(self.writes());
        Ok(writes)
    }

    /// Marks the pool as deleted, and returns the writes that remove some available codes. Repeat it until none is
    /// available.
    pub fn delete(&mut self, records: &dyn Records, at: Timestamp) -> Result<Vec<RowWrite>, ReadRowError> {
        let mut writes = self.remove_newest(records, self.next)?;
        self.record.deleted_at = (self.available() == 0).then_some(at);
        writes.extend(self.writes());
        Ok(writes)
    }

    /// Returns the writes that replace some codes of a deleted pool by their hashes. Repeat it until the pool is gone.
    pub fn forget(mut self, records: &dyn Records) -> Result<Vec<RowWrite>, ReadRowError> {
        let id = self.record.id.clone();
        let held = records.range(KeyRange::prefix(key_of(HELD, &id, &[]))).take(REMOVED_MAX);
        let mut writes = held.map(|row| Ok(deletion(row?.key.to_vec()))).collect::<Result<Vec<_>, ReadRowError>>()?;
        if writes.is_empty() && self.record.uploaded == 0 {
            return Ok(vec![deletion(key_of(POOL, &id, &[])), deletion(cursor_key(&id))]);
        }
        writes.extend(self.remove_newest(records, 0)?);
        self.next = self.record.uploaded;
        self.record.given = self.record.given.min(self.next);
        writes.extend(self.writes());
        Ok(writes)
    }

    fn with_cursor(records: &dyn Records, record: PoolRecord) -> Result<Self, ReadRowError> {
        Ok(Self { next: read(records, &cursor_key(&record.id))?.unwrap_or(record.uploaded), record })
    }

    /// Removes some of the codes from number `first` on, beginning with the last.
    fn remove_newest(&mut self, records: &dyn Records, first: u64) -> Result<Vec<RowWrite>, ReadRowError> {
        let mut writes = Vec::new();
        for number in (first..self.record.uploaded).rev().take(REMOVED_MAX) {
            if let Some(code) = self.code(records, number)? {
                writes.push(deletion(known_key(&code)));
                writes.extend((number < self.next).then(|| write(spent_key(&code), &true)));
            }
            writes.push(deletion(self.numbered_key(number)));
            self.record.uploaded = number;
        }
        Ok(writes)
    }

    fn code(&self, records: &dyn Records, number: u64) -> Result<Option<String>, ReadRowError> {
        if number < self.record.uploaded { read(records, &self.numbered_key(number)) } else { Ok(None) }
    }

    fn writes(&self) -> [RowWrite; 2] {
        let id = &self.record.id;
        [write(key_of(POOL, id, &[]), &self.record), write(cursor_key(id), &self.next)]
    }

    fn numbered_key(&self, number: u64) -> Vec<u8> {
        key_of(NUMBERED, &self.record.id, &number.to_be_bytes())
    }
}

fn read<T: Layout>(records: &dyn Records, key: &[u8]) -> Result<Option<T>, ReadRowError> {
    let decode =
        |value: bytes::Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("code", key, cause));
    records.get(key)?.map(decode).transpose()
}

fn write(key: Vec<u8>, value: &impl Layout) -> RowWrite {
    RowWrite { key: key.into(), value: Some(encode_row(VERSION, value)) }
}

fn deletion(key: Vec<u8>) -> RowWrite {
    RowWrite { key: key.into(), value: None }
}

/// An id has no control characters, so the zero byte ends it.
fn key_of(part: u8, pool: &PoolId, rest: &[u8]) -> Vec<u8> {
    [&key::prefix(RowKind::Code), &[part][..], pool.as_str().as_bytes(), &[0], rest].concat()
}

fn known_key(code: &str) -> Vec<u8> {
    [&key::prefix(RowKind::Code), &[KNOWN][..], code.to_uppercase().as_bytes()].concat()
}

fn spent_key(code: &str) -> Vec<u8> {
    [&key::prefix(RowKind::Code), &[SPENT][..], &code_hash(code).to_be_bytes()].concat()
}

fn cursor_key(pool: &PoolId) -> Vec<u8> {
    [key::prefix(RowKind::CodeCursor).as_slice(), pool.as_str().as_bytes()].concat()
}
