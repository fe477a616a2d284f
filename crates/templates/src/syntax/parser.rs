//! Pieces to a tree. Each block calls the parser for what is inside it, to a bounded depth.

use std::sync::Arc;

use baton_journey::nearest::nearest;

use crate::fault::Fault;
use crate::html;
use crate::syntax::condition::Condition;
use crate::syntax::expression::{Expression, Filtered};
use crate::syntax::node::{Body, Node};
use crate::syntax::pieces::{Markup, Piece, Pieces, Tag};
use crate::syntax::tokens::Tokens;

/// The most blocks inside one another.
const DEPTH_MAX: usize = 64;

/// The tags that stand by themselves or open a block.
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
pub(crate) struct Parser<'a> {
    source: &'a str,
    pub(super) pieces: Pieces<'a>,
    is_html: bool,
    depth: usize,
    /// The first fault that keeps a template from being published, and not from being rendered.
    tolerated: Option<Fault>,
}

impl<'a> Parser<'a> {
    /// The tree of a part, and a fault that it renders with. In an HTML part, texts are marked as their author's.
    pub(crate) fn read(source: &'a str, is_html: bool) -> Result<(Body, Option<Fault>), Fault> {
        let mut parser = Self { source, pieces: Pieces::new(source), is_html, depth: 0, tolerated: None };
        Ok((Body::new(parser.all()?), parser.tolerated))
    }

    /// What is inside a block, and the tag that ends it: one of `ends`.
    pub(super) fn body(&mut self, block: &Tag<'a>, ends: &[&str]) -> Result<(Body, Tag<'a>), Fault> {
        if self.depth == DEPTH_MAX {
            return Err(Fault::new(block.at, format!("blocks are nested more than {DEPTH_MAX} levels deep")));
        }
        self.depth += 1;
        let mut nodes = Vec::new();
        while let Some(piece) = self.pieces.next()? {
            match piece {
                Piece::Tag(tag) if ends.contains(&tag.name) => {
                    self.depth -= 1;
                    return Ok((Body::new(nodes), tag));
                }
                piece => self.piece(piece, &mut nodes)?,
            }
        }
        Err(not_closed(block))
    }

    fn all(&mut self) -> Result<Vec<Node>, Fault> {
        let mut nodes = Vec::new();
        while let Some(piece) = self.pieces.next()? {
            self.piece(piece, &mut nodes)?;
        }
        Ok(nodes)
    }

    fn piece(&mut self, piece: Piece<'a>, nodes: &mut Vec<Node>) -> Result<(), Fault> {
        match piece {
            Piece::Text(text) => nodes.push(self.text(text)),
            Piece::Output(inside) => nodes.push(Node::Output(self.filtered(inside)?)),
            Piece::Tag(tag) => return self.tag(&tag, nodes),
        }
        Ok(())
    }

    /// A slice of the source as a node.
    fn text(&self, text: &'a str) -> Node {
        let at = text.as_ptr().addr() - self.source.as_ptr().addr();
        Node::Text { at, text: if self.is_html { html::markup(text) } else { text.to_owned() } }
    }

    /// A tag that is left open in a comment swallows its end. Published templates may have one: there the first `endcomment` counts.
    fn comment(&mut self, tag: &Tag<'a>) -> Result<(), Fault> {
        let inside = self.pieces.clone();
        if self.tolerated.is_none() && self.pieces.pass_comment().is_some() {
            return Ok(());
        }
        self.pieces = inside;
        self.tolerated.get_or_insert_with(|| not_closed(tag));
        self.pieces.until("endcomment").map(drop).ok_or_else(|| not_closed(tag))
    }

