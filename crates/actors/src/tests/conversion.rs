//! Tests the background conversion of stored customers from data format 8 to format 9 (`BASE_ROWS`), across leader
//! changes.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id). A new fixture's shard is already marked as converted.

use baton_model::format::DataFormat;
use baton_storage::records::{self, CustomerScan, ScanDetail};

use super::fixture::Fixture;

const CUSTOMERS: usize = 300;

/// Returns the state of every customer that a scan finds.
fn states(fixture: &Fixture) -> Vec<String> {
    let rows = fixture.replica.rows();
    CustomerScan::new(&rows, None, ScanDetail::State)
        .map(|customer| format!("{:?}", customer.unwrap().sections()))
        .collect()
}

#[test]
fn all_customers_are_converted_and_stay_visible_while_leaders_change() {
    let fixture = Fixture::new();
    fixture.restart_at_format(DataFormat(8));
    for number in 0..CUSTOMERS {
        fixture.ingest(&[(&format!("customer-{number}"), "first")]);
    }
    fixture.until_settled();
    let before = states(&fixture);
    let remaining = || records::unconverted_customers(&fixture.replica.rows(), None, usize::MAX).unwrap().0.len();
    assert_eq!([before.len(), remaining()], [CUSTOMERS; 2]);

    fixture.set_format(DataFormat::BASE_ROWS);
    while let left @ 1.. = remaining() {
        fixture.until("more are converted", || remaining() < left);
        fixture.change_leader();
        assert_eq!(states(&fixture), before);
    }
    fixture.until("the shard is marked", || records::is_converted(&fixture.replica.rows()).unwrap());
    assert_eq!(states(&fixture), before);
}

#[test]
fn a_leader_whose_format_lags_adds_no_customer_that_scans_would_miss() {
    let fixture = Fixture::new();
    fixture.set_format(DataFormat(8));
    fixture.ingest(&[("ada", "first")]);
    assert_eq!(states(&fixture).len(), 1);
}
