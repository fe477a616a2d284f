//! What the base and delta rows cost, what they forget, and how earlier rows become them.

use std::sync::atomic::{AtomicUsize, Ordering};

use baton_ports::record_store::{KeyRange, RecordError, Records, Rows};
use bytes::Bytes;

use super::*;
use crate::records::{CustomerPart, CustomerScan, Detail, converted_write, salvage, unconverted};

/// Counts point reads, and refuses range reads.
struct PointReads(Arc<dyn Keyspace>, AtomicUsize);

impl Records for PointReads {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        panic!("read the range {range:?}")
    }
}

impl Life {
    fn view_pages(&mut self, count: usize) {
        for _ in 0..count {
            let page = self.event(EventKind::Page, "Home", &[]);
            self.command(page);
        }
    }

    fn set_trait(&mut self, name: &str, value: &str) {
        let identify = self.event(EventKind::Identify, "identify", &[(name, Value::String(value.to_owned()))]);
        self.command(identify);
    }

    /// Has a profile of 6 KB that does not compress by itself.
    fn with_large_profile() -> Self {
        let mut life = Self::new();
        let hashes: Vec<_> = (0..600_u32).map(|number| crc32fast::hash(&number.to_be_bytes()).to_string()).collect();
        life.set_trait("notes", &hashes.concat());
        life
    }

    fn parts(&self) -> Vec<CustomerPart> {
        let rows = self.rows.range(crate::records::shard_rows());
        rows.filter_map(|row| Some(customer_row(&row.unwrap().key)?.1))
            .filter(|part| !matches!(part, CustomerPart::Input(_)))
            .collect()
    }
}

#[test]
fn a_load_takes_few_point_reads_and_the_index_expires_with_its_events() {
    let mut life = Life::new();
    for _ in 0..300 {
        life.view_pages(1);
        let reads = PointReads(Arc::clone(&life.rows), AtomicUsize::new(0));
        load_customer_at_rest(&reads, life.customer.id()).unwrap().unwrap();
        assert!(reads.1.into_inner() <= 2 + 2 + 8, "the state, two pages, and the inputs since the checkpoint");
    }
    assert!(life.parts().starts_with(&[CustomerPart::IndexPage(0), CustomerPart::IndexPage(1)]));
    life.pass(24 * 420);
    life.command(CustomerCommand::Wake);
    life.command(CustomerCommand::Wake);
    assert_eq!(life.parts(), [CustomerPart::Base]);
    life.view_pages(40);
}

#[test]
fn small_changes_of_a_large_state_write_few_bytes() {
    let mut life = Life::with_large_profile();
    let mut bytes = 0;
    for number in 0..100 {
        life.set_trait("plan", &number.to_string());
        assert!(life.written.len() <= 4);
        bytes += life.written.iter().filter_map(|row| row.value.as_ref()).map(Bytes::len).sum::<usize>();
    }
    assert!(bytes / 100 < 1_200, "{bytes}");
}

#[test]
fn a_delta_of_another_base_is_an_error_and_the_base_is_salvaged() {
    let mut other = Life::with_large_profile();
    other.pass(24 * 8);
    other.set_trait("plan", "gold");
    other.set_trait("plan", "free");
    let life = Life::with_large_profile();
    let id = life.customer.id();
    let delta = other.rows.get(&key::delta(id)).unwrap().unwrap();
    life.rows.write(&[RowWrite { key: key::delta(id), value: Some(delta) }]).unwrap();
    assert!(format!("{:?}", load_customer_at_rest(&*life.rows, id).unwrap_err()).contains("WrongDelta"));
    assert!(salvage(&*life.rows, id).unwrap().sections().profile.traits.contains_key("notes"));
}

#[test]
fn a_converted_customer_keeps_no_legacy_row_even_under_a_leader_whose_format_lags() {
    let mut life = Life::of_format_8();
    life.reachable();
    life.view_pages(70);
    assert_eq!(unconverted(&*life.rows, None, 10).unwrap().0, [life.customer.id().clone()]);
    life.settings.format = DataFormat::BASE_ROWS;
    life.command(CustomerCommand::Load);
    assert_eq!(life.parts(), [CustomerPart::IndexPage(0), CustomerPart::Base]);
    assert_eq!(unconverted(&*life.rows, None, 10).unwrap(), (Vec::new(), None));

    life.rows.write(&[converted_write()]).unwrap();
    life.settings.format = DataFormat(8);
    life.set_trait("plan", "gold");
    life.view_pages(40);
    let scanned = CustomerScan::new(&*life.rows, None, Detail::State).next().unwrap().unwrap();
    assert_eq!(scanned.sections().profile, life.customer.sections().profile);
}

#[test]
fn loading_an_unknown_customer_writes_nothing() {
    let mut life = Life::new();
    life.command(CustomerCommand::Load);
    assert_eq!(life.written, []);
}

#[test]
fn a_sensitive_value_leaves_a_large_base_when_its_enrolment_ends() {
    const JOURNEY: &str = "
kind: Journey
id: login
category: transactional
entry: {event: Login}
sensitive: [code]
steps: [{id: wait, delay: {for: 1m}}]";
    let mut life = Life::with_large_profile();
    let documents = baton_journey::parse(&Source::new("login.yaml", JOURNEY)).unwrap();
    let version = DefinitionsVersion(life.library.current().version.0 + 1);
    life.library.insert(Arc::new(baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()));
    let has_code = |life: &Life| {
        String::from_utf8_lossy(&life.rows.get(&key::base(life.customer.id())).unwrap().unwrap()).contains("zq4815")
    };
    life.pass(24 * 8);
    let login = life.event(EventKind::Track, "Login", &[("code", "zq4815".into())]);
    life.command(login);
    assert!(has_code(&life));
    life.pass(1);
    life.command(CustomerCommand::Wake);
    assert!(!has_code(&life));
}
