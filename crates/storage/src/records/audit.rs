//! What operators asked for, in the system group: who, what, and what it changed.
//!
//! Keys: kind 0x48 and the number (u64), big endian, counted from 1. Values, layout version 1.

use baton_model::audit::{AuditRecord, Change};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{each, write};
use super::layout::layout_struct;
use super::{ReadError, key};

/// Entries that are kept. Older ones are forgotten.
const KEPT: u64 = 10_000;

layout_struct!(AuditRecord { number, at, by, action, changes, refused });
layout_struct!(Change { what, before, after });

/// The rows of a new entry, which is the last one from now on.
pub fn audit_write(record: &AuditRecord) -> Vec<RowWrite> {
    let forgotten = record.number.checked_sub(KEPT).map(|old| RowWrite { key: key::audit(old), value: None });
    std::iter::once(write(key::audit(record.number), record)).chain(forgotten).collect()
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
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn a_new_entry_takes_the_place_of_the_oldest() {
        let writes = |number| {
            let (by, action) = (String::new(), String::new());
            audit_write(&AuditRecord {
                number,
                at: Timestamp::UNIX_EPOCH,
                by,
                action,
                changes: Vec::new(),
                refused: None,
            })
        };
        assert_eq!(writes(KEPT - 1).len(), 1);
        let full = writes(KEPT + 7);
        assert_eq!((full.len(), &full[1].key, &full[1].value), (2, &key::audit(7), &None));
    }
}
