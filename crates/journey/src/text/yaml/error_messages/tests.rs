//! Compares the errors for invalid YAML with the exact messages in `cases.txt`.
//!
//! A case has its source after `===`, and the expected error after `!!`. Together, the cases cover every parser error
//! that input can cause.

use std::fmt::Write;

use crate::text::SourceText;
use crate::text::yaml::parse;

#[test]
fn syntax_errors_have_readable_messages() {
    let mut wrong = String::new();
    for case in include_str!("cases.txt").split("===\n").skip(1) {
        let (text, expected) = case.split_once("!! ").unwrap_or((case, ""));
        // Tabs and invisible characters are written as placeholders, so that editors leave them alone.
        let spelled = text
            .replace("<TAB>", "\t")
            .replace("<NBSP>", "\u{a0}")
            .replace("<BOM>", "\u{feff}")
            .replace("<BELL>", "\u{7}");
        let found = match parse(&SourceText::new("t", &spelled)) {
            Ok(_) => "it is YAML".to_owned(),
            Err(error) => format!("{}: {}", error.at, error.message),
        };
        if found != expected.trim_end() {
            write!(wrong, "===\n{text}!! {found}\n").unwrap();
        }
    }
    assert!(wrong.is_empty(), "these cases say something else:\n{wrong}");
}
