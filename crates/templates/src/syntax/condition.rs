//! Parses conditions: comparisons joined with `and` and `or`.

use crate::error::LiquidError;
use crate::syntax::expression::LiquidExpression;
use crate::syntax::pieces::TagContent;
use crate::syntax::tokens::{LiquidToken, TokenCursor};

/// Comparisons and how each is joined to the one before it. As in Liquid they are grouped from the right:
/// `a and b or c` is `a and (b or c)`.
#[derive(Debug)]
pub(crate) struct LiquidCondition {
    pub(crate) comparisons: Vec<(Connective, LiquidComparison)>,
}

/// How a comparison is joined to the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Connective {
    /// There is no previous comparison.
    None,
    And,
    Or,
}

#[derive(Debug)]
pub(crate) struct LiquidComparison {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) left: LiquidExpression,
    /// With `None`, the comparison tests whether `left` is truthy.
    pub(crate) right: Option<(ComparisonOperator, LiquidExpression)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ComparisonOperator {
    Equal,
    Unequal,
    Less,
    Greater,
    AtMost,
    AtLeast,
    Contains,
}

impl LiquidCondition {
    /// Parses all of `markup` as a condition.
    pub(crate) fn parse(markup: TagContent<'_>, is_html: bool) -> Result<Self, LiquidError> {
        let mut tokens = TokenCursor::new(markup, is_html)?;
        let mut comparisons = vec![(Connective::None, LiquidComparison::parse(&mut tokens)?)];
        loop {
            let joint = match tokens.peek() {
                LiquidToken::End => return Ok(Self { comparisons }),
                LiquidToken::Name("and") => Connective::And,
                LiquidToken::Name("or") => Connective::Or,
                LiquidToken::Symbol("=") => return Err(tokens.unexpected("`==`")),
                _ => return Err(tokens.unexpected("`and`, `or` or a comparison such as `==`")),
            };
            tokens.take();
            comparisons.push((joint, LiquidComparison::parse(&mut tokens)?));
        }
    }
}

impl LiquidComparison {
    fn parse(tokens: &mut TokenCursor<'_>) -> Result<Self, LiquidError> {
        let at = tokens.at();
        let left = LiquidExpression::parse(tokens)?;
        let operator = match tokens.peek() {
            LiquidToken::Symbol("==") => ComparisonOperator::Equal,
            LiquidToken::Symbol("!=" | "<>") => ComparisonOperator::Unequal,
            LiquidToken::Symbol("<") => ComparisonOperator::Less,
            LiquidToken::Symbol(">") => ComparisonOperator::Greater,
            LiquidToken::Symbol("<=") => ComparisonOperator::AtMost,
            LiquidToken::Symbol(">=") => ComparisonOperator::AtLeast,
            LiquidToken::Name("contains") => ComparisonOperator::Contains,
            _ => return Ok(Self { at, left, right: None }),
        };
        tokens.take();
        Ok(Self { at, left, right: Some((operator, LiquidExpression::parse(tokens)?)) })
    }
}
