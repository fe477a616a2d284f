//! Finds the customers who have to catch up after a restore: those with stored events, and those with an overdue timer
//! or message.

use std::collections::BTreeMap;
use std::ops::Range;

use baton_customer::Customer;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_storage::records::{self, BacklogEvent, CustomerScan, OutdatedCustomers, ReadRowError, ScanDetail};

use super::CUSTOMERS_AT_ONCE;

/// The most customers that one read looks at, so that it does not occupy a storage thread for long.
const SCANNED_MAX: usize = 4_096;

/// One page of customers who have to catch up.
pub(super) struct CatchUpPage {
    /// Each customer's stored events, in order of arrival.
    pub(super) customers: BTreeMap<CustomerId, Vec<BacklogEvent>>,
    /// The next page begins after this customer; `None` on the last page.
    pub(super) last: Option<CustomerId>,
}

impl CatchUpPage {
    /// Reads a page that starts after the id `after` and ends at the id `limit` or earlier. `stored` lists the
    /// customers in that range who have stored events, with the events' sequence numbers.
    pub(super) fn read(
        rows: &dyn Records,
        after: Option<&CustomerId>,
        limit: Option<CustomerId>,
        stored: Vec<(CustomerId, Range<u64>)>,
        is_behind: &dyn Fn(&Customer) -> bool,
    ) -> Result<Self, ReadRowError> {
        let OutdatedCustomers { customers, last } = match find_overdue(rows, after, limit.as_ref(), is_behind) {
            // An unreadable customer must not block the others, so include the next customers without checking them.
            Err(ReadRowError::Row { .. }) => {
                records::outdated_customers(rows, DefinitionsVersion(u64::MAX), after, CUSTOMERS_AT_ONCE)?
            }
            found => found?,
        };
        let last = last.into_iter().chain(limit).min();
        let is_on_page = |customer: &CustomerId| last.as_ref().is_none_or(|last| customer <= last);
        let mut customers: BTreeMap<_, _> =
            customers.into_iter().filter(is_on_page).map(|id| (id, Vec::new())).collect();
        for (customer, numbers) in stored.into_iter().filter(|(customer, _)| is_on_page(customer)) {
            let events = records::backlog_events(rows, &customer, numbers)?;
            customers.insert(customer, events);
        }
        Ok(Self { customers, last })
    }
}

fn find_overdue(
    rows: &dyn Records,
    after: Option<&CustomerId>,
    limit: Option<&CustomerId>,
    is_behind: &dyn Fn(&Customer) -> bool,
) -> Result<OutdatedCustomers, ReadRowError> {
    let mut found = OutdatedCustomers::default();
    let mut scanned = 0;
    for customer in CustomerScan::new(rows, after, ScanDetail::State).with_aliases() {
        let customer = customer?;
        scanned += 1;
        found.customers.extend(is_behind(&customer).then(|| customer.id().clone()));
        let is_full = scanned == SCANNED_MAX || found.customers.len() == CUSTOMERS_AT_ONCE;
        if is_full || limit.is_some_and(|limit| customer.id() >= limit) {
            found.last = Some(customer.id().clone());
            break;
        }
    }
    Ok(found)
}
