//! Tests of finding the customer of a draft event by id or by address.

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::text_id::CustomerId;
use serde_json::{Value, json};

use super::map_with;
use crate::{CustomerResolver, DraftEvent};

fn draft(body: &Value) -> DraftEvent {
    let lookups = json!(["item.user", {"trait": "email", "is": "item.email"}, "item.otherwise"]);
    map_with(&json!({"customer": lookups, "traits": {"email": "item.email"}}), body).drafts.remove(0)
}

fn index() -> CustomerResolver {
    let holders = |(email, ids): (&str, &[&str])| {
        (LookupAddress::new(AddressKind::Email, email).unwrap(), ids.iter().map(|id| id.parse().unwrap()).collect())
    };
    [("ada@example.org", &["ada"][..]), ("home@example.org", &["bo", "cy"]), ("new@example.org", &[])]
        .into_iter()
        .map(holders)
        .collect()
}

#[test]
fn first_successful_lookup_decides() {
    let several = "events[0].customer: several customers have the email `home@example.org`, including `bo`, `cy`";
    for (body, whose) in [
        (json!({"user": "u", "email": "ada@example.org"}), Ok("u")),
        (json!({"user": "", "email": " Ada@Example.org", "otherwise": "o"}), Ok("ada")),
        (json!({"user": null, "email": "new@example.org", "otherwise": "o"}), Ok("o")),
        (json!({"email": "new@example.org"}), Err("events[0].customer: no customer has the email `new@example.org`")),
        (json!({"email": "home@example.org", "otherwise": "o"}), Err(several)),
    ] {
        let found = index().resolve(&draft(&body)).map_err(|error| error.to_string());
        assert_eq!(found.as_ref().map(CustomerId::as_str).map_err(String::as_str), whose, "{body}");
    }
}

#[test]
fn address_set_by_an_earlier_draft_is_found() {
    let mut customers = index();
    let id = "dee".parse().unwrap();
    customers.record_addresses(&id, &draft(&json!({"user": "dee", "email": "new@example.org"})));
    assert_eq!(customers.resolve(&draft(&json!({"email": "NEW@example.org"}))), Ok(id));
}

#[test]
fn an_address_that_changes_hands_finds_its_new_holder() {
    let line = json!({"customer": "'any'", "traits": "item.traits", "timestamp": "item.at"});
    let ada = json!("ada@example.org");
    let early = 1_700_000_000;
    let late = 1_800_000_000;
    for (stated, expected) in [
        (vec![("ada", json!("other@example.org"), late), ("eva", ada.clone(), late)], "eva"),
        (vec![("eva", ada.clone(), late), ("ada", Value::Null, late)], "eva"),
        (vec![("ada", ada.clone(), late), ("ada", json!("old@example.org"), early)], "ada"),
    ] {
        let mut customers = index();
        for (customer, email, at) in &stated {
            let mapped = map_with(&line, &json!({"traits": {"email": email}, "at": at}));
            customers.record_addresses(&customer.parse().unwrap(), &mapped.drafts[0]);
        }
        assert_eq!(customers.resolve(&draft(&json!({"email": ada}))).unwrap().as_str(), expected, "{stated:?}");
    }
}
