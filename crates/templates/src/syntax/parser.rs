//! Parses text, outputs and tags into a syntax tree, by recursive descent with a bounded depth.

use std::sync::Arc;

use baton_journey::suggestions::closest_name;

use crate::error::LiquidError;
use crate::html;
use crate::syntax::condition::LiquidCondition;
use crate::syntax::expression::{FilteredExpression, LiquidExpression};
use crate::syntax::node::{LiquidBody, LiquidNode};
use crate::syntax::pieces::{LiquidTag, PieceLexer, SourcePiece, TagContent};
use crate::syntax::tokens::TokenCursor;

/// The most blocks inside one another.
const DEPTH_MAX: usize = 64;

/// The tags that are self-contained or open a block.
const TAGS: [&str; 20] = [
    "assign",
    "break",
    "capture",
    "case",
    "comment",
    "continue",
    "cycle",
    "decrement",
    "doc",
    "echo",
    "for",
    "if",
    "ifchanged",
    "increment",
    "liquid",
    "raw",
    "render",
    "tablerow",
    "unless",
    "else",
];

#[derive(Debug)]
pub(crate) struct LiquidParser<'a> {
    source: &'a str,
    pub(super) pieces: PieceLexer<'a>,
    is_html: bool,
    depth: usize,
    /// The first error that prevents publishing, but not rendering an already published template.
    tolerated: Option<LiquidError>,
}

impl<'a> LiquidParser<'a> {
    /// Parses a part, and returns its tree with any error that does not prevent rendering. In an HTML part, literal
    /// text is marked as trusted markup.
    pub(crate) fn parse(source: &'a str, is_html: bool) -> Result<(LiquidBody, Option<LiquidError>), LiquidError> {
        let mut parser = Self { source, pieces: PieceLexer::new(source), is_html, depth: 0, tolerated: None };
        Ok((LiquidBody::new(parser.all()?), parser.tolerated))
    }

    /// Parses the content of a block up to one of the tags in `ends`, and returns both.
    pub(super) fn body(
        &mut self,
        block: &LiquidTag<'a>,
        ends: &[&str],
    ) -> Result<(LiquidBody, LiquidTag<'a>), LiquidError> {
        if self.depth == DEPTH_MAX {
            return Err(LiquidError::new(block.at, format!("blocks are nested more than {DEPTH_MAX} levels deep")));
        }
        self.depth += 1;
        let mut nodes = Vec::new();
        while let Some(piece) = self.pieces.next()? {
            match piece {
                SourcePiece::Tag(tag) if ends.contains(&tag.name) => {
                    self.depth -= 1;
                    return Ok((LiquidBody::new(nodes), tag));
                }
                piece => self.piece(piece, &mut nodes)?,
            }
        }
        Err(not_closed(block))
    }

    fn all(&mut self) -> Result<Vec<LiquidNode>, LiquidError> {
        let mut nodes = Vec::new();
        while let Some(piece) = self.pieces.next()? {
            self.piece(piece, &mut nodes)?;
        }
        Ok(nodes)
    }

    fn piece(&mut self, piece: SourcePiece<'a>, nodes: &mut Vec<LiquidNode>) -> Result<(), LiquidError> {
        match piece {
            SourcePiece::Text(text) => nodes.push(self.text(text)),
            SourcePiece::Output(inside) => nodes.push(LiquidNode::Output(self.filtered(inside)?)),
            SourcePiece::Tag(tag) => return self.tag(&tag, nodes),
        }
        Ok(())
    }

    /// A slice of the source as a node.
    fn text(&self, text: &'a str) -> LiquidNode {
        let at = text.as_ptr().addr() - self.source.as_ptr().addr();
        LiquidNode::Text { at, text: if self.is_html { html::markup(text) } else { text.to_owned() } }
    }

    /// Skips a comment. An unclosed tag inside it would swallow `endcomment`. Published templates may contain one, so
    /// in that case the first `endcomment` ends the comment.
    fn comment(&mut self, tag: &LiquidTag<'a>) -> Result<(), LiquidError> {
        let inside = self.pieces.clone();
        if self.tolerated.is_none() && self.pieces.skip_comment().is_some() {
            return Ok(());
        }
        self.pieces = inside;
        self.tolerated.get_or_insert_with(|| not_closed(tag));
        self.pieces.until("endcomment").map(drop).ok_or_else(|| not_closed(tag))
    }

