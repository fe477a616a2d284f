//! Parses the blocks `if`, `unless`, `case`, `capture` and `ifchanged`.

use crate::error::LiquidError;
use crate::syntax::expression::LiquidExpression;
use crate::syntax::node::{CaseArm, IfBranch, LiquidNode, strip_blank_bodies};
use crate::syntax::parser::LiquidParser;
use crate::syntax::pieces::{LiquidTag, TagContent};
use crate::syntax::tokens::LiquidToken;

impl<'a> LiquidParser<'a> {
    /// Parses `if` or `unless`. As in Liquid, branches after the first `else` are never taken.
    pub(super) fn conditional(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let end = if tag.name == "if" { "endif" } else { "endunless" };
        let mut branches = Vec::new();
        let mut condition = Some(self.condition(tag.rest)?);
        let mut is_met_by = tag.name == "if";
        loop {
            let (body, next) = self.body(tag, &["elsif", "else", end])?;
            branches.push(IfBranch { condition, expected: is_met_by, body });
            condition = match next.name {
                "elsif" => Some(self.condition(next.rest)?),
                "else" => None,
                _ => break,
            };
            is_met_by = true;
        }
        strip_blank_bodies(branches.iter_mut().map(|branch| &mut branch.body));
        Ok(LiquidNode::If(branches))
    }

    /// Parses `case`. Content before the first `when` is dropped.
    pub(super) fn case(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        const ENDS: [&str; 3] = ["when", "else", "endcase"];
        let subject = self.expression(tag.rest)?;
        let (_, mut next) = self.body(tag, &ENDS)?;
        let mut arms = Vec::new();
        while next.name != "endcase" {
            let values = if next.name == "when" { Some(self.values(next.rest)?) } else { None };
            let (body, after) = self.body(tag, &ENDS)?;
            arms.push(CaseArm { values, body });
            next = after;
        }
        strip_blank_bodies(arms.iter_mut().map(|arm| &mut arm.body));
        Ok(LiquidNode::Case(subject, arms))
    }

    /// Parses the values of a `when`, such as `'a', 'b' or 'c'`.
    fn values(&self, markup: TagContent<'a>) -> Result<Vec<LiquidExpression>, LiquidError> {
        let mut tokens = self.tokens(markup)?;
        let mut values = vec![LiquidExpression::parse(&mut tokens)?];
        while tokens.eat_symbol(",") || tokens.eat(LiquidToken::Name("or")) {
            values.push(LiquidExpression::parse(&mut tokens)?);
        }
        tokens.finish()?;
        Ok(values)
    }

    pub(super) fn capture(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        let mut tokens = self.tokens(tag.rest)?;
        let name = match tokens.peek() {
            LiquidToken::Text(name) => {
                tokens.take();
                name
            }
            _ => tokens.name()?,
        };
        tokens.finish()?;
        let (body, _) = self.body(tag, &["endcapture"])?;
        Ok(LiquidNode::Capture(name.into(), body))
    }

    pub(super) fn if_changed(&mut self, tag: &LiquidTag<'a>) -> Result<LiquidNode, LiquidError> {
        self.tokens(tag.rest)?.finish()?;
        let (body, _) = self.body(tag, &["endifchanged"])?;
        Ok(LiquidNode::IfChanged(body))
    }
}
