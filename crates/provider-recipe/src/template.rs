//! Templates of values that contain `{{ expression }}`. A string that consists of one expression keeps that
//! expression's type. If an expression has no value, neither has the string.

use std::borrow::Cow;

use baton_model::value::{Fields, Value};

use crate::expression::{RecipeExpression, text};

/// The field with the condition under which its object is included.
pub(crate) const WHEN: &str = "$when";

/// The field of an object in a list that repeats it for each entry of a list or map.
pub(crate) const EACH: &str = "$each";

/// The variable that has that entry.
pub(crate) const ENTRY: &str = "entry";

/// A field whose name ends with this becomes one field for each entry of its map.
const NAME: &str = "$name";

/// A string with embedded expressions.
#[derive(Debug, Clone)]
pub(crate) struct StringTemplate(Vec<Piece>);

#[derive(Debug, Clone)]
enum Piece {
    Literal(String),
    Computed(RecipeExpression),
}

impl StringTemplate {
    /// Compiles a template. The error is a message for the recipe's author.
    pub(crate) fn compile(source: &str, variables: &[&str]) -> Result<Self, String> {
        let mut pieces = Vec::new();
        let mut rest = source;
        while let Some((before, opened)) = rest.split_once("{{") {
            let end = find_closing_braces(opened)
                .ok_or("has a `{{` without a closing `}}`: expected a placeholder such as `{{ to }}`")?;
            pieces.extend((!before.is_empty()).then(|| Piece::Literal(before.to_owned())));
            pieces.push(Piece::Computed(RecipeExpression::compile(&opened[..end], variables)?));
            rest = &opened[end + 2..];
        }
        pieces.extend((!rest.is_empty()).then(|| Piece::Literal(rest.to_owned())));
        Ok(Self(pieces))
    }

    /// Renders the string, applying `escape` to each value. A template that consists of one expression is not escaped.
    pub(crate) fn render(&self, values: &[&Value], escape: impl Fn(&str) -> Option<Cow<'_, str>>) -> Option<String> {
        if let [Piece::Computed(only)] = self.0.as_slice() {
            return only.text(values);
        }
        self.0.iter().try_fold(String::new(), |all, piece| match piece {
            Piece::Literal(written) => Some(all + written),
            Piece::Computed(expression) => Some(all + &escape(&text(&*expression.value(values)?))?),
        })
    }

    fn value(&self, values: &[&Value]) -> Option<Value> {
        match self.0.as_slice() {
            [Piece::Computed(only)] => only.value(values).map(Cow::into_owned),
            _ => self.render(values, |text| Some(text.into())).map(Value::String),
        }
    }

    pub(crate) fn mentions(&self, variable: &str) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Computed(expression) if expression.mentions(variable)))
    }

    /// The expressions before the path of a URL.
    pub(crate) fn origin_expressions(&self) -> impl Iterator<Item = &RecipeExpression> {
        let before_path =
            |piece: &&Piece| !matches!(piece, Piece::Literal(text) if text.replacen("://", "", 1).contains('/'));
        self.0.iter().take_while(before_path).filter_map(|piece| match piece {
            Piece::Literal(_) => None,
            Piece::Computed(expression) => Some(expression),
        })
    }
}

/// Finds the `}}` that ends an expression, skipping the expression's own braces and string literals.
fn find_closing_braces(opened: &str) -> Option<usize> {
    let mut depth = 0_usize;
    let mut quote = None;
    let mut is_escaped = false;
    for (at, letter) in opened.char_indices() {
        match (quote, letter) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), '\\') => is_escaped = true,
            (Some(open), _) if letter == open => quote = None,
            (None, '\'' | '"') => quote = Some(letter),
            (None, '{') => depth += 1,
            (None, '}') if depth > 0 => depth -= 1,
            (None, '}') if opened[at..].starts_with("}}") => return Some(at),
            _ => {}
        }
    }
    None
}

/// The template of a JSON-like value.
#[derive(Debug, Clone)]
pub(crate) enum ValueTemplate {
    Literal(Value),
    Text(StringTemplate),
    List(Vec<ValueTemplate>),
    Each(RecipeExpression, Box<ValueTemplate>),
    Object { when: Option<RecipeExpression>, fields: Vec<(String, ValueTemplate)> },
}

impl ValueTemplate {
    /// Whether one of its values mentions that variable.
    pub(crate) fn mentions(&self, variable: &str) -> bool {
        match self {
            Self::Literal(_) => false,
            Self::Text(text) => text.mentions(variable),
            Self::List(shapes) => shapes.iter().any(|shape| shape.mentions(variable)),
            Self::Each(list, shape) => list.mentions(variable) || shape.mentions(variable),
            Self::Object { fields, .. } => fields.iter().any(|(_, shape)| shape.mentions(variable)),
        }
    }

    /// Evaluates the template. Returns `None` for a list or object whose entries were all omitted.
    pub(crate) fn value(&self, values: &[&Value]) -> Option<Value> {
        match self {
            Self::Literal(value) => Some(value.clone()),
            Self::Text(text) => text.value(values),
            Self::List(shapes) => {
                let mut items = Vec::new();
                for shape in shapes {
                    match (shape, shape.value(values)) {
                        (Self::Each(..), Some(Value::List(repeated))) => items.extend(repeated),
                        (_, value) => items.extend(value),
                    }
                }
                (!items.is_empty() || shapes.is_empty()).then_some(Value::List(items))
            }
            Self::Each(list, shape) => {
                let one = |entry: &Value| shape.value(&[values, &[entry]].concat());
                let pair = |(name, value): (&String, &Value)| {
                    one(&Value::Map(Fields::from_iter([
                        ("name".to_owned(), name.as_str().into()),
                        ("value".to_owned(), value.clone()),
                    ])))
                };
                match &*list.value(values)? {
                    Value::List(entries) => Some(Value::List(entries.iter().filter_map(one).collect())),
                    Value::Map(entries) => Some(Value::List(entries.iter().filter_map(pair).collect())),
                    _ => None,
                }
            }
            Self::Object { when: Some(when), .. } if !when.is_true(values) => None,
            Self::Object { fields: shapes, .. } => {
                let mut fields = Fields::new();
                for (name, shape) in shapes {
                    match (name.strip_suffix(NAME), shape.value(values)) {
                        (Some(prefix), Some(Value::Map(entries))) => {
                            fields.extend(entries.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)));
                        }
                        (_, value) => fields.extend(value.map(|value| (name.clone(), value))),
                    }
                }
                (!fields.is_empty() || shapes.is_empty()).then_some(Value::Map(fields))
            }
        }
    }
}
