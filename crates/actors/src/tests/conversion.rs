//! Tests the background conversion of stored customers from a row for each section to a base row, across leader
//! changes. `Fixture` runs one shard with a fake replica, which is marked as converted at first.

use baton_customer::{Customer, CustomerHead, CustomerSections};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, CustomerScan, ScanDetail};

use super::fixture::Fixture;

const CUSTOMERS: usize = 300;

/// The rows of the customer `ana`, of format 7.
const RECORDED: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compatibility/golden/section-rows-without-rules-1.txt");

/// Returns the recorded state and history under another id.
fn recorded_rows(id: &str) -> Vec<RowWrite> {
    let prefix = |id: &str| format!("100000{}00", hex::encode(id));
    let row = |line: &str| {
        let (part, value) = line.strip_prefix(&prefix("ana"))?.split_once(' ')?;
        let key = hex::decode(prefix(id) + part).unwrap().into();
        Some(RowWrite { key, value: Some(hex::decode(value).unwrap().into()) })
    };
    std::fs::read_to_string(RECORDED).unwrap().lines().filter_map(row).collect()
}

/// Returns the state of every customer that a scan finds, without the head, whose counters may lag in a scan.
fn states(fixture: &Fixture) -> Vec<String> {
    let rows = fixture.replica.rows();
    let state = |customer: Customer| {
        let sections = CustomerSections { head: &CustomerHead::default(), ..customer.sections() };
        format!("{} {sections:?}", customer.id())
    };
    CustomerScan::new(&rows, None, ScanDetail::State).map(|customer| state(customer.unwrap())).collect()
}

#[test]
fn all_customers_are_converted_and_stay_visible_while_leaders_change() {
    let fixture = Fixture::new();
    fixture.replica.write(&[RowWrite { value: None, ..records::converted_write() }]);
    for number in 0..CUSTOMERS {
        fixture.replica.write(&recorded_rows(&format!("customer-{number}")));
    }
    let before = states(&fixture);
    let remaining = || records::unconverted_customers(&fixture.replica.rows(), None, usize::MAX).unwrap().0.len();
    assert_eq!([before.len(), remaining()], [CUSTOMERS; 2]);

    fixture.change_leader();
    while let left @ 1.. = remaining() {
        fixture.until("more are converted", || remaining() < left);
        fixture.change_leader();
        assert_eq!(states(&fixture), before);
    }
    fixture.until("the shard is marked", || records::is_converted(&fixture.replica.rows()).unwrap());
    assert_eq!(states(&fixture), before);
}
