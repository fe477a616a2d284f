//! What `if` asks: comparisons joined with `and` and `or`.

use crate::fault::Fault;
use crate::syntax::expression::Expression;
use crate::syntax::pieces::Markup;
use crate::syntax::tokens::{Token, Tokens};

/// Comparisons and how each is joined to the one before it. As in Liquid they are grouped from the right: `a and b or c` is
/// `a and (b or c)`.
#[derive(Debug)]
pub(crate) struct Condition {
    pub(crate) comparisons: Vec<(Joint, Comparison)>,
}

/// How a comparison hangs on the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Joint {
    /// It is the first.
    None,
    And,
    Or,
}

#[derive(Debug)]
pub(crate) struct Comparison {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) left: Expression,
    /// Without it, the question is whether there is something on the left.
    pub(crate) right: Option<(Operator, Expression)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operator {
    Equal,
    Unequal,
    Less,
    Greater,
    AtMost,
    AtLeast,
    Contains,
}

impl Condition {
    /// All that is in the markup.
    pub(crate) fn read(markup: Markup<'_>, is_html: bool) -> Result<Self, Fault> {
        let mut tokens = Tokens::new(markup, is_html)?;
        let mut comparisons = vec![(Joint::None, Comparison::read(&mut tokens)?)];
        loop {
            let joint = match tokens.peek() {
                Token::End => return Ok(Self { comparisons }),
                Token::Name("and") => Joint::And,
                Token::Name("or") => Joint::Or,
                Token::Sign("=") => return Err(tokens.unexpected("`==`")),
                _ => return Err(tokens.unexpected("`and`, `or` or a comparison such as `==`")),
            };
            tokens.take();
            comparisons.push((joint, Comparison::read(&mut tokens)?));
        }
    }
}

impl Comparison {
    fn read(tokens: &mut Tokens<'_>) -> Result<Self, Fault> {
        let at = tokens.at();
        let left = Expression::read(tokens)?;
        let operator = match tokens.peek() {
            Token::Sign("==") => Operator::Equal,
            Token::Sign("!=" | "<>") => Operator::Unequal,
            Token::Sign("<") => Operator::Less,
            Token::Sign(">") => Operator::Greater,
            Token::Sign("<=") => Operator::AtMost,
            Token::Sign(">=") => Operator::AtLeast,
            Token::Name("contains") => Operator::Contains,
            _ => return Ok(Self { at, left, right: None }),
        };
        tokens.take();
        Ok(Self { at, left, right: Some((operator, Expression::read(tokens)?)) })
    }
}
