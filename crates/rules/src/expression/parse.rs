//! From text to the syntax tree of CEL. Loops and `has` are left as the calls they are written as.

use cel::Env;
use cel::common::ast::IdedExpr;

use super::brackets::{Bracketed, bracketed, quoted};
use crate::error::Faults;
use crate::moment::Moment;

/// The longest expression. What is longer is a program, and belongs into several rules or into the service that sends the
/// event.
const SOURCE_BYTES_MAX: usize = 4096;

/// The deepest nesting of parentheses, calls and operators, so that compiling and evaluating fit any thread's stack.
pub(super) const DEPTH_MAX: u16 = 32;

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

/// The syntax tree of `source`; faults are noted.
pub(super) fn parse(source: &str, faults: &mut Faults) -> Option<IdedExpr> {
    if source.len() > SOURCE_BYTES_MAX {
        faults.add(format!(
            "the expression is {} bytes long, but the limit is {SOURCE_BYTES_MAX}: split it with `all` and `any`",
            source.len()
        ));
        return None;
    }
    let parser = Env::default().parser().enable_optional_syntax(false).max_recursion_depth(DEPTH_MAX);
    match parser.parse(source) {
        Ok(tree) => Some(tree),
        Err(errors) => {
            let names: Vec<_> = bracketed(source).into_iter().filter(|path| !path.is_subtraction()).collect();
            let instant = source.split_whitespace().find(|word| word.parse::<Moment>().is_ok());
            let hint = instant.map_or_else(String::new, |word| format!("; write `timestamp('{word}')`"));
            if let Some((found, meant)) = foreign_operator(source) {
                faults.add(format!("invalid CEL expression `{source}`: unknown operator `{found}`: write `{meant}`"));
            } else if names.iter().all(Bracketed::has_words) {
                // Of two words side by side it is not certain that they are one name; other signs are errors nowhere
                // else.
                for error in errors.errors {
                    let (line, column) = error.pos;
                    let message = &error.msg;
                    faults.add(format!(
                        "invalid CEL expression `{source}`: line {line}, column {column}: {message}{hint}"
                    ));
                }
            }
            for path in names {
                let sure = if path.has_words() { " if you meant a single name" } else { "" };
                faults.add(format!("invalid field path `{}`: write `{}`{sure}", path.found, path.written));
            }
            None
        }
    }
}

/// The first of [`FOREIGN_OPERATORS`] outside of quotes.
fn foreign_operator(source: &str) -> Option<(&'static str, &'static str)> {
    let is_sign = |c: char| "=!<>&|".contains(c);
    let is_name = |c: char| c.is_alphanumeric() || "_.-".contains(c);
    let mut rest = source;
    while let Some(next) = rest.chars().next() {
        let length = match next {
            '\'' | '"' => quoted(rest, next),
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
