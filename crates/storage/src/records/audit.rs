//! What operators asked for, in the system group: who, what, and what it changed.
//!
//! Keys: kind 0x48 and the number (u64), big endian, counted from 1. Values, layout version 1.

use std::collections::BTreeMap;

use baton_model::audit::{AuditChange, AuditRecord};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{each, write};
use super::layout::layout_struct;
use super::{ReadError, key};

/// The entries that are kept of each class.
const KEPT: u32 = 10_000;

layout_struct!(AuditRecord { number, at, by, action, changes, refused });
layout_struct!(AuditChange { what, before, after });

/// The row of an entry.
pub fn audit_write(record: &AuditRecord) -> RowWrite {
    write(key::audit(record.number), record)
}

/// Deletes the entries that are not among the newest of their class.
pub fn audit_expiry(records: &dyn Records) -> Result<Vec<RowWrite>, ReadError> {
    let mut counts = BTreeMap::new();
    let mut deletions = Vec::new();
    for entry in each::<AuditRecord>(records, KeyRange::prefix(key::prefix(key::Kind::Audit)), "audit").rev() {
        let entry = entry?;
        let count = counts.entry(entry.class()).or_insert(0);
        *count += 1;
        deletions.extend((*count > KEPT).then(|| RowWrite { key: key::audit(entry.number), value: None }));
    }
    Ok(deletions)
}

/// The newest entries, newest first: at most `max`, all with a number below `before` if there is one.
pub fn audit(records: &dyn Records, before: Option<u64>, max: usize) -> Result<Vec<AuditRecord>, ReadError> {
    let all = KeyRange::prefix(key::prefix(key::Kind::Audit));
    let range = match before {
        Some(before) => all.before(key::audit(before)),
        None => all,
    };
    each(records, range, "audit").rev().take(max).collect()
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;
    use jiff::Timestamp;

    use super::*;
    use crate::engine::Engine;

    #[test]
    fn routine_entries_push_out_only_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let store = Engine::Sled.open(folder.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("audit").unwrap()).unwrap();
        let opt_outs = std::iter::repeat_n("suppression add", KEPT as usize + 1);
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
