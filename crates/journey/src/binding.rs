//! A value in a document that is either a literal or an expression.

use baton_model::value::Value;
use baton_rules::{Expression, RuleReads};

/// Where a value comes from.
#[derive(Debug, Clone)]
pub enum ValueBinding {
    /// Written out in the document.
    Literal(Value),
    /// Computed when it is needed.
    Expression(Expression),
}

impl ValueBinding {
    /// Returns the facts that the expression reads, or `None` for a literal.
    pub fn reads(&self) -> Option<&RuleReads> {
        match self {
            Self::Literal(_) => None,
            Self::Expression(expression) => Some(expression.reads()),
        }
    }
}
