//! `for` and `tablerow`: `{% for item in list limit: 2 offset: 1 reversed %}…{% else %}…{% endfor %}`.

use crate::fault::Fault;
use crate::syntax::expression::Expression;
use crate::syntax::node::{Body, Loop, Node, Offset, without_blanks};
use crate::syntax::parser::Parser;
use crate::syntax::pieces::Tag;
use crate::syntax::tokens::{Token, Tokens};

impl<'a> Parser<'a> {
    pub(super) fn looping(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let is_table = tag.name == "tablerow";
        let mut tokens = self.tokens(tag.rest)?;
        let name = tokens.name()?;
        if !tokens.takes(Token::Name("in")) {
            return Err(tokens.unexpected("`in`"));
        }
        let start = tokens.at();
        let list = Expression::read(&mut tokens)?;
        let mut each = Loop {
            name: name.into(),
            list,
            label: format!("{name}-{}", tokens.since(start)).into(),
            limit: None,
            offset: Offset::None,
            is_reversed: false,
            columns: None,
            body: Body::default(),
            otherwise: None,
        };
        while tokens.peek() != Token::End {
            window(&mut tokens, &mut each, is_table)?;
        }
        if is_table {
            each.body = self.body(tag, &["endtablerow"])?.0;
            return Ok(Node::Table(Box::new(each)));
        }
        let (body, next) = self.body(tag, &["else", "endfor"])?;
        each.body = body;
        if next.name == "else" {
            each.otherwise = Some(self.body(tag, &["endfor"])?.0);
        }
        without_blanks([Some(&mut each.body), each.otherwise.as_mut()].into_iter().flatten());
        Ok(Node::For(Box::new(each)))
    }
}

/// One word about which items come, and in which order.
fn window(tokens: &mut Tokens<'_>, each: &mut Loop, is_table: bool) -> Result<(), Fault> {
    tokens.takes_sign(",");
    if tokens.takes(Token::Name("reversed")) {
        each.is_reversed = true;
        return Ok(());
    }
    let unexpected = tokens.unexpected("`limit: n`, `offset: n` or `reversed`");
    match tokens.key() {
        Some("limit") => each.limit = Some(Expression::read(tokens)?),
        Some("offset") if tokens.takes(Token::Name("continue")) => each.offset = Offset::Continue,
        Some("offset") => each.offset = Offset::At(Expression::read(tokens)?),
        Some("cols") if is_table => each.columns = Some(Expression::read(tokens)?),
        _ => return Err(unexpected),
    }
    Ok(())
}
