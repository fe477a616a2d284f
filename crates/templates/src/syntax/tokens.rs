//! What is inside the braces, as words and signs.

use crate::fault::Fault;
use crate::html;
use crate::syntax::pieces::Markup;
use crate::value::Value;

/// The most brackets open at once.
const BRACKETS_MAX: usize = 16;

/// Longer ones first.
const SIGNS: [&str; 17] = ["==", "!=", "<>", "<=", ">=", "..", "<", ">", "=", "|", ".", ":", ",", "[", "]", "(", ")"];

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Token<'a> {
    Name(&'a str),
    /// Without its quotes.
    Text(&'a str),
    Number(&'a str),
    Sign(&'static str),
    End,
}

#[derive(Debug)]
pub(crate) struct Tokens<'a> {
    markup: Markup<'a>,
    /// Each with where it starts and ends.
    words: Vec<(usize, usize, Token<'a>)>,
    next: usize,
    brackets: usize,
    is_html: bool,
}

impl<'a> Tokens<'a> {
    pub(crate) fn new(markup: Markup<'a>, is_html: bool) -> Result<Self, Fault> {
        let mut words = Vec::new();
        let mut start = 0;
        loop {
            let rest = markup.text[start..].trim_start();
            start = markup.text.len() - rest.len();
            if rest.is_empty() {
                return Ok(Self { markup, words, next: 0, brackets: 0, is_html });
            }
            let (length, token) = first(rest).map_err(|reason| Fault::new(markup.at + start, reason))?;
            words.push((markup.at + start, markup.at + start + length, token));
            start += length;
        }
    }

    pub(crate) fn peek(&self) -> Token<'a> {
        self.words.get(self.next).map_or(Token::End, |(.., token)| *token)
    }

    pub(crate) fn take(&mut self) -> Token<'a> {
        let token = self.peek();
        self.next += 1;
        token
    }

    /// Where the next token starts.
    pub(crate) fn at(&self) -> usize {
        self.words.get(self.next).map_or(self.markup.at + self.markup.text.len(), |(start, ..)| *start)
    }

    /// The source from there up to the next token.
    pub(crate) fn since(&self, at: usize) -> &'a str {
        let end = self.next.checked_sub(1).and_then(|last| self.words.get(last)).map_or(at, |(_, end, _)| *end);
        &self.markup.text[at - self.markup.at..end.max(at) - self.markup.at]
    }

    /// Takes this token if it is the next.
    pub(crate) fn takes(&mut self, token: Token<'_>) -> bool {
        let is_next = self.peek() == token;
        self.next += usize::from(is_next);
        is_next
    }

    pub(crate) fn takes_sign(&mut self, sign: &'static str) -> bool {
        self.takes(Token::Sign(sign))
    }

    pub(crate) fn expect(&mut self, sign: &'static str) -> Result<(), Fault> {
        if self.takes_sign(sign) { Ok(()) } else { Err(self.unexpected(&format!("`{sign}`"))) }
    }

    /// A name that the template gives a value.
    pub(crate) fn name(&mut self) -> Result<&'a str, Fault> {
        match self.peek() {
            Token::Name(name) | Token::Number(name) if !name.starts_with(['-', '+']) => {
                self.next += 1;
                Ok(name)
            }
            _ => Err(self.unexpected("a name")),
        }
    }

    /// Whether a `name:` comes next; if so, it is taken.
    pub(crate) fn key(&mut self) -> Option<&'a str> {
        let Token::Name(name) = self.peek() else { return None };
        let (.., after) = self.words.get(self.next + 1)?;
        (*after == Token::Sign(":")).then(|| self.next += 2)?;
        Some(name)
    }

    /// Refuses what is left.
    pub(crate) fn finish(&self) -> Result<(), Fault> {
        if self.peek() == Token::End { Ok(()) } else { Err(self.unexpected("the end of the tag")) }
    }

    pub(crate) fn unexpected(&self, wanted: &str) -> Fault {
        let found = match self.words.get(self.next) {
            Some((start, end, _)) => {
                format!("`{}`", &self.markup.text[start - self.markup.at..end - self.markup.at])
            }
            None => "nothing".to_owned(),
        };
        Fault::new(self.at(), format!("expected {wanted}, found {found}"))
    }

    /// Reads what is inside brackets.
    pub(crate) fn inside<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, Fault>) -> Result<T, Fault> {
        self.brackets += 1;
        if self.brackets > BRACKETS_MAX {
            return Err(Fault::new(self.at(), format!("brackets are nested more than {BRACKETS_MAX} levels deep")));
        }
        let value = read(self);
        self.brackets -= 1;
        value
    }

    /// A text that the author wrote in quotes.
    pub(crate) fn literal(&self, text: &str) -> Value {
        if self.is_html { Value::text(html::written(text)) } else { Value::text(text) }
    }
}

/// The token with which a text begins, and its length.
fn first(text: &str) -> Result<(usize, Token<'_>), String> {
    let first = text.chars().next().unwrap_or_default();
    if first == '"' || first == '\'' {
        let inside = &text[1..];
        let length =
            inside.find(first).ok_or_else(|| format!("the string is not closed: the closing `{first}` is missing"))?;
        return Ok((length + 2, Token::Text(&inside[..length])));
    }
    if let Some(length) = number(text) {
        return Ok((length, Token::Number(&text[..length])));
    }
    if first.is_alphabetic() || first == '_' {
        let end = text.find(|char: char| !(char.is_alphanumeric() || char == '_' || char == '-'));
        let length = end.unwrap_or(text.len());
        let length = length + usize::from(text[length..].starts_with('?'));
        return Ok((length, Token::Name(&text[..length])));
    }
    match SIGNS.into_iter().find(|sign| text.starts_with(sign)) {
        Some(sign) => Ok((sign.len(), Token::Sign(sign))),
        None => Err(match first {
            '“' | '”' | '„' | '‘' | '’' | '«' | '»' => {
                format!("`{first}` is a typographic quotation mark: replace it with `\"`")
            }
            '&' => "unexpected character `&`: use `and` to combine conditions".to_owned(),
            _ => format!("unexpected character `{first}`"),
        }),
    }
}

/// The length of the number with which a text begins.
fn number(text: &str) -> Option<usize> {
    let digits = |text: &str| text.find(|char: char| !char.is_ascii_digit()).unwrap_or(text.len());
    let sign = usize::from(text.starts_with(['-', '+']));
    let whole = digits(&text[sign..]);
    let end = sign + whole;
    let fraction = text[end..].strip_prefix('.').map_or(0, digits);
    (whole > 0).then_some(if fraction > 0 { end + 1 + fraction } else { end })
}
