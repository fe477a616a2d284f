//! `if`, `unless`, `case`, `capture` and `ifchanged`.

use crate::fault::Fault;
use crate::syntax::expression::Expression;
use crate::syntax::node::{Arm, Branch, Node, without_blanks};
use crate::syntax::parser::Parser;
use crate::syntax::pieces::{Markup, Tag};
use crate::syntax::tokens::Token;

impl<'a> Parser<'a> {
    /// After the first `else` nothing can come any more, as in Liquid.
    pub(super) fn conditional(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let end = if tag.name == "if" { "endif" } else { "endunless" };
        let mut branches = Vec::new();
        let mut condition = Some(self.condition(tag.rest)?);
        let mut is_met_by = tag.name == "if";
        loop {
            let (body, next) = self.body(tag, &["elsif", "else", end])?;
            branches.push(Branch { condition, is_met_by, body });
            condition = match next.name {
                "elsif" => Some(self.condition(next.rest)?),
                "else" => None,
                _ => break,
            };
            is_met_by = true;
        }
        without_blanks(branches.iter_mut().map(|branch| &mut branch.body));
        Ok(Node::If(branches))
    }

    /// What stands before the first `when` is dropped.
    pub(super) fn case(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        const ENDS: [&str; 3] = ["when", "else", "endcase"];
        let subject = self.expression(tag.rest)?;
        let (_, mut next) = self.body(tag, &ENDS)?;
        let mut arms = Vec::new();
        while next.name != "endcase" {
            let values = if next.name == "when" { Some(self.values(next.rest)?) } else { None };
            let (body, after) = self.body(tag, &ENDS)?;
            arms.push(Arm { values, body });
            next = after;
        }
        without_blanks(arms.iter_mut().map(|arm| &mut arm.body));
        Ok(Node::Case(subject, arms))
    }

    /// `'a', 'b' or 'c'`
    fn values(&self, markup: Markup<'a>) -> Result<Vec<Expression>, Fault> {
        let mut tokens = self.tokens(markup)?;
        let mut values = vec![Expression::read(&mut tokens)?];
        while tokens.takes_sign(",") || tokens.takes(Token::Name("or")) {
            values.push(Expression::read(&mut tokens)?);
        }
        tokens.finish()?;
        Ok(values)
    }

    pub(super) fn capture(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        let mut tokens = self.tokens(tag.rest)?;
        let name = match tokens.peek() {
            Token::Text(name) => {
                tokens.take();
                name
            }
            _ => tokens.name()?,
        };
        tokens.finish()?;
        let (body, _) = self.body(tag, &["endcapture"])?;
        Ok(Node::Capture(name.into(), body))
    }

    pub(super) fn changed(&mut self, tag: &Tag<'a>) -> Result<Node, Fault> {
        self.tokens(tag.rest)?.finish()?;
        let (body, _) = self.body(tag, &["endifchanged"])?;
        Ok(Node::Changed(body))
    }
}
