//! A value that a document gives by an expression or as it is.

use baton_model::value::Value;
use baton_rules::{Expression, Reads};

/// Where a value comes from.
#[derive(Debug, Clone)]
pub enum Binding {
    /// Written out in the document.
    Literal(Value),
    /// Computed when it is needed.
    Expression(Expression),
}

impl Binding {
    /// What the value is computed from; `None` if the document states it.
    pub fn reads(&self) -> Option<&Reads> {
        match self {
            Self::Literal(_) => None,
            Self::Expression(expression) => Some(expression.reads()),
        }
    }
}
