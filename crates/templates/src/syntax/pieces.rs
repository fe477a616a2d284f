//! A template's source, cut into text, `{{ … }}` and `{% … %}`.
//!
//! A hyphen inside the braces takes away the white space on that side. In `{% liquid … %}` each line is a tag.

use crate::error::LiquidError;

/// The source between a pair of Liquid delimiters, or a part of it. Liquid calls this "markup".
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct TagContent<'a> {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) text: &'a str,
}

impl TagContent<'_> {
    fn trimmed(self) -> Self {
        let text = self.text.trim_start();
        Self { at: self.at + self.text.len() - text.len(), text: text.trim_end() }
    }

    fn after(self, length: usize) -> Self {
        Self { at: self.at + length, text: &self.text[length..] }.trimmed()
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct LiquidTag<'a> {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) name: &'a str,
    pub(crate) rest: TagContent<'a>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum SourcePiece<'a> {
    Text(&'a str),
    Output(TagContent<'a>),
    Tag(LiquidTag<'a>),
}

#[derive(Debug, Clone)]
pub(crate) struct PieceLexer<'a> {
    source: &'a str,
    at: usize,
    end: usize,
    is_lines: bool,
    /// The last braces closed with a hyphen.
    trims: bool,
}

/// Tags inside which quotes mean nothing.
const UNQUOTED: [&str; 6] = ["#", "comment", "doc", "else", "liquid", "raw"];

impl<'a> PieceLexer<'a> {
    pub(crate) fn new(source: &'a str) -> Self {
        Self { source, at: 0, end: source.len(), is_lines: false, trims: false }
    }

    /// The lines of a `liquid` tag.
    pub(crate) fn lines(source: &'a str, inside: TagContent<'a>) -> Self {
        Self { source, at: inside.at, end: inside.at + inside.text.len(), is_lines: true, trims: false }
    }

    pub(crate) fn next(&mut self) -> Result<Option<SourcePiece<'a>>, LiquidError> {
        if self.is_lines {
            return self.line();
        }
        loop {
            let rest = self.rest();
            if rest.is_empty() {
                return Ok(None);
            }
            let length = opening(rest).unwrap_or(rest.len());
            if length == 0 {
                return self.markup().map(Some);
            }
            let mut text = &rest[..length];
            self.at += length;
            if std::mem::take(&mut self.trims) {
                text = text.trim_start_matches(is_space);
            }
            if rest[length..].get(2..).is_some_and(|inside| inside.starts_with('-')) {
                text = text.trim_end_matches(is_space);
            }
            if !text.is_empty() {
                return Ok(Some(SourcePiece::Text(text)));
            }
        }
    }

    /// Returns the raw source before the tag `end`, or `None` if there is no such tag.
    pub(crate) fn until(&mut self, end: &str) -> Option<&'a str> {
        let rest = self.rest();
        let (start, length, trims) = rest.match_indices("{%").find_map(|(start, _)| {
            let inside = rest[start + 2..].trim_start_matches('-').trim_start();
            let close = inside.strip_prefix(end)?.trim_start();
            let close_trims = close.starts_with('-');
            let after = close.trim_start_matches('-').strip_prefix("%}")?;
            Some((start, rest.len() - after.len(), close_trims))
        })?;
        let mut text = &rest[..start];
        if std::mem::replace(&mut self.trims, trims) {
            text = text.trim_start_matches(is_space);
        }
        if rest[start + 2..].starts_with('-') {
            text = text.trim_end_matches(is_space);
        }
        self.at += length;
        Some(text)
    }

    /// Skips a comment, including nested ones. Returns `None` if it is not closed.
    pub(crate) fn skip_comment(&mut self) -> Option<()> {
        let mut depth = 1_usize;
        while depth > 0 {
            let name = if self.is_lines { self.next_line()?.1.name } else { self.skip_tag()? };
            match name {
                "comment" => depth += 1,
                "endcomment" => depth -= 1,
                "raw" if !self.is_lines => {
                    self.until("endraw")?;
                }
                _ => {}
            }
        }
        Some(())
    }

    /// Skips the next tag without parsing its content, and returns its name.
    fn skip_tag(&mut self) -> Option<&'a str> {
        let rest = self.rest();
        let inside = &rest[rest.find("{%")? + 2..];
        let length = inside.find("%}")?;
        self.at += rest.len() - inside.len() + length + 2;
        let inside = &inside[..length];
        self.trims = inside.ends_with('-');
        Some(word(inside.trim_start_matches('-').trim_start()))
    }

    fn rest(&self) -> &'a str {
        &self.source[self.at..self.end]
    }

    fn markup(&mut self) -> Result<SourcePiece<'a>, LiquidError> {
        let at = self.at;
        let rest = &self.rest()[2..];
        let is_tag = self.rest().starts_with("{%");
        let close = if is_tag { "%}" } else { "}}" };
        let name = word(rest.trim_start_matches('-').trim_start());
        let respect_quotes = !(is_tag && (UNQUOTED.contains(&name) || name.starts_with("end")));
        let Some(length) = closing(rest, close, respect_quotes) else {
            return Err(LiquidError::new(at, format!("`{}` is not closed: `{close}` is missing", &self.rest()[..2])));
        };
        self.at += 2 + length + 2;
        let inside = &rest[..length];
        let text = inside.strip_prefix('-').unwrap_or(inside);
        let at_text = at + 2 + inside.len() - text.len();
        self.trims = text.ends_with('-');
        let text = text.strip_suffix('-').unwrap_or(text);
        let inside = TagContent { at: at_text, text }.trimmed();
        Ok(if is_tag { SourcePiece::Tag(tag(at, inside)) } else { SourcePiece::Output(inside) })
    }

    fn line(&mut self) -> Result<Option<SourcePiece<'a>>, LiquidError> {
        match self.next_line() {
            Some((at, tag)) if tag.name.is_empty() => {
                Err(LiquidError::new(at, "each line inside `liquid` must start with a tag name"))
            }
            line => Ok(line.map(|(_, tag)| SourcePiece::Tag(tag))),
        }
    }

    /// Returns the next line that has content, as a tag.
    fn next_line(&mut self) -> Option<(usize, LiquidTag<'a>)> {
        while self.at < self.end {
            let at = self.at;
            let rest = self.rest();
            let text = rest.split('\n').next().unwrap_or_default();
            self.at = (at + text.len() + 1).min(self.end);
            let line = TagContent { at, text }.trimmed();
            if !line.text.is_empty() && !line.text.starts_with('#') {
                return Some((line.at, tag(line.at, line)));
            }
        }
        None
    }
}

