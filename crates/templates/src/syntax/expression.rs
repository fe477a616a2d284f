//! Values as templates write them: `'text'`, `12.5`, `(1..3)`, `customer.items[0].name | upcase`.

use std::sync::Arc;

use crate::error::LiquidError;
use crate::filters::LiquidFilter;
use crate::html;
use crate::number::LiquidNumber;
use crate::syntax::condition::LiquidCondition;
use crate::syntax::pieces::TagContent;
use crate::syntax::tokens::{LiquidToken, TokenCursor};
use crate::value::LiquidValue;

#[derive(Debug)]
pub(crate) enum LiquidExpression {
    Literal(LiquidValue),
    Path(LiquidPath),
    Range(Box<(LiquidExpression, LiquidExpression)>),
}

/// A variable with its fields and indices, such as `customer.items[0].name`.
#[derive(Debug)]
pub(crate) struct LiquidPath {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) root: PathStep,
    pub(crate) steps: Vec<PathStep>,
}

#[derive(Debug)]
pub(crate) enum PathStep {
    Name(Arc<str>),
    /// A computed key in brackets.
    Key(Box<LiquidExpression>),
}

/// An expression with its chain of filters.
#[derive(Debug)]
pub(crate) struct FilteredExpression {
    pub(crate) value: LiquidExpression,
    pub(crate) calls: Vec<FilterCall>,
}

/// One application of a filter, such as `| truncate: 20, "…"`.
#[derive(Debug)]
pub(crate) struct FilterCall {
    pub(crate) at: usize,
    pub(crate) filter: &'static LiquidFilter,
    pub(crate) arguments: Vec<LiquidExpression>,
    /// The `allow_false` argument of the `default` filter.
    pub(crate) allow_false: Option<LiquidExpression>,
    /// The item variable and the condition of the `where_exp` filter.
    pub(crate) condition: Option<(Arc<str>, LiquidCondition)>,
}

impl LiquidExpression {
    pub(crate) fn parse(tokens: &mut TokenCursor<'_>) -> Result<Self, LiquidError> {
        let at = tokens.at();
        match tokens.peek() {
            LiquidToken::Text(text) => {
                tokens.take();
                Ok(Self::Literal(tokens.literal(text)))
            }
            LiquidToken::Number(digits) => {
                tokens.take();
                let number = LiquidNumber::parse(digits)
                    .ok_or_else(|| LiquidError::new(at, format!("the number `{digits}` is too large")))?;
                Ok(Self::Literal(LiquidValue::Number(number)))
            }
            LiquidToken::Name(name) => {
                tokens.take();
                let is_alone = !matches!(tokens.peek(), LiquidToken::Symbol("." | "["));
                match constant(name).filter(|_| is_alone) {
                    Some(value) => Ok(Self::Literal(value)),
                    None => LiquidPath::parse(at, PathStep::Name(name.into()), tokens).map(Self::Path),
                }
            }
            LiquidToken::Symbol("[") => {
                let root = PathStep::parse(tokens)?;
                LiquidPath::parse(at, root, tokens).map(Self::Path)
            }
            LiquidToken::Symbol("(") => tokens.inside(|tokens| {
                tokens.expect("(")?;
                let first = Self::parse(tokens)?;
                tokens.expect("..")?;
                let last = Self::parse(tokens)?;
                tokens.expect(")")?;
                Ok(Self::Range(Box::new((first, last))))
            }),
            _ => Err(tokens.unexpected("a value")),
        }
    }

    pub(crate) fn literal(&self) -> Option<&LiquidValue> {
        if let Self::Literal(value) = self { Some(value) } else { None }
    }
}

fn constant(name: &str) -> Option<LiquidValue> {
    Some(match name {
        "true" => LiquidValue::Bool(true),
        "false" => LiquidValue::Bool(false),
        "nil" | "null" => LiquidValue::Nil,
        "empty" => LiquidValue::Empty,
        "blank" => LiquidValue::Blank,
        _ => return None,
    })
}

impl LiquidPath {
    /// Returns the variable and its fields, up to the first computed key.
    pub(crate) fn names(&self) -> Vec<&str> {
        let steps = std::iter::once(&self.root).chain(&self.steps);
        steps.map_while(|step| if let PathStep::Name(name) = step { Some(&**name) } else { None }).collect()
    }

