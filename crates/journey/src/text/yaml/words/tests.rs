//! What people write that is no YAML, and exactly what is said about it: `cases.txt`.
//!
//! A case is a text after `===`, and the error after `!!`. Between them they have every error of the library that a text can bring about.

use std::fmt::Write;

use crate::text::Source;
use crate::text::yaml::parse;

#[test]
fn whatever_is_no_yaml_is_told_in_the_words_of_documents() {
    let mut wrong = String::new();
    for case in include_str!("cases.txt").split("===\n").skip(1) {
        let (text, expected) = case.split_once("!! ").unwrap_or((case, ""));
        // Tabs and unseen characters are spelled, so that editors leave them alone.
        let spelled = text
            .replace("<TAB>", "\t")
            .replace("<NBSP>", "\u{a0}")
            .replace("<BOM>", "\u{feff}")
            .replace("<BELL>", "\u{7}");
        let found = match parse(&Source::new("t", &spelled)) {
            Ok(_) => "it is YAML".to_owned(),
            Err(error) => format!("{}: {}", error.at, error.message),
        };
        if found != expected.trim_end() {
            write!(wrong, "===\n{text}!! {found}\n").unwrap();
        }
    }
    assert!(wrong.is_empty(), "these cases say something else:\n{wrong}");
}
