//! In-memory rows, so that loading a customer measures decoding and no disk I/O.

use std::collections::BTreeMap;

use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::decision_writes;
use bytes::Bytes;

use crate::shop::ExampleShop;

/// Rows sorted by key.
#[derive(Debug, Default)]
pub struct InMemoryRows(BTreeMap<Bytes, Bytes>);

impl InMemoryRows {
    /// The rows of a customer with that many events.
    pub fn for_customer(shop: &ExampleShop, events: usize) -> (Self, CustomerId) {
        let mut memory = Self::default();
        let (customer, _) = shop.build_history(events, |customer, decision| {
            memory.write(decision_writes(customer, decision));
        });
        (memory, customer.id().clone())
    }

    /// Applies puts and deletes.
    pub fn write(&mut self, writes: Vec<RowWrite>) {
        for RowWrite { key, value } in writes {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

impl Records for InMemoryRows {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        Ok(self.0.get(key).cloned())
    }

    fn range(&self, range: KeyRange) -> Rows {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        let found = self.0.range::<Bytes, _>((range.start, range.end));
        let rows: Vec<_> = found.map(|(key, value)| Ok(Row { key: key.clone(), value: value.clone() })).collect();
        Box::new(rows.into_iter())
    }
}
