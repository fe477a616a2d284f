//! Runs governance scenarios that are written as text. Each line is an input, and the indented lines below it are the
//! expected decisions.
//!
//! ```text
//! message promo priority=50 channels=email
//! 2024-03-01T10:00Z request promo
//!   promo/email released +outbox
//! 2024-03-01T10:01Z permit promo
//!   granted 1
//!   promo/email permitted
//! ```
//!
//! This declares a message step, requests its message, which enters the delivery queue, and gets permission for the
//! first attempt. As in production, `decide` runs after every input, so messages that an input unblocks appear below
//! it.

mod fixture;
mod message;
mod render;

pub(crate) use fixture::{Fixture, intent};
pub(crate) use render::format_instant;

/// Runs the inputs of a scenario against a new customer, and asserts that the output matches its indented lines.
#[track_caller]
pub(crate) fn check_scenario(text: &str) {
    let mut fixture = Fixture::default();
    let mut actual = Vec::new();
    for line in text.lines().map(str::trim_end).filter(|line| !line.trim().is_empty()) {
        let indent = line.len() - line.trim_start().len();
        if indent > base_indent(text) {
            continue;
        }
        actual.push(line.trim().to_owned());
        actual.extend(fixture.run_line(line.trim()).into_iter().map(|output| format!("  {output}")));
    }
    let expected: Vec<_> = text
        .lines()
        .filter(|line| !line.trim().is_empty())
        .map(|line| line.get(base_indent(text)..).unwrap_or(line.trim_start()).trim_end().to_owned())
        .collect();
    let actual = actual.join("\n");
    let expected = expected.join("\n");
    assert!(actual == expected, "\nactual:\n{actual}\n\nexpected:\n{expected}\n");
}

/// Returns the indentation that all non-empty lines share.
fn base_indent(text: &str) -> usize {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    lines.map(|line| line.len() - line.trim_start().len()).min().unwrap_or(0)
}

/// Compiles a policy written in JSON, and returns its error messages.
pub(crate) fn policy_errors(json: &str) -> Vec<String> {
    Fixture::default().compile_policy(json).map_or_else(|errors| errors, |_| Vec::new())
}
