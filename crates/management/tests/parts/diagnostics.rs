//! The redaction of log lines in diagnostics.

use std::hash::RandomState;

use baton_management::cluster::diagnostics::redact_line;
use baton_model::redaction::Pseudonym;
use serde_json::{Value, json};

#[test]
fn redaction_hides_only_the_customers_identity() {
    let names = RandomState::new();
    let line = |id: &str| {
        let line = json!({
            "level": "ERROR",
            "customer": id,
            "shard": 3,
            "reason": format!("{id} has no rows; ask bo@example.com"),
        });
        serde_json::from_str::<Value>(&redact_line(&line.to_string(), &names)).unwrap()
    };
    let ada = line("ada");
    let repeated = line("ada");
    let other = line("zoe@example.com");
    let name = ada["customer"].as_str().unwrap();
    assert!(name.starts_with("customer-"), "{ada}");
    assert_eq!(ada["reason"], format!("{name} has no rows; ask (hidden)"));
    assert_eq!((&ada["level"], &ada["shard"]), (&json!("ERROR"), &json!(3)));
    assert_eq!(ada, repeated, "the same customer has the same name");
    assert_ne!(ada["customer"], other["customer"]);
    assert!(!other.to_string().contains("zoe"), "{other}");
    assert_eq!(redact_line("no JSON of bo@example.com", &names), "no JSON of (hidden)");
    let pseudonym = Pseudonym::of("ada").to_string();
    let in_error = redact_line(&json!({"error": format!("the row of {pseudonym}")}).to_string(), &names);
    assert!(!in_error.contains(&pseudonym), "{in_error}");
}
