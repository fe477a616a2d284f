//! Parses and publishes the input as a file of documents, and prints its errors.

#![no_main]

use baton_journey::text::Source;
use baton_journey::{parse, publish};
use baton_model::ids::DefinitionsVersion;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let history = "400d".parse().expect("it is a span");
    let published = parse(&Source::new("input.yaml", text))
        .and_then(|documents| publish(&documents, DefinitionsVersion(1), history));
    for error in published.err().into_iter().flatten() {
        drop(error.to_string());
    }
});
