//! MJML, cut into the tags of its components and what stands between them.

use crate::fault::Fault;

#[derive(Debug)]
pub(super) enum Token<'a> {
    Open(Tag<'a>),
    /// With its name.
    Close(&'a str),
    Text,
}

#[derive(Debug)]
pub(super) struct Tag<'a> {
    pub(super) name: &'a str,
    /// Names, and values without their quotes.
    pub(super) attributes: Vec<(&'a str, &'a str)>,
    /// It ends in `/>`.
    pub(super) is_closed: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Tags<'a> {
    source: &'a str,
    at: usize,
}

impl<'a> Tags<'a> {
    pub(super) fn new(source: &'a str) -> Self {
        Self { source, at: 0 }
    }

    /// The next token that is no comment, and the byte at which it starts.
    pub(super) fn next(&mut self) -> Result<Option<(usize, Token<'a>)>, Fault> {
        loop {
            self.pass_spaces();
            let at = self.at;
            if self.rest().is_empty() {
                return Ok(None);
            }
            if self.takes("<!--") {
                self.until("-->").ok_or_else(|| Fault::new(at, "the comment is not closed: `-->` is missing"))?;
            } else if !self.takes_empty_raw() {
                return Ok(Some((at, self.token()?)));
            }
        }
    }

    /// What stands before the next tag of a component, whatever it is.
    pub(super) fn content(&mut self) -> &'a str {
        self.take(next_component(self.rest()).unwrap_or(self.rest().len())).trim_ascii()
    }

    /// People write `<mj-raw>{% if … %}</mj-raw>` for systems in which Liquid comes last. What is left of it may stand anywhere.
    fn takes_empty_raw(&mut self) -> bool {
        let mut ahead = *self;
        let is_empty = ahead.takes("<mj-raw>") && ahead.content().is_empty() && ahead.takes("</mj-raw>");
        if is_empty {
            *self = ahead;
        }
        is_empty
    }

    fn token(&mut self) -> Result<Token<'a>, Fault> {
        let at = self.at;
        if !self.takes("<") {
            self.take_while(|char| char != '<');
            return Ok(Token::Text);
        }
        let is_close = self.takes("/");
        let name = self.name().ok_or_else(|| Fault::new(at, "expected the name of a component after `<`"))?;
        if !is_close {
            return self.tag(name).map(Token::Open);
        }
        self.pass_spaces();
        if self.takes(">") {
            Ok(Token::Close(name))
        } else {
            Err(Fault::new(at, format!("invalid closing tag: expected `</{name}>`")))
        }
    }

    fn tag(&mut self, name: &'a str) -> Result<Tag<'a>, Fault> {
        let mut attributes = Vec::new();
        loop {
            self.pass_spaces();
            let at = self.at;
            let is_closed = self.takes("/>");
            if is_closed || self.takes(">") {
                return Ok(Tag { name, attributes, is_closed });
            }
            let advice =
                || format!("invalid attribute: expected `name=\"value\"` with both quotes, or `>` to end `<{name}`");
            attributes.push(self.attribute().ok_or_else(|| Fault::new(at, advice()))?);
        }
    }

    /// Values of customers have no quotes, so they make no attribute and end none.
    fn attribute(&mut self) -> Option<(&'a str, &'a str)> {
        let name = self.name()?;
        self.pass_spaces();
        self.takes("=").then(|| self.pass_spaces())?;
        let quote = ["\"", "'"].into_iter().find(|quote| self.takes(quote))?;
        // A quote that is left open would end at that of a later tag.
        let value = self.until(quote).filter(|value| next_component(value).is_none())?;
        Some((name, value))
    }

    fn name(&mut self) -> Option<&'a str> {
        let name = self.take_while(|char| char.is_ascii_alphanumeric() || matches!(char, '-' | '_'));
        name.starts_with(|char: char| char.is_ascii_alphabetic()).then_some(name)
    }

    /// What stands before `end`, which is passed, too.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let before = self.take(self.rest().find(end)?);
        self.take(end.len());
        Some(before)
    }

    fn pass_spaces(&mut self) {
        self.take_while(char::is_whitespace);
    }

    fn take_while(&mut self, is_in: impl Fn(char) -> bool) -> &'a str {
        self.take(self.rest().find(|char| !is_in(char)).unwrap_or(self.rest().len()))
    }

    fn takes(&mut self, text: &str) -> bool {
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
