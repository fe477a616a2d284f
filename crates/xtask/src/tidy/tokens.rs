//! Flattens a Rust file into tokens with line numbers. Comments and the contents of strings are dropped, because a
//! banned word is harmless there.

use std::ops::Range;

use proc_macro2::{Delimiter, Span, TokenStream, TokenTree};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RustTokenKind {
    Word,
    /// Punctuation and brackets; `::` is one token.
    Punctuation,
    /// A string, number or character; its text is not kept.
    Literal,
}

#[derive(Clone, Debug)]
pub struct RustToken {
    pub kind: RustTokenKind,
    pub text: String,
    /// Counted from 1.
    pub line: usize,
    /// Its byte range in the file.
    pub bytes: Range<usize>,
}

pub fn flatten(stream: TokenStream) -> Vec<RustToken> {
    let mut tokens = Vec::new();
    push_all(stream, &mut tokens);
    tokens
}

fn push_all(stream: TokenStream, tokens: &mut Vec<RustToken>) {
    for tree in stream {
        match tree {
            TokenTree::Group(group) => {
                let (open, close) = brackets(group.delimiter());
                tokens.push(token(RustTokenKind::Punctuation, open, group.span_open()));
                push_all(group.stream(), tokens);
                tokens.push(token(RustTokenKind::Punctuation, close, group.span_close()));
            }
            TokenTree::Ident(word) => tokens.push(token(RustTokenKind::Word, &word.to_string(), word.span())),
            TokenTree::Literal(literal) => tokens.push(token(RustTokenKind::Literal, "", literal.span())),
            TokenTree::Punct(sign) => {
                push_punctuation(token(RustTokenKind::Punctuation, &sign.as_char().to_string(), sign.span()), tokens);
            }
        }
    }
}

/// Appends a punctuation token, and joins two adjacent colons into `::`.
fn push_punctuation(sign: RustToken, tokens: &mut Vec<RustToken>) {
    match tokens.last_mut() {
        Some(last) if last.text == ":" && sign.text == ":" && last.bytes.end == sign.bytes.start => {
            last.text.push(':');
            last.bytes.end = sign.bytes.end;
        }
        _ => tokens.push(sign),
    }
}

fn brackets(delimiter: Delimiter) -> (&'static str, &'static str) {
    match delimiter {
        Delimiter::Parenthesis => ("(", ")"),
        Delimiter::Brace => ("{", "}"),
        Delimiter::Bracket => ("[", "]"),
        Delimiter::None => ("", ""),
    }
}

fn token(kind: RustTokenKind, text: &str, span: Span) -> RustToken {
    RustToken { kind, text: text.to_owned(), line: span.start().line, bytes: span.byte_range() }
}