fn tag(at: usize, inside: TagContent<'_>) -> LiquidTag<'_> {
    let name = word(inside.text);
    LiquidTag { at, name, rest: inside.after(name.len()) }
}

/// The first word of a markup.
fn word(text: &str) -> &str {
    if text.starts_with('#') {
        return &text[..1];
    }
    &text[..text.find(|char: char| !(char.is_alphanumeric() || char == '_')).unwrap_or(text.len())]
}

/// Where the next braces open.
fn opening(text: &str) -> Option<usize> {
    let mut braces = text.match_indices('{').map(|(at, _)| at);
    braces.find(|at| matches!(text.as_bytes().get(at + 1), Some(b'{' | b'%')))
}

/// Returns the offset of `close`. With `respect_quotes`, it is ignored inside quotes, unless a quote is never closed:
/// the tokeniser then reports that.
fn closing(rest: &str, close: &str, respect_quotes: bool) -> Option<usize> {
    if !respect_quotes {
        return rest.find(close);
    }
    let mut quote = None;
    for (at, next) in rest.char_indices() {
        match quote {
            Some(open) if open == next => quote = None,
            Some(_) => {}
            None if rest[at..].starts_with(close) => return Some(at),
            None => quote = Some(next).filter(|next| ['"', '\''].contains(next)),
        }
    }
    rest.find(close)
}

fn is_space(char: char) -> bool {
    char.is_ascii_whitespace() || char == '\u{b}'
}
