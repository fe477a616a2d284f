//! Tags that stand by themselves: `cycle`, `increment`, `decrement`, `break`, `continue` and `render`.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::fault::Fault;
use crate::syntax::expression::Expression;
use crate::syntax::node::{Cycle, IsEach, Node, Render};
use crate::syntax::parser::Parser;
use crate::syntax::pieces::Tag;
use crate::syntax::tokens::{Token, Tokens};

impl<'a> Parser<'a> {
    /// `'odd', 'even'`, or `group: 'odd', 'even'`
    pub(super) fn cycle(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let mut tokens = self.tokens(tag.rest)?;
        let first = Expression::read(&mut tokens)?;
        let (group, mut values) = if tokens.takes_sign(":") {
            (Some(first), vec![Expression::read(&mut tokens)?])
        } else {
            (None, vec![first])
        };
        while tokens.takes_sign(",") {
            values.push(Expression::read(&mut tokens)?);
        }
        tokens.finish()?;
        Ok(Node::Cycle(Cycle { group, label: tag.rest.text.into(), values }))
    }

    pub(super) fn count(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let mut tokens = self.tokens(tag.rest)?;
        let name = tokens.name()?.into();
        tokens.finish()?;
        Ok(Node::Count { name, is_up: tag.name == "increment" })
    }

    pub(super) fn jump(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        self.tokens(tag.rest)?.finish()?;
        Ok(if tag.name == "break" { Node::Break } else { Node::Continue })
    }

    /// `'footer' with customer as reader, link: vars.link`
    pub(super) fn render(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let mut tokens = self.tokens(tag.rest)?;
        let at = tokens.at();
        let Token::Text(name) = tokens.take() else {
            return Err(Fault::new(at, "expected the id of a template, in quotes"));
        };
        let template = TemplateId::new(name).map_err(|error| Fault::new(at, error.to_string()))?;
        let item = item(&mut tokens, name)?;
        let mut arguments = Vec::new();
        while tokens.peek() != Token::End {
            tokens.takes_sign(",");
            let unexpected = tokens.unexpected("a name and a value, such as `link: vars.link`");
            let name: Arc<str> = tokens.key().ok_or(unexpected)?.into();
            arguments.push((name, Expression::read(&mut tokens)?));
        }
        Ok(Node::Render(Box::new(Render { at, template, item, arguments })))
    }
}

/// `with value`, or `for list`, and the name under which the other template has it: its own, unless there is an `as`.
fn item(tokens: &mut Tokens<'_>, template: &str) -> Result<Option<(Arc<str>, Expression, IsEach)>, Fault> {
    let is_each = match tokens.peek() {
        Token::Name("with") => IsEach(false),
        Token::Name("for") => IsEach(true),
        _ => return Ok(None),
    };
    if tokens.key().is_some() {
        return Err(tokens.unexpected("a value"));
    }
    tokens.take();
    let value = Expression::read(tokens)?;
    let name = if tokens.takes(Token::Name("as")) { tokens.name()? } else { template };
    Ok(Some((name.into(), value, is_each)))
}
