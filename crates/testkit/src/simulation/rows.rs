//! The rows of one replica, in memory.

use std::collections::BTreeMap;

use baton_ports::record_store::{KeyRange, RecordError, Records, Rows};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

/// Ordered rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SimRows(BTreeMap<Bytes, Bytes>);

impl SimRows {
    /// Writes the rows of a batch.
    pub fn write(&mut self, writes: &[RowWrite]) {
        for row in writes {
            match &row.value {
                Some(value) => self.0.insert(row.key.clone(), value.clone()),
                None => self.0.remove(&row.key),
            };
        }
    }
}

impl Records for SimRows {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        Ok(self.0.get(key).cloned())
    }

    fn range(&self, range: KeyRange) -> Rows {
        Records::range(&self.0, range)
    }
}
