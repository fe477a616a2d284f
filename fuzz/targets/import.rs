//! Imports the input as an export of Dittofeed or PostHog, and writes the documents.

#![no_main]

use baton_importer::{VendorFile, import};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let files = [VendorFile { name: "input.json".to_owned(), text: text.to_owned() }];
    drop(import(&files).map(|imported| imported.to_yaml()));
});
