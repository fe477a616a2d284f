//! Bodies of webhooks and records of brokers, read and mapped by sources.

use std::fmt::Write;

use baton_model::source::SourcePayload;
use baton_source::{Source, SourceDocument, read_body};
use serde_json::{Value, json};

use crate::{AllocationLimit, MIB, for_seeds, json};

#[test]
fn a_body_is_read_within_the_limit() {
    for_seeds(8, |rng| {
        let bytes = MIB / 2 + rng.below(MIB / 2);
        let body = match rng.below(4) {
            0 => (json::value(rng) + "\n").repeat(bytes / 200),
            1 => json::list(&json::value(rng), bytes),
            _ => json::object(rng, bytes),
        };
        AllocationLimit::for_input(body.len())
            .check(&body, || read_body(body.as_bytes(), ""))
            .map(|read| drop(read.unwrap()))
    });
    let names = (0..MIB / 6).fold(String::new(), |mut form, number| {
        write!(form, "{number:x}&").unwrap();
        form
    });
    for body in
        ["a&".repeat(MIB / 2), names, "0 ".repeat(MIB / 2 + 1), "[".repeat(MIB), format!("[{}]", ",".repeat(MIB))]
    {
        let media_type = if body.contains('&') { "application/x-www-form-urlencoded" } else { "" };
        AllocationLimit::for_input(body.len()).check(&body, || drop(read_body(body.as_bytes(), media_type))).unwrap();
    }
}

fn source(mut fields: Value) -> Source {
    fields["id"] = json!("shop");
    fields["webhook"] = json!({});
    serde_json::from_value::<SourceDocument>(fields).expect("it is a source").compile().expect("it is valid")
}

#[test]
fn a_large_value_is_not_copied_for_each_item() {
    let text = format!("[\"{}\"]", "x".repeat(100_000));
    let numbers = json::list("0", 200_000);
    let copies: Value = (0..8).map(|number| (format!("p{number}"), json!("body.large"))).collect();
    for (field, formula, items, large) in [
        ("customer", json!("body.large"), 150, &text),
        ("timestamp", json!("body.large"), 150, &text),
        ("properties", copies, 1, &numbers),
    ] {
        let mut line = json!({"customer": "body.id", "event": "Seen"});
        line[field] = formula;
        let source = source(json!({"each": "body.items", "events": [line]}));
        let body = format!(r#"{{"id":"ada","items":{},"large":{large}}}"#, json::list("0", 2 * items));
        let payload = SourcePayload { body: body.clone().into(), ..SourcePayload::default() };
        let mapped = AllocationLimit::for_input(body.len()).check(field, || source.map(&payload)).unwrap().unwrap();
        assert_eq!(mapped.drafts.len() + mapped.unmapped.len(), items + 1, "{field}");
    }
}

#[test]
fn a_batch_of_cloud_events_ends_at_the_limit_of_items() {
    let source = source(json!({"format": "cloudevents"}));
    let payload = SourcePayload { body: json::list("0", MIB).into(), ..SourcePayload::default() };
    let mapped = AllocationLimit::for_input(MIB).check("numbers", || source.map(&payload)).unwrap();
    assert!(mapped.unwrap_err().0.contains("more than 10000 items"));
}
