//! Bans two things in Rust files that rustfmt leaves alone: `let (a, b) = (x, y);` and overlong comment lines.

use crate::tidy::finding::TidyFinding;
use crate::tidy::source::RustFile;
use crate::tidy::tokens::RustToken;
use crate::tidy::tree::SourceTree;

/// The same as `max_width` in `rustfmt.toml`.
const COLUMNS_MAX: usize = 120;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    tree.sources.iter().flat_map(|source| tuple_bindings(source).into_iter().chain(long_comments(source))).collect()
}

/// Searches the tokens, because the syntax tree does not include the statements inside macros such as `select!`.
fn tuple_bindings(source: &RustFile) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for (index, token) in source.tokens.iter().enumerate() {
        if token.text == "let" && is_tuple_binding(&source.tokens[index + 1..]) {
            let problem = "this `let` builds a tuple only to take it apart";
            findings.push(TidyFinding::new(&source.path, token.line, problem, "write one `let` for each variable"));
        }
    }
    findings
}

/// Whether the tokens after a `let` are `(…) = (…);`, with or without a type. The `;` exempts `if let` and
/// `let`-`else`, which use a tuple to test several values at once.
fn is_tuple_binding(tokens: &[RustToken]) -> bool {
    let outline: Vec<&str> = outermost(tokens).take(6).collect();
    outline.starts_with(&["(", "=", "(", ";"]) || outline.starts_with(&["(", ":", "(", "=", "(", ";"])
}

/// Returns the text of each token, with every parenthesised group reduced to its `(`.
fn outermost(tokens: &[RustToken]) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    tokens.iter().map(|token| token.text.as_str()).filter(move |text| {
        let is_outermost = depth == 0;
        match *text {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
        is_outermost
    })
}

/// Exempts what cannot be wrapped: fenced blocks, table rows and single words such as URLs.
fn long_comments(source: &RustFile) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    let mut is_fenced = false;
    for (index, line) in source.lines_without_strings().iter().enumerate() {
        let Some(comment) = line.trim_start().strip_prefix("//") else {
            is_fenced = false;
            continue;
        };
        let text = comment.trim_start_matches(['/', '!']).trim();
        if text.starts_with("```") {
            is_fenced = !is_fenced;
        }
        let is_prose = !is_fenced && !text.starts_with('|') && text.contains(' ');
        let columns = line.chars().count();
        if is_prose && columns > COLUMNS_MAX {
            let problem = format!("this comment line has {columns} columns");
            findings.push(TidyFinding::new(&source.path, index + 1, problem, format!("wrap it at {COLUMNS_MAX}")));
        }
    }
    findings
}
