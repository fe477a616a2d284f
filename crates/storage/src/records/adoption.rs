//! Tracks *adoption*: the scan in which a shard has all its customers evaluate a newly published version of the
//! documents (journeys, segments and so on).
//!
//! Key: kind 0x39 alone. Value: layout version 1.

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::ReadRowError;
use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::layout::layout_struct;
use super::scan::CustomerIds;

/// The progress of a shard's adoption scan.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AdoptionProgress {
    /// All customers have adopted this version or a newer one.
    pub adopted_by_all: DefinitionsVersion,
    /// The version that the current scan adopts, and the last customer that it has reached.
    pub reached: Option<(DefinitionsVersion, CustomerId)>,
}

layout_struct!(AdoptionProgress { adopted_by_all, reached });

/// Reads the shard's adoption progress.
pub fn adoption(records: &dyn Records) -> Result<AdoptionProgress, ReadRowError> {
    Ok(read_singleton(records, RowKind::Adoption, "adoption")?.unwrap_or_default())
}

/// Returns the write that stores the adoption progress.
pub fn adoption_write(adoption: &AdoptionProgress) -> RowWrite {
    write(key::prefix(RowKind::Adoption).into(), adoption)
}

/// One page of the customers whose last decision used an older version of the documents.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutdatedCustomers {
    /// The outdated customers, ordered by id.
    pub customers: Vec<CustomerId>,
    /// The last customer that was examined, outdated or not. `None` if the scan is complete.
    pub last: Option<CustomerId>,
}

/// Examines up to `max` customers after `after`, and returns those whose stored version is older than `version`. The
/// stored version can lag, so some may already be up to date.
pub fn outdated_customers(
    records: &dyn Records,
    version: DefinitionsVersion,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<OutdatedCustomers, ReadRowError> {
    let mut ids = CustomerIds::new(records, after);
    let mut page = OutdatedCustomers { customers: Vec::new(), last: after.cloned() };
    for _ in 0..max {
        let Some(customer) = ids.next().transpose()? else { return Ok(OutdatedCustomers { last: None, ..page }) };
        // A customer whose head section is unreadable counts as outdated, so that loading them reports the error.
        let adopted = ids.stored_head()?.map_or(DefinitionsVersion(0), |head| head.version);
        if adopted < version {
            page.customers.push(customer.clone());
        }
        page.last = Some(customer);
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::{KeyspaceName, RecordStore};

    use super::*;
    use crate::engine::fjall::FjallStore;
    use crate::records::scan::ROWS_PER_SEEK;

    #[test]
    fn every_customer_is_found_once_however_many_rows_they_have() {
        let directory = tempfile::tempdir().unwrap();
        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        let rows = RecordStore::open(&store, &KeyspaceName::new("rows").unwrap()).unwrap();
        let ids: Vec<_> = (1..=2 * ROWS_PER_SEEK).map(|length| CustomerId::new(&"c".repeat(length)).unwrap()).collect();
        for (count, id) in (1..).zip(&ids) {
            let input = |number| RowWrite { key: key::input(id, number), value: Some("input".into()) };
            rows.write(&(1..=count).map(input).collect::<Vec<_>>()).unwrap();
        }
        let first = outdated_customers(&*rows, DefinitionsVersion(1), None, 5).unwrap();
        let rest = outdated_customers(&*rows, DefinitionsVersion(1), first.last.as_ref(), 100).unwrap();
        assert_eq!(([first.customers, rest.customers].concat(), rest.last), (ids, None));
    }
}
