//! The key ranges that a backup contains, and the marker of a restored shard.
//!
//! Key of the marker: kind 0x38 alone. Value, layout version 1: the id of the backup.

use std::ops::Bound;

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{read_singleton, write};
use super::kinds::{BackupInclusion, RowKind};
use super::{ReadRowError, key};

/// Returns the key range of all customer data in a shard.
pub fn shard_rows() -> KeyRange {
    KeyRange {
        start: Bound::Included(key::prefix(RowKind::Customer).into()),
        end: Bound::Excluded(key::prefix(RowKind::Restored).into()),
    }
}

/// Returns the key range of a shard's counts of event, property and trait names.
pub fn event_name_rows() -> KeyRange {
    KeyRange::prefix(key::prefix(RowKind::EventNames))
}

/// Returns the key range of a shard's offsets in broker partitions. A backup reads these before it reads any customer.
pub fn offset_rows() -> KeyRange {
    KeyRange::prefix(key::prefix(RowKind::Progress))
}

/// Returns the backed-up key ranges of the system group, in backup order. The kill switches come last.
pub fn system_group_rows() -> Vec<KeyRange> {
    let kinds = RowKind::backed_up_in(BackupInclusion::SystemFirst)
        .chain(RowKind::backed_up_in(BackupInclusion::System))
        .chain(RowKind::backed_up_in(BackupInclusion::SystemLast).rev());
    kinds.map(|kind| KeyRange::prefix(key::prefix(kind))).collect()
}

/// Returns the write that marks a shard as restored from `backup`.
pub fn restored_write(backup: &str) -> RowWrite {
    write(key::prefix(RowKind::Restored).into(), &backup.to_owned())
}

/// Reads the id of the backup from which the shard was restored, if any.
pub fn restored_backup_id(records: &dyn Records) -> Result<Option<String>, ReadRowError> {
    read_singleton(records, RowKind::Restored, "restored")
}

/// Returns whether the shard has any customer data.
pub fn has_customers(records: &dyn Records) -> Result<bool, ReadRowError> {
    Ok(records.range(shard_rows()).next().transpose()?.is_some())
}
