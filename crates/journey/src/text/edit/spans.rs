//! Finds the byte range of each value in a document. The parser reports only start positions, so this module scans the
//! text alongside its tree.

use std::ops::Range;

use crate::text::SourcePosition;
use crate::text::node::{YamlNode, YamlValue};
use crate::text::path::PathSegment;

/// Byte offsets in the text of a document.
pub(super) struct SourceSpans {
    pub(super) root: EntrySpan,
    pub(super) comments: Vec<Range<usize>>,
}

/// A field of a map, an item of a list, or the document.
#[derive(Default)]
pub(super) struct EntrySpan {
    pub(super) name: Option<String>,
    /// Where its key or its dash begins.
    pub(super) start: usize,
    /// Just after its colon or its dash.
    pub(super) marker_end: usize,
    pub(super) value: Range<usize>,
    /// Whether it is within brackets or braces.
    pub(super) in_flow: bool,
    /// The nested entries. A YAML alias has none.
    pub(super) children: Vec<Self>,
}

impl SourceSpans {
    pub(super) fn scan(text: &str, tree: &YamlNode) -> Option<Self> {
        let lines = [0].into_iter().chain(text.match_indices('\n').map(|(end, _)| end + 1)).collect();
        let mut scanner = SpanScanner { text, lines, at: 0, comments: Vec::new() };
        scanner.take("---");
        let root = scanner.value(tree, EntrySpan::default());
        scanner.skip_blanks();
        Some(Self { root: root?, comments: scanner.comments })
    }
}

impl EntrySpan {
    pub(super) fn position(&self, part: PathSegment<'_>) -> Option<usize> {
        match part {
            PathSegment::Field(name) => self.children.iter().position(|child| child.name.as_deref() == Some(name)),
            PathSegment::Item(index) => (index < self.children.len()).then_some(index),
        }
    }
}

struct SpanScanner<'t> {
    text: &'t str,
    /// Where each line begins.
    lines: Vec<usize>,
    at: usize,
    comments: Vec<Range<usize>>,
}

impl<'t> SpanScanner<'t> {
    /// Scans the value of an entry whose colon or dash has just been consumed.
    fn value(&mut self, node: &YamlNode, mut entry: EntrySpan) -> Option<EntrySpan> {
        entry.marker_end = self.at;
        // Anchors and tags.
        while self.skip_blanks().starts_with(['&', '!']) {
            self.at += self.word().len();
        }
        let start = self.at;
        let first = self.rest().chars().next();
        let is_bracketed = matches!(first, Some('[' | '{'));
        match &node.data {
            YamlValue::Null if first != Some('*') && !["~", "null", "Null", "NULL"].contains(&self.word()) => {
                return Some(EntrySpan { value: entry.marker_end..entry.marker_end, ..entry });
            }
            YamlValue::List(_) | YamlValue::Map(_) if first != Some('*') => {
                self.at += usize::from(is_bracketed);
                entry.children = self.children(node, entry.in_flow || is_bracketed)?;
                if !is_bracketed {
                    return Some(EntrySpan { value: start..entry.children.last()?.value.end, ..entry });
                }
                self.take(",");
                self.take(if first == Some('[') { "]" } else { "}" });
            }
            YamlValue::Text(text) if first != Some('*') => self.string(text)?,
            _ => self.at += self.word().len(),
        }
        Some(EntrySpan { value: start..self.at, ..entry })
    }

    fn children(&mut self, node: &YamlNode, in_flow: bool) -> Option<Vec<EntrySpan>> {
        let mut children = Vec::new();
        for item in node.items() {
            self.take_separator();
            let start = self.at;
            if !in_flow {
                self.take("-");
            }
            children.push(self.value(item, EntrySpan { start, in_flow, ..EntrySpan::default() })?);
        }
        for field in node.fields() {
            self.take_separator();
            // Fields that come from a merge key are written elsewhere.
            let Some(start) = self.offset(field.at).filter(|start| *start >= self.at) else { continue };
            self.at = start;
            self.string(&field.name)?;
            self.take(":");
            let entry = EntrySpan { name: Some(field.name.clone()), start, in_flow, ..EntrySpan::default() };
            children.push(self.value(&field.value, entry)?);
        }
        Some(children)
    }

    /// Skips over a string with a known value.
    fn string(&mut self, value: &str) -> Option<()> {
        let rest = self.rest();
        if let Some(quote @ ('"' | '\'')) = rest.chars().next() {
            let mut signs = rest.char_indices().skip(1);
            loop {
                let (at, character) = signs.next()?;
                if rest[at..].starts_with(if quote == '"' { "\\" } else { "''" }) {
                    signs.next();
                } else if character == quote {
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
        let visible = value.chars().filter(|character| !character.is_ascii_whitespace()).count();
        let last =
            self.rest().char_indices().filter(|(_, character)| !character.is_ascii_whitespace()).take(visible).last();
        self.at += last.map_or(0, |(at, character)| at + character.len_utf8());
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

    /// Skips white space and comments, and returns the remaining text.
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

    fn offset(&self, at: SourcePosition) -> Option<usize> {
        let line = *self.lines.get((at.line as usize).checked_sub(1)?)?;
        self.text[line..].char_indices().nth((at.column as usize).checked_sub(1)?).map(|(column, _)| line + column)
    }
}
