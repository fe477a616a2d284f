//! Evaluates all customers of a shard, or only the first ones for an estimate.

use baton_customer::Customer;
use baton_ports::record_store::Records;
use baton_storage::records::{CustomerScan, ReadRowError, ScanDetail};
use baton_wire::pb::v1::CustomerSample;

/// Visits `size` customers, without aliases. With 0 it visits all, and returns `None`.
pub(crate) fn visit(
    records: &dyn Records,
    size: u32,
    mut each: impl FnMut(&mut Customer),
) -> Result<Option<CustomerSample>, ReadRowError> {
    let mut sample = CustomerSample::default();
    for customer in CustomerScan::new(records, None, ScanDetail::History) {
        let mut customer = customer?;
        if size > 0 && sample.customers == u64::from(size) {
            sample.is_partial = true;
            break;
        }
        sample.customers += 1;
        each(&mut customer);
    }
    Ok((size > 0).then_some(sample))
}

/// The sample of several shards or nodes.
pub(crate) fn sum(parts: impl IntoIterator<Item = Option<CustomerSample>>) -> Option<CustomerSample> {
    parts.into_iter().flatten().reduce(|sum, part| CustomerSample {
        customers: sum.customers + part.customers,
        is_partial: sum.is_partial || part.is_partial,
    })
}