    fn tag(&mut self, tag: &Tag<'a>, nodes: &mut Vec<Node>) -> Result<(), Fault> {
        let node = match tag.name {
            "#" => return Ok(()),
            "comment" => return self.comment(tag),
            "doc" => return self.doc(tag),
            "liquid" => return self.liquid(tag, nodes),
            "raw" => self.pieces.until("endraw").map(|text| self.text(text)).ok_or_else(|| not_closed(tag))?,
            "echo" if tag.rest.text.is_empty() => return Ok(()),
            "echo" => Node::Output(self.filtered(tag.rest)?),
            "assign" => self.assign(tag)?,
            "break" | "continue" => self.jump(tag)?,
            "capture" => self.capture(tag)?,
            "case" => self.case(tag)?,
            "cycle" => self.cycle(tag)?,
            "for" | "tablerow" => self.looping(tag)?,
            "if" | "unless" => self.conditional(tag)?,
            "ifchanged" => self.changed(tag)?,
            "increment" | "decrement" => self.count(tag)?,
            "render" => self.render(tag)?,
            name => return Err(Fault::new(tag.at, unknown(name))),
        };
        nodes.push(node);
        Ok(())
    }

    /// Each line is a tag. They stand where the `liquid` stands, so that `break` in them leaves the loop around it.
    fn liquid(&mut self, tag: &Tag<'a>, nodes: &mut Vec<Node>) -> Result<(), Fault> {
        if self.depth == DEPTH_MAX {
            return Err(Fault::new(tag.at, format!("blocks are nested more than {DEPTH_MAX} levels deep")));
        }
        let pieces = Pieces::lines(self.source, tag.rest);
        let mut lines =
            Self { source: self.source, pieces, is_html: self.is_html, depth: self.depth + 1, tolerated: None };
        nodes.extend(lines.all()?);
        Ok(())
    }

    fn doc(&mut self, tag: &Tag<'a>) -> Result<(), Fault> {
        self.tokens(tag.rest)?.finish()?;
        let text = self.pieces.until("enddoc").ok_or_else(|| not_closed(tag))?;
        if text.contains("{% doc") { Err(Fault::new(tag.at, "`doc` blocks cannot be nested")) } else { Ok(()) }
    }

    pub(super) fn tokens(&self, markup: Markup<'a>) -> Result<Tokens<'a>, Fault> {
        Tokens::new(markup, self.is_html)
    }

    pub(super) fn filtered(&self, markup: Markup<'a>) -> Result<Filtered, Fault> {
        Filtered::read(markup, self.is_html)
    }

    pub(super) fn condition(&self, markup: Markup<'a>) -> Result<Condition, Fault> {
        Condition::read(markup, self.is_html)
    }

    /// The only value in a markup.
    pub(super) fn expression(&self, markup: Markup<'a>) -> Result<Expression, Fault> {
        let mut tokens = self.tokens(markup)?;
        let value = Expression::read(&mut tokens)?;
        tokens.finish()?;
        Ok(value)
    }

    fn assign(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let mut tokens = self.tokens(tag.rest)?;
        let at = tokens.at();
        let name: Arc<str> = tokens.name()?.into();
        if name.ends_with('?') {
            return Err(Fault::new(at, format!("invalid variable name `{name}`: remove the `?`")));
        }
        tokens.expect("=")?;
        Ok(Node::Assign(name, Filtered::read_rest(&mut tokens, self.is_html)?))
    }
}

pub(super) fn not_closed(tag: &Tag<'_>) -> Fault {
    Fault::new(tag.at, format!("`{name}` is not closed: `{{% end{name} %}}` is missing", name = tag.name))
}

fn unknown(name: &str) -> String {
    match name {
        "" => "expected a tag name after `{%`".to_owned(),
        "include" => "the `include` tag is not supported: use `render` instead".to_owned(),
        "else" | "elsif" | "when" => format!("unexpected `{name}`: it is not inside a block that supports it"),
        _ if name.starts_with("end") => format!("unexpected `{name}`: there is no matching block to close here"),
        _ => match nearest(name, &TAGS) {
            Some(meant) => format!("unknown tag `{name}`: did you mean `{meant}`?"),
            None => format!("unknown tag `{name}`"),
        },
    }
}
