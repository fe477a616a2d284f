//! The customers of a shard who have a dead letter or are parked.
//!
//! Keys: kind 0x37 and the customer; values say nothing. Once the shard has [counted everybody](super::Counting), each of them has a row. A row
//! may outlast its reason, so whoever reads one looks at the customer.

use std::ops::ControlFlow;

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::key::{self, Kind};
use super::{ReadError, load_customer_at_rest};

/// Notes that a customer is one of them, or no more.
pub fn attention_write(customer: &CustomerId, is_needed: bool) -> RowWrite {
    RowWrite { key: key_of(customer), value: is_needed.then_some(Bytes::from_static(&[1])) }
}

/// Calls `each` with those behind `after`, in order of their ids. Says whether it came to the end.
pub fn each_needing_attention(
    records: &dyn Records,
    after: Option<&CustomerId>,
    mut each: impl FnMut(Customer) -> ControlFlow<()>,
) -> Result<bool, ReadError> {
    let prefix = key::prefix(Kind::Attention);
    let (prefix_len, all) = (prefix.len(), KeyRange::prefix(prefix));
    let mut rows = records.range(after.map_or_else(|| all.clone(), |last| all.clone().after(key_of(last))));
    while let Some(row) = rows.next().transpose()? {
        let customer = load_customer_at_rest(records, &key::read_member(&row.key, prefix_len)?)?;
        if customer.is_some_and(|customer| each(customer).is_break()) {
            return Ok(rows.next().is_none());
        }
    }
    Ok(true)
}

fn key_of(customer: &CustomerId) -> Bytes {
    [key::prefix(Kind::Attention).as_slice(), customer.as_str().as_bytes()].concat().into()
}
