//! Parses the tags without a body: `cycle`, `increment`, `decrement`, `break`, `continue` and `render`.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::error::LiquidError;
use crate::syntax::expression::LiquidExpression;
use crate::syntax::node::{CycleTag, IsEach, LiquidNode, RenderTag};
use crate::syntax::parser::LiquidParser;
use crate::syntax::pieces::LiquidTag;
use crate::syntax::tokens::{LiquidToken, TokenCursor};

impl<'a> LiquidParser<'a> {
    /// Parses `cycle 'odd', 'even'` or `cycle group: 'odd', 'even'`.
    pub(super) fn cycle(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let mut tokens = self.tokens(tag.rest)?;
        let first = LiquidExpression::parse(&mut tokens)?;
        let (group, mut values) = if tokens.eat_symbol(":") {
            (Some(first), vec![LiquidExpression::parse(&mut tokens)?])
        } else {
            (None, vec![first])
        };
        while tokens.eat_symbol(",") {
            values.push(LiquidExpression::parse(&mut tokens)?);
        }
        tokens.finish()?;
        Ok(LiquidNode::Cycle(CycleTag { group, label: tag.rest.text.into(), values }))
    }

    pub(super) fn count(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let mut tokens = self.tokens(tag.rest)?;
        let name = tokens.name()?.into();
        tokens.finish()?;
        Ok(LiquidNode::Count { name, is_up: tag.name == "increment" })
    }

    pub(super) fn jump(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        self.tokens(tag.rest)?.finish()?;
        Ok(if tag.name == "break" { LiquidNode::Break } else { LiquidNode::Continue })
    }

    /// Parses a tag such as `render 'footer' with customer as reader, link: vars.link`.
    pub(super) fn render(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let mut tokens = self.tokens(tag.rest)?;
        let at = tokens.at();
        let LiquidToken::Text(name) = tokens.take() else {
            return Err(LiquidError::new(at, "expected the id of a template, in quotes"));
        };
        let template = TemplateId::new(name).map_err(|error| LiquidError::new(at, error.to_string()))?;
        let item = item(&mut tokens, name)?;
        let mut arguments = Vec::new();
        while tokens.peek() != LiquidToken::End {
            tokens.eat_symbol(",");
            let unexpected = tokens.unexpected("a name and a value, such as `link: vars.link`");
            let name: Arc<str> = tokens.key().ok_or(unexpected)?.into();
            arguments.push((name, LiquidExpression::parse(&mut tokens)?));
        }
        Ok(LiquidNode::Render(Box::new(RenderTag { at, template, item, arguments })))
    }
}

/// Parses `with value` or `for list`. The variable is named after the rendered template, unless `as` gives another
/// name.
fn item(
    tokens: &mut TokenCursor<'_>,
    template: &str,
) -> Result<Option<(Arc<str>, LiquidExpression, IsEach)>, LiquidError> {
    let is_each = match tokens.peek() {
        LiquidToken::Name("with") => IsEach(false),
        LiquidToken::Name("for") => IsEach(true),
        _ => return Ok(None),
    };
    if tokens.key().is_some() {
        return Err(tokens.unexpected("a value"));
    }
    tokens.take();
    let value = LiquidExpression::parse(tokens)?;
    let name = if tokens.eat(LiquidToken::Name("as")) { tokens.name()? } else { template };
    Ok(Some((name.into(), value, is_each)))
}
