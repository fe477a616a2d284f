//! Parses and publishes the input as a file of documents, and prints its errors.

#![no_main]

use baton_journey::text::SourceText;
use baton_journey::{parse, publish};
use baton_model::ids::DefinitionsVersion;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let history = "400d".parse().expect("the duration is valid");
    let published = parse(&SourceText::new("input.yaml", text))
        .and_then(|documents| publish(&documents, DefinitionsVersion(1), history));
    for error in published.err().into_iter().flatten() {
        drop(error.to_string());
    }
});
