//! No reader finds a customer who is being erased, and the removal of their rows leaves only the tombstone.

use std::collections::BTreeSet;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::Tombstone;
use baton_ports::record_store::{KeyRange, Records};

use super::*;
use crate::records::tests::made_up::MadeUp;
use crate::records::{CustomerScan, Deferred, Detail, deferred_write, erasures, has_customer, stored_address_write};

/// Few enough that the removal takes several batches.
const ROWS_AT_ONCE: usize = 20;

fn tombstone() -> Tombstone {
    Tombstone { expiry: None, ..Tombstone::make_up(&mut Choices::new(&[])) }
}

/// A customer with a history, an enrolment and a stored event, after the request and the decision of an erasure.
fn half_removed() -> Life {
    let mut life = Life::new();
    life.reachable();
    for _ in 0..70 {
        let page = life.event(EventKind::Page, "Home", &[]);
        life.command(page);
    }
    let order = life.event(EventKind::Track, "Order Completed", &[]);
    assert!(!life.command(order).records.is_empty());
    let id = life.customer.id().clone();
    let email = "new@example.org";
    let CustomerCommand::Ingest(event) = life.event(EventKind::Identify, "identify", &[("email", email.into())]) else {
        panic!("it is an event");
    };
    let writes = [
        deferred_write(&id, 0, Some(&Deferred { received_at: life.at, event: *event })),
        stored_address_write(&id, &LookupAddress::new(AddressKind::Email, email).unwrap()),
        erasures::pending_write(&id, &tombstone()),
    ];
    life.rows.write(&writes).unwrap();
    life.command(CustomerCommand::Erase(Box::new(tombstone())));
    life
}

/// Adds a customer whose only row is the first input, which implies the head. Returns the key of that row.
fn add_neighbour(life: &mut Life, id: &str) -> Bytes {
    let mut customer = Customer::new(CustomerId::new(id).unwrap());
    let page = life.event(EventKind::Page, "Home", &[]);
    let environment = DecisionEnvironment {
        library: &life.library,
        cluster: ClusterId(1),
        epoch: Epoch(1),
        settings: &life.settings,
        at: life.at,
    };
    let decision = customer.apply(page, &environment);
    let mut writes = decision_writes(&mut customer, &decision, DataFormat::NEWEST);
    let first_input = key::input(customer.id(), 1);
    writes.retain(|row| row.key == first_input);
    life.rows.write(&writes).unwrap();
    first_input
}

/// Checks that the erased customer cannot be loaded, and that both scans find exactly those others.
#[track_caller]
fn check_readers(life: &Life, others: &[&str]) {
    let rows = life.rows.as_ref();
    let erased = life.customer.id();
    assert!(!has_customer(rows, erased).unwrap());
    assert!(load_customer(rows, erased).unwrap().is_none());
    assert!(load_customer_at_rest(rows, erased).unwrap().is_none());
    for detail in [Detail::State, Detail::History] {
        let found: Vec<_> = CustomerScan::new(rows, None, detail).map(|it| it.unwrap().id().to_string()).collect();
        assert_eq!(found, others);
        assert_eq!(one_per_page(rows, detail), others);
    }
}

#[test]
fn scans_skip_a_customer_who_is_half_removed() {
    let mut life = half_removed();
    assert!(inputs(life.rows.as_ref(), life.customer.id(), u64::MAX, usize::MAX).unwrap().len() > 70);
    check_readers(&life, &[]);
    add_neighbour(&mut life, "ada");
    check_readers(&life, &["ada"]);
    add_neighbour(&mut life, "ben");
    check_readers(&life, &["ada", "ben"]);
}

#[test]
fn the_removal_leaves_only_the_tombstone_its_receipt_and_other_customers() {
    let mut life = half_removed();
    // One id is a prefix of the erased id, which is a prefix of the other.
    let others = ["an", "anabel"];
    let mut expected = BTreeSet::from(others.map(|id| add_neighbour(&mut life, id)));
    let stored = erasures::tombstone(life.rows.as_ref(), tombstone().id).unwrap().unwrap();
    expected.extend([erasures::tombstone_write(&stored).key, crate::records::receipts::waiting_write(&stored).key]);
    let rows = life.rows.as_ref();
    let mut batches = 0;
    while !erasures::pending(rows).unwrap().is_empty() {
        let (writes, is_last) = erasures::removal(rows, life.customer.id(), ROWS_AT_ONCE).unwrap();
        assert!(!writes.is_empty());
        rows.write(&writes).unwrap();
        assert_eq!(is_last, erasures::pending(rows).unwrap().is_empty());
        check_readers(&life, &others);
        batches += 1;
    }
    assert!(batches > 3, "{batches} batches");
    assert_eq!(rows.range(KeyRange::all()).map(|row| row.unwrap().key).collect::<BTreeSet<_>>(), expected);
}

/// Scans with a budget that is always spent.
fn one_per_page(rows: &dyn Records, detail: Detail) -> Vec<String> {
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let mut scan = CustomerScan::new(rows, after.as_ref(), detail).within(|| true);
        found.extend(scan.next().map(|customer| customer.unwrap().id().to_string()));
        assert!(scan.next().is_none());
        after = scan.into_cursor();
        if after.is_none() {
            return found;
        }
    }
}