    fn tag(&mut self, tag: &LiquidTag<'a>, nodes: &mut Vec<LiquidNode>) -> Result<(), LiquidError> {
        let node = match tag.name {
            "#" => return Ok(()),
            "comment" => return self.comment(tag),
            "doc" => return self.doc(tag),
            "liquid" => return self.liquid(tag, nodes),
            "raw" => self.pieces.until("endraw").map(|text| self.text(text)).ok_or_else(|| not_closed(tag))?,
            "echo" if tag.rest.text.is_empty() => return Ok(()),
            "echo" => LiquidNode::Output(self.filtered(tag.rest)?),
            "assign" => self.assign(tag)?,
            "break" | "continue" => self.jump(tag)?,
            "capture" => self.capture(tag)?,
            "case" => self.case(tag)?,
            "cycle" => self.cycle(tag)?,
            "for" | "tablerow" => self.looping(tag)?,
            "if" | "unless" => self.conditional(tag)?,
            "ifchanged" => self.if_changed(tag)?,
            "increment" | "decrement" => self.count(tag)?,
            "render" => self.render(tag)?,
            name => return Err(LiquidError::new(tag.at, unknown(name))),
        };
        nodes.push(node);
        Ok(())
    }

    /// Parses a `liquid` tag, in which each line is a tag. The nodes are added inline, so that `break` leaves the
    /// enclosing loop.
    fn liquid(&mut self, tag: &LiquidTag<'a>, nodes: &mut Vec<LiquidNode>) -> Result<(), LiquidError> {
        if self.depth == DEPTH_MAX {
            return Err(LiquidError::new(tag.at, format!("blocks are nested more than {DEPTH_MAX} levels deep")));
        }
        let pieces = PieceLexer::lines(self.source, tag.rest);
        let mut lines =
            Self { source: self.source, pieces, is_html: self.is_html, depth: self.depth + 1, tolerated: None };
        nodes.extend(lines.all()?);
        Ok(())
    }

    fn doc(&mut self, tag: &LiquidTag<'a>) -> Result<(), LiquidError> {
        self.tokens(tag.rest)?.finish()?;
        let text = self.pieces.until("enddoc").ok_or_else(|| not_closed(tag))?;
        if text.contains("{% doc") { Err(LiquidError::new(tag.at, "`doc` blocks cannot be nested")) } else { Ok(()) }
    }

    pub(super) fn tokens(&self, markup: TagContent<'a>) -> Result<TokenCursor<'a>, LiquidError> {
        TokenCursor::new(markup, self.is_html)
    }

    pub(super) fn filtered(&self, markup: TagContent<'a>) -> Result<FilteredExpression, LiquidError> {
        FilteredExpression::parse(markup, self.is_html)
    }

    pub(super) fn condition(&self, markup: TagContent<'a>) -> Result<LiquidCondition, LiquidError> {
        LiquidCondition::parse(markup, self.is_html)
    }

    /// Parses `markup` as exactly one expression.
    pub(super) fn expression(&self, markup: TagContent<'a>) -> Result<LiquidExpression, LiquidError> {
        let mut tokens = self.tokens(markup)?;
        let value = LiquidExpression::parse(&mut tokens)?;
        tokens.finish()?;
        Ok(value)
    }

    fn assign(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let mut tokens = self.tokens(tag.rest)?;
        let at = tokens.at();
        let name: Arc<str> = tokens.name()?.into();
        if name.ends_with('?') {
            return Err(LiquidError::new(at, format!("invalid variable name `{name}`: remove the `?`")));
        }
        tokens.expect("=")?;
        Ok(LiquidNode::Assign(name, FilteredExpression::parse_rest(&mut tokens, self.is_html)?))
    }
}

pub(super) fn not_closed(tag: &LiquidTag<'_>) -> LiquidError {
    LiquidError::new(tag.at, format!("`{name}` is not closed: `{{% end{name} %}}` is missing", name = tag.name))
}

fn unknown(name: &str) -> String {
    match name {
        "" => "expected a tag name after `{%`".to_owned(),
        "include" => "the `include` tag is not supported: use `render` instead".to_owned(),
        "else" | "elsif" | "when" => format!("unexpected `{name}`: it is not inside a block that supports it"),
        _ if name.starts_with("end") => format!("unexpected `{name}`: there is no matching block to close here"),
        _ => match closest_name(name, &TAGS) {
            Some(meant) => format!("unknown tag `{name}`: did you mean `{meant}`?"),
            None => format!("unknown tag `{name}`"),
        },
    }
}
