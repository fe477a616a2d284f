//! Splits the content of a Liquid tag or output into tokens.

use crate::error::LiquidError;
use crate::html;
use crate::syntax::pieces::TagContent;
use crate::value::LiquidValue;

/// The most brackets open at once.
const BRACKETS_MAX: usize = 16;

/// The operators and punctuation. Longer ones come first, so that the longest one matches.
const SYMBOLS: [&str; 17] = ["==", "!=", "<>", "<=", ">=", "..", "<", ">", "=", "|", ".", ":", ",", "[", "]", "(", ")"];

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum LiquidToken<'a> {
    Name(&'a str),
    /// A string literal, without its quotes.
    Text(&'a str),
    Number(&'a str),
    Symbol(&'static str),
    End,
}

#[derive(Debug)]
pub(crate) struct TokenCursor<'a> {
    markup: TagContent<'a>,
    /// The start offset, end offset and value of each token.
    tokens: Vec<(usize, usize, LiquidToken<'a>)>,
    next: usize,
    brackets: usize,
    is_html: bool,
}

impl<'a> TokenCursor<'a> {
    pub(crate) fn new(markup: TagContent<'a>, is_html: bool) -> Result<Self, LiquidError> {
        let mut words = Vec::new();
        let mut start = 0;
        loop {
            let rest = markup.text[start..].trim_start();
            start = markup.text.len() - rest.len();
            if rest.is_empty() {
                return Ok(Self { markup, tokens: words, next: 0, brackets: 0, is_html });
            }
            let (length, token) = first_token(rest).map_err(|reason| LiquidError::new(markup.at + start, reason))?;
            words.push((markup.at + start, markup.at + start + length, token));
            start += length;
        }
    }

    pub(crate) fn peek(&self) -> LiquidToken<'a> {
        self.tokens.get(self.next).map_or(LiquidToken::End, |(.., token)| *token)
    }

    pub(crate) fn take(&mut self) -> LiquidToken<'a> {
        let token = self.peek();
        self.next += 1;
        token
    }

    /// Where the next token starts.
    pub(crate) fn at(&self) -> usize {
        self.tokens.get(self.next).map_or(self.markup.at + self.markup.text.len(), |(start, ..)| *start)
    }

    /// Returns the source from `at` to the end of the last consumed token.
    pub(crate) fn since(&self, at: usize) -> &'a str {
        let end = self.next.checked_sub(1).and_then(|last| self.tokens.get(last)).map_or(at, |(_, end, _)| *end);
        &self.markup.text[at - self.markup.at..end.max(at) - self.markup.at]
    }

    /// Consumes the next token if it equals `token`, and returns whether it did.
    pub(crate) fn eat(&mut self, token: LiquidToken<'_>) -> bool {
        let is_next = self.peek() == token;
        self.next += usize::from(is_next);
        is_next
    }

    pub(crate) fn eat_symbol(&mut self, symbol: &'static str) -> bool {
        self.eat(LiquidToken::Symbol(symbol))
    }

    pub(crate) fn expect(&mut self, symbol: &'static str) -> Result<(), LiquidError> {
        if self.eat_symbol(symbol) { Ok(()) } else { Err(self.unexpected(&format!("`{symbol}`"))) }
    }

    /// Consumes the name of a variable that is being defined.
    pub(crate) fn name(&mut self) -> Result<&'a str, LiquidError> {
        match self.peek() {
            LiquidToken::Name(name) | LiquidToken::Number(name) if !name.starts_with(['-', '+']) => {
                self.next += 1;
                Ok(name)
            }
            _ => Err(self.unexpected("a name")),
        }
    }

    /// Consumes `name:` if it comes next, and returns the name.
    pub(crate) fn key(&mut self) -> Option<&'a str> {
        let LiquidToken::Name(name) = self.peek() else { return None };
        let (.., after) = self.tokens.get(self.next + 1)?;
        (*after == LiquidToken::Symbol(":")).then(|| self.next += 2)?;
        Some(name)
    }

    /// Fails if any tokens remain.
    pub(crate) fn finish(&self) -> Result<(), LiquidError> {
        if self.peek() == LiquidToken::End { Ok(()) } else { Err(self.unexpected("the end of the tag")) }
    }

    pub(crate) fn unexpected(&self, wanted: &str) -> LiquidError {
        let found = match self.tokens.get(self.next) {
            Some((start, end, _)) => {
                format!("`{}`", &self.markup.text[start - self.markup.at..end - self.markup.at])
            }
            None => "nothing".to_owned(),
        };
        LiquidError::new(self.at(), format!("expected {wanted}, found {found}"))
    }

    /// Reads what is inside brackets.
    pub(crate) fn inside<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, LiquidError>,
    ) -> Result<T, LiquidError> {
        self.brackets += 1;
        if self.brackets > BRACKETS_MAX {
            return Err(LiquidError::new(
                self.at(),
                format!("brackets are nested more than {BRACKETS_MAX} levels deep"),
            ));
        }
        let value = read(self);
        self.brackets -= 1;
        value
    }

    /// Converts a string literal to a value. In an HTML part, it is trusted markup.
    pub(crate) fn literal(&self, text: &str) -> LiquidValue {
        if self.is_html { LiquidValue::text(html::mark_authored(text)) } else { LiquidValue::text(text) }
    }
}

/// Returns the length of the first token in `text`, and the token.
fn first_token(text: &str) -> Result<(usize, LiquidToken<'_>), String> {
    let first = text.chars().next().unwrap_or_default();
    if first == '"' || first == '\'' {
        let inside = &text[1..];
        let length =
            inside.find(first).ok_or_else(|| format!("the string is not closed: the closing `{first}` is missing"))?;
        return Ok((length + 2, LiquidToken::Text(&inside[..length])));
    }
    if let Some(length) = number_len(text) {
        return Ok((length, LiquidToken::Number(&text[..length])));
    }
    if first.is_alphabetic() || first == '_' {
        let end = text.find(|char: char| !(char.is_alphanumeric() || char == '_' || char == '-'));
        let length = end.unwrap_or(text.len());
        let length = length + usize::from(text[length..].starts_with('?'));
        return Ok((length, LiquidToken::Name(&text[..length])));
    }
    match SYMBOLS.into_iter().find(|symbol| text.starts_with(symbol)) {
        Some(symbol) => Ok((symbol.len(), LiquidToken::Symbol(symbol))),
        None => Err(match first {
            '“' | '”' | '„' | '‘' | '’' | '«' | '»' => {
                format!("`{first}` is a typographic quotation mark: replace it with `\"`")
            }
            '&' => "unexpected character `&`: use `and` to combine conditions".to_owned(),
            _ => format!("unexpected character `{first}`"),
        }),
    }
}

/// Returns the length of the number at the start of `text`.
fn number_len(text: &str) -> Option<usize> {
    let digits = |text: &str| text.find(|char: char| !char.is_ascii_digit()).unwrap_or(text.len());
    let symbol = usize::from(text.starts_with(['-', '+']));
    let whole = digits(&text[symbol..]);
    let end = symbol + whole;
    let fraction = text[end..].strip_prefix('.').map_or(0, digits);
    (whole > 0).then_some(if fraction > 0 { end + 1 + fraction } else { end })
}
