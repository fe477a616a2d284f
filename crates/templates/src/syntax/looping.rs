//! `for` and `tablerow`: `{% for item in list limit: 2 offset: 1 reversed %}…{% else %}…{% endfor %}`.

use crate::error::LiquidError;
use crate::syntax::expression::LiquidExpression;
use crate::syntax::node::{LiquidBody, LiquidNode, LoopOffset, LoopTag, strip_blank_bodies};
use crate::syntax::parser::LiquidParser;
use crate::syntax::pieces::LiquidTag;
use crate::syntax::tokens::{LiquidToken, TokenCursor};

impl<'a> LiquidParser<'a> {
    pub(super) fn looping(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let is_table = tag.name == "tablerow";
        let mut tokens = self.tokens(tag.rest)?;
        let name = tokens.name()?;
        if !tokens.eat(LiquidToken::Name("in")) {
            return Err(tokens.unexpected("`in`"));
        }
        let start = tokens.at();
        let list = LiquidExpression::parse(&mut tokens)?;
        let mut each = LoopTag {
            name: name.into(),
            list,
            label: format!("{name}-{}", tokens.since(start)).into(),
            limit: None,
            offset: LoopOffset::None,
            is_reversed: false,
            columns: None,
            body: LiquidBody::default(),
            otherwise: None,
        };
        while tokens.peek() != LiquidToken::End {
            parse_loop_option(&mut tokens, &mut each, is_table)?;
        }
        if is_table {
            each.body = self.body(tag, &["endtablerow"])?.0;
            return Ok(LiquidNode::Table(Box::new(each)));
        }
        let (body, next) = self.body(tag, &["else", "endfor"])?;
        each.body = body;
        if next.name == "else" {
            each.otherwise = Some(self.body(tag, &["endfor"])?.0);
        }
        strip_blank_bodies([Some(&mut each.body), each.otherwise.as_mut()].into_iter().flatten());
        Ok(LiquidNode::For(Box::new(each)))
    }
}

/// Parses one option of a loop, such as `limit`, `offset` or `reversed`.
fn parse_loop_option(tokens: &mut TokenCursor<'_>, each: &mut LoopTag, is_table: bool) -> Result<(), LiquidError> {
    tokens.eat_symbol(",");
    if tokens.eat(LiquidToken::Name("reversed")) {
        each.is_reversed = true;
        return Ok(());
    }
    let unexpected = tokens.unexpected("`limit: n`, `offset: n` or `reversed`");
    match tokens.key() {
        Some("limit") => each.limit = Some(LiquidExpression::parse(tokens)?),
        Some("offset") if tokens.eat(LiquidToken::Name("continue")) => each.offset = LoopOffset::Continue,
        Some("offset") => each.offset = LoopOffset::At(LiquidExpression::parse(tokens)?),
        Some("cols") if is_table => each.columns = Some(LiquidExpression::parse(tokens)?),
        _ => return Err(unexpected),
    }
    Ok(())
}
