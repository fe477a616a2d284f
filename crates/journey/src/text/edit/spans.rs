//! Where each value of a document begins and ends. The parser reports only the beginnings, so this walks the text beside its tree.

use std::ops::Range;

use crate::text::Position;
use crate::text::node::{Data, Node};
use crate::text::path::Part;

/// Byte offsets in the text of a document.
pub(super) struct Spans {
    pub(super) root: Entry,
    pub(super) comments: Vec<Range<usize>>,
}

/// A field of a map, an item of a list, or the document.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) name: Option<String>,
    /// Where its key or its dash begins.
    pub(super) start: usize,
    /// Just after its colon or its dash.
    pub(super) marker_end: usize,
    pub(super) value: Range<usize>,
    /// Whether it is within brackets or braces.
    pub(super) in_flow: bool,
    /// An alias has none.
    pub(super) children: Vec<Self>,
}

impl Spans {
    pub(super) fn of(text: &str, tree: &Node) -> Option<Self> {
        let lines = [0].into_iter().chain(text.match_indices('\n').map(|(end, _)| end + 1)).collect();
        let mut walk = Walk { text, lines, at: 0, comments: Vec::new() };
        walk.take("---");
        let root = walk.value(tree, Entry::default());
        walk.skip_blanks();
        Some(Self { root: root?, comments: walk.comments })
    }
}

impl Entry {
    pub(super) fn position(&self, part: Part<'_>) -> Option<usize> {
        match part {
            Part::Field(name) => self.children.iter().position(|child| child.name.as_deref() == Some(name)),
            Part::Item(index) => (index < self.children.len()).then_some(index),
        }
    }
}

struct Walk<'t> {
    text: &'t str,
    /// Where each line begins.
    lines: Vec<usize>,
    at: usize,
    comments: Vec<Range<usize>>,
}

impl<'t> Walk<'t> {
    /// Completes an entry whose marker has just been passed.
    fn value(&mut self, node: &Node, mut entry: Entry) -> Option<Entry> {
        entry.marker_end = self.at;
        // Anchors and tags.
        while self.skip_blanks().starts_with(['&', '!']) {
            self.at += self.word().len();
        }
        let start = self.at;
        let first = self.rest().chars().next();
        let is_bracketed = matches!(first, Some('[' | '{'));
        match &node.data {
            Data::Null if first != Some('*') && !["~", "null", "Null", "NULL"].contains(&self.word()) => {
                return Some(Entry { value: entry.marker_end..entry.marker_end, ..entry });
            }
            Data::List(_) | Data::Map(_) if first != Some('*') => {
                self.at += usize::from(is_bracketed);
                entry.children = self.children(node, entry.in_flow || is_bracketed)?;
                if !is_bracketed {
                    return Some(Entry { value: start..entry.children.last()?.value.end, ..entry });
                }
                self.take(",");
                self.take(if first == Some('[') { "]" } else { "}" });
            }
            Data::Text(text) if first != Some('*') => self.string(text)?,
            _ => self.at += self.word().len(),
        }
        Some(Entry { value: start..self.at, ..entry })
    }

    fn children(&mut self, node: &Node, in_flow: bool) -> Option<Vec<Entry>> {
        let mut children = Vec::new();
        for item in node.items() {
            self.take_separator();
            let start = self.at;
            if !in_flow {
                self.take("-");
            }
            children.push(self.value(item, Entry { start, in_flow, ..Entry::default() })?);
        }
        for field in node.fields() {
            self.take_separator();
            // Fields that come from a merge key are written elsewhere.
            let Some(start) = self.offset(field.at).filter(|start| *start >= self.at) else { continue };
            self.at = start;
            self.string(&field.name)?;
            self.take(":");
            let entry = Entry { name: Some(field.name.clone()), start, in_flow, ..Entry::default() };
            children.push(self.value(&field.value, entry)?);
        }
        Some(children)
    }

    /// Passes a string with a known value.
    fn string(&mut self, value: &str) -> Option<()> {
        let rest = self.rest();
        if let Some(quote @ ('"' | '\'')) = rest.chars().next() {
            let mut signs = rest.char_indices().skip(1);
            loop {
                let (at, sign) = signs.next()?;
                if rest[at..].starts_with(if quote == '"' { "\\" } else { "''" }) {
                    signs.next();
                } else if sign == quote {
                    self.at += at + 1;
                    return Some(());
                }
            }
        }
        let is_block = rest.starts_with(['|', '>']);
        if is_block {
            let header = rest.lines().next()?;
            self.comments.extend(header.find('#').map(|start| self.at + start..self.at + header.len()));
            self.at += header.len();
        }
        // Without quotes, a string differs from its spelling only in white space.
        let visible = value.chars().filter(|sign| !sign.is_ascii_whitespace()).count();
        let last = self.rest().char_indices().filter(|(_, sign)| !sign.is_ascii_whitespace()).take(visible).last();
        self.at += last.map_or(0, |(at, sign)| at + sign.len_utf8());
        if is_block {
            self.at += self.rest().lines().next().map_or(0, str::len);
        }
        Some(())
    }

    fn take_separator(&mut self) {
        self.take(",");
        self.skip_blanks();
    }

    fn take(&mut self, token: &str) {
        if self.skip_blanks().starts_with(token) {
            self.at += token.len();
        }
    }

    /// Passes white space and comments, and returns what follows.
    fn skip_blanks(&mut self) -> &'t str {
        loop {
            self.at = self.text.len() - self.rest().trim_ascii_start().len();
            let Some(comment) = self.rest().strip_prefix('#') else { return self.rest() };
            let end = self.at + 1 + comment.lines().next().map_or(0, str::len);
            self.comments.push(self.at..end);
            self.at = end;
        }
    }

    fn word(&self) -> &'t str {
        self.rest().split([' ', '\t', '\r', '\n', ',', ']', '}']).next().unwrap_or_default()
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn offset(&self, at: Position) -> Option<usize> {
        let line = *self.lines.get((at.line as usize).checked_sub(1)?)?;
        self.text[line..].char_indices().nth((at.column as usize).checked_sub(1)?).map(|(column, _)| line + column)
    }
}
