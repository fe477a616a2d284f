//! Tests that decisions maintain the index from addresses to customers, and that existing customers are backfilled.
//! `Fixture` runs one shard over an in-memory replica.

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::value::{Fields, Value};
use baton_ports::events::IngestEvent;
use baton_storage::records::{self, AddressIndexProgress};

use super::fixture::{Fixture, named_event};

fn email_event((customer, email): (String, Value)) -> IngestEvent {
    let mut event = named_event(&customer, &email.to_string(), "Seen");
    event.event.traits = Fields::from_iter([("email".to_owned(), email)]);
    event
}

/// Ingests an event for each (customer, email) pair that sets the `email` trait.
fn set_emails(fixture: &Fixture, emails: impl IntoIterator<Item = (String, Value)>) {
    fixture.ingest_all(emails.into_iter().map(email_event).collect());
}

fn customers_with_email(fixture: &Fixture, email: &str) -> Vec<String> {
    let address = LookupAddress::new(AddressKind::Email, email).unwrap();
    records::customers_with_address(&fixture.replica.rows(), &address, 10, records::HolderFilter::default())
        .unwrap()
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn until_indexed(fixture: &Fixture) {
    fixture.until("all are indexed", || {
        records::address_index_progress(&fixture.replica.rows())
            .unwrap()
            .as_ref()
            .is_some_and(AddressIndexProgress::has_all_addresses)
    });
}

#[test]
fn the_index_follows_address_changes() {
    let fixture = Fixture::new();
    set_emails(&fixture, ["ana", "bob", "cid"].map(|customer| (customer.to_owned(), "Home@example.org".into())));
    assert_eq!(customers_with_email(&fixture, "home@example.org"), ["ana", "bob", "cid"]);
    set_emails(&fixture, [("ana".to_owned(), "ana@example.org".into()), ("cid".to_owned(), Value::Null)]);
    assert_eq!(customers_with_email(&fixture, "home@example.org"), ["bob"]);
    assert_eq!(customers_with_email(&fixture, "ana@example.org"), ["ana"]);
}

#[test]
fn existing_customers_are_indexed() {
    let fixture = Fixture::new();
    let email = |number| format!("{number}@example.org");
    fixture.store_without_indexes(
        (0..600).map(|number| (format!("c{number}"), email(number).as_str().into())).map(email_event),
    );
    until_indexed(&fixture);
    assert!((0..600).all(|number| customers_with_email(&fixture, &email(number)) == [format!("c{number}")]));
}
