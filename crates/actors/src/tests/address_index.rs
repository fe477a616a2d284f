//! The index of addresses follows decisions, and catches up with customers who were there before it.

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::format::DataFormat;
use baton_model::value::{Fields, Value};
use baton_storage::records::{self, Indexed};

use super::world::{World, named};

fn state(world: &World, emails: impl IntoIterator<Item = (String, Value)>) {
    let event = |(customer, email): (String, Value)| {
        let mut event = named(&customer, &email.to_string(), "Seen");
        event.event.traits = Fields::from_iter([("email".to_owned(), email)]);
        event
    };
    world.ingest_all(emails.into_iter().map(event).collect());
}

fn holders(world: &World, email: &str) -> Vec<String> {
    let address = LookupAddress::new(AddressKind::Email, email).unwrap();
    records::customers_with(&world.replica.rows(), &address, 10, false)
        .unwrap()
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn until_indexed(world: &World) {
    world.until("all are indexed", || records::indexed(&world.replica.rows()).unwrap() == Some(Indexed::Everybody));
}

#[test]
fn an_address_leads_to_whoever_has_it_now() {
    let world = World::new();
    state(&world, ["ana", "bob", "cid"].map(|customer| (customer.to_owned(), "Home@example.org".into())));
    assert_eq!(holders(&world, "home@example.org"), ["ana", "bob", "cid"]);
    state(&world, [("ana".to_owned(), "ana@example.org".into()), ("cid".to_owned(), Value::Null)]);
    assert_eq!(holders(&world, "home@example.org"), ["bob"]);
    assert_eq!(holders(&world, "ana@example.org"), ["ana"]);
}

#[test]
fn those_who_were_there_before_are_indexed_once_every_node_reads_that() {
    let world = World::new();
    world.set_format(DataFormat::KEYS);
    world.replica.write(&[records::indexed_write(None)]);
    world.change_leader();
    let email = |number| format!("{number}@example.org");
    state(&world, (0..600).map(|number| (format!("c{number}"), email(number).as_str().into())));
    assert_eq!((holders(&world, &email(0)).len(), records::indexed(&world.replica.rows()).unwrap()), (0, None));

    world.set_format(DataFormat::ADDRESS_INDEX);
    until_indexed(&world);
    assert!((0..600).all(|number| holders(&world, &email(number)) == [format!("c{number}")]));
}
