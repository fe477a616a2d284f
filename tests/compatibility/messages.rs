//! What the order of inboxes and the counted names added to format 8.

use baton_customer::{Customer, SectionSet, StoredCustomer, StoredSections};
use baton_governance::SendLedger;
use baton_model::event_names::EventNames;
use baton_model::ids::SendId;
use baton_model::value::{EncodedFields, Value};
use baton_storage::records::{self, event_names};
use jiff::Timestamp;

use crate::samples::full_customer;
use crate::section_rows::golden_without_page;
use crate::{new_section_rows, stored, text};

#[test]
fn inbox_positions_and_event_names_match_golden_bytes() {
    let at: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
    let (known, mut decision) = full_customer();
    let mut ledger = SendLedger::default();
    ledger.reserve_inbox_position(SendId(2), at, None);
    ledger.reserve_inbox_position(SendId(1), at, Some(at));
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::LEDGER;
    let mut names = EventNames::default();
    let fields = EncodedFields::from_iter([("total".to_owned(), Value::Int(1))]);
    names.count("Paid", &fields, &fields, at);

    let mut written = new_section_rows(&customer, &decision);
    written.push(text(&event_names::write(&names)));
    assert_eq!(written, golden_without_page("messages-1.txt"));
    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "messages-1.txt");
    assert_eq!(*records::load_customer(read.as_ref(), known.id()).unwrap().unwrap().sections().ledger, ledger);
    assert_eq!(event_names::read(read.as_ref()).unwrap(), names);
}
