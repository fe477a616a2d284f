//! The index of a shard's customers who need an operator's attention: they have a dead letter (a failed decision), or
//! are parked (suspended after repeated failures).
//!
//! Key: kind 0x37 and the customer. The value is unused. The index is complete once the shard has [counted all
//! customers](super::GaugeCoverage). A row can be stale, so readers must check the customer.

use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::ReadRowError;
use super::key::{self, RowKind};

/// Returns the write that adds a customer to the index, or removes them if `is_needed` is `false`.
pub fn attention_write(customer: &CustomerId, is_needed: bool) -> RowWrite {
    RowWrite { key: key_of(customer), value: is_needed.then_some(Bytes::from_static(&[1])) }
}

/// Returns the indexed ids after `after`, in order.
pub(super) fn ids(
    records: &dyn Records,
    after: Option<&CustomerId>,
) -> impl Iterator<Item = Result<CustomerId, ReadRowError>> + use<> {
    let prefix = key::prefix(RowKind::Attention);
    let prefix_len = prefix.len();
    let all = KeyRange::prefix(prefix);
    let rows = records.range(after.map_or_else(|| all.clone(), |last| all.clone().after(key_of(last))));
    rows.fuse().map(move |row| Ok(key::read_member(&row?.key, prefix_len)?))
}

fn key_of(customer: &CustomerId) -> Bytes {
    [key::prefix(RowKind::Attention).as_slice(), customer.as_str().as_bytes()].concat().into()
}
