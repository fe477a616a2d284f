//! Values as templates write them: `'text'`, `12.5`, `(1..3)`, `customer.items[0].name | upcase`.

use std::sync::Arc;

use crate::fault::Fault;
use crate::filters::Filter;
use crate::html;
use crate::number::Number;
use crate::syntax::condition::Condition;
use crate::syntax::pieces::Markup;
use crate::syntax::tokens::{Token, Tokens};
use crate::value::Value;

#[derive(Debug)]
pub(crate) enum Expression {
    Literal(Value),
    Path(Path),
    Range(Box<(Expression, Expression)>),
}

/// `customer.items[0].name`.
#[derive(Debug)]
pub(crate) struct Path {
    /// The byte of the source at which it starts.
    pub(crate) at: usize,
    pub(crate) root: Step,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug)]
pub(crate) enum Step {
    Name(Arc<str>),
    /// What is computed in brackets.
    Key(Box<Expression>),
}

/// A value and what becomes of it.
#[derive(Debug)]
pub(crate) struct Filtered {
    pub(crate) value: Expression,
    pub(crate) calls: Vec<Call>,
}

/// `| truncate: 20, "…"`
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) at: usize,
    pub(crate) filter: &'static Filter,
    pub(crate) arguments: Vec<Expression>,
    /// `allow_false` of `default`.
    pub(crate) allow_false: Option<Expression>,
    /// The name of an item and what must hold of it, of `where_exp`.
    pub(crate) condition: Option<(Arc<str>, Condition)>,
}

impl Expression {
    pub(crate) fn read(tokens: &mut Tokens<'_>) -> Result<Self, Fault> {
        let at = tokens.at();
        match tokens.peek() {
            Token::Text(text) => {
                tokens.take();
                Ok(Self::Literal(tokens.literal(text)))
            }
            Token::Number(digits) => {
                tokens.take();
                let number = Number::read(digits)
                    .ok_or_else(|| Fault::new(at, format!("the number `{digits}` is too large")))?;
                Ok(Self::Literal(Value::Number(number)))
            }
            Token::Name(name) => {
                tokens.take();
                let is_alone = !matches!(tokens.peek(), Token::Sign("." | "["));
                match constant(name).filter(|_| is_alone) {
                    Some(value) => Ok(Self::Literal(value)),
                    None => Path::read(at, Step::Name(name.into()), tokens).map(Self::Path),
                }
            }
            Token::Sign("[") => {
                let root = Step::read(tokens)?;
                Path::read(at, root, tokens).map(Self::Path)
            }
            Token::Sign("(") => tokens.inside(|tokens| {
                tokens.expect("(")?;
                let first = Self::read(tokens)?;
                tokens.expect("..")?;
                let last = Self::read(tokens)?;
                tokens.expect(")")?;
                Ok(Self::Range(Box::new((first, last))))
            }),
            _ => Err(tokens.unexpected("a value")),
        }
    }

    pub(crate) fn literal(&self) -> Option<&Value> {
        if let Self::Literal(value) = self { Some(value) } else { None }
    }
}

fn constant(name: &str) -> Option<Value> {
    Some(match name {
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        "nil" | "null" => Value::Nil,
        "empty" => Value::Empty,
        "blank" => Value::Blank,
        _ => return None,
    })
}

impl Path {
    fn read(at: usize, root: Step, tokens: &mut Tokens<'_>) -> Result<Self, Fault> {
        let mut steps = Vec::new();
        loop {
            if tokens.takes_sign(".") {
                let Token::Name(name) = tokens.peek() else { return Err(tokens.unexpected("a name")) };
                tokens.take();
                steps.push(Step::Name(name.into()));
            } else if tokens.peek() == Token::Sign("[") {
                steps.push(Step::read(tokens)?);
            } else {
                return Ok(Self { at, root, steps });
            }
        }
    }
}

impl Step {
    /// `[…]`. A text in it is a name.
    fn read(tokens: &mut Tokens<'_>) -> Result<Self, Fault> {
        tokens.inside(|tokens| {
            tokens.expect("[")?;
            let key = Expression::read(tokens)?;
            tokens.expect("]")?;
            Ok(match key {
                Expression::Literal(Value::Text(name)) => Self::Name(html::plain(&name).into()),
                key => Self::Key(Box::new(key)),
            })
        })
    }
}

impl Filtered {
    /// All that is in the markup.
    pub(crate) fn read(markup: Markup<'_>, is_html: bool) -> Result<Self, Fault> {
        let mut tokens = Tokens::new(markup, is_html)?;
        Self::read_rest(&mut tokens, is_html)
    }

    /// All that is left.
    pub(crate) fn read_rest(tokens: &mut Tokens<'_>, is_html: bool) -> Result<Self, Fault> {
        let value = Expression::read(tokens)?;
        let mut calls = Vec::new();
        while tokens.takes_sign("|") {
            calls.push(Call::read(tokens, is_html)?);
        }
        tokens.finish()?;
        Ok(Self { value, calls })
    }
}

impl Call {
    fn read(tokens: &mut Tokens<'_>, is_html: bool) -> Result<Self, Fault> {
        let at = tokens.at();
        let Token::Name(name) = tokens.peek() else { return Err(tokens.unexpected("the name of a filter")) };
        tokens.take();
        let filter = Filter::named(name).map_err(|reason| Fault::new(at, reason))?;
        let mut call = Self { at, filter, arguments: Vec::new(), allow_false: None, condition: None };
        if tokens.takes_sign(":") {
            if filter.name == "where_exp" {
                call.condition = Some(condition(tokens, is_html)?);
                return Ok(call);
            }
            call.read_arguments(tokens)?;
        }
        filter.check_count(call.arguments.len()).map_err(|reason| Fault::new(at, reason))?;
        Ok(call)
    }

    fn read_arguments(&mut self, tokens: &mut Tokens<'_>) -> Result<(), Fault> {
        loop {
            let at = tokens.at();
            match tokens.key() {
                Some("allow_false") if self.filter.name == "default" => {
                    self.allow_false = Some(Expression::read(tokens)?);
                }
                Some(key) => {
                    return Err(Fault::new(at, format!("`{}` has no argument `{key}`", self.filter.name)));
                }
                None => self.arguments.push(Expression::read(tokens)?),
            }
            if !tokens.takes_sign(",") {
                return Ok(());
            }
        }
    }
}

/// `"item", "item.price > 3"`
fn condition(tokens: &mut Tokens<'_>, is_html: bool) -> Result<(Arc<str>, Condition), Fault> {
    let wanted = "an item name and a condition, such as `\"item\", \"item.price > 3\"`";
    let Token::Text(item) = tokens.peek() else { return Err(tokens.unexpected(wanted)) };
    tokens.take();
    tokens.expect(",")?;
    let Token::Text(text) = tokens.peek() else { return Err(tokens.unexpected("a condition in quotes")) };
    let inside = Markup { at: tokens.at() + 1, text };
    tokens.take();
    Ok((item.into(), Condition::read(inside, is_html)?))
}
