//! Tests that readers do not see a customer who is being erased, and that only the tombstone (the record of the
//! erasure) and its receipt (which tracks the removal from disk) remain afterwards. `Fixture` applies commands to the
//! customer `ana` and stores the rows.

use std::collections::BTreeSet;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::Tombstone;
use baton_ports::record_store::{KeyRange, Records};

use super::*;
use crate::records::tests::generator::Generate;
use crate::records::{
    BacklogEvent, CustomerScan, ScanDetail, backlog_event_write, erasures, has_customer, stored_address_write,
};

/// Few enough that the removal takes several batches.
const ROWS_PER_BATCH: usize = 20;

fn tombstone() -> Tombstone {
    Tombstone { expiry: None, ..Tombstone::generate(&mut Choices::new(&[])) }
}

/// Returns a customer with a history, an enrolment in a journey and a backlog event (stored, but not yet applied).
/// Their erasure is decided, but the remaining rows are not yet deleted.
fn partly_erased() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.make_reachable();
    for _ in 0..70 {
        let page = fixture.event(EventKind::Page, "Home", &[]);
        fixture.apply_and_check(page);
    }
    let order = fixture.event(EventKind::Track, "Order Completed", &[]);
    assert!(!fixture.apply_and_check(order).records.is_empty());
    let id = fixture.customer.id().clone();
    let email = "new@example.org";
    let CustomerCommand::Ingest(event) = fixture.event(EventKind::Identify, "identify", &[("email", email.into())])
    else {
        panic!("expected an ingest command");
    };
    let writes = [
        backlog_event_write(&id, 0, Some(&BacklogEvent { received_at: fixture.at, event: *event })),
        stored_address_write(&id, &LookupAddress::new(AddressKind::Email, email).unwrap()),
        erasures::pending_write(&id, &tombstone()),
    ];
    fixture.rows.write(&writes).unwrap();
    fixture.apply_and_check(CustomerCommand::Erase(Box::new(tombstone())));
    fixture
}

/// Adds another customer with only their first history row, which is enough for them to exist. Returns that row's key.
fn add_neighbour(fixture: &mut Fixture, id: &str) -> Bytes {
    let mut customer = Customer::new(CustomerId::new(id).unwrap());
    let page = fixture.event(EventKind::Page, "Home", &[]);
    let environment = DecisionEnvironment {
        library: &fixture.library,
        cluster: ClusterId(1),
        epoch: Epoch(1),
        settings: &fixture.settings,
        at: fixture.at,
    };
    let decision = customer.apply(page, &environment);
    let mut writes = decision_writes(&mut customer, &decision);
    let first_input = key::input(customer.id(), 1);
    writes.retain(|row| row.key == first_input);
    fixture.rows.write(&writes).unwrap();
    first_input
}

/// Asserts that the erased customer cannot be loaded, and that scans at both levels of detail find exactly `others`.
#[track_caller]
fn check_readers(fixture: &Fixture, others: &[&str]) {
    let rows = fixture.rows.as_ref();
    let erased = fixture.customer.id();
    assert!(!has_customer(rows, erased).unwrap());
    assert!(load_customer(rows, erased).unwrap().is_none());
    assert!(load_customer_lazily(rows, erased).unwrap().is_none());
    for detail in [ScanDetail::State, ScanDetail::History] {
        let ids: Vec<_> = CustomerScan::new(rows, None, detail).map(|it| it.unwrap().id().to_string()).collect();
        assert_eq!(ids, others);
        assert_eq!(scan_one_per_page(rows, detail), others);
    }
}

#[test]
fn scans_skip_a_partly_erased_customer() {
    let mut fixture = partly_erased();
    assert!(inputs(fixture.rows.as_ref(), fixture.customer.id(), u64::MAX, usize::MAX).unwrap().len() > 70);
    check_readers(&fixture, &[]);
    add_neighbour(&mut fixture, "ada");
    check_readers(&fixture, &["ada"]);
    add_neighbour(&mut fixture, "ben");
    check_readers(&fixture, &["ada", "ben"]);
}

#[test]
fn the_removal_leaves_only_the_tombstone_its_receipt_and_other_customers() {
    let mut fixture = partly_erased();
    // One id is a prefix of the erased id, which is a prefix of the other.
    let others = ["an", "anabel"];
    let mut expected = BTreeSet::from(others.map(|id| add_neighbour(&mut fixture, id)));
    let stored = erasures::tombstone(fixture.rows.as_ref(), tombstone().id).unwrap().unwrap();
    expected.extend([erasures::tombstone_write(&stored).key, crate::records::receipts::waiting_write(&stored).key]);
    let rows = fixture.rows.as_ref();
    let mut batches = 0;
    while !erasures::pending(rows).unwrap().is_empty() {
        let (writes, is_last) = erasures::next_deletions(rows, fixture.customer.id(), ROWS_PER_BATCH).unwrap();
        assert!(!writes.is_empty());
        rows.write(&writes).unwrap();
        assert_eq!(is_last, erasures::pending(rows).unwrap().is_empty());
        check_readers(&fixture, &others);
        batches += 1;
    }
    assert!(batches > 3, "{batches} batches");
    assert_eq!(rows.range(KeyRange::all()).map(|row| row.unwrap().key).collect::<BTreeSet<_>>(), expected);
}

/// Scans all customer ids with a budget that is always spent, so that each page examines one id.
fn scan_one_per_page(rows: &dyn Records, detail: ScanDetail) -> Vec<String> {
    let mut ids = Vec::new();
    let mut after = None;
    loop {
        let mut scan = CustomerScan::new(rows, after.as_ref(), detail).with_budget(|| true);
        ids.extend(scan.next().map(|customer| customer.unwrap().id().to_string()));
        assert!(scan.next().is_none());
        after = scan.into_cursor();
        if after.is_none() {
            return ids;
        }
    }
}
