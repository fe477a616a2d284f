//! Splits MJML into component tags and the text between them.

use crate::error::LiquidError;

#[derive(Debug)]
pub(super) enum MjmlToken<'a> {
    Open(MjmlTag<'a>),
    /// A closing tag, with its name.
    Close(&'a str),
    Text,
}

#[derive(Debug)]
pub(super) struct MjmlTag<'a> {
    pub(super) name: &'a str,
    /// Names, and values without their quotes.
    pub(super) attributes: Vec<(&'a str, &'a str)>,
    /// It ends in `/>`.
    pub(super) is_closed: bool,
}

impl<'a> MjmlTag<'a> {
    /// Returns the value of an attribute.
    pub(super) fn attribute(&self, name: &str) -> Option<&'a str> {
        self.attributes.iter().find(|(known, _)| *known == name).map(|(_, value)| *value)
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct MjmlLexer<'a> {
    source: &'a str,
    at: usize,
}

impl<'a> MjmlLexer<'a> {
    pub(super) fn new(source: &'a str) -> Self {
        Self { source, at: 0 }
    }

    /// Returns the byte offset of the next token and the token, skipping comments and declarations.
    pub(super) fn next(&mut self) -> Result<Option<(usize, MjmlToken<'a>)>, LiquidError> {
        loop {
            self.skip_spaces();
            let at = self.at;
            if self.rest().is_empty() {
                return Ok(None);
            }
            if self.eat("<!--") {
                self.until("-->").ok_or_else(|| LiquidError::new(at, "the comment is not closed: `-->` is missing"))?;
            } else if self.eat("<?") || self.eat("<!") {
                self.until(">");
            } else if !self.eat("\u{feff}") && !self.skip_empty_raw() {
                return Ok(Some((at, self.token()?)));
            }
        }
    }

    /// Consumes everything up to the next component tag.
    pub(super) fn content(&mut self) -> &'a str {
        self.take(next_component(self.rest()).unwrap_or(self.rest().len())).trim_ascii()
    }

    /// Skips an empty `mj-raw`, which is allowed anywhere. It remains from `<mj-raw>{% if … %}</mj-raw>`, which authors
    /// write for systems that run Liquid after MJML.
    fn skip_empty_raw(&mut self) -> bool {
        let mut ahead = *self;
        let is_empty = ahead.eat("<mj-raw>") && ahead.content().is_empty() && ahead.eat("</mj-raw>");
        if is_empty {
            *self = ahead;
        }
        is_empty
    }

    fn token(&mut self) -> Result<MjmlToken<'a>, LiquidError> {
        let at = self.at;
        if !self.eat("<") {
            self.take_while(|char| char != '<');
            return Ok(MjmlToken::Text);
        }
        let is_close = self.eat("/");
        let name = self.name().ok_or_else(|| LiquidError::new(at, "expected the name of a component after `<`"))?;
        if !is_close {
            return self.tag(name).map(MjmlToken::Open);
        }
        self.skip_spaces();
        if self.eat(">") {
            Ok(MjmlToken::Close(name))
        } else {
            Err(LiquidError::new(at, format!("invalid closing tag: expected `</{name}>`")))
        }
    }

    fn tag(&mut self, name: &'a str) -> Result<MjmlTag<'a>, LiquidError> {
        let mut attributes = Vec::new();
        loop {
            self.skip_spaces();
            let at = self.at;
            let is_closed = self.eat("/>");
            if is_closed || self.eat(">") {
                return Ok(MjmlTag { name, attributes, is_closed });
            }
            let advice =
                || format!("invalid attribute: expected `name=\"value\"` with both quotes, or `>` to end `<{name}`");
            attributes.push(self.attribute().ok_or_else(|| LiquidError::new(at, advice()))?);
        }
    }

    /// Parses a name and its value. Quotes in customer data are already escaped, so that data cannot start or end an
    /// attribute.
    fn attribute(&mut self) -> Option<(&'a str, &'a str)> {
        let name = self.name()?;
        self.skip_spaces();
        self.eat("=").then(|| self.skip_spaces())?;
        let quote = ["\"", "'"].into_iter().find(|quote| self.eat(quote))?;
        // A quote that is left open would end at that of a later tag.
        let value = self.until(quote).filter(|value| next_component(value).is_none())?;
        Some((name, value))
    }

    fn name(&mut self) -> Option<&'a str> {
        let name = self.take_while(|char| char.is_ascii_alphanumeric() || matches!(char, '-' | '_' | ':'));
        name.starts_with(|char: char| char.is_ascii_alphabetic()).then_some(name)
    }

    /// Consumes input through `end`, and returns the text before it.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let before = self.take(self.rest().find(end)?);
        self.take(end.len());
        Some(before)
    }

    fn skip_spaces(&mut self) {
        self.take_while(char::is_whitespace);
    }

    fn take_while(&mut self, is_in: impl Fn(char) -> bool) -> &'a str {
        self.take(self.rest().find(|char| !is_in(char)).unwrap_or(self.rest().len()))
    }

    fn eat(&mut self, text: &str) -> bool {
        let is_there = self.rest().starts_with(text);
        if is_there {
            self.take(text.len());
        }
        is_there
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let taken = &self.rest()[..bytes];
        self.at += bytes;
        taken
    }

    fn rest(&self) -> &'a str {
        &self.source[self.at..]
    }
}

/// Where the next tag of a component begins.
fn next_component(text: &str) -> Option<usize> {
    let mut tags = text.match_indices('<').map(|(at, _)| at);
    tags.find(|at| ["<mj-", "</mj-"].iter().any(|start| text[*at..].starts_with(start)))
}
