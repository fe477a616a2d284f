//! Bans the attributes that silence a lint or a test permanently. Lints are expected with a reason, and tests run and
//! assert.

use crate::tidy::finding::TidyFinding;
use crate::tidy::tokens::RustToken;
use crate::tidy::tree::SourceTree;

const SILENCERS: &[(&str, &str)] = &[
    ("allow", "write `#[expect(lint, reason = \"…\")]`"),
    ("ignore", "move the test to the class of `tests/` whose budget it fits"),
    ("should_panic", "return the error as a value and assert it"),
];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for source in &tree.sources {
        for (index, token) in source.tokens.iter().enumerate() {
            let Some((word, instead)) = SILENCERS.iter().find(|(word, _)| token.text == *word) else { continue };
            if opens_attribute(&source.tokens[..index]) {
                findings.push(TidyFinding::new(
                    &source.path,
                    token.line,
                    format!("`#[{word}]` suppresses a check"),
                    *instead,
                ));
            }
        }
    }
    findings
}

/// Whether the tokens end with `#[` or `#![`, or with a `,` directly inside a `cfg_attr` attribute.
fn opens_attribute(before: &[RustToken]) -> bool {
    let texts: Vec<&str> = before.iter().map(|token| token.text.as_str()).collect();
    let is_opening = |texts: &[&str]| texts.ends_with(&["#", "["]) || texts.ends_with(&["#", "!", "["]);
    if is_opening(&texts) {
        return true;
    }
    let Some(start) = texts.iter().rposition(|text| *text == "cfg_attr") else { return false };
    is_opening(&texts[..start]) && texts.ends_with(&[","]) && !texts[start..].contains(&"]")
}
