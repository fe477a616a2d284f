//! Parses source text into CEL's syntax tree. Macros (loops and `has`) are left as ordinary calls.

use cel::common::ast::IdedExpr;
use cel::{Env, ParseErrors};

use super::brackets::{BracketSuggestion, quoted_len, suggest_brackets};
use crate::error::RuleErrors;
use crate::moment::DateOrInstant;

/// The maximum size of an expression. Longer logic belongs in several rules, or in the service that sends the event.
const SOURCE_BYTES_MAX: usize = 4096;

/// The deepest nesting of parentheses, calls and operators, so that compiling and evaluating fit any thread's stack.
const DEPTH_MAX: u16 = 32;

/// The deepest tree. Chains such as `a + b + c` nest to the left without parentheses.
pub(super) const TREE_DEPTH_MAX: u16 = DEPTH_MAX * 4;

pub(super) const TOO_DEEP: &str = "the expression is nested too deeply: split it with `all` and `any`";

/// Operators of other languages, and how CEL writes them.
const FOREIGN_OPERATORS: [(&str, &str); 11] = [
    ("=", "=="),
    ("===", "=="),
    ("!==", "!="),
    ("<>", "!="),
    ("=>", ">="),
    ("=<", "<="),
    ("&", "&&"),
    ("and", "&&"),
    ("|", "||"),
    ("or", "||"),
    ("not", "!(..)"),
];

/// Parses `source`, and records any errors.
pub(super) fn parse(source: &str, faults: &mut RuleErrors) -> Option<IdedExpr> {
    if source.len() > SOURCE_BYTES_MAX {
        faults.add(format!(
            "the expression is {} bytes long, but the limit is {SOURCE_BYTES_MAX}: split it with `all` and `any`",
            source.len()
        ));
        return None;
    }
    let parse_to =
        |depth| Env::default().parser().enable_optional_syntax(false).max_recursion_depth(depth).parse(source);
    // The parser has one limit for both, but a link of a chain needs much less stack than a pair of parentheses.
    let parsed = parse_to(DEPTH_MAX)
        .or_else(|errors| if is_long_chain(&errors) { parse_to(TREE_DEPTH_MAX) } else { Err(errors) });
    match parsed {
        Ok(tree) => Some(tree),
        Err(errors) if is_long_chain(&errors) => {
            faults.add(TOO_DEEP.to_owned());
            None
        }
        Err(errors) => {
            let names: Vec<_> = suggest_brackets(source).into_iter().filter(|path| !path.is_subtraction()).collect();
            let instant = source.split_whitespace().find(|word| word.parse::<DateOrInstant>().is_ok());
            let hint = instant.map_or_else(String::new, |word| format!("; write `timestamp('{word}')`"));
            if let Some((found, meant)) = foreign_operator(source) {
                faults.add(format!("invalid CEL expression `{source}`: unknown operator `{found}`: write `{meant}`"));
            } else if names.iter().all(BracketSuggestion::has_spaces) {
                // Two adjacent words are not necessarily one name, so report the parser's errors too. Other special
                // characters in a name fully explain the failure.
                for error in errors.errors {
                    let (line, column) = error.pos;
                    let message = &error.msg;
                    faults.add(format!(
                        "invalid CEL expression `{source}`: line {line}, column {column}: {message}{hint}"
                    ));
                }
            }
            for path in names {
                let sure = if path.has_spaces() { " if you meant a single name" } else { "" };
                faults.add(format!("invalid field path `{}`: write `{}`{sure}", path.original, path.corrected));
            }
            None
        }
    }
}

/// Whether the only fault is the length of a chain. That error belongs to a node of the tree, whereas one about
/// parentheses ends the parsing before there is any.
fn is_long_chain(errors: &ParseErrors) -> bool {
    matches!(&errors.errors[..], [error] if error.expr_id != 0 && error.msg.starts_with("Recursion limit"))
}

/// The first of [`FOREIGN_OPERATORS`] outside of quotes.
fn foreign_operator(source: &str) -> Option<(&'static str, &'static str)> {
    let is_sign = |c: char| "=!<>&|".contains(c);
    let is_name = |c: char| c.is_alphanumeric() || "_.-".contains(c);
    let mut rest = source;
    while let Some(next) = rest.chars().next() {
        let length = match next {
            '\'' | '"' => quoted_len(rest, next),
            _ if is_sign(next) => rest.find(|c| !is_sign(c)).unwrap_or(rest.len()),
            _ if is_name(next) => rest.find(|c| !is_name(c)).unwrap_or(rest.len()),
            _ => next.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        if let Some(operator) = FOREIGN_OPERATORS.into_iter().find(|(found, _)| found.eq_ignore_ascii_case(token)) {
            return Some(operator);
        }
        rest = after;
    }
    None
}
