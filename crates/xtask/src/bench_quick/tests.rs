//! Tests the format of the baseline file, and the comparison of instruction counts.

use super::baseline::{InstructionBaseline, compare};

fn check(known: &str, found: &str, expected: &[&str]) {
    let read = |text: &str| format!("rustc\n{text}").parse::<InstructionBaseline>().unwrap();
    let (table, worse) = compare(&read(known).counts, &read(found).counts, 10);
    assert_eq!(worse, expected, "{table}");
    for name in expected {
        assert!(table.lines().any(|line| line.starts_with(name) && line.ends_with(|end: char| end.is_uppercase())));
    }
}

#[test]
fn regressions_over_ten_per_cent_are_reported_by_name() {
    check("a 1000\nb 1000\n", "a 1100\nb 1101\n", &["b"]);
    check("a 1000\n", "a 10\n", &[]);
    check("a 1000\n", "a 1000\nnew 1\n", &["new"]);
    check("a 1000\nold 1\n", "a 1000\n", &["old"]);
}

#[test]
fn a_baseline_reads_back_as_it_was_written() {
    let text = "rustc 1.0 for x\ndecision/delay 12\nrule/path 3\n";
    assert_eq!(text.parse::<InstructionBaseline>().unwrap().to_string(), text);
    assert!("rustc\nnonsense\n".parse::<InstructionBaseline>().is_err());
}
