//! Expressions in recipes. One that cannot be evaluated, for example because a field is missing, has no value.

use std::borrow::Cow;

use baton_model::value::Value;
use baton_rules::{EvaluationBudget, Formula};

/// The step budget of one evaluation. Responses and webhook items are small.
const STEPS_MAX: u64 = 100_000;

#[derive(Debug, Clone)]
pub(crate) struct RecipeExpression(Formula);

impl RecipeExpression {
    /// Compiles an expression. The error is a message for the recipe's author.
    pub(crate) fn compile(source: &str, variables: &[&str]) -> Result<Self, String> {
        let describe = |errors: Vec<baton_rules::RuleError>| {
            errors.into_iter().map(|error| error.message).collect::<Vec<_>>().join("; ")
        };
        Formula::compile(source.trim(), variables).map(Self).map_err(describe)
    }

    /// Evaluates the expression. Returns `None` for null or an error.
    pub(crate) fn value<'a>(&'a self, values: &[&'a Value]) -> Option<Cow<'a, Value>> {
        self.0.evaluate(values, &mut EvaluationBudget::new(STEPS_MAX)).ok().filter(|value| **value != Value::Null)
    }

    /// Evaluates the expression and formats the value as a string.
    pub(crate) fn text(&self, values: &[&Value]) -> Option<String> {
        self.value(values).map(|value| text(&value).into_owned())
    }

    pub(crate) fn is_true(&self, values: &[&Value]) -> bool {
        self.value(values).is_some_and(|value| *value == Value::Bool(true))
    }

    /// Whether it mentions that variable. A word in a string literal counts too.
    pub(crate) fn mentions(&self, variable: &str) -> bool {
        let paths = self.source().split(|letter: char| !letter.is_alphanumeric() && !"_.".contains(letter));
        paths.filter_map(|path| path.strip_prefix(variable)).any(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    pub(crate) fn source(&self) -> &str {
        self.0.source()
    }
}

/// Returns a string unchanged, and any other value as JSON.
pub(crate) fn text(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}
