//! The audit log, in the system group (the Raft group for cluster-wide state): which operator requested which action,
//! and what it changed.
//!
//! Key: kind 0x48 and the entry's number (u64, big endian), from 1. Value: layout version 1.

use std::collections::BTreeMap;

use baton_model::audit::{AuditChange, AuditRecord};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{read_range, write};
use super::layout::layout_struct;
use super::{ReadRowError, key};

/// Each class of actions has its own limit, so that frequent routine entries cannot evict the others.
const ENTRIES_PER_CLASS_MAX: u32 = 10_000;

layout_struct!(AuditRecord { number, at, by, action, changes, refused });
layout_struct!(AuditChange { what, before, after });

/// Returns the write that stores an entry.
pub fn audit_write(record: &AuditRecord) -> RowWrite {
    write(key::audit(record.number), record)
}

/// Returns the deletions of the oldest entries of each class that exceeds its limit.
pub fn audit_expiry(records: &dyn Records) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut counts = BTreeMap::new();
    let mut deletions = Vec::new();
    for entry in read_range::<AuditRecord>(records, KeyRange::prefix(key::prefix(key::RowKind::Audit)), "audit").rev() {
        let entry = entry?;
        let count = counts.entry(entry.class()).or_insert(0);
        *count += 1;
        deletions
            .extend((*count > ENTRIES_PER_CLASS_MAX).then(|| RowWrite { key: key::audit(entry.number), value: None }));
    }
    Ok(deletions)
}

/// Reads up to `max` entries, newest first. With `before`, reads only entries with a lower number.
pub fn audit(records: &dyn Records, before: Option<u64>, max: usize) -> Result<Vec<AuditRecord>, ReadRowError> {
    let all = KeyRange::prefix(key::prefix(key::RowKind::Audit));
    let range = match before {
        Some(before) => all.before(key::audit(before)),
        None => all,
    };
    read_range(records, range, "audit").rev().take(max).collect()
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;
    use jiff::Timestamp;

    use super::*;
    use crate::engine::StorageEngine;

    #[test]
    fn routine_entries_do_not_evict_other_classes() {
        let directory = tempfile::tempdir().unwrap();
        let store = StorageEngine::Sled.open(directory.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("audit").unwrap()).unwrap();
        let opt_outs = std::iter::repeat_n("suppression add", ENTRIES_PER_CLASS_MAX as usize + 1);
        let actions =
            ["key create", "suppression lift", "export histories"].into_iter().chain(opt_outs).map(str::to_owned);
        let entry = |(number, action)| {
            audit_write(&AuditRecord {
                number,
                at: Timestamp::UNIX_EPOCH,
                by: String::new(),
                action,
                changes: Vec::new(),
                refused: None,
            })
        };
        rows.write(&(1..).zip(actions).map(entry).collect::<Vec<_>>()).unwrap();
        assert_eq!(audit_expiry(&*rows).unwrap(), [RowWrite { key: key::audit(4), value: None }]);
    }
}