    fn parse(at: usize, root: PathStep, tokens: &mut TokenCursor<'_>) -> Result<Self, LiquidError> {
        let mut steps = Vec::new();
        loop {
            if tokens.eat_symbol(".") {
                let LiquidToken::Name(name) = tokens.peek() else { return Err(tokens.unexpected("a name")) };
                tokens.take();
                steps.push(PathStep::Name(name.into()));
            } else if tokens.peek() == LiquidToken::Symbol("[") {
                steps.push(PathStep::parse(tokens)?);
            } else {
                return Ok(Self { at, root, steps });
            }
        }
    }
}

impl PathStep {
    /// Parses `[…]`. A string literal in it becomes a field name.
    fn parse(tokens: &mut TokenCursor<'_>) -> Result<Self, LiquidError> {
        tokens.inside(|tokens| {
            tokens.expect("[")?;
            let key = LiquidExpression::parse(tokens)?;
            tokens.expect("]")?;
            Ok(match key {
                LiquidExpression::Literal(LiquidValue::Text(name)) => Self::Name(html::plain(&name).into()),
                key => Self::Key(Box::new(key)),
            })
        })
    }
}

impl FilteredExpression {
    /// Parses all of `markup`.
    pub(crate) fn parse(markup: TagContent<'_>, is_html: bool) -> Result<Self, LiquidError> {
        let mut tokens = TokenCursor::new(markup, is_html)?;
        Self::parse_rest(&mut tokens, is_html)
    }

    /// Parses all remaining tokens.
    pub(crate) fn parse_rest(tokens: &mut TokenCursor<'_>, is_html: bool) -> Result<Self, LiquidError> {
        let value = LiquidExpression::parse(tokens)?;
        let mut calls = Vec::new();
        while tokens.eat_symbol("|") {
            calls.push(FilterCall::parse(tokens, is_html)?);
        }
        tokens.finish()?;
        Ok(Self { value, calls })
    }
}

impl FilterCall {
    fn parse(tokens: &mut TokenCursor<'_>, is_html: bool) -> Result<Self, LiquidError> {
        let at = tokens.at();
        let LiquidToken::Name(name) = tokens.peek() else { return Err(tokens.unexpected("the name of a filter")) };
        tokens.take();
        let filter = LiquidFilter::from_name(name).map_err(|reason| LiquidError::new(at, reason))?;
        let mut call = Self { at, filter, arguments: Vec::new(), allow_false: None, condition: None };
        if tokens.eat_symbol(":") {
            if filter.name == "where_exp" {
                call.condition = Some(condition(tokens, is_html)?);
                return Ok(call);
            }
            call.parse_arguments(tokens)?;
        }
        filter.check_count(call.arguments.len()).map_err(|reason| LiquidError::new(at, reason))?;
        Ok(call)
    }

    fn parse_arguments(&mut self, tokens: &mut TokenCursor<'_>) -> Result<(), LiquidError> {
        loop {
            let at = tokens.at();
            match tokens.key() {
                Some("allow_false") if self.filter.name == "default" => {
                    self.allow_false = Some(LiquidExpression::parse(tokens)?);
                }
                Some(key) => {
                    return Err(LiquidError::new(at, format!("`{}` has no argument `{key}`", self.filter.name)));
                }
                None => self.arguments.push(LiquidExpression::parse(tokens)?),
            }
            if !tokens.eat_symbol(",") {
                return Ok(());
            }
        }
    }
}

/// Parses the arguments of `where_exp`, such as `"item", "item.price > 3"`.
fn condition(tokens: &mut TokenCursor<'_>, is_html: bool) -> Result<(Arc<str>, LiquidCondition), LiquidError> {
    let wanted = "an item name and a condition, such as `\"item\", \"item.price > 3\"`";
    let LiquidToken::Text(item) = tokens.peek() else { return Err(tokens.unexpected(wanted)) };
    tokens.take();
    tokens.expect(",")?;
    let LiquidToken::Text(text) = tokens.peek() else { return Err(tokens.unexpected("a condition in quotes")) };
    let inside = TagContent { at: tokens.at() + 1, text };
    tokens.take();
    Ok((item.into(), LiquidCondition::parse(inside, is_html)?))
}
