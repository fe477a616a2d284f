//! Tests the two rows of a customer's state, the *base* and the *delta* of changes since: their read and write cost,
//! the removal of sensitive values, and the conversion from data format 8, which has one row for each section of the
//! state. `Fixture` applies commands to one customer and stores the rows.

use std::sync::atomic::{AtomicUsize, Ordering};

use baton_ports::record_store::{KeyRange, RecordError, Records, Rows};
use bytes::Bytes;

use super::*;
use crate::records::{
    CustomerPart, CustomerScan, ScanDetail, converted_write, salvage_customer, unconverted_customers,
};

/// Wraps a keyspace, counts point reads, and panics on a range read.
struct PointReadCounter(Arc<dyn Keyspace>, AtomicUsize);

impl Records for PointReadCounter {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        panic!("read the range {range:?}")
    }
}

impl Fixture {
    fn view_pages(&mut self, count: usize) {
        for _ in 0..count {
            let page = self.event(EventKind::Page, "Home", &[]);
            self.apply_and_check(page);
        }
    }

    fn set_trait(&mut self, name: &str, value: &str) {
        let identify = self.event(EventKind::Identify, "identify", &[(name, Value::String(value.to_owned()))]);
        self.apply_and_check(identify);
    }

    /// Returns a fixture whose customer has an incompressible profile of 6 KB.
    fn with_large_profile() -> Self {
        let mut fixture = Self::new();
        let hashes: Vec<_> = (0..600_u32).map(|number| crc32fast::hash(&number.to_be_bytes()).to_string()).collect();
        fixture.set_trait("notes", &hashes.concat());
        fixture
    }

    /// Lists the customer's stored rows, except for the history inputs.
    fn stored_parts(&self) -> Vec<CustomerPart> {
        let rows = self.rows.range(crate::records::shard_rows());
        rows.filter_map(|row| Some(customer_row(&row.unwrap().key)?.1))
            .filter(|part| !matches!(part, CustomerPart::Input(_)))
            .collect()
    }
}

#[test]
fn a_load_takes_few_point_reads_and_the_index_expires_with_its_events() {
    let mut fixture = Fixture::new();
    for _ in 0..300 {
        fixture.view_pages(1);
        let reads = PointReadCounter(Arc::clone(&fixture.rows), AtomicUsize::new(0));
        load_customer_lazily(&reads, fixture.customer.id()).unwrap().unwrap();
        assert!(
            reads.1.into_inner() <= 2 + 2 + 8,
            "expected at most 2 state rows, 2 index pages and 8 unindexed events"
        );
    }
    assert!(fixture.stored_parts().starts_with(&[CustomerPart::IndexPage(0), CustomerPart::IndexPage(1)]));
    fixture.advance_hours(24 * 420);
    fixture.apply_and_check(CustomerCommand::Wake);
    fixture.apply_and_check(CustomerCommand::Wake);
    assert_eq!(fixture.stored_parts(), [CustomerPart::Base]);
    fixture.view_pages(40);
}

#[test]
fn small_changes_of_a_large_state_write_few_bytes() {
    let mut fixture = Fixture::with_large_profile();
    let mut bytes = 0;
    for number in 0..100 {
        fixture.set_trait("plan", &number.to_string());
        assert!(fixture.written.len() <= 4);
        bytes += fixture.written.iter().filter_map(|row| row.value.as_ref()).map(Bytes::len).sum::<usize>();
    }
    assert!(bytes / 100 < 1_200, "{bytes}");
}

#[test]
fn a_delta_of_another_base_is_an_error_and_the_base_is_salvaged() {
    let mut other = Fixture::with_large_profile();
    other.advance_hours(24 * 8);
    other.set_trait("plan", "gold");
    other.set_trait("plan", "free");
    let fixture = Fixture::with_large_profile();
    let id = fixture.customer.id();
    let delta = other.rows.get(&key::delta(id)).unwrap().unwrap();
    fixture.rows.write(&[RowWrite { key: key::delta(id), value: Some(delta) }]).unwrap();
    assert!(format!("{:?}", load_customer_lazily(&*fixture.rows, id).unwrap_err()).contains("WrongDelta"));
    assert!(salvage_customer(&*fixture.rows, id).unwrap().sections().profile.traits.contains_key("notes"));
}

#[test]
fn a_converted_customer_keeps_no_legacy_row() {
    let mut fixture = Fixture::with_recorded_rows(SECTION_ROWS);
    assert_eq!(unconverted_customers(&*fixture.rows, None, 10).unwrap().0, [fixture.customer.id().clone()]);
    fixture.apply_and_check(CustomerCommand::Load);
    assert_eq!(fixture.stored_parts(), [CustomerPart::IndexPage(0), CustomerPart::Base]);
    assert_eq!(unconverted_customers(&*fixture.rows, None, 10).unwrap(), (Vec::new(), None));

    fixture.rows.write(&[converted_write()]).unwrap();
    fixture.set_trait("plan", "gold");
    fixture.view_pages(40);
    let scanned = CustomerScan::new(&*fixture.rows, None, ScanDetail::State).next().unwrap().unwrap();
    assert_eq!(scanned.sections().profile, fixture.customer.sections().profile);
}

#[test]
fn loading_an_unknown_customer_writes_nothing() {
    let mut fixture = Fixture::new();
    fixture.apply_and_check(CustomerCommand::Load);
    assert_eq!(fixture.written, []);
}

#[test]
fn sensitive_value_is_removed_from_the_base_when_its_enrolment_ends() {
    const JOURNEY: &str = "
kind: Journey
id: login
category: transactional
entry: {event: Login}
sensitive: [code]
steps: [{id: wait, delay: {for: 1m}}]";
    let mut fixture = Fixture::with_large_profile();
    let documents = baton_journey::parse(&SourceText::new("login.yaml", JOURNEY)).unwrap();
    let version = DefinitionsVersion(fixture.library.current().version.0 + 1);
    fixture.library.insert(Arc::new(baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()));
    let has_code = |fixture: &Fixture| {
        String::from_utf8_lossy(&fixture.rows.get(&key::base(fixture.customer.id())).unwrap().unwrap())
            .contains("zq4815")
    };
    fixture.advance_hours(24 * 8);
    let login = fixture.event(EventKind::Track, "Login", &[("code", "zq4815".into())]);
    fixture.apply_and_check(login);
    assert!(has_code(&fixture));
    fixture.advance_hours(1);
    fixture.apply_and_check(CustomerCommand::Wake);
    assert!(!has_code(&fixture));
}
